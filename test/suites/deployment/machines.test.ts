/** Three machines from one file, one process each: one is lost, the others go on, and it comes back. */

import { execFile, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import SqliteDatabase from "better-sqlite3";
import { afterAll, beforeAll, expect, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { connect, NemconError, type Client } from "../../../node/client/index.ts";
import { ParticipantStub } from "../../../runtime/net/grpc/index.ts";
import { securityOf } from "../../../runtime/net/index.ts";
import { clusterExample } from "../../runtime/host/config/pages.ts";
import { launch } from "../../support/launch.ts";
import { main } from "../../support/processes/dev.ts";
import { eventually, progresses } from "../../support/processes/processes.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-machines-"));
const names = ["m1", "m2", "m3"] as const;
type Name = (typeof names)[number];
const participants = ["payments", "stock"] as const;
const callers = 4;
const addresses = new Map<Name, string>();
const running = new Map<Name, ChildProcess>();
const tls = {
  certificate: join(directory, "certs/shop.pem"),
  key: join(directory, "certs/shop.key"),
  authority: join(directory, "certs/authority.pem"),
};
const environment = {
  ...process.env,
  NEMCON_TLS_CERTIFICATE: tls.certificate,
  NEMCON_TLS_KEY: tls.key,
  NEMCON_TLS_AUTHORITY: tls.authority,
};
let client: Client;

async function nemcon(...args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [main, ...args], { cwd: directory, env: environment });
  return stdout;
}

/** Resolves with the first line of a machine's process: it is ready, or has an error. */
async function start(machine: Name): Promise<unknown> {
  const args = ["serve", "--config", "cluster.yaml", "--machine", machine, "--json", "--stop-with-stdin"];
  const { child, line } = launch(args, { cwd: directory });
  running.set(machine, child);
  return JSON.parse(await line());
}

async function end(machine: Name, signal: NodeJS.Signals): Promise<void> {
  const child = running.get(machine);
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const ended = once(child, "close");
  child.kill(signal);
  await ended;
}

/** A machine is ready before the participants of other machines have dialled it, and until then it knows none of them. */
async function knowsAllParticipants(address: string): Promise<void> {
  const one = connect(address, { tls });
  const branches = participants.map((participant) => ({
    participant,
    operations: [{ sql: "UPDATE account SET n = n WHERE id = 0" }],
  }));
  await eventually(`the coordinator at ${address} commits at both participants`, async () => {
    const outcome = await one.submit({ branches }).catch((error: unknown) => {
      if (NemconError.is(error, "UNKNOWN_PARTICIPANT")) return null;
      throw error;
    });
    return outcome?.kind === "committed";
  }).finally(() => one.close());
}

beforeAll(async () => {
  let file = clusterExample;
  for (const [index, name] of names.entries()) {
    const host = `127.0.0.${index + 1}`;
    const [port] = await freePorts(1, host);
    addresses.set(name, `${host}:${port}`);
    file = file.replace(`10.0.0.${index + 1}:7410`, `${host}:${port}`);
  }
  writeFileSync(join(directory, "cluster.yaml"), `${file}callers: callers.yaml\nwal: { extendBytes: 1048576 }\n`);
  writeFileSync(join(directory, "callers.yaml"), "shop: [submit, read]\n");
  for (const name of participants) {
    const database = new SqliteDatabase(join(directory, `${name}.db`));
    database.exec("CREATE TABLE account (id INTEGER PRIMARY KEY, n INTEGER)");
    for (let id = 0; id < callers; id += 1) database.prepare("INSERT INTO account VALUES (?, 0)").run(id);
    database.close();
  }
  await nemcon("certificates", "--config", "cluster.yaml", "--callers", "shop");
  const ready = await Promise.all(names.map(start));
  expect(ready[0]).toMatchObject({
    ready: true,
    machine: "m1",
    address: addresses.get("m1"),
    nodes: [
      { node: "coordinator-m1", role: "coordinator" },
      { node: "payments", role: "participant" },
      { node: "acceptor-m1", role: "acceptor" },
    ],
  });
  for (const address of addresses.values()) await knowsAllParticipants(address);
  client = connect([...addresses.values()], { tls });
});
afterAll(async () => {
  client.close();
  await Promise.all(names.map((name) => end(name, "SIGTERM")));
  rmSync(directory, { recursive: true, force: true });
});

