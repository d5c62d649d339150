/** The rules of a shared journal's log (protocols §A.19), on real servers. */

import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { randomFor } from "../../../lab/random.ts";
import { systemScheduler } from "../../../runtime/server/index.ts";
import { BodyWriter } from "../../../runtime/journal/shared/body.ts";
import { Follower } from "../../../runtime/journal/shared/follower.ts";
import { LogHolder, type HolderOptions, type Loss } from "../../../runtime/journal/shared/holder.ts";
import { NO_ROW, type LogStore } from "../../../runtime/journal/shared/log.ts";
import { PostgresStore } from "../../../runtime/journal/shared/postgres.ts";
import { firstSeed, inSoak } from "../../support/counts.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { isPgbouncerMissing, pgbouncer } from "../../support/pgbouncer.ts";
import { until } from "../../support/databases/cluster.ts";
import { setStandbys } from "../../support/databases/standbys.ts";

const NEVER_MS = 6_000_000;
const DETAILS = { role: "participant", node: "a", address: "", zone: "", state: "active" } as const;
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS nemcon_pairs (name TEXT, number INTEGER, value BLOB, share REAL, PRIMARY KEY (number, name)) STRICT, WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS nemcon_texts (id INTEGER PRIMARY KEY, text TEXT) STRICT;
  CREATE INDEX IF NOT EXISTS nemcon_texts_text ON nemcon_texts (text);`;
const contentOf = (database: Database.Database) =>
  [
    "SELECT name, sql FROM sqlite_schema",
    "SELECT hex(name), number, value, share FROM nemcon_pairs",
    "SELECT id, hex(text), typeof(text) FROM nemcon_texts",
  ].map((sql) => database.prepare(`${sql} ORDER BY 1, 2`).raw().safeIntegers().all());

let databases = 0;

for (const kind of inSoak ? (["postgres", "newest-postgres"] as const) : (["postgres"] as const))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    beforeAll(async () => {
      server = await startServer(kind, {
        default_transaction_isolation: "serializable",
        synchronous_commit: "off",
        fsync: "off",
      });
    });
    afterAll(() => server.close());

    async function log() {
      const [database, directory] = [`log_${(databases += 1)}`, mkdtempSync(join(tmpdir(), "nemcon-log-"))];
      await server.create(database, "SELECT 1");
      const store = PostgresStore.at(server.urlOf(database), "nemcon");
      onTestFinished(() => (store.close(), rmSync(directory, { recursive: true })));
      await store.setUp();
      const lost: number[] = [];
      const follower = () => {
        const file = join(directory, randomUUID(), "journal.db");
        const made = new Follower({ store, name: "a", file, onLostRows: (sequence) => lost.push(sequence) });
        onTestFinished(() => made.close());
        const content = async () => {
          await made.catchUp();
          const read = new Database(file, { readonly: true });
          onTestFinished(() => void read.close());
          return contentOf(read);
        };
        return Object.assign(made, { file, content });
      };
      const holderAfter = (
        last: Follower["last"],
        more: Partial<HolderOptions> = {},
        wrap = (own: LogStore) => own,
      ) => {
        const id = randomUUID();
        const options = {
          store: wrap(store.forHolder(id)),
          name: "a",
          holder: id,
          details: DETAILS,
          scheduler: systemScheduler,
          leaseMs: NEVER_MS,
        };
        const holder = new LogHolder({ ...options, ...more }, last);
        onTestFinished(() => holder.close());
        return holder;
      };
      /** Takes the name over, as a node does. */
      const claim = async (more: Partial<HolderOptions> = {}, wrap?: (own: LogStore) => LogStore) => {
        const from = follower();
        await from.catchUp();
        const holder = holderAfter(from.last, more, wrap);
        const losses: Loss[] = [];
        holder.onLoss = (loss) => losses.push(loss);
        expect(await holder.claim()).toBe(true);
        from.close();
        const file = new Database(from.file).exec("PRAGMA synchronous = OFF");
        onTestFinished(() => void file.close());
        holder.attach(file, 0);
        // Nothing may leave before the new incarnation is durable.
        expect(holder.writtenCount).toBeGreaterThan(holder.durableCount);
        file.exec(SCHEMA);
        /** @returns false: the name was lost before it was durable */
        const write = async (sql = "", ...values: unknown[]): Promise<boolean> => {
          if (sql !== "") file.prepare(sql).run(...values);
          holder.confirm();
          const count = holder.writtenCount;
          const ended = Promise.withResolvers<boolean>();
          holder.onDurable(() => holder.durableCount >= count && ended.resolve(true));
          holder.onLoss = (loss) => (losses.push(loss), ended.resolve(false));
          return ended.promise;
        };
        await write();
        return { holder, file, write, losses };
      };
      return {
        store,
        database,
        follower,
        claim,
        holderAfter,
        lost,
        sql: (...texts: string[]) => server.sql(database, ...texts),
      };
    }

    test("followers have the holder's file, through rollbacks, copies and takeovers, and the log stays short", async () => {
      const { claim, follower, sql } = await log();
      const [random, small] = [randomFor(firstSeed), { copyBytes: 200, slackBytes: 0 }];
      const below = (count: number) => Math.floor(random.next() * count);
      const name = () => ["", "a", "a\0b", "\ud800", "é,", "1"][below(6)];
      const [steady, slow] = [follower(), follower()];
      let { file, write, holder } = await claim(small);
      for (let turn = 1; turn <= 600; turn += 1) {
        file.exec("BEGIN");
        file
          .prepare("INSERT OR REPLACE INTO nemcon_pairs VALUES (?, ?, ?, ?)")
          .run(name(), 2n ** 60n + BigInt(below(9)), Buffer.alloc(below(9), turn), turn % 3 ? turn / 7 : null);
        file
          .prepare("UPDATE OR REPLACE nemcon_pairs SET name = ? WHERE name = ? AND number % 9 = ?")
          .run(name(), name(), below(9));
        file.prepare("INSERT INTO nemcon_texts (text) VALUES (?)").run(name());
        file.exec(
          below(40) === 0 ? "DELETE FROM nemcon_texts" : `DELETE FROM nemcon_pairs WHERE number % 37 = ${below(37)}`,
        );
        file.exec(below(5) === 0 ? "ROLLBACK" : "COMMIT");
        expect(await write()).toBe(true);
        if (turn % 7 === 0) await steady.catchUp();
        if (turn % 97 > 0) continue;
        // Perhaps in the middle of a copy.
        holder.close();
        const before = contentOf(file);
        await until(
          "its session has ended",
          async () =>
            (
              await sql(
                "SELECT FROM pg_stat_activity WHERE application_name LIKE 'nemcon-journal %' AND datname = current_database()",
              )
            ).length === 0,
        );
        ({ file, write, holder } = await claim(small));
        expect(contentOf(file)).toEqual(before);
        if (turn === 97) await slow.catchUp();
      }
      for (const each of [steady, slow, follower()]) expect(await each.content()).toEqual(contentOf(file));
      const [[first = "", rows = ""] = []] = await sql("SELECT min(sequence), count(*) FROM nemcon.log");
      expect(Number(first)).toBeGreaterThan(300);
      expect(Number(rows)).toBeLessThan(300);
    });

    test("of two claims after one row one succeeds, also after no row", async () => {
      const { holderAfter, store } = await log();
      for (const _ of [1, 2]) {
        const [last = NO_ROW] = await store.heads("a");
        const claims = await Promise.all([1, 2, 3].map(() => holderAfter(last).claim()));
        expect(claims.filter(Boolean)).toHaveLength(1);
      }
    });

    test.for(["are kept", "were deleted"])(
      "a holder that was paused changes nothing, if its successor's first rows %s",
      async (rows) => {
        const { claim, follower, sql, holderAfter } = await log();
        const paused = await claim();
        const successor = await claim({ slackBytes: rows === "are kept" ? 1e9 : -1e9 });
        for (const text of "abc") await successor.write("INSERT INTO nemcon_texts (text) VALUES (?)", text);
        expect(Number((await sql("SELECT min(sequence) FROM nemcon.log"))[0]?.[0]) > 3).toBe(rows === "were deleted");
        expect(await paused.write("INSERT INTO nemcon_texts VALUES (9, 'late')")).toBe(false);
        expect(paused.losses).toMatchObject([{ kind: "fenced" }]);
        expect(await holderAfter(NO_ROW).claim()).toBe(false);
        expect(await follower().content()).toEqual(contentOf(successor.file));
      },
    );

    test("an append whose answer is lost is repeated, and is there once", async () => {
      const { claim, follower } = await log();
      let calls = 0;
      const losing = (own: LogStore): LogStore =>
        Object.assign(Object.create(own) as LogStore, {
          append: async (...request: Parameters<LogStore["append"]>) => {
            const answer = await own.append(...request);
            if ((calls += 1) % 2 === 1) throw new Error("lost");
            return answer;
          },
          close: () => own.close(),
          extent: own.extent.bind(own),
          trim: own.trim.bind(own),
        });
      const { write, file, losses } = await claim({}, losing);
      expect(await write("INSERT INTO nemcon_texts (text) VALUES ('once')")).toBe(true);
      expect([losses, await follower().content()]).toEqual([[], contentOf(file)]);
    });

    test("a row that no synchronous standby has is not durable, even if the server stops waiting", async () => {
      const { claim, sql } = await log();
      const { write, holder } = await claim();
      await setStandbys(server, "gone");
      onTestFinished(() => setStandbys(server, ""));
      const { durableCount } = holder;
      const written = write("INSERT INTO nemcon_texts (text) VALUES ('vote')");
      const waiting = async () => (await sql("SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'")).flat();
      await until("it waits", async () => (await waiting()).length === 1);
      const [first] = await waiting();
      await sql(`SELECT pg_cancel_backend(${first})`);
      await until("it waits again", async () => (await waiting()).some((pid) => pid !== first));
      expect(holder.durableCount).toBe(durableCount);
      await setStandbys(server, "");
      expect(await written).toBe(true);
    });

    test("rows that a failover has lost end their holder, and followers forget them", async () => {
      const { claim, follower, sql, lost } = await log();
      const [first, early, late] = [await claim(), follower(), follower()];
      const kept = contentOf(first.file);
      await first.write("INSERT INTO nemcon_texts (text) VALUES ('lost')");
      await Promise.all([early.catchUp(), late.catchUp()]);
      await sql("DELETE FROM nemcon.log WHERE sequence = (SELECT max(sequence) FROM nemcon.log)");
      expect([await early.content(), lost]).toEqual([kept, [3]]);
      const second = await claim();
      expect(await first.write("INSERT INTO nemcon_texts (text) VALUES ('later')")).toBe(false);
      expect(await late.content()).toEqual(contentOf(second.file));
    });

    test.for([
      ["UPDATE nemcon.log SET body = set_byte(body, 9, 0) WHERE sequence = 3", "fails its checksum"],
      ["DELETE FROM nemcon.log WHERE sequence = 3", "lacks rows"],
      ["DELETE FROM nemcon.log WHERE sequence < 4", "lacks rows"],
    ])("after %s the log is refused", async ([damage = "", text = ""]) => {
      const { claim, follower, sql } = await log();
      const { write } = await claim();
      for (const each of "ab") await write("INSERT INTO nemcon_texts (text) VALUES (?)", each);
      await sql(damage);
      await expect(follower().catchUp()).rejects.toMatchObject({
        reason: "JOURNAL_DAMAGED",
        message: expect.stringContaining(text),
      });
    });

    test("a row can't make a follower run any statement", async () => {
      const { store, follower } = await log();
      const body = new BodyWriter();
      body.add({ kind: "create", name: "other", sql: "ATTACH ':memory:' AS other" });
      await store.append("a", { ...DETAILS, sequence: 1, holder: "h", base: 1, body: body.take() }, "");
      await expect(follower().catchUp()).rejects.toThrow("is no table or index");
    });

    test("replicas may create the tables at once, and a role without rights is told what it needs", async () => {
      await server.create("together", "CREATE ROLE powerless LOGIN");
      const setUp = (account?: string) => {
        const store = PostgresStore.at(server.urlOf("together", account), "nemcon");
        return store.setUp().finally(() => store.close());
      };
      const refusal = { reason: "DATABASE_UNUSABLE", message: expect.stringContaining("GRANT USAGE, CREATE") };
      await expect(setUp("powerless")).rejects.toMatchObject(refusal);
      await Promise.all([1, 2, 3, 4].map(() => setUp()));
      await expect(setUp("powerless")).rejects.toMatchObject(refusal);
    });

    test.skipIf(isPgbouncerMissing)("a pooler serves in session mode, and is refused in transaction mode", async () => {
      const { database } = await log();
      const through = async (mode: string) => {
        const store = PostgresStore.at((await pgbouncer(server.urlOf(database), { pool_mode: mode })).url, "nemcon");
        onTestFinished(() => store.close());
        await store.setUp();
        return store.append("a", { ...DETAILS, sequence: 1, holder: "h", base: 0, body: Buffer.alloc(0) }, "");
      };
      expect(await through("session")).toBe(true);
      await expect(through("transaction")).rejects.toThrow("pool_mode = session");
    });
  });
