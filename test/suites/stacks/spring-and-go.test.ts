/** The recipes for Spring and Go behind their proxies: how a handler fails, reruns, calls without a proxy, and sessions. */

import { randomUUID } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { startPuppet, type Puppet } from "../../contract/puppet.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import type { CommandLine } from "../../support/orms.ts";
import { buildGo } from "../../support/stacks/go/build.ts";
import { buildSpring } from "../../support/stacks/spring/build.ts";
import { at, placesFor, Sidecars, type Place } from "../../support/processes/sidecars.ts";

/** The last two are Spring too, and name its store of sessions. */
const NAMES = ["go", "spring", "database", "elsewhere"] as const;
type Name = (typeof NAMES)[number];

const SCHEMA = [
  "CREATE TABLE orders (name text)",
  "CREATE TABLE items (id int)",
  "CREATE SEQUENCE runs",
  `CREATE FUNCTION lose_once() RETURNS void LANGUAGE plpgsql AS $$
    BEGIN IF nextval('runs') = 1 THEN RAISE SQLSTATE '40001'; END IF; END $$`,
  "CREATE TABLE late (id int)",
  "CREATE FUNCTION lose_late() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM lose_once(); RETURN NULL; END $$",
  "CREATE CONSTRAINT TRIGGER lose AFTER INSERT ON late INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION lose_late()",
];
/** These steps lose a conflict in the first run: one at once, and one when the part prepares. */
const LOSE = "SELECT lose_once()";
const LOSE_LATE = "INSERT INTO late VALUES (1)";
/** These steps store the order's name, in the service's own database and in that of its callee. */
const SAVE = "INSERT INTO orders VALUES ('$NAME')";
const CALL = `CALL $CALLEE/orders ${JSON.stringify({ steps: [SAVE] })}`;

const calleeOf = (name: Name): Name => (name === "go" ? "spring" : "go");