interface Found {
  readonly transactions: readonly unknown[];
  readonly unanswered: readonly unknown[];
}

test("transactions go on while a machine is away, and none is half done after it is back", async () => {
  const over = new AbortController();
  let committed = 0;
  const move = async (id: number): Promise<void> => {
    while (!over.signal.aborted) {
      const branches = participants.map((participant, index) => ({
        participant,
        operations: [{ sql: "UPDATE account SET n = n + ? WHERE id = ?", parameters: [index === 0 ? -1 : 1, id] }],
      }));
      const outcome = await client.submit({ branches, timeoutMs: 2_000 }).catch((error: unknown) => {
        // Without one of its participants nothing ends, and more is refused.
        if (NemconError.is(error) && error.retryable) return null;
        throw error;
      });
      if (outcome?.kind === "committed") committed += 1;
    }
  };
  const all = Promise.all(Array.from({ length: callers }, (_, id) => move(id)));
  const more = async (what: string): Promise<void> => {
    await progresses(`transactions commit ${what}`, () => committed, committed + 50);
  };
  await more("at three machines");
  await end("m3", "SIGKILL");
  await more("without a coordinator and an acceptor");
  await end("m1", "SIGKILL");
  expect(await Promise.all([start("m1"), start("m3")])).toMatchObject([{ ready: true }, { ready: true }]);
  await more("after all are back");
  over.abort();
  await all;
  let found: Found | null = null;
  await eventually(
    () => `nothing is in doubt, and this is: ${JSON.stringify(found)}`,
    async () => {
      found = JSON.parse(await nemcon("operator", "in-doubt", "--at", addresses.get("m2") ?? "", "--json")) as Found;
      return found.transactions.length + found.unanswered.length === 0;
    },
  );
  const [payments, stock] = participants.map((name) => {
    const database = new SqliteDatabase(join(directory, `${name}.db`), { readonly: true });
    const rows = database.prepare("SELECT n FROM account ORDER BY id").pluck().all() as number[];
    database.close();
    return rows;
  });
  expect(payments?.map((n) => -n)).toEqual(stock);
  expect(stock?.reduce((sum, n) => sum + n, 0)).toBeGreaterThanOrEqual(committed);
});

test("a participant passes work on to another machine, as the certificate of its own machine allows", async () => {
  const security = securityOf({ tls, plaintext: "refused" });
  const begun = connect(addresses.get("m2") ?? "", { tls });
  const transaction = await begun.begin();
  const payments = new ParticipantStub(`payments@${addresses.get("m1")}`, security);
  const operations = [{ sql: { statement: "SELECT count(*) FROM account" } }];
  const request = { transaction: transaction.id, participant: "payments", operations };
  const error = await new Promise((resolve) => payments.Execute(request, resolve));
  expect(error).toBeNull();
  await transaction.abort();
  payments.close();
  begun.close();
});

test("the port answers for all nodes of its machine", async () => {
  const ask = (path: string): Promise<string> =>
    new Promise((resolve, reject) => {
      const own = { cert: readFileSync(tls.certificate), key: readFileSync(tls.key), ca: readFileSync(tls.authority) };
      const asked = request(`https://${addresses.get("m1")}${path}`, own, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (part: string) => (text += part));
        response.once("end", () => resolve(text));
      });
      asked.once("error", reject).end();
    });
  expect(await ask("/readyz")).toBe("ready\n");
  const lines = (await ask("/metrics")).split("\n");
  const described = lines.filter((line) => line.startsWith("# TYPE"));
  expect(new Set(described).size).toBe(described.length);
  for (const node of ["coordinator-m1", "payments", "acceptor-m1"])
    expect(lines.some((line) => line.startsWith("nemcon_journal_bytes") && line.includes(`node="${node}"`))).toBe(true);
  const at = `payments@${addresses.get("m1")}`;
  expect(JSON.parse(await nemcon("operator", "locks", "--at", at, "--json"))).toEqual({ branches: [] });
});
