/** What the packages for Spring and Go do on MySQL beside the contract, with a pool of one connection and under a sidecar. */

import { join } from "node:path";
import { createConnection } from "mariadb";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { callPuppet, startPuppet, type Puppet } from "./puppet.ts";
import { ROWS, TABLES } from "./suite.ts";
import { sharedCoordinator, sharedServer, takeMessages, type Ending } from "../support/enlist/servers.ts";
import { shared } from "../support/shared.ts";
import { connect } from "../../node/client/index.ts";
import { isMissing, startServer } from "../support/database-servers.ts";
import type { CommandLine } from "../support/orms.ts";
import { outboxDefinition } from "../support/outbox.ts";
import { at, placesFor, Sidecars, type Place } from "../support/processes/sidecars.ts";

const NAME = "shop";
const SCHEMA = [
  ...Object.entries(TABLES).map(([table, columns]) => `CREATE TABLE ${table} (${columns})`),
  "CREATE TABLE sale (id varchar(10) PRIMARY KEY)",
  "CREATE TABLE receipt (id int AUTO_INCREMENT PRIMARY KEY)",
  "CREATE TABLE Audit (n int) ENGINE = MyISAM",
  "CREATE PROCEDURE note() INSERT INTO Audit VALUES (1)",
];
const sell = (id: string): string => `INSERT INTO sale VALUES ('${id}')`;
const READ = "SELECT free FROM stock WHERE id = 1";

const REFUSED = [
  ["START TRANSACTION", "START"],
  ["commit work", "COMMIT"],
  ["ROLLBACK AND CHAIN", "ROLLBACK"],
  ["XA END 'a'", "XA"],
  ["/*!80000 SET autocommit = 1 */", "SET"],
  ["USE mysql", "USE"],
  ["LOCK TABLES sale WRITE", "LOCK"],
  ["CREATE TEMPORARY TABLE scratch (n int)", "CREATE"],
  ["SELECT 1; SELECT 2", "several statements"],
  ["SELECT 1--GET_LOCK('a', 0)", "GET_LOCK"],
  ["DO /*! release_lock ('a') */", "RELEASE_LOCK"],
  ["DO RELEASE_ALL_LOCKS()", "RELEASE_ALL_LOCKS"],
  ["SAVEPOINT alone", "savepoint needs a local transaction"],
  ["BEGIN ISOLATION LEVEL READ COMMITTED", "isolation level"],
  ["INSERT IGNORE shop.`Audit` SET n = 1", "audit is not InnoDB"],
  ["REPLACE INTO Audit (n) SELECT id FROM room", "audit is not InnoDB"],
  ["WITH r AS (SELECT 1) UPDATE room, Audit a SET a.n = 1", "audit is not InnoDB"],
  ["DELETE a FROM Audit a", "audit is not InnoDB"],
] as const;

/** Each locks room by name, and reads the second table without a lock. */
const PARTLY_LOCKED_JOINS = [
  "SELECT count(*) FROM room r LEFT JOIN sale s ON TRUE FOR UPDATE OF r",
  "SELECT count(*) FROM room r USE INDEX FOR ORDER BY (PRIMARY), sale s FOR SHARE OF r",
  "SELECT (SELECT count(*) FROM (room r, room other) FOR UPDATE OF r NOWAIT)",
  "(SELECT count(*) FROM room r STRAIGHT_JOIN sale s) FOR UPDATE OF r",
];

/** Takes a line for the puppet. @returns the first value, the count of rows, or the error's SQLSTATE */
type Run = (sql: string) => Promise<string>;
/** The name of a stack's own handler, or what stands for the puppet's handler and may return a status. */
type Handler = string | ((run: Run) => Promise<number | void>);

