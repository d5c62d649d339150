/** What is particular to Go and database/sql. The handlers are in service/traps.go. */

import { describe, expect, onTestFinished, test } from "vitest";
import type { Puppet } from "../../contract/puppet.ts";
import { inTurns } from "../../support/counts.ts";
import { sharedCoordinator, sharedServer } from "../../support/enlist/servers.ts";
import { shared } from "../../support/shared.ts";
import { countedWire } from "../../support/counted-wire.ts";
import { isMissing } from "../../support/database-servers.ts";
import { DRIVERS, sharedService } from "./service.ts";

const SCHEMA = [
  "CREATE TABLE sale (id text PRIMARY KEY)",
  "CREATE TABLE counter AS SELECT 0 AS n",
  "CREATE FUNCTION sell(text) RETURNS text LANGUAGE sql AS 'INSERT INTO sale VALUES ($1) RETURNING id'",
];

/** The rule, its handler, and that handler's answer and sales, with and without a ticket. */
const SAME = [
  ["GORM's errors and nested transactions", "gorm", "200 23505[{a} {b}]", "a,b"],
  ["GORM's PrepareStmt", "gorm-prepared", "200 23505[{a} {b}]", "a,b"],
  ["sqlx", "sqlx", "200 [{b}]", "a,b"],
  ["an array by pgx's SQLScanner", "array", "200 [1 2]", ""],
  ["a caught duplicate key", "duplicate", "409 409", "a,b"],
  ["a statement that was prepared without a context", "statement-from-startup", "200 <nil>", "a,b"],
  ["a write beside open rows", "open-rows", "200 VARCHAR3 <nil>", "a,b"],
  ["goroutines that share the context", "goroutines", "200 2", "a,b"],
  ["a query beside an open transaction", "read-beside", "200 1<nil>", "a"],
  ["a savepoint around such a query", "rollback-after-read-beside", "200 <nil>", "a"],
  ["a commit after a caught error", "commit-after-error", "200 true <nil>", "a"],
  ["a transaction that its context rolls back", "cancelled-transaction", "200 ok", "a"],
  ["a short statement whose context ends", "timeout", "200 true <nil>", "a"],
  ["a transaction after such a statement", "timeout-in-transaction", "200 context deadline exceeded true", ""],
  ["a local statement_timeout", "statement-timeout", "200 57014<nil> <nil>", "a"],
  ["a tenant by set_config", "tenant", "200 []", "a"],
  ["a session's setting on a sql.Conn", "session", "200 <nil>", "a"],
  ["one cursor's name in two transactions", "cursors", "200 ok", "a,b"],
  ["a read in a second database", "second-read", "200 1", "a"],
  ["an update whose value fails", "failing-value", "200 true false", ""],
  ["a handler without a statement", "nothing", "200 ok", ""],
] as const;

const REFUSED = [
  ["no-context", "INVALID_REQUEST .*neither a request's context"],
  ["no-context-read", "INVALID_REQUEST .*neither a request's context"],
  ["no-context-begin", "INVALID_REQUEST .*neither a request's context"],
  ["no-context-gorm", "INVALID_REQUEST .*WithContext"],
  ["left-open", "INVALID_REQUEST .*left open"],
  ["second-write", "INVALID_REQUEST .*second database would commit alone"],
  ["second-transaction", "INVALID_REQUEST .*second database would commit alone"],
  ["stale-replica", "INVALID_REQUEST .*changed sale"],
  ["function-beside", "INVALID_REQUEST .*called sell"],
  ["read-beside-tenant", "INVALID_REQUEST A second connection"],
  ["copy", "INVALID_REQUEST COPY"],
  ["long-timeout", "OPERATION_FAILED .*statement_timeout"],
  ["panicking-value", "OPERATION_FAILED .*panicked"],
  ["text-commit", "INVALID_REQUEST COMMIT .*BeginTx"],
  ["computed-name", "INVALID_REQUEST .*set_config"],
  ["temporary", "INVALID_REQUEST .*temporary"],
  ["grpc", "INVALID_REQUEST This gRPC call"],
  ["grpc-appended", "INVALID_REQUEST This gRPC call"],
  ["grpc-guarded", "INVALID_REQUEST This gRPC call"],
  ["lost", "RESOURCE_FAILED"],
  ["conflict", "CONFLICT"],
  ["503", "503"],
] as const;

