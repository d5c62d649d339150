/** Notifications of joined requests reach a real LISTEN after the commit, or abort the request with their cause. */

import { readFileSync } from "node:fs";
import { Client } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { checkParticipant, configFor } from "../../../../cli/doctor/database.ts";
import { inSoak } from "../../../support/counts.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { examplesOf } from "../../../support/manual/page.ts";
import { ExternalCluster, until } from "../../../support/databases/cluster.ts";
import { sharedServer } from "../../../support/enlist/servers.ts";
import { enlistedShop, sharedShops } from "../../../support/enlist/shop.ts";
import * as manual from "../../../support/manual/sections.ts";

const KIND = inSoak ? "newest-postgres" : "postgres";

const advice = (words: string): string => examplesOf(manual.jobQueues).find((each) => each.includes(words))!;
const procedure = (head: string, body: string, more = ""): string =>
  `CREATE FUNCTION ${head} RETURNS void LANGUAGE plpgsql ${more} AS $$ BEGIN ${body}; END $$`;

const SCHEMA = [
  procedure("wake(payload text)", "PERFORM pg_notify('jobs', payload)"),
  procedure("add_job(payload text)", "PERFORM public.wake(payload)"),
  procedure("by_statement()", "NOTIFY jobs"),
  procedure("wake_workers()", "PERFORM pg_notify('jobs', 'workers')"),
  "CREATE FUNCTION on_change() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM wake(TG_OP); RETURN NULL; END $$",
  "CREATE TABLE queue (id int PRIMARY KEY); CREATE TABLE task (id int REFERENCES queue ON DELETE CASCADE)",
  "CREATE VIEW waking AS SELECT 1 FROM wake('view')",
  "CREATE FUNCTION parsed() RETURNS void BEGIN ATOMIC SELECT pg_notify('jobs', ''); END",
  "CREATE VIEW direct AS SELECT 1 FROM pg_notify('jobs', ''); CREATE VIEW layered AS TABLE waking",
  "CREATE VIEW front AS TABLE task",
  "CREATE TRIGGER at_once AFTER DELETE ON task FOR EACH ROW EXECUTE FUNCTION on_change()",
  "CREATE CONSTRAINT TRIGGER at_end AFTER INSERT ON task INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION on_change()",
  "CREATE SCHEMA tenant; CREATE ROLE visitor; CREATE EXTENSION pgcrypto; CREATE EXTENSION citext",
  "CREATE SCHEMA odd; CREATE TABLE odd.line ()",
  "CREATE FUNCTION odd.upper(text) RETURNS text LANGUAGE sql AS 'SELECT $1'",
];
const UNRECORDED = /cannot PREPARE.*NOTIFY.*brokers\.md/;

/** @returns what takes the payloads that have arrived, once nothing more is to be sent */
async function listen(url: string): Promise<() => Promise<string[]>> {
  const payloads: string[] = [];
  const listener = new Client(url).on("notification", ({ payload = "" }) => payloads.push(payload));
  await listener.connect();
  onTestFinished(() => listener.end());
  await listener.query(`LISTEN jobs; LISTEN "Job's"; LISTEN ${"c".repeat(70)}`);
  return async () => {
    for (const table of ["pg_prepared_xacts WHERE database = current_database()", "nemcon.notifications"])
      await until(`${table} is empty`, async () => (await listener.query(`SELECT FROM ${table}`)).rowCount === 0);
    await listener.query("NOTIFY jobs, 'end'");
    await until("the last one has arrived", () => payloads.at(-1) === "end");
    return payloads.splice(0).slice(0, -1);
  };
}