describe.skipIf(isMissing("postgres"))("behind the proxy", () => {
  const group = new Sidecars();
  const applications: Puppet[] = [];
  let places: Record<Name, Place>;
  let postgres: DatabaseServer;

  beforeAll(async () => {
    const building = Promise.all([buildGo(join(group.directory, "go-")), buildSpring(join(group.directory, "java"))]);
    [places, postgres] = await Promise.all([placesFor(NAMES), startServer("postgres"), group.start()]);
    const [go, spring] = await building;
    const start = async (name: Name) => {
      await postgres.create(name, ...SCHEMA);
      const [place, database, callee] = [places[name], postgres.urlOf(name), calleeOf(name)];
      const command: CommandLine = [...(name === "go" ? go : spring), database, String(place.application)];
      const env = { NEMCON_URL: at(place.local), SESSIONS: name === "spring" ? "server" : name };
      const folder = join(group.directory, `${name}-application`);
      mkdirSync(folder);
      applications.push(await startPuppet(command, folder, env));
      const args = ["--atomic", "/orders", "--atomic-attempts=1000", "--atomic-timeout-ms", "60s"];
      await group.add(place, { database, callees: { [callee]: places[callee].front }, args }).start();
    };
    await Promise.all(NAMES.map(start));
  });

  afterAll(async () => {
    await Promise.all(applications.map((each) => each.close()));
    await Promise.all([group.close(), postgres.close()]);
  });

  /** A new order: its steps as JSON, and how many rows it has in its service's database and in the callee's. */
  async function draft(name: Name, steps: readonly string[]) {
    const id = randomUUID();
    const callee = at(places[name].calls[calleeOf(name)]);
    await postgres.sql(name, "ALTER SEQUENCE runs RESTART");
    const rows = async () => {
      await expect.poll(() => postgres.prepared()).toEqual([]);
      const count = (each: Name) => postgres.sql(each, `SELECT count(*) FROM orders WHERE name = '${id}'`);
      return (await Promise.all([name, calleeOf(name)].map(count))).join("");
    };
    return { json: JSON.stringify(steps).replaceAll("$NAME", id).replaceAll("$CALLEE", callee), rows };
  }

  function post(url: string, json: string, more = {}): Promise<Response> {
    const headers = { "Content-Type": "application/json", ...more };
    return fetch(url, { method: "POST", headers, body: `{"steps":${json}}`, redirect: "manual" });
  }

  /** @returns the status and the counts of rows */
  async function outcome(name: Name, steps: readonly string[], path = "/orders"): Promise<string> {
    const { json, rows } = await draft(name, steps);
    const response = await post(at(places[name].front) + path, json);
    await response.arrayBuffer();
    return `${response.status} ${await rows()}`;
  }

  /** Sends a ticket to the application's own port, and then tries to commit. */
  async function pastProxy(name: Name, steps: readonly string[]): Promise<string> {
    const { json, rows } = await draft(name, steps);
    const client = connect(group.coordinator.address);
    onTestFinished(() => client.close());
    const transaction = await client.begin({ timeoutMs: 200_000 });
    const answer = await transaction.on(name).invite(async (ticket) => {
      const url = `${at(places[name].application)}/orders`;
      const response = await post(url, json, { "Nemcon-Ticket": ticket }).catch(() => null);
      if (response === null) return "no answer";
      await response.arrayBuffer();
      const said = response.headers.get("Nemcon-Failure") ?? response.headers.get("Nemcon-Rollback") ?? "-";
      return `${response.status} ${said}`;
    });
    return `${answer}: ${(await transaction.commit()).kind} ${await rows()}`;
  }

  describe.each(["spring", "go"] as const)("%s", (name) => {
    test("a handler that asks for a rollback aborts with its calls, and keeps its response", async () => {
      expect(await outcome(name, [SAVE, CALL, "REDIRECT"])).toBe("302 11");
      expect(await outcome(name, [SAVE, CALL, "REFUSE Sold out."])).toBe("302 00");
      expect(await pastProxy(name, [SAVE, "REFUSE Sold out."])).toBe("302 always: aborted 00");
    });

    test("asking for a rollback does nothing without a ticket", async () => {
      expect(await outcome(name, [SAVE, CALL, "REFUSE Sold out."], "/plain")).toBe("302 11");
    });

    test("a conflict wins over a request for a rollback", async () => {
      expect(await pastProxy(name, [`TRY ${LOSE}`, "REFUSE Sold out."])).toMatch(/^500 CONFLICT.*: aborted 00$/);
    });

    test("a local rollback around a call never commits with a status below 400", async () => {
      expect(await outcome(name, ["BEGIN", SAVE, CALL, "ROLLBACK", "REDIRECT"])).toBe("500 00");
      expect(await outcome(name, ["BEGIN", CALL, "ROLLBACK"])).toBe("500 00");
      expect(await outcome(name, ["BEGIN", SAVE, CALL, "ROLLBACK", "STATUS 422"])).toBe("422 00");
      expect(await outcome(name, ["BEGIN", SAVE, CALL, "ROLLBACK", "REFUSE Sold out."])).toBe("302 00");
      const { said } = group.all.find(({ place }) => place.name === name)!;
      expect(said).toMatch(/A local rollback can't undo a call to a service\. Call \S*etRollbackOnly/);
    });

    test("a local rollback beside a call keeps its meaning", async () => {
      expect(await outcome(name, ["BEGIN", SAVE, "ROLLBACK", CALL])).toBe("200 01");
      expect(await outcome(name, [CALL, "BEGIN", SAVE, "ROLLBACK"])).toBe("200 01");
    });

    test("a conflict runs the request again, whatever the handler has answered", async () => {
      for (const ending of ["REDIRECT", "FLUSH"])
        expect.soft(await outcome(name, [SAVE, CALL, LOSE_LATE, ending]), ending).toMatch(/^(302|200) 11$/);
      for (const status of [200, 500])
        expect.soft(await outcome(name, [`TRY ${LOSE}`, `STATUS ${status}`])).toBe(`${status} 00`);
      expect(await postgres.sql(name, "SELECT last_value FROM runs")).toEqual([["2"]]);
    });

    test("an error after a redirect rolls back", async () => {
      expect(await outcome(name, [SAVE, CALL, "REDIRECT", "RAISE"])).toBe("500 00");
    });

    test("a ticket without a context makes no call that commits alone, even if the handler ignores the refusal", async () => {
      expect(await pastProxy(name, [SAVE])).toBe("200 -: committed 10");
      expect(await pastProxy(name, [SAVE, CALL])).toMatch(/^500 INVALID_REQUEST .*proxy.*: aborted 00$/);
    });

    test("a call that goes past the sidecar fails the request", async () => {
      const straight = CALL.replace("$CALLEE", at(places[calleeOf(name)].front));
      expect(await outcome(name, [SAVE, straight])).toBe("500 00");
    });

    test("a lost connection is reported as an outage, even if the handler catches the error", async () => {
      const steps = [SAVE, "TRY SELECT pg_terminate_backend(pg_backend_pid())"];
      expect(await pastProxy(name, steps)).toMatch(/^500 RESOURCE_FAILED .*: aborted 00$/);
    });

    test("a new column costs one rerun, however many connections have prepared the query", async () => {
      // The driver of Java prepares a statement at its fifth use. Three requests wait for each other on three connections.
      const reads = Array<string>(6).fill("READ items");
      const meet = `DO $$ BEGIN PERFORM nextval('runs'); WHILE (SELECT last_value FROM runs) < 3 LOOP
        PERFORM pg_sleep(0.01); END LOOP; END $$`;
      const together = async () => {
        const { json } = await draft(name, [meet, ...reads]);
        const responses = await Promise.all([1, 2, 3].map(() => post(`${at(places[name].front)}/orders`, json)));
        const [[runs]] = (await postgres.sql(name, "SELECT last_value FROM runs")) as [[string]];
        return `${responses.map(({ status }) => status).join()} in ${runs} runs`;
      };
      expect(await together()).toBe("200,200,200 in 3 runs");
      await postgres.sql(name, "ALTER TABLE items ADD COLUMN remark text");
      expect(await outcome(name, ["SELECT nextval('runs')", SAVE, "READ items"])).toBe("200 10");
      expect(await postgres.sql(name, "SELECT last_value FROM runs")).toEqual([["2"]]);
      expect(await together()).toBe("200,200,200 in 3 runs");
    });
  });

  describe("go", () => {
    test("a panic rolls back and is answered, unless it is the one that closes the connection", async () => {
      expect(await outcome("go", [SAVE, CALL, "PANIC"])).toBe("500 00");
      expect(await pastProxy("go", [SAVE, "PANIC"])).toMatch(/^500 OPERATION_FAILED .*: aborted 00$/);
      expect(await pastProxy("go", [SAVE, "HANG_UP"])).toBe("no answer: aborted 00");
    });

    test("a conflict is seen in a row that GORM does not scan", async () => {
      expect(await pastProxy("go", [`ROW ${LOSE}`, "STATUS 500"])).toMatch(/^500 CONFLICT/);
    });

    test("early hints do not hide the status that follows them", async () => {
      expect(await outcome("go", [SAVE, "STATUS 103", "STATUS 503"])).toBe("503 00");
    });
  });

  describe("spring", () => {
    test.each([
      ["a view of an @ExceptionHandler", "REJECT Sold out.", 302],
      ["a body of an @ExceptionHandler", "APOLOGIZE Sold out.", 200],
      ["a redirect of Spring Security", "DENY", 302],
    ])("an exception that is rendered as %s counts as a 4xx does", async (_how, step, status) => {
      expect(await outcome("spring", [SAVE, CALL, step])).toBe(`${status} 00`);
      expect(await outcome("spring", ["BEGIN", SAVE, CALL, step])).toBe(`${status} 00`);
      expect(await outcome("spring", [SAVE, step])).toBe(`${status} 10`);
    });

    test("a rollback to a savepoint counts only if the call has followed the savepoint", async () => {
      expect(await outcome("spring", ["BEGIN", "BEGIN", SAVE, CALL, "ROLLBACK", "COMMIT"])).toBe("500 00");
      expect(await outcome("spring", ["BEGIN", "savepoint a", CALL, "rollback to a", "COMMIT"])).toBe("500 00");
      expect(await outcome("spring", ["BEGIN", CALL, "BEGIN", SAVE, "ROLLBACK", "COMMIT"])).toBe("200 01");
    });

    test.each([
      ["SEE_OTHER", 303],
      ["ERROR 409", 409],
      ["FORWARD", 200],
    ])("%s does not send the response before the part has prepared", async (step, status) => {
      expect(await outcome("spring", [SAVE, LOSE_LATE, step])).toBe(`${status} 10`);
    });

    test.each([
      ["FORWARD", "Thank you."],
      ["ERROR 409", "Sorry."],
    ])("%s keeps its page", async (step, page) => {
      const response = await post(`${at(places.spring.front)}/orders`, JSON.stringify([step]));
      expect(await response.text()).toBe(page);
    });

    test("the body of a plain download calls without a ticket", async () => {
      const { json, rows } = await draft("spring", [CALL]);
      const body = (JSON.parse(json) as [string])[0].slice("CALL ".length);
      const response = await fetch(`${at(places.spring.front)}/download`, { method: "POST", body });
      expect([await response.text(), await rows()]).toEqual(["200", "01"]);
    });
  });

  describe.each([
    ["in memory", "spring"],
    ["in the joined database", "database"],
    ["in a store that does not join", "elsewhere"],
  ] as const)("a session of Spring %s", (_store, name) => {
    /** A browser with one item in its cart. */
    async function visitor() {
      let cookie = "";
      let token = "";
      const send = async (path: string, init: RequestInit = {}) => {
        const options = { ...init, headers: { Cookie: cookie }, redirect: "manual" } as const;
        const response = await fetch(at(places[name].front) + path, options);
        cookie = response.headers.getSetCookie().at(-1)?.split(";")[0] ?? cookie;
        return { status: response.status, text: await response.text() };
      };
      /** @returns the size of the cart, and the flash message */
      const look = async () => {
        const { text } = await send("/shop");
        token = /name="_csrf" value="(.*?)"/.exec(text)![1]!;
        return /"cart">(\d+).*"message">(.*?)</.exec(text)!.slice(1).join(" ").trim();
      };
      await send("/shop/add");
      await look();
      const first = cookie;
      const order = async (steps: readonly string[]) => {
        const { json, rows } = await draft(name, steps);
        const body = new URLSearchParams({ steps: json, _csrf: token });
        const { status } = await send("/orders/shop", { method: "POST", body });
        return `${status} ${await rows()}, ${cookie === first ? "same" : "new"} cookie, cart ${await look()}`;
      };
      const lookWithFirstCookie = () => {
        cookie = first;
        return look();
      };
      return { order, lookWithFirstCookie };
    }

    const ordered = async (...steps: string[]) => (await visitor()).order(steps);

    test("is as before the request when the request runs again", async () => {
      expect(await ordered(SAVE, CALL, "EMPTY CART", LOSE)).toBe("302 11, same cookie, cart 0 Placed.");
      expect(await ordered(SAVE, CALL, "EMPTY CART", LOSE_LATE)).toBe("302 11, same cookie, cart 0 Placed.");
    });

    test("is as before the request when a callee's conflict discards a prepared run", async () => {
      await postgres.sql("go", "ALTER SEQUENCE runs RESTART");
      const losing = `CALL $CALLEE/orders ${JSON.stringify({ steps: [SAVE, LOSE] })}`;
      expect(await ordered(SAVE, "EMPTY CART", losing)).toBe("302 11, same cookie, cart 0 Placed.");
    });

    test("is as before the request when the proxy answers by itself, or after a 5xx", async () => {
      const failing = 'CALL $CALLEE/orders {"steps":["RAISE"]}';
      for (const ending of [failing, "RAISE", "STATUS 503", "ERROR 503"])
        for (const change of ["EMPTY CART", "RENEW", "LOGOUT"])
          expect
            .soft(await ordered(SAVE, change, ending), `${change}, ${ending}`)
            .toMatch(/^50\d 00, same cookie, cart 1$/);
    });

    test("is saved once behind an error page", async () => {
      expect(await ordered(SAVE, "EMPTY CART", LOSE_LATE, "ERROR 409")).toBe("409 10, same cookie, cart 0");
      expect(await ordered(SAVE, CALL, "EMPTY CART", "ERROR 409")).toBe("409 00, same cookie, cart 0");
    });

    test("keeps its cart and shows the message after an abort", async () => {
      expect(await ordered(SAVE, CALL, "REFUSE Sold out.")).toBe("302 00, same cookie, cart 1 Sold out.");
      expect(await ordered(SAVE, CALL, "REJECT Declined.")).toBe("302 00, same cookie, cart 1 Declined.");
    });

    test.each([
      ["RENEW", LOSE_LATE, "302 10, new cookie, cart 1 Placed."],
      ["RENEW", "REFUSE Sold out.", "302 00, new cookie, cart 1 Sold out."],
      ["LOGOUT", LOSE_LATE, "302 10, new cookie, cart 0 Placed."],
      ["LOGOUT", "REFUSE Sold out.", "302 00, new cookie, cart 0 Sold out."],
    ])("is gone under its former id after %s and %s", async (change, ending, expected) => {
      const { order, lookWithFirstCookie } = await visitor();
      expect([await order([SAVE, change, ending]), await lookWithFirstCookie()]).toEqual([expected, "0"]);
    });
  });
});
