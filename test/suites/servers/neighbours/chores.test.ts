/** Each chore runs while the participant is down with a prepared branch, runs with one, and is idle. */

import { execFile } from "node:child_process";
import { mkdtempSync, realpathSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { promisify } from "node:util";
import { Pool } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { postgresPrograms } from "../../../../lab/bench/databases/postgres-server.ts";
import { enlist } from "../../../../node/enlist/index.ts";
import { ExternalCluster } from "../../../support/databases/cluster.ts";
import { condaPrograms } from "../../../support/conda.ts";
import { coveredWith, covering, inSoak } from "../../../support/counts.ts";
import {
  allServerKinds,
  isMissing,
  isPostgres,
  serverKinds,
  startServer,
  type DatabaseServer,
  type ServerKind,
} from "../../../support/database-servers.ts";
import { eventually, Server } from "../../../support/processes/processes.ts";
import { follow } from "../../../support/replicas/postgres.ts";
import {
  mariadbChores,
  postgresChores,
  replicatedChores,
  sqliteChores,
  type Chore,
  type Kind,
  type Site,
} from "./chores.ts";

interface ServedSite extends Site {
  readonly address: string;
  /** Whether a chore waits for a lock, or sleeps with one. */
  readonly isWaiting: () => Promise<boolean>;
  readonly prepared: () => Promise<readonly string[]>;
}

const SCHEMA = ["CREATE TABLE item (id INTEGER PRIMARY KEY, note INT)", "CREATE TABLE visit (id INT)"];
const WAL_BYTES = 1024 * 1024;
let databases = 0;

const STATES = ["down", "prepared", "idle"] as const;
type Steps = readonly (readonly [Chore, (typeof STATES)[number]])[];

/**
 * In the soak each chore has a database of its own, and meets each state. In CI they share one, and take the states in turn.
 *
 * @param alike the kinds of server that share these chores
 */
function choresOf(kind: Kind, all: readonly Chore[], alike: readonly Kind[] = [kind]): (readonly [string, Steps])[] {
  const common = all.filter(({ only }) => only === undefined);
  const chosen = [...coveredWith(kind, alike, common), ...all.filter(({ only }) => only === kind)];
  return inSoak
    ? chosen.map((chore) => [chore.name, covering([chore], STATES)])
    : [["each chore", covering(chosen, STATES)]];
}

describe("beside a participant of sqlite", () => {
  test.each(choresOf("sqlite", sqliteChores))("%s", async (_, steps) => {
    const cluster = await ExternalCluster.start();
    expect(await inEachState("sqlite", cluster, fileSite(join(cluster.directory, "shop.db")), steps)).toEqual([]);
  });
});

for (const kind of allServerKinds)
  describe.skipIf(isMissing(kind))(`beside a participant of ${kind}`, () => {
    let server: DatabaseServer;
    const settings = isPostgres(kind) ? { wal_level: "logical" } : { "log-bin": "binlog" };
    beforeAll(async () => void (server = await startServer(kind, settings)));
    afterAll(() => server.close());

    const alike = allServerKinds.filter((each) => isPostgres(each) === isPostgres(kind));
    test.each(choresOf(kind, isPostgres(kind) ? postgresChores : mariadbChores, alike))("%s", async (_, steps) => {
      const cluster = await ExternalCluster.start();
      expect(await inEachState(kind, cluster, await serverSite(kind, server), steps)).toEqual([]);
    });
  });

for (const kind of serverKinds)
  describe.skipIf(isMissing(kind))(`beside a participant of ${kind} with a live replica`, () => {
    let primary: DatabaseServer;
    let replica: DatabaseServer;
    beforeAll(async () => {
      primary = await startServer(kind, isPostgres(kind) ? {} : { "log-bin": "binlog", "server-id": 1 });
      replica = await startServer(kind, isPostgres(kind) ? {} : { "server-id": 2 });
      const source = `MASTER_HOST = '127.0.0.1', MASTER_PORT = ${primary.port}, MASTER_USER = 'root'`;
      if (isPostgres(kind)) await replica.kill().then(() => follow(replica, primary));
      else await replica.sql("", `CHANGE MASTER TO ${source}, MASTER_CONNECT_RETRY = 1`, "START SLAVE");
    });
    afterAll(() => Promise.all([primary.close(), replica.close()]));

    const chores = replicatedChores(isPostgres(kind) ? postgresChores : mariadbChores);
    test.each(choresOf(kind, chores))("%s", async (_, steps) => {
      const site = await serverSite(kind, primary);
      expect(await inEachState(kind, await ExternalCluster.start(), site, steps)).toEqual([]);
      const stateOf = async (server: DatabaseServer): Promise<string> =>
        JSON.stringify([await server.sql(site.database, "SELECT id FROM item ORDER BY id"), await server.prepared()]);
      const wanted = await stateOf(primary);
      let found = "";
      await eventually(
        () => `the replica's rows and prepared branches are ${wanted}, not ${found}`,
        async () => (found = await stateOf(replica).catch(String)) === wanted,
      );
    });
  });

/** @returns the participant's alarms @throws unless each chore succeeds, and exactly the committed rows are there */
async function inEachState(kind: Kind, cluster: ExternalCluster, site: ServedSite, steps: Steps): Promise<string[]> {
  const { client, coordinator, directory } = cluster;
  const hasTickets = kind !== "sqlite" && isPostgres(kind);
  await site.sql(...SCHEMA);
  const own = kind === "sqlite" ? [] : ["--directory", join(directory, "shop")];
  const where = ["--database", site.address, "--coordinators", coordinator.address, ...own];
  const args = ["participant", "--node", "shop", "--wal-extend-bytes", String(WAL_BYTES), ...where];
  const shop = new Server("shop", "127.0.0.1:0", args);
  onTestFinished(() => shop.kill());
  const until = (what: string, holds: () => boolean | Promise<boolean>): Promise<void> =>
    eventually(
      () => `${what}\n${shop.stderr}`,
      async () => {
        if (!shop.isAlive) throw new Error(`The participant has ended: ${shop.stderr}`);
        return holds();
      },
    );
  // The second participant votes only when it gets a lock, however long a chore takes.
  const voter = fileSite(join(directory, "voter.db"));
  await voter.sql("CREATE TABLE vote (id)");
  await cluster.serve("voter", { database: voter.address, "times.lockWaitMs": "120000" });
  const committed: number[] = [];
  let lastId = 0;
  const submit = async (): Promise<string> => {
    const id = (lastId += 1);
    // A convoy reads pg_trigger too, and keeps that lock while it is prepared.
    const texts = [`INSERT INTO item (id) VALUES (${id})`, ...(hasTickets ? ["SELECT count(*) FROM pg_trigger"] : [])];
    const branches = [
      { participant: "shop", operations: texts.map((sql) => ({ sql })) },
      { participant: "voter", operations: [{ sql: "INSERT INTO vote VALUES (1)" }] },
    ];
    const outcome = await client.submit({ branches, answerWhen: "decided", timeoutMs: 120_000 });
    if (outcome.kind === "committed") committed.push(id);
    return outcome.kind;
  };
  /** Prepares a branch that will commit, and in PostgreSQL one with two parts that will abort. @returns what ends them */
  const prepare = async (): Promise<() => Promise<void>> => {
    const joined = hasTickets ? await client.begin() : null;
    if (joined !== null) {
      const pool = new Pool({ connectionString: site.address });
      const service = enlist(pool);
      for (const id of [-1, -2])
        await joined
          .on("shop")
          .invite((ticket) => service.join(ticket, () => pool.query("INSERT INTO item (id) VALUES ($1)", [id])));
      await pool.end();
    }
    const blocker = await client.begin({ timeoutMs: 120_000 });
    await blocker.on("voter").sql("SELECT * FROM vote");
    const outcome = submit();
    const waiting = () =>
      cluster.running
        .get("voter")
        ?.participant.branches()
        .find(({ transaction }) => transaction !== blocker.id);
    await until("the second participant waits", () => waiting() !== undefined);
    const page = `http://${coordinator.address}/v1/cluster/transactions/${waiting()?.transaction}`;
    await until("the vote has arrived", async () => (await (await fetch(page)).text()).includes('"vote":"yes"'));
    return async () => {
      await blocker.abort();
      expect(await outcome).toBe("committed");
      await joined?.abort();
    };
  };

  await shop.start();
  await until("a first transaction commits", async () => (await submit()) === "committed");
  for (const [chore, state] of steps) {
    const decide = state === "idle" ? null : await prepare();
    if (state === "down") await shop.kill();
    let isDone = false;
    const done = Promise.resolve(chore.run(site, mkdtempSync(join(directory, "chore-"))));
    void Promise.allSettled([done]).then(() => (isDone = true));
    await eventually(
      `${chore.name}, ${state}: the chore ends or waits`,
      async () => isDone || site.isWaiting().catch(() => false),
    );
    if (state === "down") await shop.start();
    if (kind === "sqlite") await until("the log is extended", () => statSync(`${site.address}-wal`).size >= WAL_BYTES);
    await decide?.();
    await until(`${chore.name}, ${state}: the chore ends`, () => isDone);
    await done;
    await until(`${chore.name}, ${state}: a further transaction commits`, async () => (await submit()) === "committed");
    await until(`${chore.name}, ${state}: nothing stays prepared`, async () => (await site.prepared()).length === 0);
    const rows = async (): Promise<string> => (await site.sql("SELECT id FROM item ORDER BY id")).join();
    await until(
      `${chore.name}, ${state}: the rows are ${committed.join()}`,
      async () => (await rows()) === committed.join(),
    );
  }
  return shop.stderr.split("\n").filter((line) => line.includes('"alarm"'));
}

const noServer = (): Promise<never> => Promise.reject(new Error("SQLite has no server"));

function fileSite(file: string): ServedSite {
  return {
    database: file,
    address: file,
    sql: async (...statements) => {
      const database = new DatabaseSync(file, { timeout: 30_000 });
      try {
        const rows = statements.map((text) => database.prepare(text).all()).at(-1) ?? [];
        return rows.map((row) => Object.values(row).map(String));
      } finally {
        database.close();
      }
    },
    program: noServer,
    restart: noServer,
    isWaiting: async () => false,
    prepared: async () => [],
  };
}

async function serverSite(kind: ServerKind, server: DatabaseServer): Promise<ServedSite> {
  const database = `shop_${(databases += 1)}`;
  await server.create(database);
  const earlier = await server.prepared();
  const at = ["--host=127.0.0.1", `--port=${server.port}`];
  const linked = (kind === "postgres" ? postgresPrograms() : condaPrograms("postgresql")) ?? "";
  const pathOf = (name: string): string => join(dirname(realpathSync(join(linked, "initdb"))), name);
  // MariaDB shows a wait for a table of InnoDB under the state of the statement's step.
  const waiting = isPostgres(kind)
    ? `SELECT 1 FROM pg_stat_activity WHERE datname = '${database}' AND wait_event_type = 'Lock'`
    : `SELECT 1 FROM information_schema.processlist WHERE db = '${database}' AND command = 'Query' AND time >= 1`;
  return {
    database,
    address: server.urlOf(database),
    sql: (...statements) => server.sql(database, ...statements),
    program: (name, ...args) =>
      isPostgres(kind)
        ? promisify(execFile)(pathOf(name), [...at, "--username=postgres", ...args])
        : promisify(execFile)(name, ["--no-defaults", ...at, "--user=root", ...args]),
    restart: () => server.kill().then(() => server.start()),
    isWaiting: async () => (await server.sql("", waiting)).length > 0,
    prepared: async () => (await server.prepared()).filter((name) => !earlier.includes(name)),
  };
}
