/**
 * A → B → C over three database servers, under load: in three languages, and as enlisted services over HTTP, over gRPC,
 * with shared sessions and on MariaDB. Each process is killed in turn, and proxies drop and repeat requests. Every order
 * is in all databases once or in none, as its caller was told.
 */

import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../../runtime/host/process/ports.ts";
import { ReleaseCluster } from "../../../released/data/cluster.ts";
import { coveredWith, inSoak } from "../../../support/counts.ts";
import { isMissing, startServer } from "../../../support/database-servers.ts";
import { goOrms, nodeOrms, pythonOrms, type CommandLine } from "../../../support/orms.ts";
import { eventually, main } from "../../../support/processes/processes.ts";
import { grpcProxy, MISTREATMENTS, proxy, service } from "../../../support/processes/services.ts";

const NAMES = ["orders", "stock", "ledger"];
/** After a failure. Quicker repeats would take the processors from the process that starts. */
const PAUSE_MS = inSoak ? 50 : 250;
const PROTOCOLS = ["2pc", "3pc", "paxos-commit"];
const KINDS = ["explicit", "enlisted", "grpc", "shared", "mariadb"] as const;
type ServiceKind = (typeof KINDS)[number];

const run = (kind: ServiceKind, protocols: string[], commits: number, between: number) => ({
  kind,
  protocols,
  commits,
  between,
});
/** Each run takes its protocols in turn, until so many orders have committed and each of its victims was killed. */
const RUNS = inSoak
  ? [
      ...(["grpc", "shared", "mariadb"] as const).map((kind) => run(kind, PROTOCOLS, 300, 30)),
      ...(["explicit", "enlisted"] as const).flatMap((kind) => PROTOCOLS.map((each) => run(kind, [each], 2_000, 60))),
    ]
  : KINDS.map((kind) => run(kind, PROTOCOLS, 24, 8));
/** Without a unique key, so that an order which took effect twice shows. */
const SCHEMA = [
  "CREATE TABLE entry (id integer)",
  "CREATE INDEX by_id ON entry (id)",
  "CREATE TABLE item (id integer PRIMARY KEY, sold integer DEFAULT 0)",
  "INSERT INTO item (id) VALUES (0), (1), (2), (3), (4)",
];
const serverOf = (kind: ServiceKind) => (kind === "mariadb" ? "mariadb" : "postgres");

/** @returns the commands of A, B and C */
async function programsOf(kind: ServiceKind, directory: string): Promise<CommandLine[]> {
  const own = (name: string, file: string): string => {
    cpSync(new URL(`services/${file}`, import.meta.url), join(directory, name, file));
    return join(directory, name, file);
  };
  if (kind !== "explicit") {
    const file = own("all", "enlisted.mts");
    const node = await nodeOrms(join(directory, "all"));
    return NAMES.map(() => [...node, file]);
  }
  const [a, b] = [own("a", "orders.mts"), own("b", "stock.py"), own("c", "ledger.go")];
  const [node, python, go] = await Promise.all([
    nodeOrms(join(directory, "a")),
    pythonOrms(),
    goOrms(join(directory, "c")),
  ]);
  return [[...node, a], [...python, b], go];
}

