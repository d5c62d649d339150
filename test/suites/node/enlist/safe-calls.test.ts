/** What a call's status does, the probe, and how often work runs (docs/use/aborts.md, docs/use/calls.md). */

import { once } from "node:events";
import { Agent, request as httpRequest, type IncomingMessage } from "node:http";
import { describe, expect, test } from "vitest";
import type { EnlistOptions } from "../../../../node/enlist/index.ts";
import { patchingHttp } from "../../../node/enlist/globals.ts";
import { refuse, saying } from "../../../node/enlist/recording.ts";

import { isMissing } from "../../../support/database-servers.ts";
import { serveHttp } from "../../../support/http-server.ts";
import { NEVER_MS } from "../../../support/processes/processes.ts";
import { sharedShops } from "../../../support/enlist/shop.ts";

const CONFLICT = "DO $$ BEGIN RAISE SQLSTATE '40001'; END $$";
type Post = (url: string, headers?: Record<string, string>) => Promise<unknown>;

const post: Post = async (url, headers = {}) => (await fetch(url, { method: "POST", headers })).status;
/** The probe must not wait for the agent's only socket. */
const postByHttp: Post = async (url, headers = {}) => {
  const request = httpRequest(url, { method: "POST", headers, agent: new Agent({ maxSockets: 1 }) }).end("body");
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return response.resume().statusCode;
};
const POSTS = Object.entries({ fetch: post, "node:http": postByHttp });

