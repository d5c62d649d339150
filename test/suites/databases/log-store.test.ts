/** Each statement on the store of shared journals, and a journal's way out of it, on a real PostgreSQL. */

import { execFile } from "node:child_process";
import { globSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { journalFile, openJournal } from "../../../runtime/journal/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { systemScheduler } from "../../../runtime/server/system.ts";
import { ROW_BYTES, type HolderDetails, type LogRow } from "../../../runtime/journal/shared/log.ts";
import { moveOut } from "../../../runtime/journal/shared/moving-out.ts";
import { PostgresStore, shortHolder } from "../../../runtime/journal/shared/postgres.ts";
import { Replica, type ReplicaOptions } from "../../../runtime/journal/shared/replica.ts";
import { SharedWatch } from "../../../runtime/journal/shared/shared-watch.ts";
import { strace } from "../../released/data/kills.ts";
import { coordinatorOptions, opened, temporaryDirectory, write } from "../../runtime/journal/journals.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { isPgbouncerMissing, pgbouncer } from "../../support/pgbouncer.ts";
import { callee } from "../../support/enlist/callee.ts";
import { setStandbys } from "../../support/databases/standbys.ts";
import { Switchboard } from "./switchboard.ts";

const NEVER_MS = 6_000_000;
const DETAILS = { role: "participant", node: "n", address: "host:1", zone: "west", state: "active" } as const;
const rowOf = (sequence: number, more: Partial<LogRow & HolderDetails> = {}) =>
  ({ ...DETAILS, sequence, holder: "h", base: 1, body: Buffer.alloc(0), ...more }) as const;
const closing = (store: PostgresStore): PostgresStore => (onTestFinished(() => store.close()), store);
const sequencesIn = async (store: PostgresStore, name: string, from = 0) =>
  (await store.read(name, from)).map(({ sequence }) => sequence);

async function fill(store: PostgresStore, name: string, rows: number, more: Partial<LogRow> = {}): Promise<void> {
  for (let row = 1; row <= rows; row += 1) expect(await store.append(name, rowOf(row, more), "h")).toBe(true);
}

/** Asks again after the store's lock_timeout, as replicas do. */
function patiently<Answer>(ask: () => Promise<Answer>): Promise<Answer> {
  return ask().catch((error: Error) =>
    error.message.includes("still waits") ? patiently(ask) : Promise.reject(error),
  );
}

const optionsIn = (directory: string) => ({ ...coordinatorOptions(directory), node: "a", role: DETAILS.role });

/** A replica whose node writes one row. By default none of its timers fires. */
function replicaOf(more: Partial<ReplicaOptions> & Pick<ReplicaOptions, "url" | "cluster" | "directory">): Replica {
  return new Replica({
    ...optionsIn(more.directory),
    zone: "",
    leaseMs: NEVER_MS,
    scheduler: { soon: () => undefined, after: () => ({ cancel: () => undefined }) },
    log: silentLog(),
    onFatal: () => expect.unreachable(),
    address: () => "",
    open: async ({ file, holder }) => {
      const node = openJournal({ ...optionsIn(more.directory), file, replication: holder, faults: { noSync: true } });
      write(node, 1);
      return { node: "a", serve: () => undefined, close: () => node.journal.close() };
    },
    whyNotNew: async () => null,
    reach: { needs: () => [], lacks: async () => [], patienceMs: 0 },
    onLook: () => undefined,
    ...more,
  });
}

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  let server: DatabaseServer;
  let clusters = 0;
  beforeAll(async () => {
    server = await startServer("postgres", {
      default_transaction_isolation: "serializable",
      synchronous_commit: "off",
      client_min_messages: "error",
      statement_timeout: "1h",
      max_connections: 50,
      max_prepared_transactions: 0,
    });
  });
  afterAll(() => server.close());

  const sql = async (...texts: string[]) => (await server.sql("postgres", ...texts)).flat();
  const sessions = (where: string) => sql(`SELECT pid FROM pg_stat_activity WHERE ${where}`);
  const untilSessions = async (where: string, count: number): Promise<void> => {
    await expect.poll(() => sessions(where), { interval: 5 }).toHaveLength(count);
  };

  /** The store of a new cluster. All clusters share the tables. */
  async function newStore(url = server.urlOf("postgres")) {
    const cluster = `cluster-${(clusters += 1)}`;
    const store = closing(PostgresStore.at(url, cluster));
    await store.setUp();
    return { store, cluster, url };
  }

  /** Three holders of one process, each with its first row. */
  async function neighbours() {
    const { store, cluster } = await newStore();
    const names = ["a", "b", "c"];
    const holders = names.map((name) => closing(store.forHolder(name)));
    const beat = (sequence: number, more: Partial<LogRow> = {}) =>
      names.map((name, at) => holders[at]!.append(name, rowOf(sequence, { holder: name, ...more }), name));
    await Promise.all(beat(1));
    return { store, cluster, beat, holders };
  }

  test("heartbeats of one turn share a transaction, and a fenced holder alone is refused", async () => {
    const { store, cluster, beat } = await neighbours();
    // No holder grows impatient on a slow machine.
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    expect(await Promise.all(beat(2)).finally(() => vi.useRealTimers())).toEqual([true, true, true]);
    expect(
      await sql(`SELECT count(DISTINCT xmin::text) FROM nemcon.log WHERE cluster = '${cluster}' AND sequence = 2`),
    ).toEqual(["1"]);
    expect(await store.heads("a")).toMatchObject([{ ...DETAILS, sequence: 2, holder: "a", base: 1 }]);
    await store.append("b", rowOf(3, { holder: "rival" }), "b");
    for (const sequence of [3, 4]) expect(await Promise.all(beat(sequence))).toEqual([true, false, true]);
    expect(await Promise.all(beat(9))).toEqual([false, false, false]);
  });

  test("the sessions take turns in carrying the heartbeats", async () => {
    const { beat } = await neighbours();
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    for (const sequence of [2, 3, 4]) expect(await Promise.all(beat(sequence))).toEqual([true, true, true]);
    vi.useRealTimers();
    await untilSessions("application_name LIKE 'nemcon-journal %' AND query LIKE '%json_populate_recordset%'", 3);
  });

  test("when the session that was to carry the heartbeats is closed, the neighbours append their own", async () => {
    const { beat, holders } = await neighbours();
    const beats = beat(2);
    holders[0]!.close();
    expect(await Promise.allSettled(beats)).toMatchObject([{ status: "rejected" }, { value: true }, { value: true }]);
  });

  test("an empty row that names the wrong predecessor is refused beside a neighbour's heartbeat, too", async () => {
    const [a, b] = (await neighbours()).holders;
    const rows = [a!.append("a", rowOf(2, { holder: "a" }), "a"), b!.append("b", rowOf(2, { holder: "b" }), "rival")];
    expect(await Promise.all(rows)).toEqual([true, false]);
  });

  test.each([
    [16_384, "1"],
    [16_385, "2"],
  ])("rows of %i bytes keep their bodies, are fenced one by one, and take %s transactions", async (bytes, count) => {
    const { store, cluster, beat } = await neighbours();
    const body = Buffer.from(Array.from({ length: bytes }, (_, at) => at));
    await store.append("a", rowOf(2, { holder: "rival" }), "a");
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    expect(await Promise.all(beat(2, { body })).finally(() => vi.useRealTimers())).toEqual([false, true, true]);
    expect(await store.read("b", 2)).toMatchObject([{ body }]);
    const rows = `nemcon.log WHERE cluster = '${cluster}' AND sequence = 2 AND name <> 'a'`;
    expect(await sql(`SELECT count(DISTINCT xmin::text) FROM ${rows}`)).toEqual([count]);
  });

  // The session that has rested longest carries the heartbeats of all.
  test.each(["a", "b", "c"])("a hanging session of %s does not hold up its neighbours' heartbeats", async (name) => {
    const { beat } = await neighbours();
    const [pid] = await sessions(
      `application_name = 'nemcon-journal ${shortHolder(name)}' ORDER BY backend_start DESC`,
    );
    process.kill(Number(pid), "SIGSTOP");
    // The neighbours go on long before the hanging session is given up.
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const others = beat(2);
    await vi.advanceTimersByTimeAsync(200);
    const [stuck] = others.splice("abc".indexOf(name), 1);
    expect(await Promise.all(others).finally(() => process.kill(Number(pid), "SIGCONT"))).toEqual([true, true]);
    expect(await stuck).toBe(true);
    vi.useRealTimers();
  });

  test("views of one connection get their own rows and all notices, and outlast each other", async () => {
    const { store } = await newStore();
    await fill(store, "a", 3);
    await fill(store, "b", 5);
    const watch = new SharedWatch(store);
    const [one, other] = [watch.view(), watch.view()];
    expect(await Promise.all([one.heads("a"), other.heads(null)])).toMatchObject([
      [{ name: "a" }],
      [{ name: "a" }, { name: "b" }],
    ]);
    const read = await Promise.all([one.read("a", 2), other.read("b", 4), other.read("a", 1), one.read("b", 9)]);
    expect(read.map((rows) => rows.map(({ sequence }) => sequence))).toEqual([[2, 3], [4, 5], [1, 2, 3], []]);
    await one.notify("hello");
    await one.heads(null);
    expect([one.takeNotices(), other.takeNotices(), one.takeNotices()]).toEqual([["hello"], ["hello"], []]);
    one.close();
    expect(await other.heads("b")).toHaveLength(1);
    expect(other.session).toBe(1);
    other.close();
    await expect(other.heads("b")).rejects.toThrow("closed");
  });

  test("heads, rows and sizes are those of one name in one cluster", async () => {
    const [{ store }, other] = [await newStore(), await newStore()];
    await fill(other.store, "a", 5);
    await fill(store, "b", 4);
    await fill(store, "a", 3, { body: Buffer.of(7) });
    const head = { ...DETAILS, name: "a", sequence: 3, holder: "h", base: 1, isConnected: false };
    expect(await store.heads(null)).toEqual([head, { ...head, name: "b", sequence: 4 }]);
    expect(await store.heads("a")).toEqual([head]);
    expect(await store.read("a", 3)).toEqual([{ sequence: 3, holder: "h", base: 1, body: Buffer.of(7) }]);
    expect(await store.extent("a", 2)).toEqual({ first: 1, bytes: 2 * (1 + ROW_BYTES) });
  });

  test("a row is appended only after its predecessor, and only its holder can repeat it", async () => {
    const { store } = await newStore();
    await fill(store, "a", 2);
    const append = (sequence: number, holder: string, before: string, name = "a") =>
      store.append(name, rowOf(sequence, { holder }), before);
    expect([await append(1, "h", ""), await append(2, "h", "h")]).toEqual([true, true]);
    expect([await append(1, "x", ""), await append(2, "x", "h")]).toEqual([false, false]);
    expect([await append(3, "x", "x"), await append(4, "h", "h")]).toEqual([false, false]);
    expect(await append(2, "h", "h", "lost"), "in a store that has lost the name").toBe(false);
  });

  test("only the holder of a row that is there deletes rows, only in its own log, which nobody begins anew", async () => {
    const [{ store }, other] = [await newStore(), await newStore()];
    await fill(store, "a", 4);
    await fill(store, "b", 5);
    await fill(other.store, "a", 5);
    for (const last of [rowOf(5), rowOf(4, { holder: "x" })]) await store.trim("a", 1, 4, last);
    await store.trim("a", 2, 3, rowOf(4));
    expect(await sequencesIn(store, "a")).toEqual([1, 3, 4]);
    expect([...(await sequencesIn(store, "b")), ...(await sequencesIn(other.store, "a"))]).toHaveLength(10);
    await store.trim("a", 1, 2, rowOf(4));
    expect(await store.append("a", rowOf(1), "")).toBe(false);
  });

  test("a paused holder's row does not take the place of one that is being deleted", async () => {
    const { store, cluster, url } = await newStore();
    await fill(store, "a", 3);
    const { db } = await callee(url);
    await db.query(`BEGIN; DELETE FROM nemcon.log WHERE cluster = '${cluster}' AND sequence < 3`);
    const appended = patiently(() => store.append("a", rowOf(2, { holder: "paused" }), "h"));
    await untilSessions("wait_event_type = 'Lock'", 1);
    await db.query("COMMIT");
    expect([await appended, await sequencesIn(store, "a")]).toEqual([false, [3]]);
  });

  test("an answer has at most 2,000 rows and 4 MiB, but always a new row", async () => {
    const { store, cluster } = await newStore();
    await sql(`INSERT INTO nemcon.log SELECT '${cluster}', 'a', n, 'h', 1, '', '', '', '', '',
      repeat('x', CASE n WHEN 2 THEN 4194304 ELSE 10 END)::bytea FROM generate_series(1, 2003) n`);
    expect(await sequencesIn(store, "a", 1)).toEqual([1, 2]);
    expect(await sequencesIn(store, "a", 3)).toHaveLength(2_000);
  });

  test("a holder counts as connected while it has a session in this database, whose name hides its secret", async () => {
    const { store, cluster } = await newStore();
    const [own, name] = [closing(store.forHolder("h")), "application_name = 'nemcon-journal aaa9402664f1'"];
    await fill(own, "a", 1);
    expect([await store.heads("a"), shortHolder("h")]).toMatchObject([[{ isConnected: true }], "aaa9402664f1"]);
    own.close();
    await expect(own.heads("a")).rejects.toThrow("closed");
    await untilSessions(name, 0);
    await closing(PostgresStore.at(server.urlOf("template1"), cluster).forHolder("h")).warnings();
    expect(await store.heads("a")).toMatchObject([{ isConnected: false }]);
  });

  test.each([
    ["off", "on"],
    ["remote_apply", "remote_apply"],
  ])("where synchronous_commit is %s, an append has %s, and no other default changes it", async (usual, commits) => {
    const role = `commits_${usual}`;
    await sql(`CREATE ROLE ${role} SUPERUSER LOGIN`, `ALTER ROLE ${role} SET synchronous_commit = ${usual}`);
    const { store } = await newStore(server.urlOf("postgres", role));
    await sql(
      `CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE '%, %, %, %',
        current_setting('synchronous_commit'), current_setting('transaction_isolation'),
        current_setting('statement_timeout'), current_setting('lock_timeout') USING ERRCODE = 'lock_not_available'; END $$`,
      "CREATE TRIGGER tell BEFORE INSERT ON nemcon.log EXECUTE FUNCTION tell()",
    );
    onTestFinished(async () => void (await sql("DROP FUNCTION tell CASCADE")));
    await expect(store.append("a", rowOf(1), "")).rejects.toMatchObject({
      message: expect.stringContaining("an earlier write still waits"),
      cause: { message: `${commits}, read committed, 0, 1s` },
    });
  });

  test("a cancelled wait for the standby is no answer, and the repetition has a new session", async () => {
    const { store } = await newStore();
    await setStandbys(server, "gone");
    onTestFinished(() => setStandbys(server, ""));
    for (const session of [1, 2]) {
      let answer: unknown = null;
      void store
        .append("a", rowOf(1), "")
        .catch(String)
        .then((each) => (answer = each));
      const cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
      await expect.poll(async () => (await sql(cancel), answer), { interval: 5 }).not.toBeNull();
      expect([answer, store.session]).toEqual([expect.stringContaining("has not confirmed"), session]);
    }
    expect(await sequencesIn(store, "a")).toEqual([1]);
  });

  test("any other warning of the server does not fail an append", async () => {
    const { store } = await newStore();
    await sql(
      "CREATE FUNCTION warn() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE WARNING 'audited'; RETURN NULL; END $$",
      "CREATE TRIGGER warn AFTER INSERT ON nemcon.log EXECUTE FUNCTION warn()",
    );
    onTestFinished(async () => void (await sql("DROP FUNCTION warn CASCADE")));
    expect(await store.append("a", rowOf(1), "")).toBe(true);
  });

  test("a request without an answer in ten seconds ends its session, and one with an answer does not", async () => {
    const { store } = await newStore();
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    await store.heads(null);
    vi.advanceTimersByTime(10_000);
    expect([await store.heads(null), store.session]).toEqual([[], 1]);
    const late = store.heads(null);
    vi.advanceTimersByTime(10_000);
    await expect(late).rejects.toThrow(/Connection terminated/);
  });

  test("a replica gets each notice once, up to a thousand between two looks; one that is too long is dropped", async () => {
    const { store } = await newStore();
    const holder = closing(store.forHolder("h"));
    for (const bytes of [7_999, 8_000]) await store.notify("x".repeat(bytes));
    expect([store.takeNotices().map(({ length }) => length), store.takeNotices()]).toEqual([[7_999], []]);
    await holder.heads(null);
    await sql("SELECT pg_notify('nemcon_replicas', n::text) FROM generate_series(1, 1001) n");
    for (const each of [store, holder]) await each.notify("last");
    expect([store.takeNotices().length, holder.takeNotices()]).toEqual([1_000, []]);
  });

  test("replicas may create the tables at once, and a role needs each right on them, but none to create", async () => {
    await sql("DROP SCHEMA IF EXISTS nemcon CASCADE", "CREATE ROLE plain LOGIN");
    const asPlain = () => newStore(server.urlOf("postgres", "plain"));
    const { db } = await callee(server.urlOf("postgres"));
    await db.query("BEGIN; SELECT pg_advisory_xact_lock(hashtextextended('nemcon.log', 0)); CREATE SCHEMA nemcon");
    const second = patiently(newStore).catch((error: unknown) => error);
    await untilSessions("wait_event_type = 'Lock'", 1);
    await db.query("COMMIT; GRANT USAGE ON SCHEMA nemcon TO plain");
    expect(await second).not.toBeInstanceOf(Error);
    const grant = "GRANT ALL ON nemcon.log, nemcon.names TO plain";
    for (const right of [
      "UPDATE ON nemcon.log",
      "DELETE ON nemcon.log",
      "INSERT ON nemcon.log",
      "INSERT ON nemcon.names",
    ]) {
      await db.query(`${grant}; REVOKE ${right} FROM plain`);
      await expect(asPlain(), right).rejects.toMatchObject({ reason: "DATABASE_UNUSABLE" });
    }
    await db.query(grant);
    await asPlain();
    await db.query("DROP TABLE nemcon.log, nemcon.names; GRANT CREATE ON SCHEMA nemcon TO plain");
    await asPlain();
  });

  test("a replica's start changes no row, and a missing table is not taken for a lack of rights", async () => {
    await fill((await newStore()).store, "a", 1);
    const versions = () => sql("SELECT DISTINCT xmin::text FROM nemcon.log ORDER BY 1");
    const before = await versions();
    await newStore();
    expect(await versions()).toEqual(before);
    await sql("DROP TABLE nemcon.names");
    onTestFinished(async () => void (await sql("DROP TABLE nemcon.log")));
    await expect(newStore()).rejects.toMatchObject({ code: "42P01" });
  });

  test.skipIf(isPgbouncerMissing)("a pooler that shares sessions is refused", async () => {
    const { url } = await pgbouncer(server.urlOf("postgres"), { pool_mode: "transaction" });
    await expect(newStore(url)).rejects.toThrow("pool_mode = session");
  });

  /** A journal with one row, which a replica has made and released. */
  async function served() {
    const { store, cluster, url } = await newStore();
    const [cache, directory] = [temporaryDirectory(), temporaryDirectory()];
    const replica = replicaOf({ url, cluster, directory: cache });
    await replica.start();
    await replica.close();
    const append = async (more: Partial<LogRow & HolderDetails> = {}, over = store) => {
      const [head = expect.unreachable()] = await store.heads("a");
      await over.append("a", { ...head, sequence: head.sequence + 1, body: Buffer.alloc(0), ...more }, head.holder);
    };
    const options = { url, cluster, name: "a", directory, leaseMs: NEVER_MS };
    return {
      options,
      store,
      cache,
      directory,
      append,
      move: (more = {}) => moveOut({ ...options, ...more }),
      files: () => globSync(["journal.db{,-leaving,-leaving.json}", "cache/1"], { cwd: directory }).toSorted(),
      rows: () => opened(optionsIn(directory)).replayed.length,
    };
  }

  /** Wraps the next append of any connection. */
  function atNextAppend(wrap: (append: () => Promise<boolean>) => Promise<boolean>): void {
    const spy = vi.spyOn(PostgresStore.prototype, "append");
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementationOnce(function (this: PostgresStore, ...request) {
      return wrap(() => this.append(...request));
    });
  }

  test.skipIf(strace === null)(
    "a journal's file and note are on disk before the store gives the journal up",
    async () => {
      const { options, directory } = await served();
      const log = `${temporaryDirectory()}/calls`;
      const module = import.meta.resolve("../../../runtime/journal/shared/moving-out.ts");
      const program = `import("${module}").then(({ moveOut }) => moveOut(${JSON.stringify(options)}))`;
      const tracing = ["-y", "-s", "4096", "-o", log, "-e", "trace=/^(f(data)?sync|rename.*|writev?)$"];
      await promisify(execFile)(strace ?? "", [...tracing, process.execPath, "--eval", program]);
      const steps = Object.entries({
        "force the file": /sync\(.*-leaving>/,
        "force the note": /sync\(.*\.json\.new>/,
        "force the names": /sync\(\d+<HERE>/,
        "name the note": /^rename.*\.json"/,
        "name the file": /^rename.*journal\.db"/,
        "give up": /^write.*socket.*6moving/,
      });
      const calls = readFileSync(log, "utf8").replaceAll(directory, "HERE").split("\n");
      expect(calls.flatMap((call) => steps.find(([, pattern]) => pattern.test(call))?.[0] ?? []).join(", ")).toMatch(
        /force the file.*force the note, name the note, force the names, give up, name the file, force the names$/,
      );
    },
  );

  test("a replica notes at which address a row was confirmed, without the login", async () => {
    const [file = ""] = globSync(`${(await served()).cache}/cache/witness-*`);
    expect(readFileSync(file, "utf8")).toContain(`"place":"127.0.0.1:${server.port}/postgres"`);
  });

  test("a silent holder's lease ends by the system's clock", async () => {
    const { store, url, cluster } = await newStore();
    await store.append("a", rowOf(1, { holder: "silent", state: "moving", base: 0 }), "");
    const replica = replicaOf({
      url,
      cluster,
      directory: temporaryDirectory(),
      leaseMs: 15,
      scheduler: systemScheduler,
    });
    onTestFinished(() => replica.close());
    await replica.start();
    await expect.poll(() => replica.heads[0]?.free, { interval: 5 }).toBe("lease over");
  });

  test("a journal moves out once, and never over another one", async () => {
    const { store, move, files, rows, directory } = await served();
    await expect(move({ name: "b" })).rejects.toThrow("no node b in this cluster. It has a.");
    writeFileSync(`${journalFile(directory)}-leaving`, "half a download");
    expect([await move(), files(), rows()]).toEqual([{ isStale: false }, ["journal.db"], 1]);
    expect(await store.heads("a")).toMatchObject([{ state: "moving", base: 0 }]);
    await expect(move()).rejects.toThrow("has a journal already");
    await expect(move({ directory: temporaryDirectory() })).rejects.toThrow("it is in a directory");
    store.close();
    await untilSessions("application_name = 'nemcon-journal'", 0);
  });

  test("no node starts on a stale journal that has moved out", async () => {
    const { append, move, rows } = await served();
    await append({ state: "stale" });
    expect(await move()).toEqual({ isStale: true });
    expect(rows).toThrow("witness");
  });

  test.each([
    { lost: "answer", state: "stale" },
    { lost: "request", state: "released" },
    { lost: "race", state: "released" },
  ] as const)("a move of a $state journal that has lost its $lost can be repeated", async ({ lost, state }) => {
    const { store, append, move, files, directory } = await served();
    await append({ state });
    atNextAppend(async (own) => {
      if (lost !== "request") await (lost === "answer" ? own() : append());
      throw new Error("lost");
    });
    await expect(move()).rejects.toThrow("lost");
    expect(files()).toEqual(["journal.db-leaving", "journal.db-leaving.json"]);
    expect(statSync(`${journalFile(directory)}-leaving.json`).mode & 0o077, "it has a holder's secret").toBe(0);
    await fill(store, "b", 1);
    await expect(move({ name: "b" })).rejects.toThrow("The journal of a is on its way");
    expect([await move(), files()]).toEqual([{ isStale: state === "stale" }, ["journal.db"]]);
  });

  test("a journal that a replica claims during its download stays in the store", async () => {
    const { append, move, files } = await served();
    atNextAppend(async (own) => (await append({ holder: "next" }), own()));
    await expect(move()).rejects.toMatchObject({ reason: "JOURNAL_LOCKED" });
    expect(files()).toEqual([]);
  });

  test("a journal does not move while its holder appends, and does after that one's lease", async () => {
    const { store, append, move, directory } = await served();
    await append({ holder: "next", state: "active" }, closing(store.forHolder("next")));
    const heads = vi.spyOn(PostgresStore.prototype, "heads");
    onTestFinished(() => heads.mockRestore());
    // The holder appends just before the second look.
    heads.mockResolvedValueOnce(await store.heads(null));
    heads.mockImplementationOnce(async () => (await append(), store.heads(null)));
    await expect(move({ leaseMs: 30 })).rejects.toThrow("Stop all its replicas first");
    expect(globSync("*", { cwd: directory }), "no download has begun").toEqual([]);
    expect(await move({ leaseMs: 30 })).toEqual({ isStale: false });
  });

  test("all connections follow the address to another server, and learn what that one may lose", async () => {
    const other = await startServer("postgres", { fsync: "off" });
    onTestFinished(() => other.close());
    await other.sql("postgres", "CREATE PUBLICATION everything FOR ALL TABLES");
    const board = await Switchboard.to(server.port);
    const { store } = await newStore(board.in(server.urlOf("postgres")));
    const holder = closing(store.forHolder("h"));
    await holder.warnings();
    await store.followAddress();
    expect([await holder.warnings(), holder.session]).toEqual([[], 1]);
    await expect.poll(() => board.ended, { interval: 5 }).toHaveLength(2);
    board.port = other.port;
    await store.followAddress();
    const warnings = [expect.stringContaining("fsync = off"), expect.stringMatching(/everything.*nemcon\.log/)];
    for (const each of [store, holder]) expect([await each.warnings(), each.session]).toEqual([warnings, 2]);
  });
});
