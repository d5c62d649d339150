/** A participant's view of its SQL server: whose branches it lists and ends, its tickets, its convoys and its queries. */

import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { ForeignBranch } from "../../../participant/resources/external/earlier-branches.ts";
import type { WatchedPart } from "../../../participant/resources/external/tickets.ts";
import { SqlDatabase, type SqlDatabaseOptions } from "../../../participant/resources/sql-common/database.ts";
import { statement, type RunStatements } from "../../../participant/resources/sql-common/server.ts";
import { hashOfTicket, unpackResults } from "../../../runtime/base/values/index.ts";
import { isMissing, type DatabaseServer } from "../../support/database-servers.ts";
import { callee } from "../../support/enlist/callee.ts";
import { onEmptyServer } from "./empty-server.ts";
import { callOf, closing, newOwner, participantAt, sessionOf, sqlOperation } from "./sql-parts.ts";

const ANY = { rows: 100, bytes: 100_000 };
const nothingNeeded = () => new Set<string>();

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  let postgres: DatabaseServer;
  onEmptyServer("postgres", async (empty) => (postgres = empty));
  const sql = async (...texts: string[]) => (await postgres.sql("postgres", ...texts)).flat();

  function participant(changed: Partial<SqlDatabaseOptions> = {}) {
    const made = participantAt(postgres.urlOf("postgres"), changed);
    const database = closing(new SqlDatabase(made.options));
    const lock = `SELECT pg_advisory_xact_lock(hashtext('${made.owner}'))`;
    return { ...made, database, lock, tickets: database.tickets ?? expect.unreachable() };
  }

  test("branches of other journals are never listed as its own, and only its service's are orphans", async () => {
    const [restored, lost, stranger] = [newOwner(), newOwner(), newOwner()];
    const noteOrphans = vi.fn<(branches: readonly ForeignBranch[]) => void>();
    const take = vi.fn<SqlDatabaseOptions["earlier"]["take"]>((all) => all.filter(({ owner }) => owner !== restored));
    const { database, owner, warnings } = participant({ earlier: { take, noteOrphans } });
    await database.execute(callOf("own", ["SELECT 1"]));
    const foreign = [restored, lost, stranger].map((each) => `nc1:${each}:t/1`);
    await sql(
      `INSERT INTO nemcon.nodes VALUES ('${lost}', '${owner}', 0), ('${stranger}', 'other', 0)`,
      ...[...foreign, "application"].flatMap((name) => ["BEGIN", `PREPARE TRANSACTION '${name}'`]),
    );
    expect(await database.prepared()).toEqual(["own"]);
    const namesOf = (all: readonly ForeignBranch[] = []) => new Set(all.map(({ name }) => name));
    expect(namesOf(take.mock.lastCall?.[0])).toEqual(new Set(foreign));
    expect(namesOf(noteOrphans.mock.lastCall?.[0])).toEqual(new Set(foreign.slice(0, 2)));
    expect(warnings.filter((text) => text.startsWith("nc1:"))).toEqual([expect.stringContaining(lost)]);
    for (const branch of take.mock.lastCall?.[0] ?? [])
      expect([branch.transaction, await branch.end("abort", null)]).toEqual(["t", true]);
  });

  test("commits are listed by their marks, which go in batches, also those of an earlier process", async () => {
    const { database, owner, journal } = participant();
    await database.execute(callOf("t", ["SELECT 1"]));
    expect([await database.end("t", "commit"), await database.end("t", "abort")]).toEqual([
      { did: "commit" },
      { did: "commit" },
    ]);
    await sql(`INSERT INTO nemcon.marks SELECT '${owner}', n FROM generate_series(1, 501) n UNION SELECT 'other', 0`);
    await database.forget(() => new Set(["t"]));
    expect(await database.committed()).toEqual(["t"]);
    expect(await database.end("unknown", "commit")).toEqual({ did: "abort" });
    await database.forget(() => new Set(["t"]));
    expect(journal.generation, "which rises only for marks that go").toBe(1);
  });

  test("a commit that is known only by its mark is confirmed after a write, which waits for a standby", async () => {
    const { database, owner } = participant();
    await database.prepared();
    const version = `SELECT xmin FROM nemcon.nodes WHERE owner = '${owner}'`;
    const before = await sql(`INSERT INTO nemcon.marks VALUES ('${owner}', 't')`, version);
    expect(await database.end("t", "commit")).toEqual({ did: "commit" });
    expect(await sql(version)).not.toEqual(before);
  });

  test("a branch keeps its work between calls, is shown as a holder, and its waiter can be cancelled", async () => {
    const { database, lock } = participant();
    await database.execute(callOf("older", [lock], "work"));
    const waiting = database.execute(callOf("younger", [lock], "work", { began: 1 }));
    const waiters = { waiters: ["younger"], waitsFor: [], waitingSessions: [], locks: expect.any(Array) as unknown };
    await expect.poll(() => database.locksOf("older"), { interval: 5 }).toEqual(waiters);
    await database.execute(callOf("older", []));
    await expect
      .poll(() => database.locksOf("younger"), { interval: 5 })
      .toMatchObject({ waitsFor: ["older"], waiters: [] });
    database.cancel("unknown");
    database.cancel("younger");
    expect([await waiting, await database.end("older", "abort")]).toMatchObject([
      { reason: "CANCELLED" },
      { did: "abort" },
    ]);
  });

  test("a younger branch gives way to an older one", async () => {
    const { database, lock } = participant();
    await database.execute(callOf("younger", [lock], "work", { began: 1 }));
    expect(await database.execute(callOf("older", [lock], "work"))).toMatchObject({ ok: true });
    expect(await database.execute(callOf("younger", []))).toMatchObject({ vote: "no", reason: "CONFLICT" });
  });

  test("a part that waits for another part of its transaction is stopped", async () => {
    const { tickets, owner, lock } = participant();
    const stopped = Promise.withResolvers<string>();
    const parts: WatchedPart[] = [];
    for (const id of ["t/1", "t/2"]) {
      await tickets.give(id, hashOfTicket(owner + id));
      const { db, join } = await callee(postgres.urlOf("postgres"));
      await join(owner + id);
      const locking = db.query(lock).catch(() => undefined);
      if (parts.length === 0) await locking;
      const stop: WatchedPart["stop"] = ({ reason }) => stopped.resolve(`${id} ${reason}`);
      parts.push({ id, transaction: "t", began: 0, phase: "working", stopped: null, stop });
    }
    tickets.watch(() => parts);
    expect(await stopped.promise).toBe("t/2 STATEMENT_REFUSED");
  });

  test("each ticket gets its own state, and is released, withdrawn or swept", async () => {
    const { database, tickets, owner } = participant();
    await tickets.sweep(nothingNeeded);
    const ids = ["a/1", "b/1", "c/1", "d/1"];
    expect(await Promise.all(ids.map((id) => tickets.give(id, hashOfTicket(owner + id))))).toEqual(ids.map(() => null));
    const { db, join } = await callee(postgres.urlOf("postgres"));
    await db.query(`${await join(`${owner}b/1`)}; COMMIT`);
    const states = async () => (await Promise.all(ids.map((id) => tickets.look([id])))).flat().map(({ kind }) => kind);
    expect([await tickets.release("a/1"), await tickets.release("b/1")]).toEqual([true, false]);
    expect(await states()).toEqual(["gone", "prepared", "unused", "unused"]);
    expect([await tickets.withdraw("b/1"), await database.prepared()]).toEqual(["withdrawn", []]);
    await tickets.sweep(() => new Set(["d"]));
    expect(await states()).toEqual(["gone", "gone", "gone", "unused"]);
  });

  test("a ticket that the server has not stored is not given, and no vote spans two claims", async () => {
    const { tickets, server } = participant();
    expect(await tickets.give("\0", "hash")).toMatchObject({ reason: "STATEMENT_FAILED" });
    const end = (run: RunStatements) => run(statement("SELECT pg_terminate_backend(pg_backend_pid())"));
    vi.spyOn(tickets, "claim").mockResolvedValueOnce({});
    await expect(tickets.look(["a"])).rejects.toThrow("was lost while");
    Object.assign(server.tickets ?? {}, { give: end });
    await expect(tickets.give("a", "hash")).rejects.toThrow("terminating connection");
  });

  test("a server that can't prepare takes no convoys and gives no tickets", async () => {
    const { database, tickets, server } = participant();
    expect(database.takesConvoys).toBe(true);
    Object.assign(server, { inspect: async () => ({ findings: [], cannotPrepare: "it is disabled" }) });
    await database.prepared();
    expect([database.takesConvoys, await tickets.give("a", "hash")]).toMatchObject([
      false,
      { reason: "CANNOT_PREPARE" },
    ]);
  });

  test("each member of a convoy gets its own results, and none of another member's settings", async () => {
    const { database } = participant();
    const texts = [
      "SELECT set_config('app.tenant', 'a', true)",
      ...Array<string>(2).fill("SELECT 'is ' || current_setting('app.tenant')"),
    ];
    const vote = await database.execute(callOf("v", texts, "prepare", { convoy: [2, 1] }));
    expect(unpackResults((vote as { result: Uint8Array }).result).map(({ rows }) => rows.join())).toEqual([
      "a",
      "is a",
      "is ",
    ]);
    await database.end("v", "abort");
  });

  test("a convoy is refused if its members could affect each other", async () => {
    const { database } = participant();
    const voteOn = (text: string) =>
      database.execute(callOf(newOwner(), ["SELECT 1", text], "prepare", { convoy: [1, 1] }));
    const refused = { vote: "no", detail: expect.stringContaining("The convoy was refused") as unknown };
    for (const text of ["SET CONSTRAINTS ALL DEFERRED", "SELECT setseed(0.5)"])
      expect(await voteOn(text)).toMatchObject(refused);
    await sql("CREATE TABLE seat (id int UNIQUE INITIALLY DEFERRED)");
    onTestFinished(async () => void (await sql("DROP TABLE seat")));
    expect(await voteOn("SELECT 2")).toMatchObject(refused);
    for (const id of await database.prepared()) await database.end(id, "abort");
  });

  test("a query only reads, takes no locks, and says why it has failed", async () => {
    const { database, lock } = participant();
    const query = (text: string, more = {}, timeoutMs = 60_000) =>
      database.query(sqlOperation(text, more), ANY, timeoutMs);
    expect((await query("SELECT 1 + ?", { parameters: [true] })).rows).toEqual([[2n]]);
    expect((await query("SELECT * FROM nemcon.marks WHERE false", { forUpdate: true })).rows).toEqual([]);
    await expect(query("DELETE FROM nemcon.marks")).rejects.toMatchObject({ reason: "STATEMENT_REFUSED" });
    await expect(query("SELECT missing")).rejects.toMatchObject({ reason: "STATEMENT_FAILED" });
    await (await sessionOf(participant().server)).ask("BEGIN", lock);
    await expect(query(lock, {}, 1)).rejects.toMatchObject({ reason: "TIMEOUT" });
    database.close();
    await expect(query("SELECT 1")).rejects.toMatchObject({ reason: "RESOURCE_FAILED" });
  });

  test("branches are recovered although the role may not read the server's statistics", async () => {
    const { database, server } = participant();
    const denied = (run: RunStatements) => run(statement("SELECT missing"));
    Object.assign(server, { reports: { capacity: denied }, replication: denied });
    expect([await database.prepared(), database.capacity]).toEqual([[], { connections: { size: 4, free: 4 } }]);
  });

  test("a query that gets no connection in time is a timeout", async () => {
    const { database, lock } = participant();
    const holder = await sessionOf(participant().server);
    await holder.ask("BEGIN", lock);
    const waiting = [1, 2, 3, 4].map(() => database.query(sqlOperation(lock), ANY, 60_000));
    await expect(database.query(sqlOperation("SELECT 1"), ANY, 1)).rejects.toMatchObject({ reason: "TIMEOUT" });
    await holder.ask("COMMIT");
    await Promise.all(waiting);
  });
});