export interface Stack {
  /** Starts a service that has the puppet and the handlers under `/pools/ADDRESS`, whose pool is at repeatable read. */
  start(url: string): Promise<Puppet>;
  /** Builds the service of test/support/stacks/. */
  build(folder: string): Promise<CommandLine>;
  /** Settings of the driver that change how it sends statements, as the query of an address. */
  readonly unusualSettings: string;
  /** @returns the query that gives the pool's sessions such a variable */
  session(variable: string, value: string): string;
  /** A handler that has an ORM read the first row of stock, and save it with one less. */
  readonly takeOne: string;
  /** The rule, its handler, and that handler's answer and sales, with and without a ticket. */
  readonly same: readonly (readonly [rule: string, handler: string, answer: string, sales: string])[];
  /** Handlers that fail, each with a pattern for its answer. */
  readonly failing: readonly (readonly [handler: string, answer: string])[];
}

const matching = (pattern: string): unknown => expect.stringMatching(pattern);

export const steps =
  (...all: string[]) =>
  async (run: Run) => {
    for (const each of all) await run(each);
  };

function siteOf(stack: Stack) {
  const [server, coordinator] = [sharedServer("mysql"), sharedCoordinator()];
  const site = shared("on-mysql", async () => {
    await server().create(NAME, ...SCHEMA, ...ROWS);
    const database = server().urlOf(NAME);
    const flags = { database, parts: "allowed", "times.lockWaitMs": "60000" };
    const [served, service] = await Promise.all([coordinator().serve(NAME, flags), stack.start(database)]);
    return { ...served, service, close: () => Promise.all([service.close(), served.close()]) };
  });
  const sql = (...statements: string[]) => server().sql(NAME, ...statements);

  /** @param pool the query of its address, or a whole address */
  async function post(pool: string, handler: Handler, ticket?: string): Promise<string> {
    const address = pool.includes("://") ? pool : `${server().urlOf(NAME)}?${pool}`;
    const origin = `${site().service.origin}/pools/${Buffer.from(address).toString("hex")}`;
    const init = { method: "POST", headers: ticket === undefined ? {} : { "Nemcon-Ticket": ticket } };
    const response =
      typeof handler === "string"
        ? await fetch(`${origin}/traps/${handler}`, init)
        : await callPuppet(
            { ...site().service, origin },
            (url) => fetch(url, init),
            async (obey) => {
              const status = await handler(async (line) => {
                const { error, rows, count } = await obey(`a ${line}`);
                return error ?? rows?.[0]?.[0] ?? String(count);
              });
              return status ?? 200;
            },
          );
    const body = response.bodyUsed ? "" : await response.text();
    return `${response.status} ${response.headers.get("Nemcon-Failure") ?? body}`.trimEnd();
  }

  async function takeSales(): Promise<string> {
    await expect.poll(site().isIdle, { interval: 2 }).toBe(true);
    const sales = await sql(
      "SET @sales = (SELECT group_concat(id) FROM sale)",
      "DELETE FROM sale",
      "SELECT coalesce(@sales, '')",
    );
    return sales.join();
  }

  /** The caller ends its transaction as planned, whatever the service answers. @returns answer, outcome and sales */
  async function joined(pool: string, handler: Handler, end: Ending = "commit"): Promise<string[]> {
    const tx = await site().client.begin();
    const answer = await tx.on(NAME).invite((ticket) => post(pool, handler, ticket));
    return [answer, (await tx[end]()).kind, await takeSales()];
  }

  return { server, site, sql, post, takeSales, joined };
}

export type Site = ReturnType<typeof siteOf>;

/** @param more adds the stack's own tests */
export function describeOnMysql(name: string, stack: Stack, more: (site: Site) => void = () => undefined): void {
  describe.skipIf(isMissing("mysql"))(`${name} on MySQL`, () => {
    const site = siteOf(stack);
    describe.for([
      ["usual", ""],
      ["unusual", stack.unusualSettings],
    ] as const)("with the driver's %s settings", ([, pool]) => {
      testHandlers(stack, site, pool);
      testFailures(site, pool);
      testGuard(stack, site, pool);
    });
    testStatements(stack, site);
    testTickets(stack, site);
    more(site);
    describe("under its sidecar", () => {
      testCaller(stack, site);
    });
  });
}

