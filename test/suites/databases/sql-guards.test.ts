/** The conditions and locks within a participant's SQL for PostgreSQL, each by a direct call on one server. */

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { postgresServer } from "../../../participant/resources/postgres/resource.ts";
import { ticketSchemaOf } from "../../../participant/resources/postgres/ticket-schema.ts";
import { ServerConnection } from "../../../participant/resources/sql-common/connections.ts";
import { Ownership, type OwnershipOptions } from "../../../participant/resources/sql-common/ownership.ts";
import { statement, type ServerTickets } from "../../../participant/resources/sql-common/server.ts";
import { hashOfTicket } from "../../../runtime/base/values/index.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { callee } from "../../support/enlist/callee.ts";

const WAITS_FOR_STANDBY = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  let database: DatabaseServer;
  let owners = 0;
  beforeAll(async () => {
    database = await startServer("postgres", { max_connections: 50, max_prepared_transactions: 20 });
    await database.create("copy", "CREATE ROLE other SUPERUSER LOGIN", "CREATE ROLE plain LOGIN");
  });
  afterAll(() => database.close());

  const sql = async (...texts: string[]) => (await database.sql("postgres", ...texts)).flat();
  const service = (role?: string, name = "postgres") => callee(database.urlOf(name, role));
  const untilWaiting = async (event: string): Promise<void> => {
    const waiting = `SELECT pid FROM pg_stat_activity WHERE wait_event = '${event}'`;
    await expect.poll(() => sql(waiting), { interval: 5 }).toHaveLength(1);
  };

  function serverOf({ owner = String((owners += 1)).padEnd(22, "f"), role = "postgres", name = "postgres" } = {}) {
    const limits = { lockWaitMs: 20_000, statementMs: 20_000, connections: 1 };
    const url = database.urlOf(name, role);
    return { owner, server: postgresServer({ ...limits, url, owner, isolation: "read-committed", warn: String }) };
  }

  async function connected(options?: Parameters<typeof serverOf>[0]) {
    const { owner, server } = serverOf(options);
    const connection = new ServerConnection(await server.connect("own"));
    onTestFinished(() => connection.close());
    return { owner, server, run: connection.run, session: connection.id, tickets: server.tickets as ServerTickets };
  }

  /** A participant that has given the tickets with the ids a and b. Participants share the tables. */
  async function participant(options?: Parameters<typeof serverOf>[0]) {
    const made = await connected(options);
    const { owner, server, run, tickets } = made;
    const [a, b] = [`${owner}~a`, `${owner}~b`];
    const give = () =>
      tickets.give(run, [
        { id: "a", hash: hashOfTicket(a) },
        { id: "b", hash: hashOfTicket(b) },
      ]);
    await server.setUp(run);
    await give();
    const states = async () => (await tickets.look(run, ["a", "b"])).map(({ kind }) => kind);
    return { ...made, a, b, give, states };
  }

  /** Prepares, and rolls back when the test ends. */
  async function prepare({ db }: Awaited<ReturnType<typeof callee>>, text: string): Promise<void> {
    await db.query(`${text}; COMMIT`);
    onTestFinished(async () => void (await db.query(`ROLLBACK PREPARED ${/'.*'/.exec(text)?.[0]}`)));
  }

  test("a transaction joins with one ticket only", async () => {
    const [{ a, b }, { join }] = [await participant(), await service()];
    await join(a);
    await expect(join(b, "SELECT")).rejects.toThrow("has joined with another ticket");
  });

  test("a part that is listed before its session has let go of it is committed without a failure", async () => {
    const [{ owner, server, run, a }, { db, join }] = [await participant(), await service()];
    const ending = await join(a);
    // The wait for a standby that is not there keeps the PREPARE at that moment.
    const setStandby = (name: string) =>
      sql(`ALTER SYSTEM SET synchronous_standby_names = '${name}'`, "SELECT pg_reload_conf()");
    onTestFinished(async () => void (await setStandby("")));
    await setStandby("absent");
    const probe = await service();
    const isAwaited = async () => {
      await probe.db.query("BEGIN; INSERT INTO nemcon.marks VALUES ('probe', txid_current())");
      let hasCommitted = false;
      void probe.db.query("COMMIT").then(() => (hasCommitted = true));
      await expect.poll(async () => hasCommitted || (await sql(WAITS_FOR_STANDBY)).length > 0).toBe(true);
      return !hasCommitted;
    };
    await expect.poll(isAwaited).toBe(true);
    const preparing = db.query(ending);
    await expect.poll(() => sql(WAITS_FOR_STANDBY)).toHaveLength(2);
    const refusals: unknown[] = [];
    const releasing: typeof run = (...statements) =>
      run(...statements).catch(async (error: { code: string }) => {
        refusals.push(error.code);
        await Promise.all([setStandby(""), preparing]);
        throw error;
      });
    expect([await server.finish(releasing, `nc1:${owner}:a`, "commit"), refusals]).toEqual([true, ["55000"]]);
  });

  test("a ticket is void in a copy on the same server", async () => {
    const { owner, a } = await participant();
    await participant({ name: "copy" });
    const [hash] = await sql(`SELECT hash FROM nemcon.tickets WHERE owner = '${owner}' AND id = 'a'`);
    const { db, join } = await service("postgres", "copy");
    await db.query("INSERT INTO nemcon.tickets VALUES ($1, $2, 'a', 'postgres', 1)", [hash, owner]);
    await expect(join(a)).rejects.toMatchObject({ code: "NC001" });
  });

  test.each([
    ["0", "201s"],
    ["5s", "5s"],
  ])("a part whose lock_timeout is %s waits for %s", async (own, limit) => {
    const [{ a }, { db, join }] = [await participant(), await service()];
    await join(a, `BEGIN; SET LOCAL lock_timeout = '${own}'`);
    expect((await db.query("SHOW lock_timeout")).rows).toEqual([{ lock_timeout: limit }]);
  });

  test("constraints that a service has made immediate stay so", async () => {
    const [{ a }, { db, join }] = [await participant(), await service()];
    await join(a, "BEGIN; CREATE TABLE seat (id int UNIQUE INITIALLY DEFERRED)");
    await db.query("SET CONSTRAINTS ALL IMMEDIATE");
    await expect(db.query("INSERT INTO seat VALUES (1), (1)")).rejects.toThrow("duplicate key");
  });

  test("a deferred trigger that another one has queued runs under the service's role too", async () => {
    const [{ a }, { db, join }] = [await participant(), await service()];
    const last = await join(a);
    await db.query(`CREATE TABLE chain (link int);
      CREATE FUNCTION extend() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        IF NEW.link = 2 THEN RAISE 'as %', current_user; END IF; INSERT INTO chain VALUES (2); RETURN NULL; END $$;
      CREATE CONSTRAINT TRIGGER extend AFTER INSERT ON chain INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION extend();
      SET LOCAL ROLE other; INSERT INTO chain VALUES (1)`);
    await expect(db.query(last)).rejects.toThrow("as other");
  });

  test("a refused role is named for its own ticket only, and is told why also if it can't leave its name", async () => {
    const [{ a, b, tickets, run }, { db, join }] = [await participant(), await service("other")];
    await expect(join(a)).rejects.toMatchObject({ code: "NC002" });
    const rights = "GRANT USAGE ON SCHEMA nemcon TO plain; GRANT ALL ON nemcon.tickets TO plain";
    await expect(join(b, `ROLLBACK; BEGIN; ${rights}; SET ROLE plain`)).rejects.toMatchObject({ code: "NC002" });
    await db.query("ROLLBACK");
    expect(await tickets.look(run, ["a", "b"])).toMatchObject([{ used: "other" }, { kind: "rolled-back" }]);
  });

  test("a participant sees and deletes only its own tickets, and may give one again", async () => {
    const [other, { tickets, run, a, states, give }] = [await participant(), await participant()];
    await give();
    await (await service()).join(a);
    expect([await states(), (await tickets.ids(run))?.toSorted()]).toEqual([
      ["working", "unused"],
      ["a", "b"],
    ]);
    expect([await tickets.withdraw(run, "b"), await tickets.withdraw(run, "b")]).toEqual(["withdrawn", "gone"]);
    expect([...(await states()), ...(await other.states())]).toEqual(["working", "gone", "unused", "unused"]);
  });

  test.each(["under another name", "as another role"])("a part that is prepared %s gives no vote", async (how) => {
    const [{ owner, a, states }, part] = [await participant(), await service()];
    const last = await part.join(a);
    if (how === "under another name") {
      // The trigger looks only for the statement's text.
      await part.db.query(`PREPARE TRANSACTION 'another' /* ${last.slice(last.indexOf("PREPARE"))} */`);
      onTestFinished(async () => void (await part.db.query("ROLLBACK PREPARED 'another'")));
      expect(await states()).toEqual(["working", "unused"]);
    } else {
      await prepare(part, last);
      const { tickets, run } = await connected({ owner, role: "other" });
      expect([await states(), await tickets.look(run, ["a"])]).toEqual([["prepared", "unused"], [{ kind: "working" }]]);
    }
  });

  test("a withdrawal cancels the holder's wait for a lock, and no other session's", async () => {
    const { a, b, tickets, run } = await participant();
    const [first, second] = [await service(), await service()];
    await first.join(a, "BEGIN; SET LOCAL lock_timeout = '1h'");
    await second.join(b, "BEGIN; SELECT pg_advisory_xact_lock(1)");
    const waiting = first.db.query("SELECT pg_advisory_xact_lock(1)").catch(String);
    const working = second.db.query("SELECT pg_sleep(3600)").catch(String);
    for (const event of ["advisory", "PgSleep"]) await untilWaiting(event);
    const sessions = [...(await tickets.sessions!(run, ["b"])).keys()];
    expect([sessions.length, await tickets.withdraw(run, "b")]).toEqual([1, "held"]);
    expect([await tickets.withdraw(run, "a"), await waiting]).toEqual(["held", expect.stringContaining("canceling")]);
    await sql(`SELECT pg_terminate_backend(${sessions[0]})`);
    expect(await working).toContain("terminating connection");
  });

  test("another role is named only if participants of this database have it, and none has this one", async () => {
    await database.create("roles");
    const { tickets, run } = await connected({ owner: "doctor", name: "roles" });
    await connected();
    await connected({ name: "roles", role: "other" });
    expect(await tickets.otherRole(run)).toBe("other");
    await connected({ name: "roles" });
    expect(await tickets.otherRole(run)).toBeNull();
  });

  /** What a role with all rights on nemcon's tables finds after these changes, which are then undone. */
  async function schemaAfter(...changes: string[]) {
    const { run } = await participant();
    const rights = ["SCHEMA nemcon", "nemcon.tickets, nemcon.ticket_refusals"].map(
      (on) => `GRANT ALL ON ${on} TO plain`,
    );
    for (const text of ["BEGIN", ...rights, ...changes, "SET LOCAL ROLE plain"]) await run(statement(text));
    const schema = await ticketSchemaOf(run);
    await run(statement("ROLLBACK"));
    return schema;
  }
  const functionNamed = (name: string) =>
    `CREATE OR REPLACE FUNCTION ${name}(ticket text) RETURNS text LANGUAGE sql AS 'SELECT ticket'`;

  test.each([
    ...["SELECT", "INSERT", "UPDATE", "DELETE"].map((right) => [`REVOKE ${right} ON nemcon.tickets FROM plain`, "use"]),
    ["REVOKE SELECT ON nemcon.ticket_refusals FROM plain", "use"],
    ["REVOKE EXECUTE ON FUNCTION nemcon.join FROM PUBLIC", "use"],
    ["DROP SCHEMA nemcon CASCADE", "create"],
  ])("after %s a role is told what it may not %s", async (change = "", verb = "") => {
    expect((await schemaAfter(change)).finding.detail).toContain(`plain may not ${verb}`);
  });

  test("an application's tables, functions and triggers are not taken for nemcon's", async () => {
    const disabledTrigger = (name: string, table: string) => [
      `CREATE TRIGGER ${name} AFTER DELETE ON ${table} EXECUTE FUNCTION nemcon.refuse_commit()`,
      `ALTER TABLE ${table} DISABLE TRIGGER ${name}`,
    ];
    const schema = await schemaAfter(
      "CREATE TABLE public.tickets ()",
      ...["public.join", "nemcon.audit"].map(functionNamed),
      ...disabledTrigger("nemcon_refuse_commit", "public.tickets"),
      ...disabledTrigger("audit", "nemcon.tickets"),
    );
    expect(schema).toMatchObject({ finding: { verdict: "ok" }, missing: [], isOutdated: false });
  });

  test("a trigger that is missing on one of its tables is created", async () => {
    const { missing } = await schemaAfter("DROP TRIGGER nemcon_refuse_commit ON nemcon.ticket_guards");
    expect(missing[0]).toContain("AFTER DELETE ON nemcon.ticket_guards");
  });

  test("a constraint that can't be deferred is no obstacle to a convoy", async () => {
    const { server, run } = await participant();
    await sql("CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree)");
    expect((await run(...server.convoy.obstacles())).rows).toEqual([]);
    expect((await run(server.convoy.lateObstacles!)).rows).toEqual([]);
  });

  test("a participant deletes only the marks that it names, and probes one that is there without an error", async () => {
    const { server, run } = await participant();
    await run(server.probeMark("a"), server.probeMark("b"), ...server.deleteMarks(["a"]));
    expect(await run(server.probeMark("b"))).toMatchObject({ rowsAffected: 0 });
  });

  test("a wait names the prepared transaction that holds its lock, and no other", async () => {
    const { server, run } = await connected();
    const [holder, waiter] = [await service(), await service()];
    for (const key of [11, 12])
      await prepare(holder, `BEGIN; SELECT pg_advisory_xact_lock_shared(${key}); PREPARE TRANSACTION 'has ${key}'`);
    const live = await connected();
    await live.run(statement("SELECT pg_advisory_lock_shared(11)"));
    const waiting = waiter.db.query("SELECT pg_advisory_xact_lock(11)").catch(String);
    await untilWaiting("advisory");
    const [waits, plain] = [await server.lockWaits(run), await connected({ role: "plain" })];
    expect(waits.map((each) => String(each.holder)).toSorted()).toEqual([String(live.session), "has 11"]);
    expect(await plain.server.lockWaits(plain.run), "also to a role that does not see the wait").toHaveLength(2);
    await run(...server.cancel(Number(waits[0]?.waiter)));
    await waiting;
  });

  test("only a read-only session is taken for one on an old primary", async () => {
    const { server, run } = await connected();
    const { readOnly = expect.unreachable() } = server;
    expect((await run(readOnly)).rows).toHaveLength(0);
    expect((await run(statement("BEGIN READ ONLY"), readOnly)).rows).toHaveLength(1);
  });

  test("connections that look for a lock at the same time do not take each other for its holder", async () => {
    const [{ server, run }, other] = [await connected(), await connected()];
    await run(statement("BEGIN"));
    expect([await server.isLocked(run, "beacon"), await server.isLocked(other.run, "beacon")]).toEqual([false, false]);
  });

  function ownershipOf(more: Partial<OwnershipOptions> = {}) {
    const { owner, server } = serverOf();
    const warnings: string[] = [];
    const ownership = new Ownership({
      server,
      owner,
      service: owner,
      lockName: owner,
      journal: { generation: 0, sequence: 7, saveGeneration: async () => undefined },
      reached: { owner: "none", generation: 0 },
      listLost: () => "",
      warn: (text) => warnings.push(text),
      onMisconfigured: () => undefined,
      ...more,
    });
    onTestFinished(() => ownership.close());
    return { ownership, warnings };
  }

  test("a takeover and a new generation change no row of another participant, and do not warn of it", async () => {
    await participant();
    await sql("INSERT INTO nemcon.nodes VALUES ('neighbour', 'neighbour', 0)");
    const { ownership, warnings } = ownershipOf({ incarnation: 5 });
    await ownership.advance();
    expect(await sql("SELECT generation FROM nemcon.nodes WHERE owner = 'neighbour'")).toEqual(["0"]);
    expect(warnings.join()).not.toContain("another journal");
  });

  test("another participant's mark of the same transaction proves no commit", async () => {
    const { server, run } = await participant();
    await run(server.probeMark("shared"));
    const { ownership } = ownershipOf({ confirmedAfter: async () => ["shared"] });
    await expect(ownership.check()).rejects.toThrow("an older copy of the database");
  });
});
