/** `enlist` beside Koa, GraphQL, RxJS, tRPC and Sentry, and what strangers learn with a bad ticket. */

import { writeFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import { join } from "node:path";
import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { Hono } from "hono";
import { describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../../node/client/index.ts";
import { enlist, type EnlistOptions } from "../../../../node/enlist/index.ts";
import { hasGraphqlErrors } from "../../../../node/enlist/request-rules.ts";
import type { JoinedResponse } from "../../../../node/enlist/options.ts";
import { patchingHttp, watchWarnings } from "../../../node/enlist/globals.ts";
import { refuse, saying, TICKET } from "../../../node/enlist/recording.ts";
import { ownFolder } from "../../../support/programs.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { serveHttp } from "../../../support/http-server.ts";
import { nodeOrms, runIn } from "../../../support/orms.ts";
import { exampleOf, runExample } from "./examples.ts";
import { sharedOrms, type Untyped } from "../../../support/enlist/servers.ts";
import { sharedShops, type Enlisted } from "../../../support/enlist/shop.ts";
import * as manual from "../../../support/manual/sections.ts";

const FAILED = '{"data":null,"errors":[{"message":"no"}]}';
const POST = { method: "POST" };
const JSON_TYPE = { "Content-Type": "application/json" };

const asking = (url: string) => async (ticket: string) => {
  const response = await fetch(url, { headers: { "nemcon-ticket": ticket } });
  return `${response.status} ${await response.text()}`;
};

/** Serves a handler that inserts the item `a`, and then answers. */
function serving(
  { service, put }: Pick<Enlisted, "service" | "put">,
  answer: RequestListener = (_, response) => response.end(),
) {
  return serveHttp((request, response) =>
    service.middleware(request, response, () => put("a").then(() => answer(request, response))),
  );
}

test("only a GraphQL result with errors counts as one", () => {
  const has = (body: string) =>
    hasGraphqlErrors({
      status: 200,
      header: (name) => (name === "content-type" ? "application/json" : ""),
      bytes: () => Buffer.from(body),
    });
  expect([FAILED, `[{"data":1},${FAILED}]`].map(has)).toEqual([true, true]);
  expect(
    ['{"errors":[]}', '{"data":{"errors":[1]}}', '{"errors":[1],"saved":2}', '"errors" <', '[null,"errors"]'].filter(
      has,
    ),
  ).toEqual([]);
});

test("with the manual's option, Sentry exports no ticket in an error or a trace", async () => {
  const folder = ownFolder();
  const program = `import assert from "node:assert/strict";
    import { once } from "node:events";
    import { createServer } from "node:http";
    import * as Sentry from "@sentry/node";
    let sent = "";
    const send = async (envelope) => Object((sent += JSON.stringify(envelope)));
    const transport = () => ({ send, flush: async () => true });
    const options = { dsn: "http://key@127.0.0.1/1", tracesSampleRate: 1, transport };
    ${exampleOf(manual.sentry)}
    const server = createServer((_, response) => response.end(Sentry.captureException(new Error())));
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { TICKET, OTHER } = process.env;
    await fetch("http://127.0.0.1:" + server.address().port, { headers: { "Nemcon-Ticket": TICKET, other: OTHER } });
    await Sentry.flush();
    assert.deepEqual([sent.includes(OTHER), sent.includes(TICKET)], [true, false]);
    process.exit();`;
  writeFileSync(join(folder, "main.js"), program);
  const running = runIn(folder, [...(await nodeOrms(folder)), "main.js"], { TICKET, OTHER: "an-ordinary-header" });
  await expect(running).resolves.toBeUndefined();
});

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const shop = sharedShops()("shop");
  const need = sharedOrms("koa", "express", "fastify", "rxjs", "@trpc/client", "@trpc/server");

  function open(options: EnlistOptions = {}) {
    const own = shop();
    const enlisted = (more: EnlistOptions) => patchingHttp(() => own.enlisted({ ...own.asCaller, ...more }));
    return { ...own, ...enlisted(options), enlisted, warnings: watchWarnings() };
  }

  describe.each(["own", "branch"] as const)("on the route %s", (route) => {
    test("Koa's handlers, errors and streams follow the decision", async () => {
      const { service, put, calling, items } = open({ route });
      async function* lazy() {
        await put("b");
        yield "streamed";
      }
      const app = Object.assign(new (need("koa"))(), { silent: true }).use(service.middleware);
      app.use(async (context: Untyped) => {
        await put("a");
        if (context.path === "/node") context.body = Readable.from(lazy());
        else if (context.path === "/web") context.body = ReadableStream.from(lazy());
        else context.throw(Number(context.path.slice(1)));
      });
      const url = await serveHttp(app.callback());
      for (const [path, end, ...wanted] of [
        ["node", "commit", "committed", "200 streamed", "a,b"],
        ["node", "abort", "aborted", "200 streamed", ""],
        ["web", "abort", "aborted", "200 streamed", ""],
        ["404", "commit", "committed", "404 Not Found", "a"],
        ["503", "commit", "aborted", "503 Service Unavailable", ""],
      ] as const)
        expect([...(await calling(end, asking(`${url}/${path}`))), await items()]).toEqual(wanted);
      for (const ticket of ["bad", TICKET]) expect(await asking(`${url}/node`)(ticket)).toMatch(/^400/);
      expect([await (await fetch(`${url}/node`)).text(), await items()]).toEqual(["streamed", "a,b"]);
    });

    test("a failure below 400 is told in a header, beside all of the handler's own", async () => {
      const on = open({ route });
      const heads = [[], [{ "Set-Cookie": ["a=1", "b=2"] }], [["Set-Cookie", "a=1", "Set-Cookie", "b=2"]]];
      const url = await serving(on, (request, response) => {
        on.service.setRollbackOnly();
        response.writeHead(302, ...(heads[Number(request.url!.slice(1))] as [])).end();
      });
      const app = new Hono().use(on.service.middleware).onError((_, context) => context.redirect("/"));
      app.get("/marks", () => (on.service.setRollbackOnly(), Response.redirect("http://a/")));
      app.get("/throws", () => Promise.reject(new Error("sold out")));
      const told = async (send: (init: RequestInit) => Response | Promise<Response>) => {
        const [, said] = await on.calling("abort", async (ticket) => {
          const { status, headers } = await send({ headers: { "nemcon-ticket": ticket }, redirect: "manual" });
          return `${status} ${headers.get("nemcon-rollback")} ${headers.getSetCookie().join()}`.trim();
        });
        return said;
      };
      const all = [];
      for (const at of heads.keys()) all.push(await told((init) => fetch(`${url}/${at}`, init)));
      for (const path of ["/marks", "/throws"]) all.push(await told((init) => app.request(path, init)));
      expect(all).toEqual(["302 always", "302 always a=1,b=2", "302 always a=1,b=2", "302 always", "302 after-call"]);
    });

    test("a call of a proxy's transaction is refused without a ticket, if it may write", async () => {
      const on = open({ route });
      const [url, headers] = [await serving(on), { "Nemcon-Context": "0".repeat(32) }];
      const app = new Hono().use(on.service.middleware).all("/", (context) => context.text(""));
      const responses = [
        await fetch(url, { method: "POST", headers }),
        await app.request("/", { method: "POST", headers }),
        await app.request("/", { headers }),
      ];
      expect([responses.map(({ status }) => status), await on.items()]).toEqual([[500, 500, 200], ""]);
    });

    test("a GET without its ticket may read, and reports a refused write that its handler has caught", async () => {
      const on = open({ route });
      const headers = { "Nemcon-Context": "0".repeat(32) };
      const works: Record<string, () => Promise<unknown>> = {
        read: () => on.pool.query("SELECT 1"),
        write: () => on.put("a"),
        transact: () => on.service.transact(() => on.put("b")),
        outside: () => on.service.outside(() => on.put("c")),
      };
      const run = (path = "") => works[path.slice(1)]!().then(String, String);
      const url = await serveHttp((request, response) =>
        on.service.middleware(request, response, () => run(request.url).then(() => response.end())),
      );
      const app = new Hono().use(on.service.middleware).all("*", async ({ req, text }) => text(await run(req.path)));
      const told = ({ status, headers: said }: Response) => `${status} ${said.has("Nemcon-Failure")}`;
      for (const [name, expected] of Object.entries({ read: "200 false", write: "500 true", transact: "500 true" })) {
        const responses = [await fetch(`${url}/${name}`, { headers }), await app.request(`/${name}`, { headers })];
        expect(responses.map(told), name).toEqual([expected, expected]);
      }
      expect([told(await fetch(`${url}/outside`, { headers })), await on.items()]).toEqual(["200 false", "c"]);
    });

    test("a request that is marked for rollback keeps its response, and aborts its caller", async () => {
      const on = open({ route });
      const url = await serving(on, (_, response) => {
        on.service.setRollbackOnly();
        void on.put("b").then(() => response.end("own"));
      });
      expect([await on.calling("commit", asking(url)), await on.items()]).toEqual([["aborted", "200 own"], ""]);
      const outcome = await on.enlisted({ services: { [url]: "shop" } }).service.transact(() => fetch(url));
      expect(outcome).toMatchObject({ reason: "NOT_JOINED" });
      await expect(on.service.transact(() => on.put("c").then(on.service.setRollbackOnly))).rejects.toThrow("marked");
      const [, late] = await on.joined("abort", () => on.service.bind(on.service.setRollbackOnly));
      await expect((late as () => Promise<void>)()).rejects.toThrow("too late");
      await fetch(url);
      expect(await on.items()).toBe("a,b");
    });

    test("all bad tickets get the same 400, and a repeated request can't commit the first", async () => {
      const on = open({ route });
      const url = await serving(on);
      const tx = await on.client.begin();
      const madeUp = ["x", tx.id, `other${tx.id}`].map((id) => `${id}~${"s".repeat(22)}`);
      const answers = new Set(await Promise.all(["", "undefined", ...madeUp].map(asking(url))));
      expect([...answers]).toEqual([expect.stringMatching(/^400 .*TICKET_REFUSED/)]);
      // Earlier releases abort only for a 5xx status.
      const repeated = await tx.on("shop").invite((ticket) => asking(url)(ticket).then(() => asking(url)(ticket)));
      const { kind } = await (repeated.startsWith("500") ? tx.abort() : tx.commit());
      expect([kind, await on.items()]).toEqual(["aborted", ""]);
    });
  });

  test("a stranger does not learn the address of a coordinator that can't be reached", async () => {
    const { host } = new URL(await serveHttp((request) => request.destroy()));
    const client = connect(host, { defaultTimeoutMs: 100 });
    onTestFinished(() => client.close());
    const answer = await asking(await serving(open({ route: "branch", client })))(TICKET);
    expect([answer.slice(0, 3), answer.includes(host)]).toEqual(["500", false]);
  });

  test("a gateway that removes the header serves a plain request", async () => {
    const { service } = open();
    const url = await serveHttp((request, response) => {
      void runExample(manual.privateTickets, { request });
      service.middleware(request, response, () => response.end("plain"));
    });
    expect(await asking(url)(TICKET)).toBe("200 plain");
  });

  test("a caller aborts at once if its ticket is refused, with the cause", async () => {
    const { service, enlisted } = open();
    const url = await serveHttp((request, response) => {
      request.headers["nemcon-ticket"] = "mangled";
      service.middleware(request, response, refuse);
    });
    const caller = enlisted({ services: { [url]: "shop" } }).service;
    for (const call of [() => fetch(url).then(refuse), () => need("axios").get(url, { proxy: false })])
      expect(await caller.transact(call)).toMatchObject({ kind: "aborted", detail: saying("400: TICKET_REFUSED") });
  });

  test.for<[string, RequestListener]>([
    [
      "in pieces",
      (_, response) =>
        response.setHeader("content-type", "application/json").write("7b", "hex", () => response.end(FAILED.slice(1))),
    ],
    [
      "compressed",
      (_, response) => response.writeHead(200, { ...JSON_TYPE, "Content-Encoding": "gzip" }).end(gzipSync(FAILED)),
    ],
  ])("GraphQL errors, %s, count as 400", async ([, answer]) => {
    const on = open();
    const url = await serving(on, answer);
    const { transact } = on.enlisted({ services: { [url]: "shop" } }).service;
    await expect(transact(() => fetch(url, POST))).rejects.toThrow("answered 200 with errors, which counts as 400");
    expect(await on.items()).toBe("");
    const accepted = await transact(() => fetch(url, { ...POST, headers: { "Nemcon-Accept": "400" } }));
    expect([accepted.kind, await on.items()]).toEqual(["committed", "a"]);
  });

  test("the manual's rollbackIf rolls back what only the service can tell from a success", async () => {
    const on = open();
    const pool = new (need("pg").Pool)({ connectionString: on.url });
    onTestFinished(() => pool.end());
    const service = await runExample(manual.failuresBelow500, { enlist, pool }, "service");
    const url = await serving({ service, put: (id) => on.put(id, pool) }, (_, response) =>
      response.end('{"ok":false}'),
    );
    expect([await on.calling("commit", asking(url)), await on.items()]).toEqual([["aborted", '200 {"ok":false}'], ""]);
  });

  type Rendering = (middleware: Untyped, work: (path: string) => Promise<unknown>) => Promise<RequestListener>;
  const koaWith =
    (isHandlerFirst: boolean): Rendering =>
    async (middleware, work) => {
      const render = (context: Untyped, next: Untyped) => next().catch(() => (context.body = "failed"));
      const app = new (need("koa"))();
      for (const each of isHandlerFirst ? [render, middleware] : [middleware, render]) app.use(each);
      return app.use(async (context: Untyped) => (context.body = await work(context.path))).callback();
    };

  test.for<[string, Rendering]>([
    [
      "Express",
      async (middleware, work) =>
        need("express")()
          .use(middleware, (_: Untyped, __: Untyped, next: Untyped) => next("anonymous"))
          .use((_: Untyped, __: Untyped, ___: Untyped, next: Untyped) => next())
          .use((request: Untyped, response: Untyped) => work(request.path).then((text) => response.send(text)))
          .use((_: Untyped, __: Untyped, response: Untyped, ___: Untyped) => response.send("failed")),
    ],
    [
      "Express, behind the middleware in node:http",
      async (middleware, work) => {
        const app = need("express")()
          .use((request: Untyped, response: Untyped) => work(request.path).then((text) => response.send(text)))
          .use((_: Untyped, __: Untyped, response: Untyped, ___: Untyped) => response.send("failed"));
        return (request, response) => middleware(request, response, () => app(request, response));
      },
    ],
    ["Koa, before the middleware", koaWith(true)],
    ["Koa, after the middleware", koaWith(false)],
    [
      "Fastify",
      async (middleware, work) => {
        const app = need("fastify")().addHook("onRequest", middleware);
        app.setErrorHandler((_: Untyped, __: Untyped, reply: Untyped) => reply.code(200).send("failed"));
        await app.post("/:path", (request: Untyped) => work(request.url)).ready();
        return app.routing;
      },
    ],
  ])("an exception that is rendered as a success counts as 400: %s", async ([, rendering]) => {
    const on = open();
    const work = (path: string) => on.put("a").then(() => (path === "/throws" ? refuse() : "done"));
    const url = await serveHttp(await rendering(on.service.middleware, work));
    const { transact } = on.enlisted({ services: { [url]: "shop" } }).service;
    await expect(transact(() => fetch(`${url}/throws`, POST))).rejects.toThrow("Nemcon-Accept: 400");
    expect(await on.items()).toBe("");
    expect([(await transact(() => fetch(`${url}/works`, POST))).kind, await on.items()]).toEqual(["committed", "a"]);
  });

  test.for([
    [({ body }: JoinedResponse) => body === FAILED, "aborted", 200],
    [() => false, "committed", 200],
    [() => expect.unreachable(), "aborted", 500],
    [(async () => false) as never, "aborted", 500],
  ] as const)(
    "under Hono rollbackIf decides too, and a faulty predicate rolls back: %#",
    async ([rollbackIf, ...wanted]) => {
      const { service, calling } = open({ rollbackIf });
      const app = new Hono().use(service.middleware).get("/", (context) => context.text(FAILED));
      const call = async (ticket: string) => (await app.request("/", { headers: { "nemcon-ticket": ticket } })).status;
      expect(await calling("commit", call)).toEqual(wanted);
    },
  );

  test("no lazy result commits alone, and the advice for each one joins", async () => {
    const { service, joined, calling, put, items } = open();
    const { defer, from, lastValueFrom } = need("rxjs");
    const next = { handle: () => defer(() => put("a")) };
    async function* lazy() {
      yield String(await put("b"));
    }
    expect(await joined("commit", next.handle)).toEqual(["aborted", saying("lastValueFrom")]);
    await expect(service.transact(lazy)).rejects.toThrow("Array.fromAsync");
    const [, stream] = await joined("abort", () => Readable.from(lazy()));
    await expect((stream as Readable).toArray()).rejects.toThrow("has not committed");
    const intercept = (ticket: string) =>
      runExample(manual.lazyResults, { service, ticket, next, from, lastValueFrom }).then((result) =>
        lastValueFrom(result),
      );
    for (const end of ["abort", "commit"] as const) {
      await calling(end, intercept);
      await joined(end, () => (Array as Untyped).fromAsync(lazy()));
      expect(await items()).toBe(end === "abort" ? "" : "a,b");
    }
  });

  test("a batch is refused, and the manual's tRPC client keeps transactions apart", async () => {
    const { service, put, enlisted, items, warnings } = open();
    const { router, procedure } = need("@trpc/server").initTRPC.create();
    const routes = router({ put: procedure.input(String).mutation(({ input }: Untyped) => put(input)) });
    const handle = need("@trpc/server/adapters/standalone").createHTTPHandler({ router: routes });
    const url = await serveHttp((request, response) =>
      service.middleware(request, response, () => handle(request, response)),
    );
    const { transact } = enlisted({ services: { [url]: "shop" } }).service;
    const { createTRPCClient, httpLink, httpBatchLink } = need("@trpc/client");
    const { api } = await runExample(manual.batchedCalls, { createTRPCClient, httpLink, url }, "{ api }");
    const begun = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const together = async (at: number) => {
      begun[at]?.resolve();
      await Promise.all(begun.map(({ promise }) => promise));
      await api.put.mutate(`order ${at}`);
    };
    await Promise.allSettled([transact(() => together(0).then(refuse)), transact(() => together(1))]);
    expect([await items(), warnings()]).toEqual(["order 1", []]);
    for (const call of [
      () => createTRPCClient({ links: [httpBatchLink({ url })] }).put.mutate("a"),
      () => fetch(url, { method: "POST", body: '[{"query":"{ a }"}]' }),
      () =>
        need("axios")
          .post(url, [{ jsonrpc: "2.0" }], { proxy: false })
          .catch(String),
    ])
      await expect(transact(call)).rejects.toThrow("is a batch");
    expect(await items()).toBe("");
    const plain = await serving({ service, put });
    const lots = () => fetch(`${plain}/?batch=1`, { method: "POST", body: '[{"query":"shoes"}]' });
    expect((await enlisted({ services: { [plain]: "shop" } }).service.transact(lots)).kind).toBe("committed");
  });

  test("client.transact may read, join and work outside", async () => {
    const on = open();
    const url = await serving(on);
    const { service, put } = on.enlisted({ services: { [url]: "shop" } });
    const outcome = await on.client.transact(async (tx) => {
      await tx.on("shop").fetch(url);
      await tx.on("shop").invite((ticket) => service.join(ticket, () => put("b")));
      await service.outside(() => put("c"));
      return service.bind(() => put("later"));
    });
    if (outcome.kind === "committed") await outcome.value();
    expect([await on.items(), on.warnings()]).toEqual(["a,b,c,later", []]);
    expect(await on.client.transact(() => on.value("SELECT count(*) FROM item"))).toMatchObject({ value: "0" });
  });

  test.for([false, true])("the writes and calls of client.transact are refused; strict: %s", async (strict) => {
    const on = open();
    const url = await serving(on);
    const { service, put, value } = on.enlisted({ services: { [url]: "shop" }, strict });
    for (const work of [
      () => put("b"),
      () => value("SELECT add_item('c')"),
      () => fetch(url, POST),
      () => need("axios").post(url, "", { proxy: false }),
    ])
      await expect(service.join(null, () => on.client.transact(work))).rejects.toThrow("service.transact");
    expect(await on.items()).toBe("");
  });

  test("a transaction of the client within a service's own is refused, unless it is outside", async () => {
    const { service, client, items } = open();
    const inner = () => client.transact((tx) => tx.on("shop").sql("INSERT INTO item VALUES ('a')"));
    for (const work of [inner, () => client.begin()] as (() => Promise<unknown>)[])
      await expect(service.transact(() => work().catch(String))).rejects.toThrow("would commit alone");
    expect(await items()).toBe("");
    await service.transact(() => service.outside(inner).then(refuse)).catch(String);
    expect(await items()).toBe("a");
  });
});
