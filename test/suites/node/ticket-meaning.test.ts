/** With a ticket, code does what it does without one, or the transaction aborts and says why. */

import { readFileSync } from "node:fs";
import { Pool } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { checkParticipant, configFor } from "../../../cli/doctor/database.ts";
import { enlist } from "../../../node/enlist/index.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { callee } from "../../support/enlist/callee.ts";
import { ExternalCluster } from "../../support/databases/cluster.ts";
import { ledgerFor } from "./ledger.ts";

/** As one text, and as a driver sends it that takes one statement at a time. */
const FORMS = [(last: string) => [last], (last: string) => last.split(";")];

for (const kind of ["postgres", "newest-postgres"] as const)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    beforeAll(async () => {
      server = await startServer(kind);
      await server.sql("", "CREATE ROLE tenant", "CREATE ROLE app LOGIN NOINHERIT IN ROLE tenant");
    });
    afterAll(() => server.close());

    async function books(database: string) {
      await server.create(database, ...ledgerFor(database));
      const [cluster, url] = [await ExternalCluster.start(), server.urlOf(database, "app")];
      await cluster.serve("a", { database: url });
      await cluster.client.query("a", "SELECT 1");
      const { db, join } = await callee(url);
      /** @returns the outcome's kind, or the service's error */
      const run = (statements: (last: string) => string[]): Promise<string> =>
        cluster.client
          .transact((tx) =>
            tx.on("a").invite(async (ticket) => {
              for (const text of [...statements(await join(ticket)), "COMMIT"]) await db.query(text);
            }),
          )
          .then(
            (outcome) => outcome.kind,
            async (error: Error) => (await db.query("ROLLBACK"), error.message),
          );
      /** One transaction, with a call for each work. @returns as `run` */
      const calls = (works: readonly string[], joining = "nemcon.join", form = (last: string) => [last]) =>
        cluster.client
          .transact(async (tx) => {
            for (const work of works)
              await tx.on("a").invite(async (ticket) => {
                await db.query("BEGIN");
                const { rows } = await db.query<{ last: string }>(`SELECT ${joining}($1) AS last`, [ticket]);
                for (const text of [work, ...form(rows[0]!.last), "COMMIT"]) await db.query(text);
              });
          })
          .then(
            (outcome) => outcome.kind,
            async (error: Error) => (await db.query("ROLLBACK"), error.message),
          );
      const sql = (...statements: string[]) => server.sql(database, ...statements);
      return { cluster, url, run, calls, sql, amounts: async () => (await sql("TABLE entry ORDER BY 1")).flat() };
    }

    const [UNBALANCED, BALANCED] = ["(100)", "(1), (-1)"].map(
      (rows) => `SET LOCAL ROLE tenant; INSERT INTO entry VALUES ${rows}`,
    ) as [string, string];

    test("deferred triggers run under the service's role, and no early check lets a part commit alone", async () => {
      const { run, amounts } = await books("roles");
      const early = "SET CONSTRAINTS ALL IMMEDIATE";
      for (const form of FORMS) {
        expect(await run((last) => [UNBALANCED, ...form(last)])).toBe("not balanced");
        expect(await run((last) => [BALANCED, early, early, ...form(last)])).toBe("committed");
      }
      for (const ending of [
        [early],
        [`${early}; COMMIT`],
        ["SAVEPOINT s", early, "ROLLBACK TO s"],
        ["RESET ALL", early],
      ])
        expect(await run(() => [BALANCED, ...ending])).toContain("must end with the statement");
      expect(await run((last) => [BALANCED, ...last.split(";").slice(0, 2)])).toContain("must end with the statement");
      expect(await amounts()).toEqual(["-1", "-1", "1", "1"]);
    });

    test("what a deferred trigger writes is checked at the end, and serializable parts do not fail each other", async () => {
      const { cluster, url, run, sql } = await books("late");
      await sql(
        "CREATE TABLE node (id int PRIMARY KEY, parent int REFERENCES node INITIALLY DEFERRED); CREATE TABLE seed (id int)",
        `CREATE FUNCTION grow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
          INSERT INTO node VALUES (NEW.id, -NEW.id); INSERT INTO node VALUES (-NEW.id); RETURN NULL; END $$`,
        "CREATE CONSTRAINT TRIGGER grow AFTER INSERT ON seed INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION grow()",
        "GRANT ALL ON node, seed TO app",
      );
      for (const [at, form] of FORMS.entries())
        expect(await run((last) => [`INSERT INTO seed VALUES (${at + 1})`, ...form(last)])).toBe("committed");
      const [tx, parts] = [
        await cluster.client.begin(),
        [] as { db: { query(text: string): Promise<unknown> }; last: string }[],
      ];
      for (const { db, join } of [await callee(url), await callee(url), await callee(url)])
        parts.push({
          db,
          last: await tx.on("a").invite((ticket) => join(ticket, "BEGIN ISOLATION LEVEL SERIALIZABLE")),
        });
      for (const { db, last } of parts) for (const text of last.split(";")) await db.query(text);
      expect((await tx.commit()).kind).toBe("committed");
    });

    const INVOICES = ["CREATE TABLE invoice (id int PRIMARY KEY, paid bool)", "GRANT ALL ON invoice TO PUBLIC"];
    const create = (id: number) => `INSERT INTO invoice VALUES (${id})`;
    const pay = (id: number) => `UPDATE invoice SET paid = true WHERE id = ${id}`;
    const UNSEEN = "an earlier call of its transaction wrote to invoice";

    test("a call fails if it has read what an earlier call wrote, and both remedies work", async () => {
      const { calls, sql } = await books("second_call");
      await sql(...INVOICES);
      const reads = [pay(1), "TABLE invoice", "SAVEPOINT s; TABLE invoice; ROLLBACK TO s"];
      for (const read of [...reads, `SET LOCAL ROLE tenant; ${pay(1)}`])
        expect(await calls([create(1), read]), read).toContain(UNSEEN);
      expect(await calls([create(1), pay(1)], undefined, FORMS[1])).toContain(UNSEEN);
      expect(await calls([BALANCED, BALANCED]), "a deferred trigger's read").toContain("wrote to entry");
      for (const [at, form] of FORMS.entries())
        expect(await calls(["TABLE invoice", create(2 + at), `${create(4 + at)}; ${BALANCED}`], undefined, form)).toBe(
          "committed",
        );
      expect(await calls([`${create(1)}; ${pay(1)}`])).toBe("committed");
      expect(await calls([create(6), pay(2)], "nemcon.join_checked")).toContain(UNSEEN);
      const independent = `SET LOCAL nemcon.independent_calls = on; ${pay(2)}`;
      expect(await calls([create(6), pay(2)])).toContain("name each by a unique key");
      expect(await calls([create(6), independent])).toBe("committed");
      expect(await sql("SELECT count(*), count(paid) FROM invoice")).toEqual([["6", "2"]]);
    });

    test("a call commits if its statements name rows by unique keys, and the earlier call has changed none", async () => {
      const { calls, sql } = await books("by_key");
      await sql(
        `CREATE TABLE "Item" (id int PRIMARY KEY, shop text, code text, n int DEFAULT 0, UNIQUE (shop, code))`,
        `CREATE UNIQUE INDEX ON "Item" (n) WHERE n > 100; CREATE UNIQUE INDEX ON "Item" (abs(id)); GRANT ALL ON "Item" TO PUBLIC`,
        `INSERT INTO "Item" VALUES (1, 'a', 'x'), (2, 'it''s', 'x'), (3, 'a', 'y')`,
      );
      const after = (statements: (string | string[])[], unnamed = "SELECT 1") => {
        const listed = statements.map((each) => [each].flat());
        const run = listed.map(([text = "", ...values]) => {
          let marks = 0;
          return text.replaceAll(/\?|\$(\d)/g, (_, at?: string) => `'${values[at ? Number(at) - 1 : marks++]}'`);
        });
        const told = `SET LOCAL nemcon.statements = $list$${JSON.stringify(listed)}$list$`;
        return calls([`UPDATE "Item" SET n = n + 1 WHERE id = 1`, [...run, unnamed, told].join("\n; ")]);
      };
      const take = `UPDATE "Item" SET n = n - 1 WHERE id = 2`;
      for (const statements of [
        [
          take,
          `update public."Item" AS i set n = coalesce(i.n, 0) where (i.id=3) and n >= -5 /*controller='admin/orders'*/;`,
        ],
        [[`SELECT i.* FROM "Item" i WHERE "i"."n" <> ? AND "i"."id" = ? ORDER BY id LIMIT 1`, "1", "2"], take],
        [[`SELECT n FROM "Item" WHERE code = $2 AND shop = $1 AND n IS NOT NULL FOR UPDATE`, "a", "y"]],
        [`SELECT n FROM "Item" WHERE shop = 'it''s' AND code = 'x'`],
        [`SELECT * FROM "Item" WHERE id = 3`, `DELETE FROM "Item" WHERE id = 3 RETURNING id`],
      ])
        expect(await after(statements), String(statements)).toBe("committed");
      for (const statement of [
        `SELECT n FROM "Item" WHERE id = 2 OR id = 1`,
        `SELECT n FROM "Item" WHERE id >= 2`,
        `SELECT n FROM "Item" WHERE id = 2 - 1`,
        `SELECT n FROM "Item" WHERE (id = 2) = false`,
        `SELECT n FROM "Item" WHERE NOT id = 2`,
        `SELECT n FROM "Item" WHERE code = 'x'`,
        `SELECT n FROM "Item" WHERE n = 1`,
        `SELECT n FROM "Item" WHERE code = 'x' -- AND id = 2`,
        `SELECT n FROM "Item" WHERE code = 'x' AND shop <> ' and id = 2'`,
        `SELECT count(*) FROM "Item" WHERE id = 9`,
        `SELECT i.count FROM "Item" i WHERE id = 9`,
        `SELECT 1 FROM "Item", (SELECT 2 AS n) other WHERE other.n = 2`,
        `UPDATE "Item" SET n = (SELECT sum(n) FROM "Item") WHERE id = 2`,
      ])
        expect(await after([statement]), statement).toContain(`wrote to "Item"`);
      expect(await after([take], `TABLE "Item"`), "a scan that no statement explains").toContain(`wrote to "Item"`);
      const inWorker = `SELECT set_config(name, 'on', true) FROM pg_settings
        WHERE name IN ('force_parallel_mode', 'debug_parallel_query'); SELECT sum(n) FROM "Item"`;
      expect(await after([take], inWorker), "a parallel scan").toContain(`wrote to "Item"`);
      for (const uncounted of [
        `SELECT n FROM "Item" TABLESAMPLE SYSTEM (100)`,
        `SELECT n FROM "Item" WHERE ctid = '(0,1)'`,
      ])
        expect(await after([take, uncounted]), uncounted).toContain(`wrote to "Item"`);
      expect(await after([[`SELECT n FROM "Item" WHERE id = ?`, "1"], take])).not.toBe("committed");
      expect(await sql(`SELECT n FROM "Item" ORDER BY id`)).toEqual([["5"], ["-2"]]);
    });

    test("a key proves nothing where the table's name, rows or equality are not what the check would take them for", async () => {
      const { calls, sql } = await books("not_by_key");
      await sql(
        "CREATE EXTENSION citext; CREATE SCHEMA other; GRANT ALL ON SCHEMA other TO PUBLIC",
        ...["hidden", "parent", "twin", "other.twin", "fixed"].map(
          (table) => `CREATE TABLE ${table} (id int PRIMARY KEY, n int); INSERT INTO ${table} VALUES (1, 10)`,
        ),
        "CREATE TABLE child () INHERITS (parent); INSERT INTO child VALUES (2, 10)",
        "CREATE TABLE person (name citext); CREATE UNIQUE INDEX ON person (name text_ops); INSERT INTO person VALUES ('Ann')",
        "ALTER TABLE hidden ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON hidden USING (current_setting('app.who', true) = 'ann')",
        "GRANT ALL ON ALL TABLES IN SCHEMA public, other TO PUBLIC; REVOKE UPDATE ON fixed FROM PUBLIC",
        "SELECT 1",
      );
      const asAnn = (text: string) => `SET LOCAL app.who = 'ann'; ${text}; SET LOCAL app.who = ''`;
      const elsewhere = (text: string) => `SET LOCAL search_path = other; ${text}; RESET search_path; TABLE twin`;
      for (const [table, first, second, around = String] of [
        ["hidden", asAnn("UPDATE hidden SET n = 0"), "SELECT n FROM hidden WHERE id = 1", asAnn],
        ["twin", "INSERT INTO twin VALUES (2)", "SELECT n FROM twin WHERE id = 1", elsewhere],
        ["parent", "INSERT INTO parent VALUES (2)", "UPDATE parent SET n = 0 WHERE id = 2"],
        ["person", "INSERT INTO person VALUES ('ann')", "SELECT 1 FROM person WHERE name = 'ann'"],
        ["fixed", "INSERT INTO fixed VALUES (2)", "SELECT n FROM fixed WHERE id = 1"],
      ] as const) {
        const told = `SET LOCAL nemcon.statements = $list$${JSON.stringify([[second]])}$list$`;
        expect(await calls([first, `${around(second)}; ${told}`]), table).toContain(`wrote to ${table}`);
      }
    });

    if (kind === "newest-postgres") return;

    test("the functions of each version are replaced, and one that lets a ticket join twice gives no tickets", async () => {
      const { cluster, calls, url, sql } = await books("versions");
      const restartWith = async (version: number, ...more: string[]): Promise<void> => {
        await cluster.stop("a");
        const fixture = new URL(`../../released/data/ticket-functions/${version}.sql`, import.meta.url);
        const drop = "DROP FUNCTION nemcon.join_checked, nemcon.unseen_tables, nemcon.refuse_unseen_reads";
        await sql(drop, readFileSync(fixture, "utf8"), ...more, "SELECT 1");
        await cluster.serve("a");
      };
      const followAdvice = async (finding: string): Promise<void> => {
        const findings = JSON.stringify(await checkParticipant(configFor(server.urlOf("versions", "app"))));
        await sql(new RegExp(`${finding}[^"]* run: ([^"]*;)`).exec(findings)![1]!, "SELECT 1");
        await cluster.stop("a");
        await cluster.serve("a");
      };
      const pool = new Pool({ connectionString: url, max: 1 });
      onTestFinished(() => pool.end());
      const { join } = enlist(pool);
      const joinsAfterRollback = async (): Promise<boolean> => {
        const tx = await cluster.client.begin({ tickets: ["a"] });
        const joins = await tx.on("a").invite(async (ticket) => {
          await join(ticket, () => pool.query(BALANCED).then(() => Promise.reject(new Error("failed")))).catch(
            () => null,
          );
          return join(ticket, () => pool.query(BALANCED)).then(Boolean, () => false);
        });
        await tx.abort();
        return joins;
      };
      const NO_CREATE = "REVOKE CREATE ON SCHEMA nemcon FROM app";
      await sql(...INVOICES);
      await restartWith(2, NO_CREATE, "ALTER FUNCTION nemcon.join OWNER TO postgres");
      await cluster.logs("a repeated request can take effect twice");
      expect(await cluster.client.transact((tx) => tx.on("a").invite(String))).toMatchObject({
        reason: "STATEMENT_REFUSED",
        detail: expect.stringContaining("ALTER FUNCTION nemcon.join OWNER TO app") as string,
      });
      await followAdvice("can take effect twice");
      expect(await joinsAfterRollback()).toBe(false);
      await sql("DROP FUNCTION nemcon.join_checked", NO_CREATE, "SELECT 1");
      await followAdvice("may not create the function nemcon.join_checked");
      expect(await calls([create(1), pay(1)], "nemcon.join_checked")).toContain(UNSEEN);
      await restartWith(4, "ALTER FUNCTION nemcon.refuse_unseen_reads OWNER TO postgres");
      await followAdvice("can take effect twice");
      expect(await calls([create(1), pay(1)])).toContain("name each by a unique key");
      for (const version of [3, 4, 5, 6, 7]) {
        const helpers = ["join_checked", "refuse_unseen_reads", "unseen_tables"];
        await restartWith(version, ...helpers.map((name) => `ALTER FUNCTION nemcon.${name} OWNER TO app`));
        expect([await calls([create(1), pay(1)]), await joinsAfterRollback()]).toEqual([
          expect.stringContaining(UNSEEN),
          false,
        ]);
      }
    });

    test("functions of an earlier release are replaced, or tickets are refused with the remedy; later ones stay", async () => {
      const { cluster, run, sql } = await books("upgraded");
      const restartWith = async (comment: string, owner: string): Promise<void> => {
        await cluster.stop("a");
        await sql(
          `CREATE OR REPLACE FUNCTION nemcon.join(ticket text) RETURNS text LANGUAGE plpgsql AS $$ ${comment}
            BEGIN RAISE 'of another release'; END $$`,
          `ALTER FUNCTION nemcon.join OWNER TO ${owner}`,
        );
        await cluster.serve("a");
      };
      await restartWith("", "postgres");
      await cluster.logs("may not replace the functions");
      const outcome = await cluster.client.transact((tx) => tx.on("a").invite(() => undefined));
      expect(outcome).toMatchObject({ reason: "STATEMENT_REFUSED" });
      await sql(/run: (.*;)/.exec(JSON.stringify(outcome))?.[1] ?? "", "SELECT 1");
      expect(await run((last) => [UNBALANCED, last])).toBe("not balanced");
      await restartWith("-- version 99", "app");
      expect(await run((last) => [last])).toBe("of another release");
    });

    test("a role that one holder sets does not reach the next one's statements", async () => {
      const { cluster, amounts } = await books("holders");
      const { client } = cluster;
      const outcome = await client.transact(async (tx) => {
        for (const sql of ["SET LOCAL ROLE tenant", "INSERT INTO entry VALUES (0)"])
          await tx.on("a").invite((ticket) => client.join(ticket, (own) => own.on("a").sql(sql)));
      });
      expect(outcome).toMatchObject({
        kind: "aborted",
        detail: expect.stringContaining("with role as another service"),
      });
      expect(await amounts()).toEqual([]);
    });
  });