async function startAll(kind: ServiceKind, count: (what: string) => void) {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-tickets-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const programs = await programsOf(kind, directory);
  const servers = await Promise.all(NAMES.map(() => startServer(serverOf(kind))));
  onTestFinished(async () => void (await Promise.all(servers.map((server) => server.close()))));
  for (const server of servers) await server.create("shop", ...SCHEMA);
  const query = kind === "mariadb" ? "?collation=utf8mb4_unicode_ci" : "";
  const databases = Object.fromEntries(NAMES.map((name, at) => [name, servers[at]!.urlOf("shop") + query]));
  const cluster = await ReleaseCluster.open({ directory, coordinators: ["coordinator"], databases });
  onTestFinished(() => cluster.kill());
  await cluster.start(cluster.servers, main);
  const ports = await freePorts(3);
  const before = kind === "grpc" ? grpcProxy : proxy;
  const next = [await before(ports[1]!, 9, count), await before(ports[2]!, 7, count), ""];
  const services = programs.map((command, at) =>
    service(command, {
      KIND: kind,
      NAME: NAMES[at]!,
      PORT: String(ports[at]),
      DATABASE: servers[at]!.urlOf("shop"),
      COORDINATOR: cluster.addresses[0]!,
      NEXT: next[at]!,
    }),
  );
  await Promise.all(services.map(({ start }) => start()));
  const all = [...services, ...servers, ...cluster.participants, ...cluster.coordinators, cluster.acceptors[0]!];
  const victims = coveredWith(kind, KINDS, all);
  return { cluster, servers, victims, url: `http://127.0.0.1:${ports[0]}` };
}

test.for(RUNS)("orders of $kind services under $protocols", async ({ kind, protocols, commits, between }, { skip }) => {
  skip(isMissing(serverOf(kind)));
  const counts = new Map<string, number>();
  const count = (what: string): void => void counts.set(what, (counts.get(what) ?? 0) + 1);
  const committed = (): number => counts.get("committed") ?? 0;
  const { cluster, servers, victims, url } = await startAll(kind, count);

  const told: string[] = [];
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const load = Array.from({ length: 4 }, async () => {
    while (!stop.signal.aborted) {
      const id = told.push("unknown") - 1;
      const answer = fetch(`${url}/${id}/${protocols[id % protocols.length]}`, { method: "POST" });
      count((told[id] = await answer.then((response) => response.text()).catch(() => "unknown")));
      if (told[id] !== "committed") await sleep(PAUSE_MS);
    }
  });
  const furtherCommits = async (): Promise<void> => {
    const goal = committed() + between;
    await eventually(
      () => `orders commit again: ${JSON.stringify([...counts])}\n${cluster.said()}`,
      async () => committed() >= goal,
    );
  };
  for (let kills = 0; kills < victims.length || committed() < commits; kills += 1) {
    await furtherCommits();
    const victim = victims[kills % victims.length]!;
    await victim.kill();
    count("kills");
    await victim.start();
  }
  await furtherCommits();
  stop.abort();
  await Promise.all(load);

  await cluster.settled();
  for (const server of servers)
    await eventually("nothing is prepared, and no ticket is left", async () => {
      const tickets = kind === "mariadb" ? [] : await server.sql("shop", "TABLE nemcon.tickets");
      return [...(await server.prepared()), ...tickets].length === 0;
    });
  const [orders = [], ...others] = await Promise.all(
    servers.map(async (server) => (await server.sql("shop", "SELECT id FROM entry ORDER BY id")).flat().map(Number)),
  );
  expect(others).toEqual([orders, orders]);
  expect(orders).toEqual(
    told.flatMap((answer, id) => (answer === "committed" || (answer === "unknown" && orders.includes(id)) ? id : [])),
  );
  expect(await servers[1]!.sql("shop", "SELECT sum(sold) FROM item")).toEqual([[String(orders.length)]]);
  const topics = await fetch(`http://${cluster.addresses[0]}/v1/messages?at=orders`);
  expect(await topics.json()).toMatchObject({ topics: [{ topic: "placed", last: orders.length }] });
  expect([...counts.keys()]).toEqual(expect.arrayContaining([...MISTREATMENTS, "aborted NOT_JOINED"]));
  expect(cluster.servers.filter(({ stderr }) => /alarm|~[\w-]{22}/.test(stderr)).map(({ stderr }) => stderr)).toEqual(
    [],
  );
  process.stdout.write(
    `${kind}, ${protocols.join()}: ${orders.length} of ${told.length} orders are in all databases. ${JSON.stringify(Object.fromEntries(counts))}\n`,
  );
});
