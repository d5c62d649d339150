/** Calls over gRPC, through gateways, and with clients that retry (docs/use/calls.md). */

import { once } from "node:events";
import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { request as httpRequest } from "node:http";
import { connect } from "node:http2";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import * as grpc from "@grpc/grpc-js";
import { generate } from "selfsigned";
import { describe, expect, onTestFinished, test } from "vitest";
import type { EnlistOptions } from "../../../../node/enlist/index.ts";
import { patchingHttp } from "../../../node/enlist/globals.ts";
import { refuse, saying } from "../../../node/enlist/recording.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { serveHttp } from "../../../support/http-server.ts";
import {
  bytesOf,
  grpcClient,
  HEALTH,
  LIST,
  SELL,
  serveGrpc,
  withCode,
  type Handler,
} from "../../../support/enlist/grpc.ts";
import { sharedShops } from "../../../support/enlist/shop.ts";

const { status } = grpc;
const CONFLICT = "DO $$ BEGIN RAISE SQLSTATE '40001'; END $$";
const carrying = (ticket: string) => grpc.Metadata.fromHttp2Headers({ "nemcon-ticket": ticket });

type Post = (url: string, body: string, headers?: Record<string, string>) => Promise<unknown>;
const POSTS: Record<string, Post> = {
  fetch: async (url, body, headers = {}) => (await fetch(url, { method: "POST", body, headers })).status,
  "node:http": async (url, body, headers = {}) => {
    const request = httpRequest(url, { method: "POST", headers });
    request.write("item=");
    const [response] = await once(request.end(body), "response");
    return response.resume().statusCode;
  },
};

