/** `nemcon dev`: the demonstration, the supervisor, what it refuses. */

import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { connect } from "../../../node/client/index.ts";
import { DevBranches } from "../../../lab/cluster/branches.ts";
import type { DemoFigures } from "../../../lab/demo/demo.ts";
import { inSoak } from "../../support/counts.ts";
import { dev, isAlive, main, type Ready } from "../../support/processes/dev.ts";
import { eventually } from "../../support/processes/processes.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-dev-test-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

interface Money {
  readonly moneyBefore: number;
  readonly moneyAfter: number;
  readonly moneyMoved: number;
}

test("the demonstration ends VALID over one directory, with seed 1, then 2", async () => {
  for (const seed of ["1", "2"]) {
    const { ended, line, stderr } = dev([
      "--once",
      "--port",
      "0",
      "--directory",
      join(directory, "demo"),
      "--seed",
      seed,
    ]);
    const ready = await line<Ready>();
    expect([
      ready.ready,
      ready.gateway === `http://${ready.coordinators[0]}`,
      ready.acceptors.length,
      ready.coordinators.length,
      ready.participants.map(({ name }) => name),
    ]).toEqual([true, true, 3, 2, ["bank-a", "bank-b", "bank-c"]]);
    const { demo } = await line<{ demo: DemoFigures & { verdict: Money } }>();
    expect(demo.verdict.violations).toEqual([]);
    expect([demo.verdict.valid, demo.unknown, demo.branchesLeft]).toEqual([true, 0, 0]);
    expect(demo.committed).toBeGreaterThan(10);
    // The second act: two-phase commit waits, Paxos Commit does not, although an acceptor is gone too.
    const [blocking, other] = demo.left;
    expect([blocking?.protocol, blocking?.acceptor, other?.protocol, other?.acceptor]).toEqual([
      "2pc",
      null,
      "paxos-commit",
      "acceptor-1",
    ]);
    expect(blocking?.resolvedMs).not.toBeNull();
    expect([other?.blocked, other?.resolvedMs === null]).toEqual([0, false]);
    expect(demo.verdict.moneyAfter).toBe(demo.verdict.moneyBefore + demo.verdict.moneyMoved);
    expect(await ended, stderr()).toBe(0);
    for (const pid of Object.values(ready.pids)) expect(isAlive(pid)).toBe(false);
  }
});

test("data that was deleted is new at the next start, whoever remembers it", async () => {
  const data = join(directory, "deleted");
  for (const deleted of [[], ["bank-a.db", "acceptor-1", "coordinator-1"]]) {
    for (const name of deleted) rmSync(join(data, name), { recursive: true });
    const { child, ended, line, stderr } = dev(["--port", "0", "--directory", data, "--participants", "2"]);
    const { coordinators } = await line<Ready>();
    const client = connect(coordinators[0] ?? "");
    const sql = "UPDATE checking SET balance = balance + 1 WHERE customer = 1";
    const branches = ["bank-a", "bank-b"].map((participant) => ({ participant, operations: [{ sql }] }));
    const commits = async (): Promise<boolean> => {
      const { kind } = await client.submit({ branches }).catch(() => ({ kind: "refused" }));
      return kind === "committed";
    };
    // One that is begun before the new bank has linked waits for the old one, as long as votes may take.
    await eventually(`a transaction commits without ${deleted.join(", ")}`, commits);
    client.close();
    child.kill("SIGINT");
    expect(await ended, stderr()).toBe(0);
  }
});

test.each(inSoak ? ["docs/shop.sql", "kv-a"] : ["docs/shop.sql"])(
  "the demonstration of %s ends VALID",
  async (workload) => {
    const args = ["--once", "--port", "0", "--workload", workload, "--directory", join(directory, basename(workload))];
    const { ended, line, stderr } = dev(args);
    await line<Ready>();
    const { demo } = await line<{ demo: DemoFigures }>();
    expect(demo.verdict.violations).toEqual([]);
    expect([demo.workload, demo.verdict.valid, demo.unknown, demo.branchesLeft]).toEqual([
      basename(workload),
      true,
      0,
      0,
    ]);
    expect(demo.committed).toBeGreaterThan(10);
    expect(demo.verdict.compared).toBe(demo.submitted);
    expect(await ended, stderr()).toBe(0);
  },
);

test("a workload that is wrong is told with its line before anything starts", async () => {
  const file = join(directory, "wrong.sql");
  writeFileSync(file, "-- nemcon: transaction t\n\\set x rondom(1, 2)\n");
  const { ended, line } = dev(["--once", "--port", "0", "--workload", file]);
  const { error } = await line<{ error: { reason: string; message: string } }>();
  expect([await ended, error.reason]).toEqual([64, "USAGE"]);
  expect(error.message).toContain("wrong.sql:2: there is no function rondom");
});

test("a server that is killed comes back, and Ctrl-C leaves no process", async () => {
  const { child, ended, line } = dev([
    "--port",
    "0",
    "--participants",
    "1",
    "--coordinators",
    "1",
    "--directory",
    join(directory, "kill"),
  ]);
  const ready = await line<Ready>();
  process.kill(ready.pids["bank-a"] ?? 0, "SIGKILL");
  const branches = new DevBranches(ready.participants);
  await eventually("bank-a answers again", async () => (await branches.open().catch(() => null)) !== null);
  branches.close();
  child.kill("SIGINT");
  expect(await ended).toBe(0);
  for (const pid of Object.values(ready.pids)) expect(isAlive(pid)).toBe(false);
});