describe.skipIf(isMissing(KIND))("notifications", () => {
  const shops = sharedShops(KIND);
  const shop = shops("notifying", SCHEMA);
  const other = shops("silent");
  const server = sharedServer(KIND);

  test("the survey of the schema does not fix a branch's isolation level", async () => {
    const own = shop();
    const { joined, local } = own.enlisted({ ...own.asCaller, route: "branch" });
    const read = () => local((db) => db.query("TABLE item"), "BEGIN ISOLATION LEVEL SERIALIZABLE");
    expect(await joined("commit", read)).toEqual(["committed", "COMMIT"]);
  });

  describe.for(["own", "branch"] as const)("on the route %s", (route) => {
    async function open() {
      const own = shop();
      const { participant: second } = other().asCaller;
      const enlisted = own.enlisted({ ...own.asCaller, route });
      /** A second participant makes the branch prepare. @returns "committed", or why it has not */
      const request = async (...statements: string[]): Promise<string> => {
        const outcome = enlisted.service.transact(async (tx) => {
          await tx.on(second).sql("UPDATE account SET balance = 100");
          await enlisted.borrowing(async (db) => {
            for (const text of statements) await db.query(text);
          });
        });
        return outcome.then((ended) => (ended.kind === "committed" ? ended.kind : JSON.stringify(ended)), String);
      };
      return { ...own, ...enlisted, request, heard: await listen(own.url) };
    }

    test("a function with a parsed body is not undone in silence beside a local transaction", async () => {
      const { request, service, local, value } = await open();
      expect(await request("SELECT parsed()")).toMatch(UNRECORDED);
      const beside = service.transact(async (tx) => {
        await tx.on(other().asCaller.participant).sql("UPDATE account SET balance = 100");
        const begun = Promise.withResolvers<void>();
        const sleeping = local((db) =>
          db
            .query("SELECT 1")
            .then(() => begun.resolve())
            .then(() => db.query("SELECT pg_sleep(0.05)")),
        );
        await Promise.all([sleeping, begun.promise.then(() => value("SELECT parsed()"))]);
      });
      expect(await beside.then(JSON.stringify, String)).toMatch(UNRECORDED);
    });

    test.for(["waking", "direct", "layered"])(
      "the view %s is not undone in silence by another connection",
      async (view) => {
        const { service, local, value, put } = await open();
        const outcome = service.transact(async (tx) => {
          await tx.on(other().asCaller.participant).sql("UPDATE account SET balance = 100");
          let beside: unknown;
          await local(async (db) => {
            beside = value(`SELECT * FROM ${view}`);
            await put("a", db);
            await put("a", db);
          }).catch(String);
          await beside;
          await put("b");
        });
        expect(await outcome.then(JSON.stringify, String)).toMatch(UNRECORDED);
      },
    );

    test.for(
      Object.entries({
        "order and folding": ["SELECT add_job(n) FROM unnest(ARRAY['b', 'a', 'b', NULL, 'c']) n"],
        "the longest payload": ["SELECT pg_notify(repeat('c', 63), repeat('x', 7999))"],
        "the statement": ["notify JOBS;", `NOTIFY "Job's", E'a\\'b'`, `NOTIFY ${"c".repeat(70)}, $$long$$`],
        savepoints: ["SAVEPOINT s", "SELECT wake('undone')", "ROLLBACK TO s", "SELECT wake('kept')"],
        "a local rollback": ["NOTIFY jobs, 'undone'", "ROLLBACK", "BEGIN", "SELECT wake('kept')"],
        "the service's path": ["SELECT wake('a')", "SET LOCAL search_path = tenant", "SELECT public.add_job('b')"],
        "a role without rights": ["SET LOCAL ROLE visitor", "SELECT add_job('a')", "NOTIFY jobs"],
      }),
    )("a listener hears the same as without a ticket: %s", async ([, statements]) => {
      const { request, heard, local } = await open();
      await local((db) => db.query(statements.join(";")));
      const expected = await heard();
      expect(expected).not.toEqual([]);
      expect(await request("BEGIN", ...statements, "COMMIT")).toBe("committed");
      expect(await heard()).toEqual(expected);
    });

    test("triggers notify, also deferred, through a view and by a cascade", async () => {
      const { request, heard, sql } = await open();
      await sql("INSERT INTO queue VALUES (1)");
      expect(await request("INSERT INTO front VALUES (1)")).toBe("committed");
      expect(await heard()).toEqual(["INSERT"]);
      expect(await request("DELETE FROM queue")).toBe("committed");
      expect(await heard()).toEqual(["DELETE"]);
    });

    test("an abort sends nothing, and a commit sends those of each call", async () => {
      const { joined, pool, heard } = await open();
      const calls = ["SELECT wake('a')", "NOTIFY jobs, 'b'"].map(
        (text) => async () => (await pool.query(text)).command,
      );
      expect(await joined("abort", ...calls)).toEqual(["aborted", "SELECT", "NOTIFY"]);
      expect(await heard()).toEqual([]);
      expect(await joined("commit", ...calls)).toEqual(["committed", "SELECT", "NOTIFY"]);
      expect((await heard()).toSorted()).toEqual(["a", "b"]);
    });

    test("NOTIFY has its usual result", async () => {
      const { joined, pool } = await open();
      const { command, rowCount, rows, fields } = await pool.query("NOTIFY jobs");
      const answers = await joined("abort", () => pool.query("NOTIFY jobs"));
      expect(answers).toMatchObject(["aborted", { command, rowCount, rows, fields }]);
    });

    test("a query beside an open local transaction keeps its notification", async () => {
      const { joined, local, value, put, heard } = await open();
      const work = async (): Promise<void> => {
        let beside: unknown;
        await local(async (db) => {
          await put("a", db);
          beside = value("SELECT wake('beside')");
          await put("b", db);
        });
        await beside;
      };
      expect(await joined("commit", work)).toEqual(["committed", undefined]);
      expect(await heard()).toEqual(["beside"]);
    });

    test("only a request that may notify gets another path, and it keeps its schema", async () => {
      const { joined, value, put, heard } = await open();
      const path = () => value("SELECT current_schema() || ': ' || current_setting('search_path')");
      const usual = String(await path());
      const notifying = () => value("SELECT wake('a')").then(() => value("SELECT wake('b')"));
      const silent = () => put("a").then(() => value("SELECT 1 FROM task"));
      expect(await joined("commit", () => notifying().then(path))).toEqual([
        "committed",
        `${usual}, nemcon_notify, pg_catalog`,
      ]);
      expect(await joined("commit", () => silent().then(path))).toEqual(["committed", usual]);
      expect(await heard()).toEqual(["a", "b"]);
    });

    test("a database without functions that notify records direct calls", async () => {
      const own = other();
      const { joined, value } = own.enlisted({ ...own.asCaller, route });
      const work = () =>
        value("SELECT pg_notify('a', 'b')").then(() => value("SELECT payload FROM nemcon.notifications"));
      expect(await joined("abort", work)).toEqual(["aborted", "b"]);
    });

    test.for([
      ["SELECT pg_notify('jobs', repeat('ä', 4000))", /payload string too long/],
      ["SELECT pg_notify(repeat('c', 64), '')", /channel name too long/],
      ["SELECT pg_notify('', '')", /channel name cannot be empty/],
      ["SELECT pg_notify(NULL, '')", /channel name cannot be empty/],
      ["NOTIFY jobs, 1", /syntax error/],
      ["NOTIFY 'jobs'", /syntax error/],
      ["NOTIFY jobs, 'a' 'b'", /syntax error/],
      ["NOTIFY jobs; SELECT 1", /cannot PREPARE|Several statements/],
      ["TABLE waking", UNRECORDED],
      ["SELECT by_statement()", UNRECORDED],
      ["SELECT pg_catalog.pg_notify('jobs', '')", UNRECORDED],
    ] as const)("%s aborts with its cause", async ([text, cause]) => {
      const { request, heard } = await open();
      expect(await request(text)).toMatch(cause);
      expect(await heard()).toEqual([]);
    });

    test.for([
      ["SET search_path = public", "public"],
      ["RESET ALL", "pg_catalog, public"],
      ["RESET ALL", "missing"],
      ["RESET ALL", "odd, public"],
    ])("a function with %s under the path %s aborts, and commits with the manual's remedies", async ([own, path]) => {
      const { request, heard, sql } = await open();
      const calling = (text: string) => request("BEGIN", `SET LOCAL search_path = ${path}`, text, "COMMIT");
      await sql(`ALTER FUNCTION wake_workers ${own}`);
      expect(await calling("SELECT public.wake_workers()")).toMatch(UNRECORDED);
      await sql(advice("ALTER FUNCTION"));
      expect(await calling("SELECT public.wake_workers()")).toBe("committed");
      expect(await heard()).toEqual(["workers"]);
      expect(await calling(advice("'payload'"))).toBe("committed");
      expect(await heard()).toEqual(["payload"]);
    });
  });

  test("a second pool notifies only with a ticket of its own", async () => {
    const { url, enlisted, asCaller } = shop();
    const heard = await listen(url);
    const { joined } = enlisted();
    const second = enlisted();
    const refusal = expect.stringContaining("notifies through a second pool");
    for (const text of ["NOTIFY jobs", "SELECT wake('early')", "TABLE waking"])
      expect(await joined("commit", () => second.value(text).catch(String))).toEqual(["aborted", refusal]);
    expect(await joined("commit", () => second.value("SELECT 1"))).toEqual(["committed", 1]);
    await joined("commit", () => enlisted(asCaller).value("SELECT wake('joined')"));
    expect(await heard()).toEqual(["joined"]);
  });

  test("the manual's query lists the namesakes", async () => {
    expect((await shop().sql(advice("namesake"))).flat().toSorted()).toEqual(["odd.line", "odd.upper"]);
  });

  test("the recording function also works without a ticket, and in a read-only transaction", async () => {
    const { url, enlisted } = shop();
    const heard = await listen(url);
    const { local } = enlisted();
    for (const begin of ["BEGIN", "BEGIN READ ONLY"]) await local((db) => db.query(advice("'payload'")), begin);
    expect(await heard()).toEqual(["payload", "payload"]);
  });

  test("nothing is recorded without a sender, and a participant's start sends what each transaction has left", async () => {
    const { cluster, url, sql } = await enlistedShop(server());
    const heard = await listen(url);
    const prepare = (name: string) => sql("BEGIN", advice("'payload'"), `PREPARE TRANSACTION '${name}'`);
    await prepare("first");
    await prepare("second");
    await cluster.stop("shop");
    const sessions =
      "SELECT 1 FROM pg_stat_activity WHERE application_name ~ 'nemcon' AND datname = current_database()";
    await until("its sessions have ended", async () => (await sql(sessions)).length === 0);
    await expect(prepare("third")).rejects.toThrow("NOTIFY");
    await sql("COMMIT PREPARED 'first'", "COMMIT PREPARED 'second'");
    await cluster.serve("shop");
    expect(await heard()).toEqual(["payload", "payload"]);
  });

  test("rows of 0.16.0 are sent, and the function outlives the schema nemcon", async () => {
    const fixture = readFileSync(new URL("../../../released/data/notifications/0.16.0.sql", import.meta.url), "utf8");
    await server().create("stored", ...fixture.split(";"));
    const heard = await listen(server().urlOf("stored"));
    const cluster = await ExternalCluster.start();
    await cluster.serve("stored", { database: server().urlOf("stored") });
    expect(await heard()).toEqual(["a", "b", "c"]);
    await cluster.stop("stored");
    await server().sql("stored", "ALTER SCHEMA nemcon RENAME TO gone", advice("'payload'"));
    await server().sql("stored", "ALTER SCHEMA gone RENAME TO nemcon");
    expect(await heard()).toEqual(["payload"]);
  });

  test("a participant that may not create schemas serves, and records after the manual's remedy", async () => {
    const role = "participant_role";
    await server().create("modest", `CREATE ROLE ${role} LOGIN`, `CREATE SCHEMA nemcon AUTHORIZATION ${role}`);
    const cluster = await ExternalCluster.start();
    await cluster.serve("modest", { database: server().urlOf("modest", role) });
    await expect(cluster.rows("modest", advice("'payload'"))).rejects.toThrow("nemcon_notify");
    const doctor = async () => JSON.stringify(await checkParticipant(configFor(server().urlOf("modest", role))));
    const remedy = advice("AUTHORIZATION").split(";");
    expect(await doctor()).toContain(`start, run: ${remedy[0]};"`);
    await server().sql("modest", ...remedy);
    expect(await doctor()).not.toContain("notifications");
    await cluster.stop("modest");
    await cluster.serve("modest");
    const heard = await listen(server().urlOf("modest"));
    expect(await cluster.rows("modest", advice("'payload'"), "TABLE nemcon.notifications")).toHaveLength(1);
    expect(await heard()).toEqual(["payload"]);
  });
});