function testHandlers({ same, failing }: Stack, { post, joined, takeSales }: Site, pool: string): void {
  test.for(same)("%s: a ticket changes nothing, and an abort leaves nothing", async ([, handler, answer, sales]) => {
    expect([await post(pool, handler), await takeSales()], "plain").toEqual([answer, sales]);
    expect(await joined(pool, handler)).toEqual([answer, "committed", sales]);
    expect(await joined(pool, handler, "abort")).toEqual([answer, "aborted", ""]);
  });

  test.for(failing)("the handler %s commits nothing, and leaves its connection usable", async ([handler, answer]) => {
    expect(await joined(pool, handler)).toEqual([matching(answer), "aborted", ""]);
    expect([await post(pool, steps(sell("next"))), await takeSales()]).toEqual(["200", "next"]);
  });
}

/** A session of the test that has run the statements in a transaction. */
export async function rival({ server, sql }: Site, ...statements: string[]) {
  const session = await createConnection(server().urlOf(NAME).replace("mysql", "mariadb"));
  onTestFinished(async () => {
    await session.end();
    await sql("DELETE FROM stock", "DELETE FROM room", ...ROWS);
  });
  for (const each of ["BEGIN", ...statements]) await session.query(each);
  const waiters = () => sql("SELECT 1 FROM performance_schema.data_lock_waits LIMIT 1");
  return {
    run: (text: string) => session.query(text),
    async isAwaited() {
      await expect.poll(waiters, { interval: 5 }).toHaveLength(1);
    },
  };
}

/** Each handler ignores its error, sells another item, and answers 200. */
function testFailures(site: Site, pool: string): void {
  const { sql, post, joined, takeSales } = site;

  async function expectFailure(answer: string, fail: (run: Run, session: string) => Promise<number | void>) {
    const handler = async (run: Run) => {
      await run(sell("a"));
      const status = await fail(run, await run("SELECT CONNECTION_ID()"));
      await steps(sell("b"), "ROLLBACK", sell("c"), sell("d"))(run);
      return status;
    };
    expect(await joined(pool, handler)).toEqual([matching(answer), "aborted", ""]);
    expect([await post(pool, steps(sell("plain"))), await takeSales()]).toEqual(["200", "plain"]);
    expect(await joined(pool, steps(sell("joined")))).toEqual(["200", "committed", "joined"]);
  }

  test("a 5xx leaves its connection outside of a transaction", () => expectFailure("^503$", async () => 503));

  test("a lost deadlock is a conflict, and costs the pool nothing", async () => {
    const heavy = "INSERT INTO seen SELECT 1 FROM information_schema.collations";
    const other = await rival(site, heavy, "UPDATE stock SET free = 0 WHERE id = 2");
    await expectFailure("^500 CONFLICT", async (run) => {
      await steps("BEGIN", "UPDATE stock SET free = free - 1 WHERE id = 1")(run);
      const waiting = run("UPDATE stock SET free = free - 1 WHERE id = 2");
      await other.isAwaited();
      await other.run("UPDATE stock SET free = 0 WHERE id = 1");
      expect(await waiting).toBe("40001");
    });
  });

  test("a cancelled statement fails the request", async () => {
    const other = await rival(site, "UPDATE stock SET free = 0");
    await expectFailure("^500 OPERATION_FAILED A statement was cancelled", async (run, session) => {
      const waiting = run("UPDATE stock SET free = free - 1");
      await other.isAwaited();
      await sql(`KILL QUERY ${session}`);
      await waiting;
    });
  });

  // After any error, Connector/J's autoReconnect checks its connection before the next statement.
  test("no statement runs on a new connection after the part's has been cut", () =>
    expectFailure("^500 RESOURCE_FAILED", async (run, session) => {
      expect(await run(sell("a"))).toBe("23000");
      await sql(`KILL CONNECTION ${session}`);
      await expect.poll(() => sql(`SELECT 1 FROM information_schema.processlist WHERE id = ${session}`)).toEqual([]);
    }));
}