describe.skipIf(isMissing("postgres"))("Go", () => {
  const [server, coordinator, start] = [sharedServer("postgres"), sharedCoordinator(), sharedService()];

  describe.for(DRIVERS)("on the driver %s", (driver) => {
    const name = `traps${driver}`;
    const hasTurn = inTurns(driver, DRIVERS);
    const site = shared(name, async () => {
      await server().create(name, ...SCHEMA);
      const database = server().urlOf(name);
      const served = await coordinator().serve(name, { database, "times.lockWaitMs": "60000" });
      const service = await start(driver, database);
      return { ...served, database, service, close: () => Promise.all([service.close(), served.close()]) };
    });

    async function post(path: string, ticket = "", service: Puppet = site().service): Promise<string> {
      const url = `${service.origin}/${path.includes("/") ? path : `traps/${path}`}`;
      const response = await fetch(url, { method: "POST", headers: { "Nemcon-Ticket": ticket } });
      const body = await response.text();
      return `${response.status} ${response.headers.get("Nemcon-Failure") ?? body}`;
    }

    async function takeSales(): Promise<string> {
      await expect.poll(() => server().prepared()).toEqual([]);
      return (await server().sql(name, "DELETE FROM sale RETURNING id")).flat().toSorted().join();
    }

    /** The caller ends its transaction as planned, whatever the service answers. */
    async function order(path: string, end: "commit" | "abort", service?: Puppet): Promise<string[]> {
      const tx = await site().client.begin();
      const answer = await tx.on(name).invite((ticket) => post(path, ticket, service));
      return [answer, (await tx[end]()).kind];
    }

    const joined = async (...given: Parameters<typeof order>) => [...(await order(...given)), await takeSales()];
    const matching = (pattern: string): unknown => expect.stringMatching(pattern);

    async function ownService(options: Parameters<typeof start>[2], query = ""): Promise<Puppet> {
      const service = await start(driver, site().database + query, options);
      onTestFinished(async () => void (await service.close()));
      return service;
    }

    test.for(SAME)("%s: a ticket changes nothing, and an abort leaves nothing", async ([, path, answer, sales]) => {
      expect([await post(path), await takeSales()], "plain").toEqual([answer, sales]);
      expect(await joined(path, "commit")).toEqual([answer, "committed", sales]);
      expect(await joined(path, "abort")).toEqual([answer, "aborted", ""]);
    });

    test.for(REFUSED)("the handler %s commits nothing, and its caller learns why", async ([path, cause]) => {
      expect(await joined(path, "commit")).toEqual([matching(`^50\\d ${cause}`), "aborted", ""]);
    });

    test("a part adds three round trips and one for each look-up, and a plain transaction prepares once", async () => {
      const wire = await countedWire(site().database);
      const service = await start(driver, wire.url);
      onTestFinished(async () => void (await service.close(), wire.close()));
      const tripsOf = async (send: () => Promise<unknown>) => {
        await send();
        wire.trips = 0;
        await send();
        return wire.trips;
      };
      const plain = await tripsOf(() => post("look-ups", "", service));
      // lib/pq prepares the join in a round trip of its own, and pgx may test an idle connection.
      expect(await tripsOf(() => joined("look-ups", "commit", service))).toBeLessThanOrEqual(plain + 10 + 3 + 1);
      expect(await tripsOf(() => post("prepared-rows", "", service))).toBeLessThanOrEqual(20 + 5);
    });

    test.runIf(hasTurn())(
      "a statement without a context is also refused without a ticket, and a migration runs in Outside",
      async () => {
        expect([await post("no-context-gorm"), await takeSales()]).toEqual([matching("WithContext"), ""]);
        expect(await post("migrate")).toBe("200 <nil>");
      },
    );

    test.runIf(driver === "postgres")("COPY without a ticket, and several results, work as on the pool", async () => {
      expect([await post("copy"), await takeSales()]).toEqual(["200 <nil>", "a"]);
      expect(await post("two-results")).toBe("200 [1 2 3] <nil>");
      expect(await order("two-results", "commit")).toEqual(["200 [1 2 3] <nil>", "committed"]);
    });

    test.runIf(hasTurn())("two calls of one transaction find and delete different rows by their keys", async () => {
      await server().sql(name, "INSERT INTO sale VALUES ('a'), ('b'), ('c')");
      const tx = await site().client.begin();
      for (const path of ["remove-a", "remove-b"])
        expect(await tx.on(name).invite((ticket) => post(path, ticket))).toBe("200 <nil>");
      expect([(await tx.commit()).kind, await takeSales()]).toEqual(["committed", "c"]);
    });

    test.runIf(hasTurn())("a statement in Outside commits by itself", async () => {
      expect(await joined("outside", "abort")).toEqual(["200 <nil>", "aborted", "a"]);
    });

    test.runIf(hasTurn())(
      "a gRPC call is sent without a ticket, in Outside, and after the commit with its context's values",
      async () => {
        expect([await post("grpc-guarded"), await takeSales()]).toEqual(["200 ok", "named"]);
        expect(await joined("grpc-outside", "abort")).toEqual(["200 ok", "aborted", "called,named"]);
        expect(await order("grpc-after-commit", "commit")).toEqual(["200 ok", "committed"]);
        await expect.poll(takeSales).toBe("north");
      },
    );

    test.runIf(hasTurn())(
      "a GET that lacks its ticket reads and locks, and reports a refused write that it has ignored",
      async () => {
        const get = async (path: string) => {
          const headers = { "Nemcon-Context": "0".repeat(32) };
          const response = await fetch(`${site().service.origin}/traps/${path}`, { headers });
          return `${response.status} ${response.headers.get("Nemcon-Failure") ?? (await response.text())}`;
        };
        expect([await get("lock"), await get("ignored-writes"), await takeSales()]).toEqual([
          "200 0",
          matching("^500 .*no ticket"),
          "",
        ]);
      },
    );

    test.runIf(hasTurn())("a made-up ticket gets a 400, a repeated one a 500, and both name the library", async () => {
      const init = { method: "POST", headers: { "Nemcon-Ticket": "made up" } };
      const { status, headers } = await fetch(`${site().service.origin}/traps/sell`, init);
      expect([status, headers.get("Nemcon-Library")]).toEqual([400, matching(String.raw`^nemcon-go/\d+\.\d+\.\d+$`)]);
      const tx = await site().client.begin();
      const twice = await tx.on(name).invite(async (ticket) => [await post("503", ticket), await post("sell", ticket)]);
      await tx.abort();
      expect([twice[1], await takeSales()]).toEqual([matching("^500 TICKET_REFUSED"), ""]);
    });

    test.runIf(hasTurn())("Join prepares unless its work fails, and only runs the work without a ticket", async () => {
      expect(await joined("join/sell", "commit")).toEqual(["200 <nil>", "committed", "a"]);
      expect(await joined("join/sell", "abort")).toEqual(["200 <nil>", "aborted", ""]);
      expect(await joined("join/error", "commit")).toEqual(["200 sold out", "aborted", ""]);
      expect(await joined("join/conflict", "commit")).toEqual([matching("CONFLICT"), "aborted", ""]);
      expect(await joined("join/rollback-only", "commit")).toEqual([matching("NOT_ACTIVE"), "aborted", ""]);
      expect([await post("join/sell"), await takeSales()]).toEqual(["200 <nil>", "a"]);
    });

    test.for(["commit", "abort"] as const)("a statement after the response follows the %s", async (end) => {
      await order("late", end);
      const expected = end === "commit" ? ["200 <nil>", "late"] : [matching("has aborted"), ""];
      expect([await post("late-error"), await takeSales()]).toEqual(expected);
    });

    test.runIf(hasTurn())("work after the decision survives a panic of earlier work", async () => {
      await order("effects", "commit");
      await expect.poll(() => server().sql(name, "DELETE FROM sale RETURNING id")).toEqual([["committed"]]);
    });

    test("work that follows a cancelled local transaction is not undone with it", async () => {
      await order("effect-after-cancel", "commit");
      await expect.poll(() => server().sql(name, "DELETE FROM sale RETURNING id")).toEqual([["committed"]]);
    });

    test("a value that panics without a ticket costs the pool no connection", async () => {
      const service = await ownService({ poolSize: 2 });
      expect([await post("caught-panics", "", service), await takeSales()]).toEqual(["200 <nil>", "a"]);
    });

    test("a stronger level needs a pool at that level, where LOCK TABLE is refused", async () => {
      expect(await joined("serializable", "commit")).toEqual([
        matching("default_transaction_isolation"),
        "aborted",
        "",
      ]);
      const service = await ownService({}, "?default_transaction_isolation=serializable");
      expect(await joined("serializable", "commit", service)).toEqual(["200 <nil>", "committed", "a"]);
      expect(await joined("lock-table", "commit", service)).toEqual([matching("LOCK TABLE"), "aborted", ""]);
    });

    test("a caller that disconnects commits nothing", async () => {
      const [tx, hangUp] = [await site().client.begin(), new AbortController()];
      const writers = () => server().sql(name, "SELECT count(*) FROM pg_locks WHERE relation = 'sale'::regclass");
      await tx.on(name).invite(async (ticket) => {
        const init = { method: "POST", headers: { "Nemcon-Ticket": ticket }, signal: hangUp.signal };
        fetch(`${site().service.origin}/traps/abandoned`, init).catch(String);
        await expect.poll(writers).toEqual([["1"]]);
        hangUp.abort();
        await expect.poll(writers).toEqual([["0"]]);
      });
      expect([(await tx.commit()).kind, await takeSales()]).toEqual(["aborted", ""]);
    });

    test.runIf(hasTurn())("requests for one row come through a pool that is smaller than their number", async () => {
      const service = await ownService({ poolSize: 2 });
      const users = Array.from({ length: 8 }, (_, at) =>
        at % 4 === 0 ? post("count", "", service) : order("count", at % 4 === 1 ? "abort" : "commit", service),
      );
      await Promise.all(users);
      await expect.poll(() => server().sql(name, "TABLE counter")).toEqual([["6"]]);
    });

    test.runIf(hasTurn())(
      "one connection is enough for a request, and a second one in Outside is refused by name",
      async () => {
        const service = await ownService({ poolSize: 1 });
        for (const path of ["goroutines", "open-rows", "gorm-prepared"])
          expect(await joined(path, "commit", service)).toEqual([matching("^200"), "committed", "a,b"]);
        expect(await joined("outside", "commit", service)).toEqual([matching("^500 OVERLOADED"), "aborted", ""]);
      },
    );

    test("idle connections that have died fail no request with a ticket", async () => {
      await Promise.all(Array.from({ length: 6 }, () => post("count")));
      const others = "datname = current_database() AND pid <> pg_backend_pid() AND query LIKE '%pg_sleep(0.02)'";
      await server().sql(name, `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE ${others}`);
      expect(await joined("sell", "commit")).toEqual(["200 ok", "committed", "a"]);
    });
  });
});
