/** A Spring Boot application with the starter, behind its proxy: with default settings, and with those of tuning guides. */

import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { connect as connectTo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { Client, Pool } from "pg";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { enlist } from "../../../node/enlist/index.ts";
import { startPuppet, type Puppet } from "../../contract/puppet.ts";
import { programOf } from "../../support/programs.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { javaOrms, type CommandLine } from "../../support/orms.ts";
import { examplesOf } from "../../support/manual/page.ts";
import { at, placesFor, Sidecars, type Place } from "../../support/processes/sidecars.ts";

const SCHEMA = [
  "CREATE TABLE sale (id text PRIMARY KEY, note oid)",
  "CREATE SCHEMA tenant",
  "CREATE TABLE tenant.sale (id text)",
  "CREATE TABLE rate (id int)",
  "CREATE TABLE shelf (id int, above_id int)",
  "CREATE TABLE parcel (id bigint)",
  "CREATE TABLE ids (name text PRIMARY KEY, last bigint)",
];
const COMMON = {
  "spring.main.banner-mode": "off",
  "server.address": "127.0.0.1",
  "server.tomcat.basedir": ".",
  "spring.autoconfigure.exclude": "org.springframework.boot.webmvc.autoconfigure.error.ErrorMvcAutoConfiguration",
  "spring.datasource.hikari.schema": "public",
  "spring.jpa.properties.hibernate.cache.region.factory_class": "shop.Shop$Regions",
};
const TUNED = {
  "nemcon.guard": false,
  "server.compression.enabled": true,
  "spring.main.lazy-initialization": true,
  "spring.jpa.open-in-view": false,
  "spring.jpa.properties.hibernate.jdbc.batch_size": 20,
  "spring.datasource.hikari.maximum-pool-size": 2,
  "spring.datasource.hikari.auto-commit": false,
  "spring.datasource.hikari.data-source-properties.autosave": "always",
  "spring.datasource.hikari.data-source-properties.cleanupSavepoints": true,
  "spring.datasource.hikari.data-source-properties.reWriteBatchedInserts": true,
};

describe.skipIf(isMissing("postgres"))("the starter for Spring Boot", () => {
  const group = new Sidecars();
  let places: Record<"shop" | "stock", Place>;
  let postgres: DatabaseServer;
  let java: CommandLine;
  let stockPool: Pool;
  let stock: Server;
  let shop: Puppet;

  beforeAll(async () => {
    const folder = join(group.directory, "java");
    mkdirSync(folder);
    const examples = examplesOf("java/README.md#calls");
    const take = (words: string) =>
      examples
        .splice(
          examples.findIndex((each) => each.includes(words)),
          1,
        )
        .join("");
    writeFileSync(join(folder, "Shop.java"), programOf(new URL("Shop.java", import.meta.url), take));
    expect(examples, "examples that do not run").toEqual([]);
    java = await javaOrms(folder, ["Shop.java"]);
    [places, postgres] = await Promise.all([placesFor(["shop", "stock"]), startServer("postgres"), group.start()]);
    await postgres.create("shop", ...SCHEMA);
    await postgres.create("stock", "CREATE TABLE reserved (n int)", "CREATE TABLE visits (n int)");
    stockPool = new Pool({ connectionString: postgres.urlOf("stock") });
    const { middleware } = enlist(stockPool);
    stock = createServer((request, response) => {
      const sql = `INSERT INTO ${request.method === "POST" ? "reserved" : "visits"} VALUES (1)`;
      middleware(request, response, () => void stockPool.query(sql).finally(() => response.end()));
    });
    await once(stock.listen(places.stock.application, "127.0.0.1"), "listening");
    await group.add(places.stock, { database: postgres.urlOf("stock"), callees: {}, args: [] }).start();
  });

  afterAll(async () => {
    stock.close();
    await Promise.all([stockPool.end(), group.close()]);
    await postgres.close();
  });

  function start(settings: object): Promise<Puppet> {
    const { host, username } = new URL(postgres.urlOf("shop"));
    const properties = Object.entries({
      ...COMMON,
      "server.port": places.shop.application,
      "spring.datasource.url": `jdbc:postgresql://${host}/shop`,
      "spring.datasource.username": username,
      stock: at(places.shop.calls["stock"]),
      ...settings,
    }).map(([name, value]) => `--${name}=${value}`);
    return startPuppet([...java, "shop.Shop", ...properties], group.directory, { NEMCON_URL: at(places.shop.local) });
  }

  async function serve(settings: object): Promise<() => Promise<unknown>> {
    shop = await start(settings);
    if (group.all.length === 1) {
      const args = ["--atomic", "/orders", "--atomic-attempts=1000", "--atomic-timeout-ms", "60s"];
      const callees = { stock: places.stock.application };
      await group.add(places.shop, { database: postgres.urlOf("shop"), callees, args }).start();
    }
    return () => shop.close();
  }

  async function reset(): Promise<void> {
    await expect.poll(() => postgres.prepared()).toEqual([]);
    await postgres.sql(
      "shop",
      "TRUNCATE sale, tenant.sale, rate, shelf",
      "SELECT lo_unlink(oid) FROM pg_largeobject_metadata",
    );
    await postgres.sql("stock", "TRUNCATE reserved");
    await fetch(`${shop.origin}/log`, { method: "DELETE" });
  }

  /** The sales of both schemas, the large objects and the reservations, and after a bar the application's log. */
  async function state(): Promise<string> {
    const rows = `SELECT id FROM sale UNION ALL SELECT 'tenant.' || id FROM tenant.sale
      UNION ALL SELECT 'object' FROM pg_largeobject_metadata`;
    const own = (await postgres.sql("shop", rows)).flat().toSorted();
    const reserved = (await postgres.sql("stock", "SELECT 'reserved' FROM reserved")).flat();
    return `${[...own, ...reserved].join(" ")}|${await (await fetch(`${shop.origin}/log`)).text()}`;
  }

  async function post(url: string, headers = {}): Promise<Response> {
    const response = await fetch(url, { method: "POST", headers, redirect: "manual" });
    await response.arrayBuffer();
    return response;
  }

  async function expectState(path: string, status: number, expected: string): Promise<void> {
    await reset();
    expect((await post(at(places.shop.front) + path)).status, path).toBe(status);
    await expect.poll(() => postgres.prepared()).toEqual([]);
    await expect.poll(state, { message: path }).toBe(expected);
  }

  function begin() {
    const client = connect(group.coordinator.address);
    onTestFinished(() => client.close());
    return client.begin({ timeoutMs: 200_000 });
  }

  /** Sends a ticket to the application's own port, and leaves the decision to the test. */
  async function undecided(way: string, ending = "answer") {
    const transaction = await begin();
    const url = `${shop.origin}/orders/${way}?then=${ending}`;
    const send = () => transaction.on("shop").invite((ticket) => post(url, { "Nemcon-Ticket": ticket }));
    return { transaction, send, response: await send() };
  }

  /** @returns the failure of a request that has read without a lock, and overwrites a row that another one holds */
  async function overwriteHeldRow(): Promise<string | null> {
    await postgres.sql("shop", "INSERT INTO sale VALUES ('held')");
    const holder = new Client(postgres.urlOf("shop"));
    await holder.connect();
    await holder.query("BEGIN; UPDATE sale SET note = 0");
    const overwriting = undecided("overwrite");
    const waiting = "SELECT 1 FROM pg_locks WHERE NOT granted AND waitstart < clock_timestamp() - interval '50 ms'";
    await expect.poll(() => postgres.sql("shop", waiting)).toHaveLength(1);
    await holder.query("COMMIT");
    await holder.end();
    const { response, transaction } = await overwriting;
    await transaction.abort();
    return response.headers.get("Nemcon-Failure");
  }

  function testCommonRules(caught: string): void {
    beforeEach(reset);

    test("the trigger that refuses a COMMIT sees the PREPARE, and writes nothing", async () => {
      await postgres.sql("shop", "INSERT INTO sale VALUES ('a')", "TRUNCATE nemcon.ticket_guards");
      const { transaction } = await undecided("remove-a");
      expect((await transaction.commit()).kind).toBe("committed");
      const written = "SELECT pg_relation_size('nemcon.ticket_guards')::text, count(*)::text FROM sale";
      expect(await postgres.sql("shop", written)).toEqual([["0", "0"]]);
    });

    test("two calls of one transaction find and remove different entities", async () => {
      await postgres.sql("shop", "INSERT INTO sale VALUES ('a'), ('b'), ('c')");
      const { transaction, response } = await undecided("remove-a");
      const second = await transaction
        .on("shop")
        .invite((ticket) => post(`${shop.origin}/orders/remove-b?then=answer`, { "Nemcon-Ticket": ticket }));
      expect([response.status, second.headers.get("Nemcon-Failure")]).toEqual([200, null]);
      expect((await transaction.commit()).kind).toBe("committed");
      await expect.poll(state).toBe("c|");
    });

    test.for([
      [
        "listeners follow their phases",
        "listeners",
        "a a-after a-before|completed a, undone b, completed b",
        "|undone a, completed a, undone b, completed b",
      ],
      ["an event of the last flush follows the decision", "flush", "flushed|flushed", "|"],
      ["a transaction without a statement follows the decision", "idle", "|idle", "|"],
      ["a transaction of a manager that is no bean follows the decision", "own-manager", "|own", "|"],
      ["a synchronization loads lazy associations", "lazy", "|1 of 2", "|"],
      ["a synchronization releases its thread's lock", "lock", "a|unlocked at 0", "|unlocked at 1"],
      [
        "each transaction has resources of its own",
        "resources",
        "|a at 0, b at 1, cd at 0",
        "|a at 1, b at 1, cd at 1",
      ],
      ["an event that afterCommit publishes reaches its listener", "second-event", "|second", "|"],
      ["a synchronization has the request's user, tenant and locale", "thread", "|ann north it_IT", "|"],
      ["a transaction-aware cache gets only committed entries", "cache", "|cached a", "|"],
      ["a commit after a caught error keeps its meaning", "caught", caught, "|duplicate"],
      ["a read-only transaction neither writes nor hinders later writes", "read-only", "a c|refused", "|refused"],
      ["read uncommitted runs as read committed", "uncommitted", "a|", "|"],
      ["MyBatis joins, also with batches", "mybatis", "a c d|counted 3", "|counted 3"],
      ["Hibernate's batches join", "batch", "a b c|", "|"],
      ["large objects follow their local transactions", "lob", "b object|kept", "|kept"],
      ["COPY on the driver's connection follows its local transaction", "copy", "b|", "|"],
      ["each connection has its own schema", "schema", "a tenant.b|", "|"],
      ["a recorded notification can be prepared", "notify", "|", "|"],
      ["REQUIRES_NEW commits alone within Nemcon.outside", "audit-outside", "a audit|", "audit|"],
    ] as const)("%s, as without a ticket", async ([, way, committed, aborted]) => {
      await expectState(`/plain/${way}?then=answer`, 200, committed);
      await expectState(`/orders/${way}?then=answer`, 200, committed);
      await expectState(`/orders/${way}?then=refuse`, 200, aborted);
    });

    test.for([
      ["answer", 200],
      ["redirect", 302],
      ["error", 409],
      ["empty", 204],
    ] as const)("the response %s leaves while its thread waits for the decision", async ([ending, status]) => {
      const { transaction, response, send } = await undecided("idle", ending);
      expect([response.status, (await send()).status, await state()]).toEqual([status, status, "|"]);
      await transaction.commit();
      await expect.poll(state).toBe("|idle, idle");
    });
  }

  describe("with default settings", () => {
    beforeAll(() => serve({}));
    testCommonRules("b|duplicate");

    test("listeners learn of a caller's abort, and of a handler's exception", async () => {
      const undone = "|undone a, completed a, undone b, completed b";
      const { transaction } = await undecided("listeners");
      expect(await state()).toBe("|");
      await transaction.abort();
      await expect.poll(state).toBe(undone);
      await expectState("/orders/listeners?then=throw", 500, undone);
    });

    test.for(["mybatis", "listeners"])("an exception after %s gets the application's error page", async (way) => {
      const response = await fetch(`${at(places.shop.front)}/orders/${way}?then=throw`, { method: "POST" });
      expect([response.status, (await response.text()).slice(0, 6)]).toEqual([500, "Sorry."]);
    });

    test("a commit that PostgreSQL has turned into a rollback has no after-commit work", () =>
      expectState("/orders/caught-with-event?then=answer", 200, "|duplicate"));

    test("a synchronization that throws does not keep those of a later transaction from running", () =>
      expectState("/orders/failing?then=answer", 200, "|next"));

    test.for(["RestClient", "RestTemplate", "WebClient", "interface", "HttpClient"])(
      "a call by %s carries the context",
      async (way) => {
        await expectState(`/orders/${way}?then=answer`, 200, "a reserved|");
        await expectState(`/orders/${way}?then=refuse`, 200, "|");
        await expectState(`/plain/${way}?then=refuse`, 200, "a reserved|");
      },
    );

    test("a local rollback around a call by WebClient is refused", () =>
      expectState("/orders/undone-WebClient?then=answer", 500, "|"));

    test("setRollbackOnly undoes a call, and keeps the response", () =>
      expectState("/orders/refused?then=answer", 200, "|"));

    test("a call in outside commits alone, and one with a forwarded context does not", async () => {
      await expectState("/orders/none?then=refuse", 200, "|");
      await expectState("/orders/job?then=refuse", 200, "reserved|");
    });

    test("a listener's call is made after a commit, and never after an abort", async () => {
      await expectState("/orders/listener?then=refuse", 200, "|");
      await expectState("/orders/listener?then=answer", 200, "a reserved|");
    });

    test.for([
      ["audit", "REQUIRES_NEW"],
      ["left-open", "left open"],
      ["cached-entity", "second-level cache .* of rate"],
    ] as const)("%s is refused by name", async ([way, cause]) => {
      const { response, transaction } = await undecided(way);
      expect([response.headers.get("Nemcon-Failure"), (await transaction.commit()).kind, await state()]).toEqual([
        expect.stringMatching(`^INVALID_REQUEST .*${cause}`),
        "aborted",
        "|",
      ]);
    });

    test("a failure is published once, and a listener that throws changes nothing", async () => {
      const take = async () => (await fetch(`${shop.origin}/failures`, { method: "DELETE" })).text();
      await take();
      await post(`${shop.origin}/orders/batch?then=answer`, { "Nemcon-Ticket": "probe" });
      await expectState("/orders/listener?then=answer", 200, "a reserved|");
      await reset();
      const { response, transaction } = await undecided("left-open");
      const detail = /^INVALID_REQUEST (.*left open.*)/.exec(response.headers.get("Nemcon-Failure")!)?.[1];
      expect([response.status, (await transaction.commit()).kind, await take()]).toEqual([
        500,
        "aborted",
        `[RequestFailedEvent[reason=INVALID_REQUEST, detail=${detail}, transaction=${transaction.id}]]`,
      ]);
    });

    test.for(["table-ids", "table-ids-first"])("%s: an abort never frees the ids of a TABLE generator", async (way) => {
      const read = async (query: string) => Number((await postgres.sql("shop", query))[0]![0]);
      const lastId = "SELECT coalesce(max(last), 0) FROM ids";
      await postgres.sql("shop", "TRUNCATE parcel");
      const before = await read(lastId);
      const { response, transaction } = await undecided(way);
      await transaction.abort();
      expect([response.status, await state()]).toEqual([200, "|"]);
      expect(await read(lastId)).toBeGreaterThan(before);
      await expectState(`/orders/${way}?then=answer`, 200, "a|");
      expect(await read("SELECT count(DISTINCT id) FROM parcel WHERE id > 0")).toBe(60);
    });

    test("a request by HTTP/1.0 is answered before its listeners run", async () => {
      const transaction = await begin();
      const answer = await transaction.on("shop").invite((ticket) => {
        const socket = connectTo(places.shop.application, "127.0.0.1");
        socket.write(`POST /orders/idle?then=error HTTP/1.0\r\nNemcon-Ticket: ${ticket}\r\n\r\n`);
        return text(socket);
      });
      expect([answer.slice(9, 12), await state(), (await transaction.commit()).kind]).toEqual([
        "409",
        "|",
        "committed",
      ]);
      await expect.poll(state).toBe("|idle");
    });

    test("a response that has left past the filter is broken off, and its work is not prepared", async () => {
      const transaction = await begin();
      const url = `${shop.origin}/orders/batch?then=past-wrapper`;
      await transaction.on("shop").invite((ticket) => post(url, { "Nemcon-Ticket": ticket }).catch(String));
      expect([(await transaction.commit()).kind, await state()]).toEqual(["aborted", "|"]);
    });

    test("the work after a decision outlasts a restart of the sidecar", async () => {
      const { transaction } = await undecided("lock");
      const sidecar = group.all.find(({ place }) => place.name === "shop")!;
      await sidecar.kill();
      await sidecar.start();
      const isCommitted = (await transaction.commit()).kind === "committed";
      await expect.poll(state).toBe(isCommitted ? "a|unlocked at 0" : "|unlocked at 1");
    });

    test("the guard is on", async () => expect(await overwriteHeldRow()).toMatch(/^CONFLICT/));

    test("each response to a request with a ticket names the library, and no other does", async () => {
      const url = `${shop.origin}/orders/batch?then=`;
      const { response, transaction } = await undecided("batch", "error");
      await transaction.abort();
      const responses = [
        response,
        await post(`${url}answer`, { "Nemcon-Ticket": "made up" }),
        await post(`${url}answer`),
      ];
      const library: unknown = expect.stringMatching(/^nemcon-spring-boot-starter\/\d+\.\d+\.\d+$/);
      expect(responses.map(({ headers }) => headers.get("Nemcon-Library"))).toEqual([library, library, null]);
    });
  });

  test("a nemcon.data-source that names no bean keeps the application from starting", () =>
    expect(start({ "nemcon.data-source": "orders", "server.port": 0 })).rejects.toThrow(
      /Set nemcon.data-source .*\[dataSource\]/,
    ));

  describe("with tuned settings", () => {
    beforeAll(() => serve(TUNED));
    testCommonRules("a b|duplicate");

    test("nemcon.guard turns the guard off", async () => expect(await overwriteHeldRow()).toBeNull());

    test("a stop waits for the work after a decision", async () => {
      const { transaction } = await undecided("listeners", "stop");
      await expect.poll(() => fetch(`${shop.origin}/log`).then(String, () => "closed")).toBe("closed");
      await transaction.commit();
      await expect
        .poll(() => postgres.sql("shop", "SELECT id FROM sale WHERE id > 's'"))
        .toEqual([["stopped after 1"]]);
    });
  });
});