function testGuard({ takeOne }: Stack, site: Site, pool: string): void {
  const { joined } = site;

  /** The handler meets a row that another session holds, and commits. */
  async function afterHolder(handler: Handler): Promise<string[]> {
    const other = await rival(site, "UPDATE stock SET free = 9, version = 1 WHERE id = 1");
    const order = joined(pool, handler);
    await other.isAwaited();
    await other.run("COMMIT");
    return order;
  }

  test("an ORM's save of a row that another transaction holds is a conflict", async () => {
    expect(await afterHolder(takeOne)).toEqual([matching("^500 CONFLICT"), "aborted", ""]);
  });

  test("the guard's query gets the values of tables and condition, and none of the assignments", async () => {
    const update =
      "UPDATE stock s JOIN room r ON r.id = ? SET s.free = ?, version = (SELECT ? WHERE '?' <> '') WHERE s.id<=? /* ? */";
    expect(await afterHolder(steps(READ, `${update} <- 7,0,0,1`))).toEqual([matching("^500 CONFLICT"), "aborted", ""]);
  });

  test("a version column refuses the stale write by itself", async () => {
    const handler = async (run: Run) => {
      await run(READ);
      await run(sell(await run("UPDATE stock SET free = ? WHERE id = ? AND version = ? <- 5,1,0")));
    };
    expect(await afterHolder(handler)).toEqual(["200", "committed", "0"]);
  });
}

function testStatements(stack: Stack, site: Site): void {
  const { sql, joined } = site;

  test.for(REFUSED)("%s is refused by name, before it is sent", async ([statement, name]) => {
    const order = await joined(stack.unusualSettings, steps(sell("a"), statement));
    expect(order).toEqual([matching(`^500 INVALID_REQUEST .*${name}`), "aborted", ""]);
    expect(await sql("TABLE Audit")).toEqual([]);
  });

  test("a procedure's write to a table that is not InnoDB's fails the request afterwards", async () => {
    onTestFinished(async () => void (await sql("DELETE FROM Audit")));
    const order = await joined("", steps(sell("a"), "CALL note()"));
    expect(order).toEqual([matching("^500 INVALID_REQUEST .*not InnoDB"), "aborted", ""]);
  });

  test("other statements pass, and read the server's own tables without a lock", async () => {
    const queries = [
      "SELECT count(*) FROM Audit",
      "SELECT count(*) FROM information_schema.tables WHERE table_name = 'sale'",
      "SELECT extract(YEAR FROM now()) > 0 FROM stock s USE INDEX FOR ORDER BY (PRIMARY) ORDER BY s.id LIMIT 1 -- ; COMMIT",
      "SELECT 1 UNION SELECT 2",
    ];
    const answers: string[] = [];
    const handler = async (run: Run) => {
      await steps(READ, sell("a"), "SHOW TABLES", "EXPLAIN TABLE sale", "TABLE sale", "DO 1;")(run);
      for (const each of queries) answers.push(await run(each));
    };
    expect([...(await joined("", handler)), ...answers]).toEqual(["200", "committed", "a", "0", "1", "1", "1"]);
  });

  test.for(["SHOW TABLES", "DESCRIBE sale", "SELECT count(*) FROM information_schema.tables"])(
    "%s takes the snapshot, so a read after a write sees what has committed since",
    async (look) => {
      const handler = async (run: Run) => {
        await run(look);
        await sql(sell("a"));
        await run(sell("b"));
        await run(sell(`saw ${await run("SELECT count(*) FROM sale")}`));
      };
      expect(await joined("", handler)).toEqual(["200", "committed", "a,b,saw 2"]);
    },
  );

  test.for(PARTLY_LOCKED_JOINS)("%s asks for a rerun once the snapshot is old", async (query) => {
    const refused = [matching("^500 CONFLICT NEEDS_SERIALIZABLE .*FOR UPDATE OF.*read committed"), "aborted", ""];
    expect(await joined("", steps("BEGIN", READ, query, sell("a"), "COMMIT"))).toEqual(["200", "committed", "a"]);
    expect(await joined("", steps(READ, query, sell("a")))).toEqual(refused);
    expect(await joined("", steps(query, query, sell("a"))), "it takes the snapshot itself").toEqual(refused);
  });

  test("a single table may be locked by name on an old snapshot", async () => {
    const query = `SELECT r.id, (SELECT count(*) FROM stock, sale) FROM room r USE INDEX FOR JOIN (PRIMARY)
      WHERE r.id IN (7, 8) ORDER BY 1, 2 FOR UPDATE OF r`.replace("\n", "");
    const handler = async (run: Run) => {
      await run(READ);
      await run(sell(await run(query)));
    };
    expect(await joined("", handler)).toEqual(["200", "committed", "7"]);
  });

  test("quotes and backslashes are read as the session's sql_mode says", async () => {
    const other = stack.session("sql_mode", "ANSI_QUOTES,NO_BACKSLASH_ESCAPES");
    const hidden = steps(sell("a"), String.raw`SELECT 'a\', GET_LOCK(1, 0) -- '`);
    expect(await joined("", hidden)).toEqual(["200", "committed", "a"]);
    expect(await joined(other, hidden)).toEqual([matching("GET_LOCK"), "aborted", ""]);
    expect(await joined(other, steps('INSERT INTO "Audit" VALUES (1)'))).toEqual([matching("audit"), "aborted", ""]);
    expect(await joined(other, steps(READ, 'UPDATE "stock" SET "free" = 10 WHERE "id" = 1', sell("a")))).toEqual([
      "200",
      "committed",
      "a",
    ]);
  });

  test("a lock that is not to be had, and a wait that times out, undo only their statement", async () => {
    await rival(site, "UPDATE stock SET free = 0");
    const handler = steps(sell("a"), READ, `${READ} FOR UPDATE NOWAIT`, "UPDATE stock SET free = 1", sell("b"));
    expect(await joined(stack.session("innodb_lock_wait_timeout", "1"), handler)).toEqual(["200", "committed", "a,b"]);
  });

  test("a pool at serializable keeps its level, and has no guard", async () => {
    const handler = steps("BEGIN ISOLATION LEVEL SERIALIZABLE", READ, sell("a"), "COMMIT", `${READ} UNION ${READ}`);
    const pool = stack.session("transaction_isolation", "SERIALIZABLE");
    expect(await joined(pool, handler)).toEqual(["200", "committed", "a"]);
  });
}

