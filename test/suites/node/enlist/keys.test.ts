/** The keys of enlisted services, and the header Idempotency-Key (docs/use/keys.md). */

import { randomBytes, randomUUID } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { buffer } from "node:stream/consumers";
import { compileFunction } from "node:vm";
import { Hono } from "hono";
import Database from "better-sqlite3";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { embed } from "../../../../node/embedded/index.ts";
import { storedKeyOf } from "../../../../node/enlist/requests/keys/request.ts";
import { enlist, enlistSqlite, type Service, type EnlistOptions } from "../../../../node/enlist/index.ts";
import { loadConfig } from "../../../../runtime/host/config/index.ts";
import { patchingHttp, watchWarnings } from "../../../node/enlist/globals.ts";
import { temporaryDirectory } from "../../../runtime/journal/journals.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { serveHttp } from "../../../support/http-server.ts";
import { examplesOf } from "../../../support/manual/page.ts";
import { until } from "../../../support/databases/cluster.ts";
import { sharedOrms, sharedServer, takeMessages, type Untyped } from "../../../support/enlist/servers.ts";
import { sharedShops } from "../../../support/enlist/shop.ts";
import * as manual from "../../../support/manual/sections.ts";

const idempotency = {
  user: (request: Untyped) => request.headers?.authorization ?? request.req?.header("authorization"),
};
const WRITE = "INSERT INTO item VALUES ('a')";
/** A handler takes the steps, and answers with the status. `kept` is what two requests leave of its rows and messages. */
const refusals = [
  ...[408, 409, 425, 429].map((status) => ({ status, steps: [WRITE, "SEND"], stored: false, kept: ["", []] })),
  { status: 401, steps: [WRITE, "GET", "SEND"], stored: false, kept: ["a", [1, 1]] },
  { status: 403, steps: [WRITE, "POST"], stored: false, kept: ["", []] },
  { status: 404, steps: [WRITE, "GET", "SEND"], stored: true, kept: ["a", [1]] },
  { status: 402, steps: [WRITE, "POST", "SEND"], stored: false, kept: ["", []] },
];
type Sent = Omit<RequestInit, "headers"> & { readonly headers?: Record<string, string>; readonly path?: string };
type Handler = (request: IncomingMessage, response: ServerResponse) => unknown;