test("servers end when the supervisor is killed", async () => {
  const { child, ended, line } = dev([
    "--port",
    "0",
    "--participants",
    "1",
    "--coordinators",
    "1",
    "--directory",
    join(directory, "orphans"),
  ]);
  const ready = await line<Ready>();
  // A suspended server does not notice anything by itself.
  const pause = { method: "POST", headers: { "Content-Type": "application/json" }, body: '{"action":"pause"}' };
  expect((await fetch(`${ready.page}/servers/bank-a`, pause)).status).toBe(200);
  child.kill("SIGKILL");
  await ended;
  const pids = Object.values(ready.pids);
  await eventually("all servers ended", () => Promise.resolve(pids.every((pid) => !isAlive(pid))));
  expect(pids.length).toBe(5);
});

test("a taken port is named before anything starts", async () => {
  const [port = 0] = await freePorts(1);
  const { createServer } = await import("node:net");
  const holder = createServer().listen(port, "127.0.0.1");
  await new Promise((resolve) => holder.once("listening", resolve));
  const { ended, line } = dev([
    "--port",
    String(port - 10),
    "--participants",
    "1",
    "--coordinators",
    "1",
    "--directory",
    join(directory, "taken"),
  ]);
  const { error } = await line<{ error: { reason: string; message: string } }>();
  expect([await ended, error.reason]).toEqual([75, "PORT_TAKEN"]);
  expect(error.message).toContain(String(port));
  if (process.platform === "linux") expect(error.message).toContain(String(process.pid));
  holder.close();
});

test.each(["2", "4", "7"])("%s acceptors are refused: a group has 1, 3 or 5", async (acceptors) => {
  const { ended, line } = dev(["--acceptors", acceptors]);
  const { error } = await line<{ error: { reason: string; message: string } }>();
  expect(error).toMatchObject({ reason: "USAGE" });
  expect(error.message).toContain(acceptors);
  expect(await ended).toBe(64);
});

/** Of all processes that name the directory. */
const processesIn = (folder: string): string[] =>
  execFileSync("ps", ["-eo", "args"], { encoding: "utf8" })
    .split("\n")
    .filter((line) => line.includes(folder));

test("Ctrl-C ends it while it starts, and leaves no process", async () => {
  const data = join(directory, "early");
  const { child, ended, says } = dev(["--port", "0", "--directory", data]);
  await says("Starting");
  let printed = "";
  child.stdout.on("data", (text: Buffer) => (printed += text.toString()));
  child.kill("SIGINT");
  expect(await ended).toBe(0);
  expect(printed, "it has started all servers first").not.toContain('"ready":true');
  expect(processesIn(data)).toEqual([]);
});

test("it ends with the npm that started it, which passes no signal on", async () => {
  const data = join(directory, "npm");
  const [file, ...args] = [process.execPath, main, "dev", "--port", "0", "--participants", "1", "--directory", data];
  // As npx does it: a shell between.
  const npm = spawn("sh", ["-c", '"$0" "$@"; true', file, ...args], {
    env: { ...process.env, npm_command: "exec" },
    stdio: ["ignore", "pipe", "ignore"],
  });
  let said = "";
  npm.stdout.setEncoding("utf8").on("data", (text: string) => (said += text));
  await eventually("it serves", () => Promise.resolve(said.includes("Serving until Ctrl-C")));
  npm.kill("SIGTERM");
  await expect.poll(() => processesIn(data)).toEqual([]);
});

test("participants of one's own serve the tables of a schema, and what they hold stays", async () => {
  const schema = join(directory, "orders.sql");
  writeFileSync(schema, "CREATE TABLE orders(id INTEGER PRIMARY KEY, item TEXT NOT NULL); -- the last line");
  const args = ["--port", "0", "--acceptors", "0", "--coordinators", "1", "--directory", join(directory, "own")];
  for (const id of [1, 2]) {
    const { child, ended, line, stderr } = dev([...args, "--participant", `orders=${schema}`]);
    const { coordinators, participants } = await line<Ready>();
    expect(participants.map(({ name }) => name)).toEqual(["orders"]);
    const client = connect(coordinators[0] ?? "");
    const operations = [{ sql: "INSERT INTO orders VALUES (?, 'book')", parameters: [id] }];
    expect(await client.submit({ branches: [{ participant: "orders", operations }] })).toMatchObject({
      kind: "committed",
    });
    expect((await client.query("orders", "SELECT count(*) FROM orders")).rows).toEqual([[id]]);
    client.close();
    child.kill("SIGINT");
    expect(await ended, stderr()).toBe(0);
  }
  writeFileSync(schema, "CREATE TABLE (");
  const wrong = dev(["--port", "0", "--participant", `other=${schema}`]);
  const { error } = await wrong.line<{ error: { message: string } }>();
  expect([await wrong.ended, error.message]).toEqual([64, expect.stringContaining("is not a valid schema: near")]);
});