function testTickets(stack: Stack, { server, site, sql, post, joined, takeSales }: Site): void {
  test("a made-up ticket gets a 400", async () => {
    expect([await post("", steps(sell("a")), "made up"), await takeSales()]).toEqual([
      matching("^400 TICKET_REFUSED"),
      "",
    ]);
  });

  test.for([
    [200, "committed", "a"],
    [503, "aborted", ""],
  ] as const)("a ticket that is repeated during and after a request with a %i joins once", async ([status, ...end]) => {
    const tx = await site().client.begin();
    const repeats: string[] = [];
    await tx.on(NAME).invite(async (ticket) => {
      const repeat = async () => void repeats.push(await post(stack.unusualSettings, steps(sell("again")), ticket));
      await post(
        "",
        (run) =>
          run(sell("a"))
            .then(repeat)
            .then(() => status),
        ticket,
      );
      await repeat();
    });
    expect(repeats).toEqual([matching("^500 TICKET_REFUSED"), matching("^500 TICKET_REFUSED")]);
    expect([(await tx.commit()).kind, await takeSales()]).toEqual(end);
  });

  test("a connection that can't join gets the participant's cause, and stays usable", async () => {
    const pool = stack.session("xa_detach_on_prepare", "OFF");
    const refused = matching("^500 TICKET_REFUSED the connection needs xa_detach_on_prepare = ON$");
    expect(await joined(pool, steps(sell("a")))).toEqual([refused, "aborted", ""]);
    expect([await post(pool, steps(sell("next"))), await takeSales()]).toEqual(["200", "next"]);
  });

  test("a database without parts is refused by name", async () => {
    await sql("CREATE DATABASE unserved");
    expect(await post(server().urlOf("unserved"), steps("DO 1"), "any")).toMatch(
      /^500 TICKET_REFUSED .*parts: allowed/,
    );
  });

  test("each right that the service's user lacks is reported in the server's words", async () => {
    await sql("CREATE USER clerk", "GRANT INSERT ON sale TO clerk");
    const order = () => joined(server().urlOf(NAME, "clerk"), steps(sell("a")));
    const refusal = async (reason: string, denial: string) => {
      const [answer, ...end] = await order();
      expect([answer, ...end]).toEqual([matching(`^500 ${reason} .*${denial}`), "aborted", ""]);
      expect(answer).toContain("nemcon doctor");
    };
    await refusal("TICKET_REFUSED", "SELECT command denied .*nemcon_tickets");
    await sql("GRANT SELECT ON nemcon_tickets TO clerk");
    await refusal("INVALID_REQUEST", "command denied");
    await sql("GRANT UPDATE (state) ON nemcon_tickets TO clerk");
    await refusal("INVALID_REQUEST", "INSERT command denied .*nemcon_marks");
    await sql("GRANT INSERT ON nemcon_marks TO clerk");
    expect(await order()).toEqual(["200", "committed", "a"]);
  });

  test.skipIf(isMissing("mariadb"))("MariaDB is refused by name, and serves requests without a ticket", async () => {
    const mariadb = await startServer("mariadb");
    onTestFinished(() => mariadb.close());
    await mariadb.create(NAME, "CREATE TABLE sale (id char(1))");
    const pool = mariadb.urlOf(NAME).replace("mariadb", "mysql");
    expect(await post(pool, steps(sell("a")), "any")).toMatch(/^500 INVALID_REQUEST MariaDB can lose/);
    expect([await post(pool, steps(sell("b"))), await mariadb.sql(NAME, "SELECT id FROM sale")]).toEqual([
      "200",
      [["b"]],
    ]);
  });
}