describe.skipIf(isMissing("postgres"))("calls", () => {
  const shop = sharedShops()("called");

  function open(options: EnlistOptions = {}) {
    const own = shop();
    const callee = own.enlisted({ independentCalls: true, ...options });
    const naming = (services: EnlistOptions["services"]) =>
      patchingHttp(() => own.enlisted({ ...own.asCaller, services }));
    return { ...own, callee, naming };
  }

  /** The callee stores the request's text, and then runs `hooks.after`. */
  async function overGrpc(options: EnlistOptions = {}, clientOptions: grpc.ClientOptions = {}) {
    const own = open(options);
    const hooks: { after: Handler } = { after: async () => undefined };
    const address = await serveGrpc([own.callee.service.grpcInterceptor], (text, call) =>
      own.callee.put(text).then(() => hooks.after(text, call)),
    );
    const caller = own.naming({ [`grpc://${address}/shop.Shop`]: "called" });
    const transact: typeof caller.service.transact = (work, options) =>
      caller.service.transact(work, { attempts: Infinity, ...options });
    return { ...own, ...grpcClient(address, clientOptions), address, hooks, caller, transact };
  }

  test("gRPC calls that wait for one connection, with the same metadata, each follow their own transaction", async () => {
    const { transact, sell, items } = await overGrpc();
    const metadata = carrying("forwarded");
    const ended = await Promise.all([
      transact(() => sell("a", metadata).then(refuse)).catch(String),
      transact(() => sell("b", metadata)),
      sell("c"),
    ]);
    expect(ended).toMatchObject(["Error: no", { value: "b" }, "c"]);
    expect([await items(), metadata.getMap()]).toEqual(["b,c", { "nemcon-ticket": "forwarded" }]);
  });

  test("a gRPC call's callback runs in its transaction, and the callee gets the step and the deadline", async () => {
    const { transact, stub, hooks, caller } = await overGrpc();
    const deadline = Date.now() + 500_000;
    const seen: unknown[] = [];
    hooks.after = async (_, call) =>
      seen.push(...call.metadata.get("nemcon-call"), Number.isFinite(call.getDeadline()));
    const outcome = await transact(
      () =>
        new Promise((resolve) =>
          stub.makeUnaryRequest(SELL, bytesOf, String, "a", { deadline }, () =>
            resolve(caller.service.transactionId()),
          ),
        ),
    );
    expect([outcome, ...seen]).toMatchObject([{ value: outcome.transaction }, saying("step=1, left-ms="), true]);
  });

  test("only an accepted code of a 4xx commits, and the application gets the handler's code", async () => {
    const { transact, sell, hooks, items } = await overGrpc();
    const refusals = new Set([3, 5, 6, 7, 8, 9, 10, 11, 16]);
    const accepting = grpc.Metadata.fromHttp2Headers({ "nemcon-accept": "400, 401, 403, 404, 409, 429" });
    for (let code = 1; code <= 16; code += 1) {
      hooks.after = () => Promise.reject(withCode(code));
      const heard: unknown[] = [];
      const ended = (metadata?: grpc.Metadata) =>
        transact(async () => heard.push(await sell("a", metadata))).then(({ kind }) => kind, String);
      expect([await ended(), await items(), await ended(accepting), await items(), ...heard]).toEqual([
        ...(refusals.has(code) ? [saying("Nemcon-Accept"), "", "committed", "a"] : ["aborted", "", "aborted", ""]),
        status[code],
        status[code],
      ]);
    }
  });

  test("a gRPC server without the interceptor gets no call", async () => {
    const { callee, naming, items } = open();
    const address = await serveGrpc([], (text) => callee.put(text));
    const { sell } = grpcClient(address);
    const outcome = await naming({ [`grpc://${address}`]: "called" }).service.transact(() => sell("a"));
    expect([outcome, await items()]).toMatchObject([{ kind: "aborted", detail: saying("was not sent") }, ""]);
  });

  test("a gRPC callee answers only after its part has ended, and a careless caller can't commit a failed call", async () => {
    const { calling, sell, hooks, callee, items } = await overGrpc({ rollbackIf: ({ body }) => body === '"bad"' });
    const commit = (text: string) => calling("commit", (ticket) => sell(text, carrying(ticket)));
    expect(await commit("bad")).toEqual(["aborted", "bad"]);
    hooks.after = () => Promise.reject(withCode(status.UNKNOWN));
    expect(await commit("a")).toEqual(["aborted", "UNKNOWN"]);
    hooks.after = async () =>
      void callee
        .put("unawaited")
        .then(() => callee.pool.query("BEGIN; COMMIT"))
        .catch(String);
    expect([await commit("b"), await items()]).toEqual([["aborted", "INTERNAL"], ""]);
  });

  test("a gRPC callee's conflict is retried, although the caller throws for the status", async () => {
    const { transact, sell, hooks, callee, items } = await overGrpc();
    const texts = ["first", "second"];
    hooks.after = async (text) => text === "first" && callee.pool.query(CONFLICT);
    const outcome = await transact(async () => (await sell(texts.shift()!)) === "second" || refuse());
    expect([outcome.kind, await items()]).toEqual(["committed", "second"]);
  });

  test("a gRPC call that is cancelled, or whose deadline passes, aborts and ends the callee's part", async () => {
    const { transact, stub, sell, hooks, callee, items } = await overGrpc();
    const rolledBack = Promise.withResolvers<void>();
    const start = () => stub.makeUnaryRequest(SELL, bytesOf, String, "a", String);
    const stall = (stop: () => void) => {
      hooks.after = async (_, call) => {
        callee.service.onAbort(() => rolledBack.resolve());
        stop();
        await once(call, "never");
      };
    };
    const cancelled = await transact(() => {
      const call = start();
      stall(() => call.cancel());
    });
    await rolledBack.promise;
    const early = await transact(() => start().cancel());
    const late = await transact(() => sell("b", undefined, { deadline: Date.now() }));
    expect([cancelled, early, late]).toMatchObject(
      ["CANCELLED", "CANCELLED", "DEADLINE_EXCEEDED"].map((code) => ({ detail: saying(code) })),
    );
    const stop = new AbortController();
    stall(() => stop.abort(new Error("stopped")));
    await expect(transact(() => sell("c"), { signal: stop.signal })).rejects.toThrow("stopped");
    expect(await items()).toBe("");
  });

  test("a closed service takes a gRPC call with a ticket, from outside, or for its health", async () => {
    const { sell, items, caller } = await overGrpc({ plain: undefined });
    const answers = [await sell("a"), await sell("b", carrying("x")), await sell("probe", undefined, {}, HEALTH)];
    answers.push(await caller.service.outside(() => sell("c")));
    expect([...answers, await items()]).toEqual(["PERMISSION_DENIED", "INVALID_ARGUMENT", "probe", "c", "c,probe"]);
  });

  test("a gRPC call to an open service that is not named aborts, even if its error is ignored", async () => {
    const { callee, naming, items } = open();
    const { sell } = grpcClient(await serveGrpc([callee.service.grpcInterceptor], (text) => callee.put(text)));
    const { service } = naming({ "grpc://elsewhere:1": "called" });
    await expect(service.transact(() => sell("a"))).rejects.toThrow("Name that address in services");
    expect(await items()).toBe("");
  });

  test("a caller without the option services does not write to an open service", async () => {
    const { callee, enlisted, asCaller, items } = open();
    const url = await serveHttp((request, response) =>
      callee.service.middleware(request, response, () => callee.put("a").then(() => response.end())),
    );
    await expect(enlisted(asCaller).service.transact(() => POSTS["fetch"]!(url, ""))).rejects.toThrow("Name that");
    expect(await items()).toBe("");
  });

  test.for(Object.keys(POSTS))("a write by %s says whether it belongs to a transaction", async (client) => {
    const { enlisted, naming, items } = open();
    const serve = (plain: boolean) => {
      const { service, put } = enlisted({ plain });
      return serveHttp((request, response) =>
        service.middleware(request, response, () => put(request.url!.slice(1)).then(() => response.end())),
      );
    };
    const [closed, unnamed] = [await serve(false), await serve(true)];
    const { service } = naming({ [closed]: "called" });
    const post = (url: string, headers = {}) => POSTS[client]!(url, "", headers);
    expect([await post(`${closed}/lost`), await service.outside(() => post(`${closed}/alone`))]).toEqual([403, 200]);
    for (const forwarded of [{}, { "Nemcon-Context": "none" }])
      await expect(service.transact(() => post(`${unnamed}/a`, forwarded))).rejects.toThrow("Name that address");
    expect(await items()).toBe("alone");
  });

  test.for(["at once", "after its body"])("a route in front of the middleware can't write %s", async (when) => {
    const { callee, naming, items } = open();
    const late = Promise.withResolvers<unknown>();
    const url = await serveHttp((request, response) => {
      const write = () =>
        callee.put(request.url!.slice(1)).then(
          () => response.end(),
          (error) => response.writeHead(500, { "nemcon-failure": `OPERATION_FAILED ${error.message}` }).end(),
        );
      if (request.url === "/joined") callee.service.middleware(request, response, write);
      else if (request.url === "/late") {
        const answered = once(response.end(), "close");
        late.resolve(answered.then(() => callee.put("late")).catch(String));
      } else if (when === "at once") void write();
      else request.resume().on("end", () => void write());
    });
    // The probe of one route proves them all.
    const { service } = naming({ [url]: { participant: "called", probe: false } });
    const post = (path: string) => POSTS["fetch"]!(url + path, "body");
    expect(await service.transact(() => post("/joined"))).toMatchObject({ kind: "committed" });
    expect(await service.transact(() => post("/early"))).toMatchObject({ detail: saying("has not joined") });
    expect(await service.transact(() => post("/late"))).toMatchObject({ kind: "aborted" });
    expect(await late.promise).toEqual(saying("has not joined"));
    // This request has the same connection.
    expect([await post("/plain"), await items()]).toEqual([200, "joined,plain"]);
  });

  test("streams and node:http2 are refused by name, and the advice works", async () => {
    const { transact, stub, sell, address, caller, items } = await overGrpc();
    const list = () => stub.makeServerStreamRequest(LIST, bytesOf, String, "stream").toArray();
    expect(await transact(() => list().catch(String))).toMatchObject({ detail: saying("List is a stream") });
    const session = connect(`http://${address}`);
    onTestFinished(() => session.destroy());
    const raw = (more = {}) => {
      const headers = { ":method": "POST", ":path": SELL, "content-type": "application/grpc", ...more };
      return session.request(headers).end("\0\0\0\0\u0003raw").toArray();
    };
    await expect(transact(() => raw().catch(String))).rejects.toThrow("sent by node:http2");
    expect(await items()).toBe("");
    const outcome = await transact(async (tx) => {
      await caller.service.outside(list);
      await tx.on("called").invite((ticket) => raw({ "Nemcon-Ticket": ticket }));
      await tx.on("called").invite((ticket) => sell("invited", carrying(ticket)));
    });
    expect([outcome.kind, await items()]).toEqual(["committed", "invited,raw,stream"]);
  });

  test("a gRPC call after the transaction's end is sent only after a commit", async () => {
    const { transact, sell, caller, items } = await overGrpc();
    const later: (typeof sell)[] = [];
    const keep = async () => later.push(caller.service.bind(sell));
    await transact(keep);
    await transact(() => keep().then(refuse)).catch(String);
    expect([await later[0]!("a", carrying("forwarded")), await later[1]!("b"), await items()]).toEqual([
      "a",
      "CANCELLED",
      "a",
    ]);
  });

  test("a copy of grpc-js that loads after enlist carries tickets", async () => {
    const { transact, address, items } = await overGrpc();
    const need = createRequire(import.meta.url);
    const loaded = Object.entries(need.cache).filter(([file]) => file.includes("grpc-js"));
    for (const [file] of loaded) delete need.cache[file];
    const copy = need("@grpc/grpc-js") as typeof grpc;
    Object.assign(need.cache, Object.fromEntries(loaded));
    const stub = new copy.Client(`dns:///${address}`, copy.credentials.createInsecure(), {
      "grpc.enable_http_proxy": 0,
    });
    onTestFinished(() => stub.close());
    const outcome = await transact(() => void stub.makeUnaryRequest(SELL, bytesOf, String, "a", String));
    expect([copy.Channel === grpc.Channel, outcome.kind, await items()]).toEqual([false, "committed", "a"]);
  });

  test("a copy of grpc-js that can't be found, as in a bundle, is refused until the option grpc names it", async () => {
    const { transact, enlisted, address, items } = await overGrpc();
    const need = createRequire(import.meta.url);
    const installed = dirname(need.resolve("@grpc/grpc-js/package.json"));
    const folder = mkdtempSync(join(tmpdir(), "nemcon-bundle-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    cpSync(installed, join(folder, "bundle"), { recursive: true, filter: (file) => !/\.(map|ts)$/.test(file) });
    symlinkSync(join(installed, "..", ".."), join(folder, "node_modules"));
    const copy = need(join(folder, "bundle")) as typeof grpc;
    const stub = new copy.Client(address, copy.credentials.createInsecure(), { "grpc.enable_http_proxy": 0 });
    onTestFinished(() => stub.close());
    const sell = (text: string) =>
      new Promise((resolve) => stub.makeUnaryRequest(SELL, bytesOf, String, text, resolve));
    await expect(transact(() => sell("a"))).rejects.toThrow("the option grpc");
    expect(() => enlisted({ grpc: {} as never })).toThrow("the module @grpc/grpc-js");
    enlisted({ grpc: copy });
    expect([(await transact(() => sell("b"))).kind, await items()]).toEqual(["committed", "b"]);
  });

  test("a gRPC call with TLS keeps its credentials, and passes the interceptors of two pools", async () => {
    const { callee, naming, enlisted, items } = open({ plain: false });
    const pem = await generate([{ name: "commonName", value: "localhost" }], { keyType: "ec", algorithm: "sha256" });
    const pair = { cert_chain: bytesOf(pem.cert), private_key: bytesOf(pem.private) };
    const address = await serveGrpc(
      [callee.service.grpcInterceptor, enlisted().service.grpcInterceptor],
      (_, call) => callee.put(call.metadata.get("user").join()),
      grpc.ServerCredentials.createSsl(null, [pair]),
    );
    const { sell } = grpcClient(
      address,
      { "grpc.ssl_target_name_override": "localhost" },
      grpc.credentials.createSsl(pair.cert_chain),
    );
    const credentials = grpc.credentials.createFromMetadataGenerator((_, give) =>
      give(null, grpc.Metadata.fromHttp2Headers({ user: "ann" })),
    );
    const outcome = await naming({ [`https://${address}`]: "called" }).service.transact(() =>
      sell("a", undefined, { credentials }),
    );
    expect([outcome.kind, await items()]).toEqual(["committed", "ann"]);
  });

  test.for([[], ["called"]])(
    "gRPC's retry policy commits once after a passing UNAVAILABLE, and does not repeat prepared work (shared: %s)",
    async (shared) => {
      const retryPolicy = {
        maxAttempts: 3,
        initialBackoff: "0.001s",
        maxBackoff: "0.001s",
        backoffMultiplier: 1,
        retryableStatusCodes: ["UNAVAILABLE", "ABORTED"],
      };
      const config = JSON.stringify({ methodConfig: [{ name: [{}], retryPolicy }] });
      const { transact, sell, hooks, items } = await overGrpc(shop().asCaller, { "grpc.service_config": config });
      const refusals = [withCode(status.UNAVAILABLE)];
      hooks.after = async () => refusals.length > 0 && Promise.reject(refusals.pop());
      expect([await transact(() => sell("a"), { shared }), await items()]).toEqual([
        expect.objectContaining({ value: "a" }),
        "a",
      ]);
      refusals.push(withCode(status.ABORTED));
      const accepting = grpc.Metadata.fromHttp2Headers({ "nemcon-accept": "409" });
      const refused = await transact(() => sell("b", accepting).catch(String), { shared });
      expect([refused, await items()]).toMatchObject([{ value: saying("ABORTED") }, "b"]);
    },
  );

  /** The gateway answers with `refusals` first. The callee stores the path, and answers with `statuses` first. */
  async function behindGateway(refusals: number[] = [], statuses: number[] = []) {
    const own = open();
    const gateway = { refusesProbes: true };
    const url = await serveHttp((request, response) => {
      const isSpared = request.method === "HEAD" && !gateway.refusesProbes;
      if (refusals.length > 0 && !isSpared) return void response.writeHead(refusals.shift()!).end();
      return own.callee.service.middleware(request, response, async () => {
        await own.callee.put(request.url! + (statuses.length > 0 ? " refused" : ""));
        response.writeHead(statuses.shift() ?? 200).end();
      });
    });
    const { service } = own.naming({ [`${url}/a/`]: "nobody", [`${url}/a/b`]: "called", [`${url}/c`]: "called" });
    const retrying = async () => {
      for (let tries = 1; tries <= 3; tries += 1)
        if ((await fetch(`${url}/c?1`, { method: "POST" }).catch(() => null))?.ok) return;
    };
    return { ...own, url, service, retrying, gateway };
  }

  test("the longest prefix of whole segments names the participant", async () => {
    const { url, service, items } = await behindGateway();
    const work = async () => {
      for (const path of ["/a/b", "/a/b/c", "//%63/d", "/c?e", "/cd", "/C/d"]) await fetch(url + path);
      throw new Error("no");
    };
    expect([await service.transact(work).catch(String), await items()]).toEqual(["Error: no", "/C/d,/cd"]);
  });

  test.for(Object.entries(POSTS))("a write by %s to another spelling or path is refused", async ([, post]) => {
    const { url, service, items } = await behindGateway();
    for (const other of [`${url}/cd`, `${url.replace("127.0.0.1", "localhost")}/c`])
      await expect(service.transact(() => post(other, "a").catch(String))).rejects.toThrow("would commit alone");
    expect(await items()).toBe("");
    await service.transact(() => service.outside(() => post(`${url}/cd`, "a")));
    expect(await items()).toBe("/cd");
  });

  test("an outage is retryable, and runs again only if the client repeats that call, at most three times", async () => {
    const refusals = Array.from({ length: 8 }, () => 503);
    const { url, service, retrying, items } = await behindGateway(refusals);
    const passing = { reason: "NOT_JOINED", retryable: true };
    expect([
      await service.transact(() => fetch(`${url}/c`).then(() => fetch(`${url}/c/other`)), { attempts: Infinity }),
      refusals.length,
    ]).toMatchObject([passing, 7]);
    expect([await service.transact(retrying, { attempts: 1 }), refusals.length]).toMatchObject([passing, 6]);
    expect([await service.transact(retrying, { attempts: Infinity }), refusals.length]).toMatchObject([passing, 2]);
    expect([(await service.transact(retrying, { attempts: Infinity })).kind, await items()]).toEqual([
      "committed",
      "/c?1",
    ]);
    refusals.push(500);
    expect(await service.transact(retrying, { attempts: Infinity })).toMatchObject({
      reason: "NOT_JOINED",
      retryable: false,
    });
  });

  test.for(Object.entries(POSTS))("a repeat by %s after a gateway's refusal runs the work again", async ([, post]) => {
    const refusals = [429, 401];
    const { url, service, items, gateway } = await behindGateway(refusals);
    let runs = 0;
    const retrying = async () => {
      runs += 1;
      if ((await post(`${url}/c`, "a")) !== 200) await post(`${url}/c`, "a");
    };
    expect([(await service.transact(retrying, { attempts: Infinity })).kind, runs, await items()]).toEqual([
      "committed",
      3,
      "/c",
    ]);
    gateway.refusesProbes = false;
    refusals.push(408);
    expect([(await service.transact(retrying, { attempts: Infinity })).kind, runs, await items()]).toEqual([
      "committed",
      5,
      "/c",
    ]);
    refusals.push(429);
    await expect(service.transact(() => post(`${url}/c`, "a"), { attempts: Infinity })).rejects.toThrow("answered 429");
  });

  test("a gRPC call that is repeated after a gateway's refusal runs the work again", async () => {
    const { callee, naming, items } = open();
    let refusals = 1;
    const refusing: grpc.ServerInterceptor = (_, call) =>
      new grpc.ServerInterceptingCall(call, {
        start: (next) =>
          next({ onReceiveMetadata: () => call.sendStatus({ code: status.RESOURCE_EXHAUSTED, details: "" }) }),
      });
    const address = await serveGrpc(
      [(method, call) => (refusals-- > 0 ? refusing : callee.service.grpcInterceptor)(method, call)],
      (text) => callee.put(text),
    );
    const { sell } = grpcClient(address);
    const { service } = naming({ [`grpc://${address}`]: "called" });
    const outcome = await service.transact(async () => (await sell("a")) !== "RESOURCE_EXHAUSTED" || sell("a"), {
      attempts: Infinity,
    });
    expect([outcome.kind, refusals < 0, await items()]).toEqual(["committed", true, "a"]);
  });

  test("a service that has written before its 429 keeps only the repeat's write", async () => {
    const { service, retrying, items } = await behindGateway([], [429]);
    expect([(await service.transact(retrying, { attempts: Infinity })).kind, await items()]).toEqual([
      "committed",
      "/c?1",
    ]);
  });
});
