/** When a participant's replica may take a journal over or make a new one, with a real database and real peers. */

import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { serveAcceptor } from "../../../acceptor/index.ts";
import { serveCoordinator } from "../../../coordinator/index.ts";
import { checkNewJournal, lacksItsJournal, whyNoNewJournal } from "../../../participant/database-probes.ts";
import { ParticipantReach, type ParticipantLinks } from "../../../participant/reach.ts";
import { completeConfig } from "../../../runtime/host/config/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { securityOf } from "../../../runtime/net/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { ownFolder } from "../../support/programs.ts";
import { isMissing, type DatabaseServer } from "../../support/database-servers.ts";
import { onEmptyServer } from "./empty-server.ts";
import { participantAt, sessionOf } from "./sql-parts.ts";

const CLOSED = `127.0.0.1:${(await freePorts(1))[0]}`;
const DOWN = `postgres://postgres@${CLOSED}/stock`;

function configOf(database: string, more = {}) {
  const input = { node: "stock", database, directory: ownFolder(), coordinators: [CLOSED], times: { leaseMs: 60_000 } };
  return completeConfig("participant", { ...input, ...more });
}

function standby(database: string, more = {}) {
  const config = configOf(database, more);
  return new ParticipantReach(config, securityOf(config), () => undefined);
}

/** By default all of its links are down. */
function holder(links: Partial<ParticipantLinks> = {}, database = DOWN) {
  const config = configOf(database);
  return new ParticipantReach(config, securityOf(config), () => ({
    coordinators: () => [],
    acceptors: () => [],
    isUp: () => false,
    hasDatabase: () => false,
    lackedGeneration: () => null,
    ...links,
  }));
}

async function reaches(replica: ParticipantReach, need: string) {
  return (await replica.lacks([need])).length === 0;
}

async function start(serve: typeof serveAcceptor | typeof serveCoordinator, node: string, directory = ownFolder()) {
  const config = { node, directory, listen: "127.0.0.1:0", wal: { extendBytes: 0 } };
  const server = await serve(config, { log: silentLog() });
  onTestFinished(() => server.close());
  return server.address;
}