/** The application calls itself through its proxy, so an order has two parts. */
function testCaller(stack: Stack, { server }: Site): void {
  const group = new Sidecars();
  let place: Place;
  let application: Puppet;

  beforeAll(async () => {
    const [program, { caller }] = await Promise.all([
      stack.build(join(group.directory, "application")),
      placesFor(["caller"]),
      group.start(),
      server().create("caller", "CREATE TABLE sale (id varchar(10) PRIMARY KEY)", outboxDefinition("mariadb")),
    ]);
    place = caller;
    // The application calls itself, which needs this level.
    await server().sql("", "SET GLOBAL transaction_isolation = 'SERIALIZABLE'");
    const database = server().urlOf("caller");
    const args = [
      "--parts",
      "allowed",
      "--outbox",
      "outbox",
      "--atomic",
      "/",
      "--atomic-attempts=1000",
      "--atomic-timeout-ms",
      "60s",
    ];
    const command: CommandLine = [...program, database, String(place.application)];
    [application] = await Promise.all([
      startPuppet(command, group.directory, { NEMCON_URL: at(place.local) }),
      group.add(place, { database, callees: { caller: place.front }, args }).start(),
    ]);
  });

  afterAll(async () => {
    await server().sql("", "SET GLOBAL transaction_isolation = DEFAULT");
    await Promise.all([application.close(), group.close()]);
  });

  async function order(key: string, ...all: string[]): Promise<number> {
    const headers = { "Content-Type": "application/json", "Idempotency-Key": key, Authorization: "Bearer ada" };
    const response = await fetch(at(place.front), { method: "POST", headers, body: JSON.stringify({ steps: all }) });
    await response.arrayBuffer();
    return response.status;
  }

  test("an order with a key commits once with its call and its message, and a failed one leaves nothing", async () => {
    const work = (id: string) => [
      sell(id),
      `INSERT INTO outbox (topic, body) VALUES ('events', '"${id}"')`,
      `CALL ${at(place.calls["caller"])}/ ${JSON.stringify({ steps: [sell(`${id}-called`)] })}`,
    ];
    const statuses = [
      await order("x", ...work("x"), "RAISE"),
      await order("a", ...work("a")),
      await order("a", ...work("a")),
    ];
    expect(statuses, group.all[0]!.said).toEqual([500, 200, 200]);
    await expect.poll(() => server().sql("caller", "TABLE sale")).toEqual([["a"], ["a-called"]]);
    await expect.poll(() => server().sql("caller", "TABLE outbox")).toEqual([]);
    const client = connect(group.coordinator.address);
    onTestFinished(() => client.close());
    expect(await takeMessages(client, "caller")).toEqual(["a"]);
  });
}