describe.skipIf(isMissing("postgres"))("safe calls", () => {
  const shop = sharedShops()("safe");

  function open() {
    const own = shop();
    const enlisted = (options: EnlistOptions = {}) => own.enlisted({ independentCalls: true, ...options });
    const naming = (services: EnlistOptions["services"], more: EnlistOptions = {}) =>
      patchingHttp(() => enlisted({ ...own.asCaller, services, ...more }));
    /** The handler stores `name`, takes the step, and answers with the status in its path. */
    const serving = (by: ReturnType<typeof enlisted>, name: string, step: () => unknown = () => undefined) =>
      serveHttp((request, response) =>
        by.service.middleware(request, response, async () => {
          const status = await by
            .put(name)
            .then(step)
            .then(
              () => Number(request.url!.slice(1)),
              () => 500,
            );
          response.writeHead(status).end();
        }),
      );
    return { ...own, enlisted, naming, serving };
  }

  test.for(POSTS)("a refused write by %s marks the transaction, unless its status is accepted", async ([, send]) => {
    const { enlisted, naming, serving, items } = open();
    const url = await serving(enlisted(), "stock");
    const { service, put } = naming({ [url]: "safe" });
    const order = (headers = {}, last: () => unknown = String) =>
      service.transact(() =>
        send(`${url}/409`, headers)
          .then((status) => put(`order ${String(status)}`))
          .then(last),
      );
    await expect(order()).rejects.toThrow(`POST ${url}/409 answered 409, so the transaction rolls back`);
    await expect(order({ "Nemcon-Accept": "404" })).rejects.toThrow("Nemcon-Accept: 409");
    await expect(order({}, refuse)).rejects.toThrow(/^no$/);
    await expect(order({ "Nemcon-Accept": "500" })).rejects.toThrow("from 300 to 499");
    expect(await items()).toBe("");
    expect([(await order({ "Nemcon-Accept": "404, 409" })).kind, await items()]).toEqual([
      "committed",
      "order 409,stock",
    ]);
    expect([(await service.transact(() => fetch(`${url}/404`))).kind, await items()]).toEqual(["committed", "stock"]);
  });

  test("a write that is redirected to a login page is no success, unless that status is accepted", async () => {
    const { enlisted, naming, items } = open();
    const { service: stock } = enlisted();
    const url = await serveHttp((request, response) =>
      stock.middleware(request, response, () =>
        response.writeHead(request.url === "/login" ? 200 : 302, { location: "/login" }).end(),
      ),
    );
    const { service, put } = naming({ [url]: "safe" });
    const order = (headers = {}) => service.transact(() => put("order").then(() => post(url, headers)));
    await expect(order()).rejects.toThrow("Nemcon-Accept: 302");
    expect(await items()).toBe("");
    expect([await order({ "Nemcon-Accept": "302" }), await items()]).toMatchObject([{ value: 200 }, "order"]);
  });

  test.for([
    [201, "order,stock"],
    [402, ""],
    [503, ""],
  ] as const)("work that returns a response of %i after a call", async ([status, left]) => {
    const { enlisted, naming, serving, items } = open();
    const url = await serving(enlisted(), "stock");
    const { service, put } = naming({ [url]: "safe" });
    const response = await service.atomic(async () => {
      await put("order");
      await post(`${url}/200`);
      return new Response(null, { status });
    });
    expect([response.status, await items()]).toEqual([status, left]);
  });

  test("a request whose status would be in a trailer is refused before its handler", async () => {
    const { enlisted, naming, serving, items } = open();
    const url = await serving(enlisted(), "stock");
    const call = () => post(`${url}/200`, { "Content-Type": "application/grpc-web+proto" });
    const outcome = await naming({ [url]: "safe" }).service.transact(call);
    expect([outcome, await items()]).toMatchObject([{ detail: saying("a failure would commit") }, ""]);
  });

  test.for(["throws", "asks for a rollback"])("the abort names the refused call of work that %s", async (how) => {
    const { enlisted, naming, serving, asCaller } = open();
    const url = await serving(enlisted(), "stock");
    const { service } = naming({ [url]: "safe" });
    let id = "";
    const order = service.transact(async (transaction) => {
      id = transaction.id;
      await post(`${url}/409`);
      if (how === "throws") await refuse();
      service.setRollbackOnly();
    });
    await expect(order).rejects.toThrow(how === "throws" ? /^no$/ : "marked its work");
    expect((await asCaller.client.transaction(id)).detail).toContain(`Before that, POST ${url}/409 answered 409.`);
  });

  test.for<[inner: string, own: number, accept: string, answer: number, items: string]>([
    ["POST 200", 200, "", 200, "bank,stock"],
    ["POST 409", 200, "", 500, ""],
    ["POST 409", 409, "409", 409, ""],
    ["POST 200", 402, "", 402, ""],
    ["POST 200", 402, "402", 402, "bank,stock"],
    ["GET 404", 200, "", 200, "bank,stock"],
  ])(
    "a service in the middle whose call is %s, and which answers %i (accepted: %j)",
    async ([inner, own, accept, ...wanted]) => {
      const { enlisted, naming, serving, calling, items } = open();
      const [method = "", status] = inner.split(" ");
      const bank = await serving(enlisted(), "bank");
      const stock = await serving(naming({ [bank]: "safe" }), "stock", () => fetch(`${bank}/${status}`, { method }));
      const call = (ticket: string) => post(`${stock}/${own}`, { "Nemcon-Ticket": ticket, "Nemcon-Accept": accept });
      const [, answer] = await calling("commit", call);
      expect([answer, await items()]).toEqual(wanted);
    },
  );

  test.for<[inner: string, own: number, answer: number, items: string]>([
    ["POST 200", 402, 402, ""],
    ["POST 409", 201, 500, ""],
    ["POST 409", 409, 409, ""],
    ["GET 200", 401, 401, "bank,login"],
  ])("a keyed request whose call is %s, and which answers %i", async ([inner, own, ...wanted]) => {
    const { enlisted, naming, serving, items } = open();
    const [method = "", status] = inner.split(" ");
    const bank = await serving(enlisted(), "bank");
    const front = naming({ [bank]: "safe" }, { idempotency: { user: () => "ann" } });
    const url = await serving(front, "login", () => fetch(`${bank}/${status}`, { method }));
    // A client's Nemcon-Accept counts only beside a ticket.
    const headers = { "Idempotency-Key": crypto.randomUUID(), "Nemcon-Accept": "402" };
    expect([await post(`${url}/${own}`, headers), await items()]).toEqual(wanted);
  });

  test.for(POSTS)("a service that does not join gets no call by %s, unless its probe is off", async ([, send]) => {
    const { naming } = open();
    const seen: string[] = [];
    const url = await serveHttp(({ method, headers }, response) => {
      seen.push(`${method} ${headers.authorization} ${headers["content-length"] === "4"}`);
      response.end();
    });
    const order = (service: string | { participant: string; probe: boolean }) =>
      naming({ [url]: service }).service.transact(() => send(url, { authorization: "ann" }).catch(String));
    expect([await order("safe"), seen.splice(0)]).toMatchObject([
      { detail: saying("was not sent") },
      ["HEAD ann false"],
    ]);
    expect([await order({ participant: "safe", probe: false }), seen]).toMatchObject([
      { reason: "NOT_JOINED" },
      [saying("POST")],
    ]);
  });

  test("a proof serves further calls, until nobody has joined", async () => {
    const { enlisted, naming, client } = open();
    const [callee, seen] = [enlisted(), [] as unknown[]];
    let joins = true;
    const url = await serveHttp((request, response) => {
      seen.push(request.method);
      if (joins)
        callee.service.middleware(request, response, () => callee.value("SELECT 1").then(() => response.end()));
      else response.end();
    });
    const { service } = naming({ [url]: "safe" });
    const kinds = [];
    for (joins of [true, true, false, false]) kinds.push((await service.transact(() => post(url).catch(String))).kind);
    kinds.push((await client.transact((tx) => tx.on("safe").fetch(url, { method: "POST" }))).kind);
    expect(kinds).toEqual(["committed", "committed", "aborted", "aborted", "aborted"]);
    // A slow run may have renewed the proof.
    expect(seen.join()).toMatch(/^HEAD,POST,(HEAD,)?POST,(POST|HEAD),HEAD,HEAD$/);
  });

  test("work that reads an upload runs once, and its conflict names the option that allows more", async () => {
    const { enlisted, asCaller, items } = open();
    const { service, pool, put } = enlisted(asCaller);
    const store = (linesOf: () => Iterable<string>, options = {}) => {
      let runs = 0;
      return service.transact(async () => {
        runs += 1;
        for (const line of linesOf()) await (line === "c" && runs === 1 ? pool.query(CONFLICT) : put(line));
      }, options);
    };
    const upload = ["a", "b", "c", "d"].values();
    expect([await store(() => upload), await items()]).toMatchObject([
      { reason: "CONFLICT", retryable: true, detail: saying("set the option attempts") },
      "",
    ]);
    expect([(await store(() => "abcd", { attempts: 2 })).kind, await items()]).toEqual(["committed", "a,b,c,d"]);
  });

  test("a service that forwards its headers does not accept what only its caller has accepted", async () => {
    const { enlisted, naming, serving, items } = open();
    const bank = await serving(enlisted(), "bank");
    const { service: middle } = naming({ [bank]: "safe" });
    const stock = await serveHttp((request, response) =>
      middle.middleware(request, response, () =>
        post(`${bank}/409`, { "Nemcon-Accept": request.headers["nemcon-accept"]?.toString() ?? "" }).then(() =>
          response.end(),
        ),
      ),
    );
    const outcome = await naming({ [stock]: "safe" }).service.transact(() => post(stock, { "Nemcon-Accept": "409" }));
    expect([outcome.kind, await items()]).toEqual(["aborted", ""]);
  });

  test("a read is repeated within its run after the body of a gateway's 401 has asked for a new token", async () => {
    const { enlisted, naming } = open();
    const callee = enlisted();
    let valid = 1;
    const tokens = await serveHttp((_, response) => response.end(String(valid)));
    const url = await serveHttp((request, response) =>
      request.headers.authorization === String(valid)
        ? callee.service.middleware(request, response, () => callee.value("SELECT 1").then(() => response.end("read")))
        : response.writeHead(401).end("expired"),
    );
    const read = async (authorization = "0"): Promise<string> => {
      const text = await (await fetch(url, { headers: { authorization } })).text();
      return text === "expired" ? read(await (await fetch(tokens, { method: "POST" })).text()) : text;
    };
    const { service } = naming({ [url]: "safe" });
    // The first 401 answers the probe, and the second one the call itself.
    for (valid of [1, 2]) expect(await service.transact(() => read())).toMatchObject({ value: "read" });
  });

  test("a call of node:http that is cancelled during its probe ends at once", async () => {
    const { naming } = open();
    const stop = new AbortController();
    const url = await serveHttp(() => stop.abort());
    const call = () => once(httpRequest(url, { signal: stop.signal }).end(), "response").catch(String);
    const outcome = await naming({ [url]: "safe" }).service.transact(call, { timeoutMs: NEVER_MS });
    expect(outcome).toMatchObject({ reason: "NOT_JOINED", detail: saying("gave no answer") });
  });

  test("an Idempotency-Key on a call is refused unless the transaction has a key", async () => {
    const { enlisted, naming, serving, asCaller, items } = open();
    const url = await serving(enlisted({ ...asCaller, idempotency: { user: () => "orders" } }), "stock");
    const { service } = naming({ [url]: "safe" });
    const reserve = () => post(`${url}/200`, { "Idempotency-Key": "job-1" });
    expect([await service.transact(reserve), await items()]).toMatchObject([{ detail: saying("Give the key to") }, ""]);
    const key = crypto.randomUUID();
    for (const _ of [1, 2]) expect((await service.transact(reserve, { key })).kind).toBe("committed");
    expect(await items()).toBe("stock");
  });

  test("a repeat gets the types of the first result, and a result that would lose them commits nothing", async () => {
    const { enlisted, asCaller, items } = open();
    const { service, put } = enlisted(asCaller);
    const order = (key: string, result: unknown) => service.transact(() => put(key).then(() => result), { key });
    const invoice = { id: 7n, due: new Date(0) };
    for (const result of [invoice, null]) expect(await order("invoice", result)).toMatchObject({ value: invoice });
    await expect(order("page", { page: new URL("http://shop/") })).rejects.toThrow("another result.page");
    expect(await items()).toBe("invoice");
  });

  test("a key that can't keep its promise is refused before the work runs", async () => {
    const { enlisted, asCaller, client } = open();
    const { service } = enlisted(asCaller);
    await expect(client.transact(refuse, { key: "event-1" })).rejects.toThrow("needs keyAt");
    for (const key of ["event:undefined", "event:null", "undefined:created", "event:[object Object]"])
      await expect(service.transact(refuse, { key })).rejects.toThrow("in place of an id");
    await expect(service.transact(refuse, { key: undefined as never })).rejects.toThrow("key is undefined");
    await expect(service.transact(refuse, { idempotencyKey: "a" } as never)).rejects.toThrow("Did you mean key?");
  });
});
