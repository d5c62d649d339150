/** What recovery relies on at a real server: one process, no earlier sessions, generations that fit, and marks. */

import { describe, expect, onTestFinished, test } from "vitest";
import { sqlServerOf } from "../../../participant/open-resource.ts";
import type { DatabaseCall } from "../../../participant/resources/external/branch.ts";
import { ServerConnection } from "../../../participant/resources/sql-common/connections.ts";
import { Ownership } from "../../../participant/resources/sql-common/ownership.ts";
import { SqlDatabase } from "../../../participant/resources/sql-common/database.ts";
import { statement, type SqlServer } from "../../../participant/resources/sql-common/server.ts";
import { byTier } from "../../support/counts.ts";
import { isMissing, serverKinds, type DatabaseServer, type ServerKind } from "../../support/database-servers.ts";
import { onEmptyServer } from "./empty-server.ts";
import { until } from "../../support/databases/cluster.ts";

for (const kind of byTier<readonly ServerKind[]>({ quick: ["mariadb"], ci: serverKinds, soak: serverKinds }))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    let count = 0;
    onEmptyServer(kind, async (empty) => {
      server = empty;
      await server.create("bank", "CREATE TABLE entry (name VARCHAR(60) PRIMARY KEY)");
    });

    /** A participant with a journal of its own. Each `start` is a process of it. */
    function participant() {
      const owner = String((count += 1)).padEnd(22, "x");
      const journal = {
        generation: 0,
        sequence: 0,
        saveGeneration: async (next: number) => void (journal.generation = next),
      };
      const times = { lockWaitMs: 20_000, statementMs: 20_000, convoyMs: 20_000 };
      const common = {
        ...times,
        url: server.urlOf("bank"),
        owner,
        isolation: "read-committed",
        connections: 4,
      } as const;
      const newServer = () => sqlServerOf({ ...common, warn: () => undefined });
      const optionsWith = (changed: Partial<SqlServer>) => ({
        ...common,
        server: { ...newServer(), ...changed },
        service: "a",
        lockName: owner,
        journal,
        reached: { owner: "none", generation: 0 },
        earlier: { take: () => [], noteOrphans: () => undefined },
        listLost: () => "",
        keysKeepMs: 60_000,
        warn: () => undefined,
        onMisconfigured: () => undefined,
      });
      const closing = <Closed extends { close(): void }>(made: Closed) => (onTestFinished(() => made.close()), made);
      const { nodes, marks } = newServer().tables;
      const own = (sql: string) => server.sql("bank", `${sql} WHERE owner = '${owner}'`).then((rows) => rows.flat());
      return {
        journal,
        newServer,
        start: (changed = {}) => closing(new SqlDatabase(optionsWith(changed))),
        claim: (changed = {}) => closing(new Ownership(optionsWith(changed))),
        /** A process whose journal has these commits, and which looks for their marks in a table of this name. */
        afterCommits: (ids: string[], table = marks) =>
          closing(
            new Ownership({ ...optionsWith({ tables: { nodes, marks: table } }), confirmedAfter: async () => ids }),
          ),
        replica: (incarnation: number) => closing(new Ownership({ ...optionsWith({}), incarnation })),
        /** A session as a process leaves it whose machine is gone. */
        leftOver: async () => closing(new ServerConnection(await newServer().connect("branches"))),
        generation: async () => Number(await own(`SELECT generation FROM ${nodes}`)),
        setGeneration: (generation: number) => own(`UPDATE ${nodes} SET generation = ${generation}`),
        marks: () => own(`SELECT id FROM ${marks}`),
        insert: (transaction: string, isOnePhase = false) =>
          ({
            transaction,
            began: 0,
            mayWait: true,
            request: { act: "prepare", work: new Uint8Array(0), isOnePhase },
            operations: [
              {
                kind: "sql",
                statement: "INSERT INTO entry VALUES (?)",
                parameters: [owner + transaction],
                expectRows: 1,
              },
            ],
          }) as unknown as DatabaseCall,
      };
    }

    /** The next process, once the server has noticed that the one before is gone. */
    async function serving(database: SqlDatabase): Promise<SqlDatabase> {
      await until("it has the lock", () => database.prepared().then(Boolean, () => false));
      return database;
    }

    test("a second process is refused, and ends no session of the first", async () => {
      const { claim } = participant();
      const first = await claim().connect("branches");
      await expect(claim().check()).rejects.toThrow("another process serves a");
      expect((await first.run(statement("SELECT 1"))).rows).toHaveLength(1);
    });

    test("while marks can't be read, branches can end and no generation vouches for the commits", async () => {
      const ownership = participant().afterCommits(["c.0001.00000001"], "late_marks");
      await ownership.check();
      await expect(ownership.advance()).rejects.toThrow("has not been compared");
      await server.sql("bank", "CREATE TABLE late_marks (owner TEXT, id TEXT)");
      await expect(ownership.check()).rejects.toThrow("an older copy of the database");
    });

    test("marks that an earlier release has deleted in between are no lost commits", async () => {
      const { journal, claim, afterCommits, setGeneration, generation } = participant();
      const first = claim();
      await first.check();
      await first.advance();
      first.close();
      await setGeneration((journal.generation += 1));
      const again = afterCommits(["c.0001.00000001"]);
      await until("it serves", () =>
        again.check().then(
          () => true,
          () => false,
        ),
      );
      expect(await generation()).toBe(2);
    });

    test("a journal that its store has lost sets no generation back", async () => {
      const { journal, afterCommits, generation } = participant();
      journal.saveGeneration = () => Promise.reject(new Error("the store is stale"));
      await expect(afterCommits(["c.0001.00000001"]).check()).rejects.toThrow("the store is stale");
      expect(await generation()).toBe(0);
    });

    test("of the prepared branches, only those whose commit was confirmed are committed again", async () => {
      const { start, insert, afterCommits, marks } = participant();
      const first = await serving(start());
      for (const id of ["confirmed", "undecided"]) await first.execute(insert(id));
      first.close();
      const ownership = afterCommits(["confirmed"]);
      await until("it has the lock", () => ownership.held().then(Boolean, () => false));
      expect(await marks()).toEqual(["confirmed"]);
      ownership.close();
      expect(await (await serving(start())).end("undecided", "abort")).toEqual({ did: "abort" });
    });

    test("an earlier replica that wakes is refused, and ends no session of its successor", async () => {
      const { replica } = participant();
      const [paused, successor] = [replica(1), replica(2)];
      await paused.check();
      await until("the successor has the lock", () => successor.held().then(Boolean, () => false));
      const session = await successor.connect("branches");
      await expect(paused.check()).rejects.toThrow(/./);
      await expect(paused.check()).rejects.toThrow("a later replica of a has served it");
      expect((await session.run(statement("SELECT 1"))).rows).toHaveLength(1);
    });

    test("sessions of an earlier process are ended first: one of them could still prepare or commit", async () => {
      const { start, leftOver } = participant();
      const session = await leftOver();
      await expect(start({ terminate: () => [statement("SELECT 1")] }).prepared()).rejects.toThrow(
        "have not ended yet",
      );
      await serving(start());
      await expect(session.run(statement("SELECT 1"))).rejects.toThrow(/./);
    });

    test("the session of a connection that was given up is ended, and no other", async () => {
      const ownership = participant().claim();
      const [lost, kept] = [await ownership.connect("branches"), await ownership.connect("branches")];
      // The server does not hear of it, as when the network between them has failed.
      Object.defineProperty(lost, "isOpen", { value: false, configurable: true });
      await ownership.check();
      Reflect.deleteProperty(lost, "isOpen");
      await until("its session has ended", () => lost.run(statement("SELECT 1")).then(() => false, Boolean));
      expect((await kept.run(statement("SELECT 1"))).rows).toHaveLength(1);
    });

    test("the database may be one generation ahead, as after a crash, but not two, and not behind", async () => {
      const { start, insert, journal, setGeneration } = participant();
      const database = await serving(start());
      journal.generation = 5;
      const verdicts: string[] = [];
      for (const generation of [5, 6, 7, 4]) {
        await setGeneration(generation);
        await until("it is not refused for a session", async () => {
          const verdict = await database.prepared().then(() => "served", String);
          return !/another process|not ended yet/.test(verdict) && verdicts.push(verdict) > 0;
        });
      }
      expect(verdicts).toEqual([
        "served",
        "served",
        expect.stringContaining("the journal of a is an older copy"),
        expect.stringContaining("an older copy of the database"),
      ]);
      await expect(database.execute(insert("t"))).rejects.toThrow(/older copy|another process|not ended/);
    });

    test("marks go only after the generation has risen, and the needed ones stay", async () => {
      const { start, insert, marks, journal, generation, setGeneration } = participant();
      const database = await serving(start());
      for (const round of [1, 2]) {
        await database.forget(() => new Set());
        expect([await generation(), journal.generation], `round ${round}`).toEqual([1, 1]);
      }
      for (const each of ["needed", "over"]) {
        await database.execute(insert(each));
        await database.end(each, "commit");
      }
      // An older copy takes the database's place between two looks.
      await setGeneration(0);
      await expect(database.forget(() => new Set())).rejects.toThrow("has changed");
      expect([(await marks()).length, journal.generation]).toEqual([2, 1]);
      // The last rise has reached the database, and not the journal.
      await setGeneration(2);
      await database.forget(() => new Set(["needed"]));
      expect([await marks(), await generation(), journal.generation]).toEqual([["needed"], 2, 2]);
    });

    test("a reconnect leaves a copy of the idle database current, and a commit outdates it", async () => {
      const { start, insert, journal, leftOver, newServer } = participant();
      const database = await serving(start());
      await database.forget(() => new Set());
      const { run, id } = await leftOver();
      const others = async () => (await newServer().sessions(run)).filter((session) => session !== id);
      for (const session of await others()) await run(...newServer().terminate(session));
      await expect.poll(others, { interval: 5 }).toEqual([]);
      await (await serving(database)).forget(() => new Set());
      expect(journal.generation).toBe(1);
      await database.execute(insert("t"));
      await database.end("t", "commit");
      await database.forget(() => new Set());
      expect(journal.generation).toBe(2);
    });

    test("a later process learns how each branch has ended, whatever it asks for", async () => {
      const { start, insert } = participant();
      const first = await serving(start());
      for (const each of ["committed", "aborted", "prepared"]) await first.execute(insert(each));
      for (const each of ["one-phase", "open"]) await first.execute(insert(each, true));
      await Promise.all([
        first.end("committed", "commit"),
        first.end("aborted", "abort"),
        first.end("one-phase", "commit"),
      ]);
      first.close();
      const second = await serving(start());
      expect(await second.prepared()).toEqual(["prepared"]);
      const asked = {
        committed: "abort",
        aborted: "commit",
        prepared: "commit",
        "one-phase": "commit",
        open: "commit",
      } as const;
      const did: Record<string, string> = {};
      for (const [each, decision] of Object.entries(asked)) did[each] = (await second.end(each, decision)).did;
      expect(did).toEqual({ ...asked, committed: "commit", aborted: "abort", open: "abort" });
    });

    test.runIf(kind === "mariadb")("a commit from another session is believed only with its mark", async () => {
      // The branch has changed sessions, so the answer to XA COMMIT proves nothing.
      const database = await serving(participant().start({ finish: () => Promise.resolve(true) }));
      expect(await database.end("never-prepared", "commit")).toEqual({ did: "abort" });
    });

    test("a one-phase commit that the server refuses is an abort with its reason", async () => {
      const { start, insert } = participant();
      const database = await serving(start({ commitOnePhase: () => statement("SELECT no_such_column") }));
      await database.execute(insert("t", true));
      expect(await database.end("t", "commit")).toMatchObject({
        did: "abort",
        failure: { reason: "STATEMENT_FAILED" },
      });
    });
  });