/** @returns the address of a database that accepts connections, and never answers */
async function silentDatabase() {
  const sockets: Socket[] = [];
  const server = createServer((socket) => sockets.push(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return `postgres://postgres@127.0.0.1:${(server.address() as AddressInfo).port}/stock`;
}

describe("peers", () => {
  test("a holder needs its database, each coordinator and each group once, and a standby nothing", () => {
    const group = ["a1@h:1", "a2@h:2"];
    expect(holder({ coordinators: () => ["c1", "c2@h:3"], acceptors: () => [group, group] }).needs()).toEqual([
      "database",
      "coordinator",
      "coordinator c1",
      "coordinator c2@h:3",
      "acceptors a1@h:1 a2@h:2",
    ]);
    expect(standby(DOWN).needs()).toEqual([]);
  });

  test("a holder's open links count without a probe", async () => {
    const coordinators = () => [`c1@${CLOSED}`, "c2"];
    const replica = holder({ coordinators, isUp: (node) => node === "c1", hasDatabase: () => true });
    expect(await replica.lacks(replica.needs())).toEqual(["coordinator c2"]);
    expect(await reaches(holder({ coordinators }), "coordinator")).toBe(false);
  });

  test("a standby finds a coordinator at its own address, or at any configured one", async () => {
    const address = await start(serveCoordinator, "c1");
    const needs = ["coordinator", "coordinator c1", `coordinator c1@${address}`, `coordinator c1@${CLOSED}`];
    expect(await standby(DOWN, { coordinators: [CLOSED, address] }).lacks(needs)).toEqual([needs[3]]);
    expect(await standby(DOWN).lacks(needs)).toEqual(needs.toSpliced(2, 1));
  });

  test("a process that answers without the node is not that node", async () => {
    const address = await start(serveCoordinator, "c1");
    expect(await reaches(standby(DOWN), `coordinator c2@${address}`)).toBe(false);
  });

  test("half of the acceptors are no majority", async () => {
    const up = `a1@${await start(serveAcceptor, "a1")} a2@${await start(serveAcceptor, "a2")}`;
    expect(await reaches(standby(DOWN), `acceptors ${up} a3@${CLOSED}`)).toBe(true);
    expect(await reaches(standby(DOWN), `acceptors ${up} a3@${CLOSED} a4@${CLOSED}`)).toBe(false);
  });
});

describe("a database without an answer", () => {
  test("is lacked, unless it is the store itself", async () => {
    const needs = ["database", "database owner 0"];
    expect(await standby(DOWN).lacks(needs)).toEqual(needs);
    expect(await standby(await silentDatabase(), { times: { leaseMs: 1_000 } }).lacks(needs)).toEqual(needs);
    expect(await standby(DOWN, { journal: "database" }).lacks(needs)).toEqual([]);
  });

  test("gets no new journal in the store, and does not stop a process with local journals", async () => {
    await expect(whyNoNewJournal(configOf(DOWN), true)).rejects.toThrow("ECONNREFUSED");
    for (const url of [DOWN, await silentDatabase()]) expect(await lacksItsJournal(configOf(url))).toBe(false);
  });
});

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  let postgres: DatabaseServer;
  onEmptyServer("postgres", async (empty) => (postgres = empty));

  /** @returns the address of a database that stock has served with this journal, up to this generation */
  async function served(name: string, owner: string, generation: number) {
    await postgres.create(name, "SELECT 1");
    const { server } = participantAt(postgres.urlOf(name));
    const { run, ask } = await sessionOf(server);
    await server.setUp(run);
    await ask(`INSERT INTO nemcon.nodes VALUES ('${owner}', 'stock', ${generation})`);
    return postgres.urlOf(name);
  }

  test("a holder on the wrong database gets an offer only from a standby whose database has its generation", async () => {
    const url = await served("generations", "own_er-1", 5);
    const lacking = (owner: string, generation: number) => holder({ lackedGeneration: () => ({ owner, generation }) });
    const offers = (owner: string, generation: number, database = url) =>
      reaches(standby(database), lacking(owner, generation).needs()[0]!);
    expect(await offers("own_er-1", 5)).toBe(true);
    expect(await offers("own_er-1", 4), "a crash leaves the database ahead by one").toBe(true);
    expect(await offers("own_er-1", 6), "an older copy").toBe(false);
    expect(await offers("another", 5), "another participant's database").toBe(false);
    expect(await offers("own_er-1", 0, postgres.urlOf("postgres")), "a database that was never served").toBe(false);
    expect(await offers("own'||'_er-1", 5), "an owner is never read as SQL").toBe(false);
  });

  test("a holder whose link to the database is down probes it, and no probe keeps its session", async () => {
    await postgres.create("probed", "SELECT 1");
    const replica = holder({}, postgres.urlOf("probed"));
    expect(await replica.lacks(["database", "database owner 1"])).toEqual(["database owner 1"]);
    await expect.poll(() => postgres.sql("", "SELECT 1 FROM pg_stat_activity WHERE datname = 'probed'")).toEqual([]);
  });

  test("a database that the participant has served gets no new journal", async () => {
    const url = await served("earlier", "owner", 1);
    expect(await whyNoNewJournal(configOf(url), true)).toContain("deployment.md#one-command");
    expect(await whyNoNewJournal(configOf(url), false)).toContain("move the new journal in");
    await expect(checkNewJournal(configOf(url))).rejects.toMatchObject({ reason: "CONFIG_INVALID" });
    for (const config of [configOf(url, { node: "orders" }), configOf(postgres.urlOf("postgres"))]) {
      expect(await whyNoNewJournal(config, true)).toBeNull();
      await expect(checkNewJournal(config)).resolves.toBeUndefined();
    }
  });

  test("a directory that has a journal is left to the checks of its replay", async () => {
    const config = configOf(await served("kept", "owner", 1));
    await start(serveAcceptor, "a1", config.directory);
    expect(await lacksItsJournal(config)).toBe(false);
  });

  test("a table of nodes that can't be read does not prove that the database is new", async () => {
    await served("guarded", "owner", 1);
    await postgres.sql("", "DROP ROLE IF EXISTS stranger", "CREATE ROLE stranger LOGIN");
    const config = configOf(postgres.urlOf("guarded", "stranger"));
    await expect(whyNoNewJournal(config, true)).rejects.toThrow("permission denied");
  });
});