/** A client that repeats one key. `post` sums a response up. */
function caller(url: string, key: string = randomUUID()) {
  const send = ({ path = "/", headers, ...init }: Sent = {}) =>
    fetch(url + path, {
      method: "POST",
      body: '{"id":"a"}',
      ...init,
      headers: {
        "idempotency-key": key,
        authorization: "ann",
        ...(!(init.body instanceof FormData) && { "content-type": "application/json" }),
        ...headers,
      },
    });
  const post = async (sent?: Sent) => {
    const response = await send(sent);
    const text = (await response.text()).replace(/^{"reason":"(\w+)".*/, "$1");
    return `${response.status} ${text}${response.headers.has("idempotent-replayed") ? " again" : ""}`;
  };
  return { key, send, post };
}

function serve({ middleware }: Service, handler: Handler): Promise<string> {
  return serveHttp((request, response) => middleware(request, response, () => handler(request, response)));
}

/** @param write inserts a row, and returns how many there are */
async function expectReplayUntilExpiry(service: Service, write: () => Promise<unknown>): Promise<void> {
  const url = await serve(service, async (request, response) =>
    response.writeHead(request.url === "/" ? 200 : 500).end(String(await write())),
  );
  const { post } = caller(url);
  expect([await post({ path: "/fail" }), await post()]).toEqual(["500 1", "200 1"]);
  let latest = "";
  await until("the key has expired", async () => (latest = await post()) !== "200 1 again");
  expect(latest).toBe("200 2");
}

test("on SQLite a response is replayed until keys.keepMs is over", async () => {
  const directory = temporaryDirectory();
  const database = join(directory, "file.db");
  const file = new DatabaseSync(database);
  file.exec("CREATE TABLE item (id INTEGER PRIMARY KEY)");
  file.close();
  const client = await embed({ directory, participants: { file: { database, keys: { keepMs: 1_000 } } } });
  onTestFinished(() => client.close());
  const service = enlistSqlite({ client, participant: "file", idempotency, open: () => new Database(database) });
  await expectReplayUntilExpiry(service, async () => {
    await service.query("INSERT INTO item VALUES (NULL)");
    return (await service.query("SELECT count(*) AS n FROM item"))[0]?.["n"];
  });
});

test("keys.keepMs is what the manual's flag or variable says", () => {
  const keepMs = (more: Record<string, string>, environment = {}) => {
    const flags = { node: "a", database: "a.db", coordinators: "127.0.0.1:7410", ...more };
    return loadConfig("participant", { file: null, environment, flags }).keys.keepMs;
  };
  expect([keepMs({ "keys.keepMs": "7d" }), keepMs({}, { NEMCON_KEYS_KEEP_MS: "7d" })]).toEqual([
    604_800_000, 604_800_000,
  ]);
});

const need = sharedOrms("express", "compression", "fastify", "koa", "@hono/node-server");

describe.skipIf(isMissing("mariadb"))("on MariaDB", () => {
  const server = sharedServer("mariadb");

  test("a response is replayed until keys.keepMs is over", async () => {
    await server().create("keyed", "CREATE TABLE item (n INT)");
    const database = `${server().urlOf("keyed")}?collation=utf8mb4_unicode_ci`;
    const client = await embed({
      directory: temporaryDirectory(),
      participants: { maria: { database, keys: { keepMs: 1_000 } } },
    });
    onTestFinished(() => client.close());
    const pool = need("mysql2/promise").createPool(server().urlOf("keyed"));
    onTestFinished(() => pool.end());
    await expectReplayUntilExpiry(enlist(pool, { client, participant: "maria", idempotency }), async () => {
      await pool.query("INSERT INTO item VALUES (1)");
      return (await pool.query("SELECT n FROM item"))[0].length;
    });
  });
});

type Echo = (body: Untyped) => Promise<string>;
const frameworks: Record<string, (service: Service, echo: Echo) => Promise<string>> = {
  "node:http": (service, echo) =>
    serve(service, async (request, response) =>
      response.writeHead(201, { Location: "/a" }).end(await echo(JSON.parse(String(await buffer(request))))),
    ),
  Express: ({ middleware }, echo) => {
    const express = need("express");
    const waiting = async (request: IncomingMessage, _response: unknown, next: () => void) => {
      await until("the body begins", () => request.readableLength > 0);
      next();
    };
    const app = express().use(
      [waiting],
      middleware,
      middleware,
      need("compression")({ threshold: 0 }),
      express.json({ limit: "1mb" }),
    );
    return serveHttp(
      app.post("/", (request: Untyped, response: Untyped) =>
        echo(request.body).then((id) => response.status(201).location("/a").send(id)),
      ),
    );
  },
  Fastify: async ({ middleware }, echo) => {
    const app = need("fastify")().addHook("onRequest", middleware);
    await app
      .post("/", async (request: Untyped, reply: Untyped) =>
        reply
          .code(201)
          .header("location", "/a")
          .send(await echo(request.body)),
      )
      .ready();
    return serveHttp(app.routing);
  },
  Koa: ({ middleware }, echo) => {
    const app = Object.assign(new (need("koa"))(), { silent: true }).use(middleware);
    app.use(async (context: Untyped) => {
      context.set("location", "/a");
      Object.assign(context, { status: 201, body: await echo(JSON.parse(String(await buffer(context.req)))) });
    });
    return serveHttp(app.callback());
  },
  Hono: ({ middleware }, echo) => {
    const app = new Hono().use(middleware, middleware).onError((_, context) => context.text("failed", 500));
    app.post("/", async (context) => context.text(await echo(await context.req.json()), 201, { location: "/a" }));
    return serveHttp(need("@hono/node-server").getRequestListener(app.fetch, { overrideGlobalObjects: false }));
  },
  NestJS: async ({ middleware }, echo) => {
    const { Body, Controller, Header, Module, Post } = need("@nestjs/common");
    class Orders {
      create(body: unknown) {
        return echo(body);
      }
    }
    Body()(Orders.prototype, "create", 0);
    for (const decorate of [Post(), Header("location", "/a")])
      decorate(Orders.prototype, "create", Object.getOwnPropertyDescriptor(Orders.prototype, "create"));
    Controller()(Orders);
    class Shop {
      readonly name = "shop";
    }
    Module({ controllers: [Orders] })(Shop);
    const app = await need("@nestjs/core").NestFactory.create(Shop, { logger: false, abortOnError: false });
    await app.use(middleware).useBodyParser("json", { limit: "1mb" }).init();
    return serveHttp(app.getHttpAdapter().getInstance());
  },
};

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const shops = sharedShops();
  const shop = shops("shop");
  const stock = shops("stock");

  function open(options: EnlistOptions = {}, which = shop) {
    const own = which();
    return {
      ...own,
      ...patchingHttp(() => own.enlisted({ ...own.asCaller, idempotency, ...options })),
      warnings: watchWarnings(),
    };
  }

  /** A service whose handler inserts the number of its run. By default it answers with that, and the status that is asked for. */
  async function counting(options: EnlistOptions = {}, answer?: Handler) {
    const on = open(options);
    let runs = 0;
    const url = await serve(on.service, async (request, response) => {
      const run = String((runs += 1));
      await on.put(run);
      await answer?.(request, response);
      if (!response.writableEnded) response.writeHead(Number(request.headers["status"] ?? 200)).end(run);
    });
    return { ...on, ...caller(url), url };
  }

  test("the manual's two services each apply the same event once", async () => {
    const example = examplesOf(manual.keysOfEvents).find((each) => each.includes("event.id"));
    const apply = compileFunction(`return (async () => { ${example}; return outcome.value; })()`, [
      "service",
      "handle",
      "event",
    ]);
    for (const { service, put, items, asCaller } of [open(), open({}, stock)]) {
      const { participant } = asCaller;
      const deliver = (id: string) => apply(service, () => put(id).then(() => id), { id: "event-1" });
      expect([await deliver(participant), await deliver("again"), await items()]).toEqual([
        participant,
        participant,
        participant,
      ]);
    }
  });

  const TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736";
  const traced = { path: "/?token=secret", headers: { traceparent: `00-${TRACE_ID}-00f067aa0ba902b7-01` } };
  const idOf = (response: Response) => response.headers.get("nemcon-transaction");

  test.for(
    ["Express", "Fastify", "Koa", "Hono"].flatMap(
      (name) =>
        [
          [name, "keyed"],
          [name, "plain"],
        ] as const,
    ),
  )("on %s each response to a %s request names its transaction, and that its request", async ([name, kind]) => {
    const { service, put, coordinatorUrl } = open(kind === "keyed" ? {} : { idempotency: { user: () => false } });
    const begun: (string | null)[] = [];
    const work = async () => {
      await put("a");
      if (begun.push(service.transactionId()) === 1) throw new Error("The first run fails.");
    };
    const { send, key } = caller(
      await frameworks[name]!(service, async () => {
        await (kind === "keyed" ? work() : service.transact(work, { key }));
        return "done";
      }),
    );
    const responses = [await send(traced), await send(traced), await send(traced)];
    expect(responses.map((each) => [each.status, idOf(each)])).toEqual([
      [500, begun[0]],
      [201, begun[1]],
      [201, begun[1]],
    ]);
    for (const id of begun)
      expect(await (await fetch(`${coordinatorUrl}/v1/cluster/transactions/${id}`)).json()).toMatchObject({
        request: "POST /",
        traceId: TRACE_ID,
      });
  });

  test("a transaction's header keeps a list of headers whole, and fails no response that has left", async () => {
    const { service, put } = open({ idempotency: { user: () => false } });
    const url = await serve(service, async (request, response) => {
      if (request.url === "/late") response.writeHead(200).write("early ");
      const { kind } = await service.outside(() => service.transact(() => put(request.url!)));
      if (!response.headersSent) response.writeHead(200, ["set-cookie", "a=1", "set-cookie", "b=2"]);
      response.end(kind);
    });
    const { send, post } = caller(url);
    const response = await send();
    expect([response.headers.getSetCookie(), idOf(response)]).toEqual([["a=1", "b=2"], expect.any(String)]);
    expect(await post({ path: "/late" })).toBe("200 early committed");
  });

  test("a warning has the id of its transaction", async () => {
    const { service, warnings } = open();
    const { transaction } = await service.transact(() => service.afterCommit(() => Promise.reject(new Error("late"))));
    await service.drain();
    expect(warnings()).toEqual([expect.stringContaining(`late (transaction ${transaction})`)]);
  });

  test("a keyed run commits without the ticket that was brought for it", async () => {
    const { service, put } = open();
    for (const work of [() => put("a"), () => 1])
      expect(await service.transact<unknown>(work, { key: randomUUID() })).toMatchObject({ kind: "committed" });
  });

  test("a key that comes again with another fingerprint runs nothing, by the service and by the client", async () => {
    const { service, client, put, items } = open();
    const key = randomUUID();
    await service.transact(() => put("a").then(() => 1), { key, fingerprint: "one lamp" });
    for (const [fingerprint, wanted] of [
      ["two lamps", { kind: "aborted", reason: "KEY_REUSED" }],
      ["one lamp", { kind: "committed", value: 1 }],
    ] as const) {
      expect(await service.transact(() => put("b"), { key, fingerprint })).toMatchObject(wanted);
      expect(await client.transact(() => put("b"), { key, keyAt: "shop", fingerprint })).toMatchObject(wanted);
    }
    expect(await items()).toBe("a");
  });

  test("a repeat that waits for its key leaves the last connection to the key's holder", async () => {
    const { service, client, put, items } = open({ connections: 1 });
    const key = randomUUID();
    const work = () => client.query("shop", "SELECT 1").then(() => put("a"));
    const [first, second] = await Promise.all([service.transact(work, { key }), service.transact(work, { key })]);
    expect([second, await items()]).toMatchObject([{ kind: "committed", transaction: first.transaction }, "a"]);
  });

  test.each(Object.entries(frameworks))(
    "%s parses the body, and a repeat gets the first response",
    async (_, start) => {
      const { service, put, items } = open();
      const url = await start(service, async ({ id, fails }) => {
        await put(id);
        if (fails) throw new Error("failed");
        return id;
      });
      const { send, post } = caller(url);
      const long = (id: string, length: number) => ({ body: JSON.stringify({ pad: "x".repeat(length), id }) });
      expect(await post({ body: '{"id":"f","fails":true}' })).toMatch(/^500/);
      expect([await post(), await post(), (await send()).headers.get("location")]).toEqual([
        "201 a",
        "201 a again",
        "/a",
      ]);
      for (const other of [{ body: '{"id":"b"}' }, { path: "/?b" }, { method: "PUT" }])
        expect(await post(other)).toBe("422 KEY_REUSED");
      const asBob = (id: string) => post({ ...long(id, 500_000), headers: { authorization: "bob" } });
      expect([await asBob("b"), await asBob("b"), await asBob("c")]).toEqual([
        "201 b",
        "201 b again",
        "422 KEY_REUSED",
      ]);
      expect([await post(long("d", 2 ** 20)), await items()]).toEqual(["413 MESSAGE_TOO_LARGE", "a,b"]);
    },
  );

  test("Fastify's inject gets the replay too", async () => {
    const app = need("fastify")()
      .addHook("onRequest", open().service.middleware)
      .post("/", (request: Untyped) => request.body);
    const request = {
      method: "POST",
      url: "/",
      body: { a: 1 },
      headers: { authorization: "ann", "idempotency-key": randomUUID() },
    };
    expect([await app.inject(request), await app.inject(request)]).toMatchObject([
      { body: '{"a":1}' },
      { body: '{"a":1}', headers: { "idempotent-replayed": "true" } },
    ]);
  });

  test("the manual's set-up replays, and is refused after a body parser", async () => {
    const { client, url, warnings } = open();
    const pool = new Pool({ connectionString: url });
    onTestFinished(() => pool.end());
    const app = need("express")().use("/late", need("express").json());
    const example = examplesOf(manual.keysInHeaders).find((each) => each.includes("idempotency:")) ?? "";
    const cors = () => (request: Untyped, response: Untyped, next: () => void) => {
      response.set("access-control-allow-origin", request.headers.origin ?? "*");
      next();
    };
    const authenticate = (request: Untyped, _: unknown, next: () => void) => {
      request.user = { id: 7 };
      next();
    };
    const names = { enlist, pool, client, app, cors, authenticate };
    compileFunction(example, Object.keys(names))(...Object.values(names));
    const { post, send } = caller(
      await serveHttp(app.use((_: unknown, response: Untyped) => response.sendStatus(204))),
    );
    expect([await post(), await post(), await post({ path: "/late" })]).toEqual([
      "204 ",
      "204  again",
      "500 INVALID_REQUEST",
    ]);
    const { headers } = await send({ headers: { origin: "http://other", authorization: "refreshed" } });
    expect(Object.fromEntries(headers)).toMatchObject({
      "idempotent-replayed": "true",
      "access-control-allow-origin": "http://other",
    });
    expect(warnings()).toEqual([expect.stringContaining("before the body parsers")]);
  });

  test.each(["own", "branch"] as const)(
    "on the route %s, the status decides what commits and what is replayed",
    async (route) => {
      const { post, items } = await counting({ route, rollbackIf: ({ status }) => status === 202 });
      const answers = [];
      for (const status of ["500", "202", "401", "403", "404", "200"])
        answers.push(await post({ headers: { status } }));
      expect([...answers, await items()]).toEqual([
        "500 1",
        "202 2",
        "401 3",
        "403 4",
        "404 5",
        "404 5 again",
        "3,4,5",
      ]);
    },
  );

  test("the 16th refusal is stored", async () => {
    const { post } = await counting();
    for (let run = 1; run <= 16; run += 1) expect(await post({ headers: { status: "403" } })).toBe(`403 ${run}`);
    expect(await post()).toBe("403 16 again");
  });

  test("a key counts with or without quotes, and only for a known user's unsafe method", async () => {
    const { post, key, url } = await counting();
    const withKey = (text: string) => post({ headers: { "idempotency-key": text } });
    expect([await withKey(`${key}"`), await withKey(`"${key}\\""`)]).toEqual(["200 1", "200 1 again"]);
    for (const bad of ["", '""', "ä", "k".repeat(257)]) expect(await withKey(bad)).toBe("400 INVALID_REQUEST");
    expect(await post({ headers: { authorization: "" } })).toBe("401 UNAUTHENTICATED");
    for (const run of [2, 3]) expect(await post({ method: "GET", body: null })).toBe(`200 ${run}`);
    expect(await (await fetch(url, { method: "POST" })).text()).toBe("4");
    expect(await withKey(key.padEnd(256, "k"))).toBe("200 5");
  });

  test.each([() => ({ id: 1 }), () => Promise.reject(new Error("secret"))])(
    "a user that is no text runs nothing",
    async (user) => {
      const { send, items } = await counting({ idempotency: { user: user as never } });
      const response = await send();
      expect([response.status, (await response.text()).includes("secret"), await items()]).toEqual([500, false, ""]);
    },
  );

  test("a form and an empty body are read to their end, and repeated", async () => {
    const { url } = await counting({}, (request) => new Promise((resolve) => void request.resume().on("end", resolve)));
    const form = new FormData();
    form.set("a", "1");
    const [ofForm, ofNothing] = [caller(url), caller(url)];
    for (const again of ["", " again"])
      expect([await ofForm.post({ body: form }), await ofNothing.post({ body: null })]).toEqual([
        `200 1${again}`,
        `200 2${again}`,
      ]);
    form.set("a", "2");
    expect(await ofForm.post({ body: form })).toBe("422 KEY_REUSED");
  });

  test("bytes and repeated headers are replayed, but no cookie and no large response", async () => {
    const bytes = randomBytes(60_000);
    const { send, url, items, warnings } = await counting({}, (request, response) =>
      response
        .setHeader("link", ["a", "b"])
        .setHeader("set-cookie", "s=1")
        .end(bytes.subarray(request.url === "/" ? 15_000 : 0)),
    );
    for (const cookie of ["s=1", null]) {
      const response = await send();
      expect([
        response.headers.get("set-cookie"),
        response.headers.get("link"),
        bytes.subarray(15_000).equals(await response.bytes()),
      ]).toEqual([cookie, "a, b", true]);
    }
    const large = caller(url);
    expect(bytes.equals(await (await large.send({ path: "/all" })).bytes())).toBe(true);
    expect([await large.post({ path: "/all" }), await items()]).toEqual(["410 MESSAGE_TOO_LARGE again", "1,2"]);
    expect(warnings()).toEqual([expect.stringContaining("NEMCON_RESPONSE_NOT_STORED")]);
  });

  test("while the first request runs, a repeat gets a 409 from its worker, and waits at another", async () => {
    const [entered, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const { post, key, items } = await counting({}, () => {
      entered.resolve();
      return released.promise;
    });
    const first = post();
    await entered.promise;
    const elsewhere = caller((await counting()).url, key).post();
    expect(await post()).toBe("409 KEY_IN_PROGRESS");
    released.resolve();
    expect([await first, await elsewhere, await items()]).toEqual(["200 1", "200 1 again", "1"]);
    expect(await Promise.all([post(), post()])).toEqual(["200 1 again", "200 1 again"]);
  });

  test.each(Object.entries(frameworks))(
    "%s finishes a request whose caller has left, and stores it",
    async (_, start) => {
      const { service, put, items } = open();
      const leaving = new AbortController();
      const released = Promise.withResolvers<void>();
      let runs = 0;
      const url = await start(service, async () => {
        runs += 1;
        leaving.abort();
        if (runs === 1) await released.promise;
        await put("a");
        return String(runs);
      });
      const { post } = caller(url);
      await expect(post({ signal: leaving.signal })).rejects.toThrow("aborted");
      expect([await post(), await post()]).toEqual(["409 KEY_IN_PROGRESS", "409 KEY_IN_PROGRESS"]);
      released.resolve();
      await expect.poll(post).toBe("201 1 again");
      expect(await items()).toBe("a");
    },
  );

  describe.each(["own", "branch"] as const)("on the route %s", (route) => {
    test.each(refusals)("a $status after $steps is stored: $stored", async ({ status, stored, steps, kept }) => {
      const callee = await serve(open({}, stock).service, (_, response) => response.end());
      const { service, borrowing, client, items } = open({ route, services: { [callee]: "stock" } });
      const url = await serve(service, async (_, response) => {
        await borrowing(async (db) => {
          for (const step of steps)
            if (step === "SEND") await service.send("events", 1);
            else if (step === WRITE) await db.query(`${step} ON CONFLICT DO NOTHING`);
            else await fetch(callee, { method: step });
        });
        response.writeHead(status).end("no");
      });
      const { post } = caller(url);
      expect([await post(), await post()]).toEqual([`${status} no`, `${status} no${stored ? " again" : ""}`]);
      expect([await items(), await takeMessages(client, "shop")]).toEqual(kept);
    });
  });

  test.each(Object.entries(frameworks))("%s runs a chosen request without a key once, as a whole", async (_, start) => {
    const example = examplesOf(manual.sendingFromHooks).find((each) => each.includes("atomicRequests")) ?? "";
    const withOptions = compileFunction(`${example}; return service.atomicRequests`, ["enlist", "pool", "client"]);
    const { when } = withOptions((_pool: unknown, options: unknown) => options);
    const { service, put, local, items, client } = open({
      atomicRequests: { when: (given) => when(given.req ?? given) },
    });
    const url = await start(service, async ({ id }) => {
      await local((db) => put(id, db).then(() => service.send("events", id)));
      if (id === "failed") throw new Error(id);
      if (id === "lost") await local((db) => db.query("DO $$ BEGIN RAISE serialization_failure; END $$"));
      return id;
    });
    const post = async (id: string) =>
      (
        await fetch(url, {
          method: "POST",
          body: JSON.stringify({ id }),
          headers: { "content-type": "application/json" },
        })
      ).status;
    expect([await post("failed"), await post("lost"), await post("a")]).toEqual([500, 503, 201]);
    expect([await items(), await takeMessages(client, "shop")]).toEqual(["a", ["a"]]);
  });

  test("a request without a key is not invited to retry after an unknown outcome", async () => {
    const { url, client } = await counting({ atomicRequests: { when: ({ method }) => method === "POST" } });
    const transact = client.transact.bind(client);
    vi.spyOn(client, "transact").mockImplementationOnce(
      async (...given) => ({ ...(await transact(...given)), kind: "unknown" }) as Untyped,
    );
    expect([(await fetch(url)).status, (await fetch(url, { method: "POST" })).status]).toEqual([200, 504]);
  });

  test("a response that the service destroys frees its key at once", async () => {
    const { post, items } = await counting(
      { idempotency: { ...idempotency, timeoutMs: 3_600_000 } },
      (request, response) => request.headers["cut"] && new Promise(() => void response.destroy()),
    );
    await expect(post({ headers: { cut: "1" } })).rejects.toThrow("fetch failed");
    await expect.poll(post).toBe("200 2");
    expect(await items()).toBe("2");
  });

  test("a handler that hangs gets a 503, and its writes are undone", async () => {
    const { send, items } = await counting(
      { idempotency: { ...idempotency, timeoutMs: 200 } },
      () => new Promise(() => undefined),
    );
    const { status, headers } = await send();
    expect([status, headers.get("retry-after"), await items()]).toEqual([503, "1", ""]);
  });

  test("after a conflict the handler's success is withheld, and only the client repeats it", async () => {
    const lose = "DO $$ BEGIN RAISE serialization_failure; END $$";
    const on: Awaited<ReturnType<typeof counting>> = await counting(
      {},
      (request) => request.headers["loses"] && on.pool.query(lose).catch(String),
    );
    expect([await on.post({ headers: { loses: "1" } }), await on.post(), await on.items()]).toEqual([
      "503 CONFLICT",
      "200 2",
      "2",
    ]);
  });

  test("a request with a ticket follows its caller, and a key is no ticket", async () => {
    const { post, calling, items } = await counting();
    const call = (ticket: string) => post({ headers: { "nemcon-ticket": ticket, "nemcon-call": "keyed=1" } });
    expect([await calling("abort", call), await items()]).toEqual([["aborted", "200 1"], ""]);
    expect(await (await counting({ plain: false })).post()).toBe("403 INVALID_REQUEST");
  });

  test("a response that is stored in version 1 is replayed, and one of a later version is an error", async () => {
    const { client, url } = await counting();
    const stored = {
      kind: "response",
      request: "9cdac138b4d978b63b8fac800c2432e8d836628794fc9dd8436276ef595501af",
      status: 201,
      headers: [["location", "/a"]],
      body: "eJxLyywqLgEABlcCKQ==",
    };
    await client.transact(async () => ({ version: 1, ...stored }), {
      key: "http:d84f502821aaa2f2ac905ace8317f7a8e24e0ea525be096285bd3ce339be52df:0",
      keyAt: "shop",
    });
    await client.transact(async () => ({ version: 2, ...stored }), {
      key: `${storedKeyOf("v2", "ann")}:0`,
      keyAt: "shop",
    });
    expect([await caller(url, "v1").post(), await caller(url, "v2").post()]).toEqual([
      "201 first again",
      "500 INVALID_REQUEST",
    ]);
  });

  test.each([
    [{ idempotency: true }, "tells users apart"],
    [{ idempotency: { ...idempotency, timeout: 1 } }, "timeoutMs"],
    [{ atomicRequests: true }, "chooses requests"],
    [{ client: undefined }, "needs the options client and participant"],
  ])("the options %j are refused", (options, why) => {
    expect(() => open(options as EnlistOptions)).toThrow(why);
  });
});
