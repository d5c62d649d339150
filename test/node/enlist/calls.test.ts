/** How `fetch` and `node:http` carry tickets, on loopback. A call outside any scope is the judge. */

import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import {
  get,
  request,
  type ClientRequest,
  type IncomingMessage,
  type RequestListener,
  type ServerResponse,
} from "node:http";
import { connect } from "node:net";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { currentContext, within } from "../../../node/enlist/core/context.ts";
import { interceptFetch } from "../../../node/enlist/calls/fetch.ts";
import { interceptHttp } from "../../../node/enlist/calls/http.ts";
import type { Callee, CurrentCallees } from "../../../node/enlist/calls/ports.ts";
import { serveHttp } from "../../support/http-server.ts";
import { patchingHttp, turns } from "./globals.ts";
import { refuse, saying } from "./recording.ts";

type Post = (url: string, headers?: Record<string, string>) => Promise<string>;

/** The callee answers as its path says: `/STATUS?LOCATION`, `/drop` or `/silent`. `stranger` is no callee. */
async function calling({ hasCommitted = false } = {}) {
  const [tickets, requests, events] = [[] as unknown[], [] as unknown[], [] as string[]];
  const [deadline, silent] = [Promise.withResolvers<never>(), Promise.withResolvers<ServerResponse>()];
  const hooks = { whileAborting: turns as () => Promise<unknown> };
  const listener: RequestListener = (incoming, response) => {
    const [{ pathname, search }, { method, headers }] = [new URL(incoming.url!, "http://127.0.0.1"), incoming];
    tickets.push(headers["nemcon-ticket"]);
    text(incoming).then((body) => {
      requests.push([method, body, headers["content-type"], headers.authorization]);
      if (pathname === "/drop") return response.destroy();
      if (pathname === "/silent") return silent.resolve(response);
      return response
        .writeHead(Number(pathname.slice(1)), { "nemcon-failure": "why", ...(search && { location: search.slice(1) }) })
        .end(body);
    }, String);
  };
  const [url, stranger, savedFetch] = [await serveHttp(listener), await serveHttp(listener), fetch];
  let count = 0;
  const callee: Callee = {
    isInvited: (header) => header === "own",
    refuse: (why) => (events.push("refused"), new Error(why)),
    call: async (call) => {
      await turns();
      try {
        await Promise.race([
          call.send(hasCommitted ? null : { "Nemcon-Ticket": `t${(count += 1)}` }, () => undefined),
          deadline.promise,
        ]);
        events.push("served");
      } catch (thrown) {
        await hooks.whileAborting();
        events.push(String(thrown));
        throw thrown;
      }
    },
  };
  const current: CurrentCallees = () => (currentContext() ? ({ origin }) => (origin === url ? callee : null) : null);
  patchingHttp(() => (interceptFetch(current), interceptHttp(current)));
  const joined = <T>(work: () => T) => within({ kind: "unjoined", isOver: false }, work);
  return {
    url,
    stranger,
    tickets,
    requests,
    events,
    deadline,
    silent: silent.promise,
    hooks,
    joined,
    savedFetch,
    callee,
  };
}

async function answerOf(outgoing: ClientRequest): Promise<string> {
  const [response] = (await once(outgoing, "response")) as [IncomingMessage];
  return `${response.statusCode} ${await text(response)}`;
}

const method = "POST";
const fetched = async (response: Response) => `${response.status} ${await response.text()}`;
const chunks = () => Readable.from([Buffer.from("bo"), Buffer.from("dy")]);
const CLIENTS = Object.entries<Post>({
  fetch: (url, headers = {}) => fetch(url, { method, body: "body", headers }).then(fetched),
  Request: (url, headers = {}) => fetch(new Request(url, { method, body: "body", headers })).then(fetched),
  request: (url, headers = {}) => answerOf(request(url, { method, headers }).end("body")),
  pipe: (url, headers = {}) => answerOf(chunks().pipe(request(url, { method, headers }))),
});

test.for(CLIENTS)(
  "%s gets a new ticket only in a scope, for a callee, and if it has none of its own",
  async ([, post]) => {
    const { url, stranger, joined, tickets, events } = await calling();
    expect(await joined(() => post(`${url}/499`, { "nemcon-ticket": "forwarded", host: "127.0.0.1:1" }))).toBe(
      "499 body",
    );
    await joined(() => post(`${url}/200`, { "nemcon-ticket": "own" }));
    await joined(() => post(`${stranger}/500`));
    await post(`${url}/500`);
    expect([tickets, events]).toEqual([["t1", "own", undefined, undefined], ["served"]]);
  },
);

test.for(CLIENTS)("%s loses a forwarded ticket after the commit", async ([, post]) => {
  const { url, joined, tickets } = await calling({ hasCommitted: true });
  await joined(() => post(`${url}/200`, { "nemcon-ticket": "forwarded" }));
  expect(tickets).toEqual([undefined]);
});

test.for(CLIENTS)("%s gets its usual 5xx or error, but only after the abort", async ([, post]) => {
  const { url, joined, events } = await calling();
  for (const [path, cause] of [
    ["500", "answered 500: why"],
    ["drop", "gave no answer ("],
  ] as const) {
    const send = () => post(`${url}/${path}`).catch(String);
    expect([await joined(send), events.splice(0)]).toEqual([await send(), [saying(cause)]]);
  }
});

test.for(CLIENTS)("%s is cut off when its transaction aborts", async ([, post]) => {
  const { url, joined, deadline, silent } = await calling();
  const answer = joined(() => post(`${url}/silent`)).catch(String);
  const closed = once(await silent, "close");
  deadline.reject(new Error("late"));
  expect([await answer, await closed]).toEqual(["Error: late", []]);
});

const headers = { authorization: "secret", "content-type": "text/own" };

test.for<[string, string, () => RequestInit]>([
  ["a text", "307?/308?/200", () => ({ method, body: "a" })],
  ["bytes", "307?/308?/200", () => ({ method, body: Buffer.from("a") })],
  ["a POST", "302?/307?/200", () => ({ method, body: "a" })],
  ["a PUT", "301?/303?/200", () => ({ method: "PUT", body: "a" })],
  ["a HEAD", "303?/302?/200", () => ({ method: "HEAD" })],
  ["a stream", "303?/200", () => ({ method, body: chunks(), duplex: "half" })],
  ["a stream", "307?/200", () => ({ method, body: chunks(), duplex: "half" })],
  ["manual", "307?/200", () => ({ redirect: "manual" })],
  ["error", "307?/200", () => ({ redirect: "error" })],
  ["no location", "307", () => ({})],
  ["no redirect", "201?/200", () => ({})],
  ["another scheme", "307?data:,a", () => ({})],
  ["no URL", "307?http://", () => ({})],
  ["a circle", `${"307?/".repeat(21)}200`, () => ({})],
])("fetch redirects as it does unpatched, with a ticket for each request: %s, %s", async ([, path, init]) => {
  const { url, joined, requests, tickets } = await calling();
  const send = async () => [
    await fetch(`${url}/${path}`, { headers, ...init() }).then(
      async (response) => [response.redirected, response.url, await fetched(response)],
      (error: Error) => [String(error), error.cause instanceof Error],
    ),
    requests.splice(0),
  ];
  const [plain, wanted] = [await send(), tickets.splice(0).map((_, at) => `t${at + 1}`)];
  expect([await joined(send), tickets]).toEqual([plain, wanted]);
});

test("a redirect to another origin carries neither ticket nor credentials", async () => {
  const { url, stranger, joined, requests, tickets } = await calling();
  await joined(() => fetch(`${url}/307?${stranger}/200`, { headers }));
  expect([tickets, requests[1]]).toEqual([
    ["t1", undefined],
    ["GET", "", "text/own", undefined],
  ]);
});

test("a call that is cancelled before it starts takes no ticket", async () => {
  const { url, joined, events } = await calling();
  const [at, signal] = [`${url}/200`, AbortSignal.abort(new Error("stopped"))];
  for (const send of [
    () => fetch(at, { signal }),
    () => fetch(new Request(at, { signal })),
    () => fetch(new Request(at), { signal }),
    () => answerOf(request(at).destroy(new Error("stopped")).end()),
  ])
    await expect(joined<Promise<unknown>>(send)).rejects.toThrow("stopped");
  await joined(() => fetch(at));
  expect(events).toEqual(["served"]);
});

test("a call that can't carry a ticket is refused, unless it has its own", async () => {
  const { url, stranger, joined, savedFetch, tickets, events } = await calling();
  const [at, own, expecting] = [`${url}/200`, { "nemcon-ticket": "own" }, { expect: "100-continue" }];
  await joined(async () => {
    await savedFetch(at);
    await fetch(`${stranger}/307?${at}`);
    await expect(answerOf(get(at, { headers: expecting }))).rejects.toThrow("can't carry a ticket");
    await savedFetch(at, { headers: own });
    await answerOf(get(at, { headers: { ...expecting, ...own } }));
  });
  expect([tickets, events]).toEqual([
    ["missing", undefined, "missing", "own", "own"],
    ["refused", "refused", "refused"],
  ]);
});

test("node:http finds its callee behind a proxy, and without an agent", async () => {
  const { url, stranger, joined, tickets } = await calling();
  const createConnection = () => connect(Number(new URL(url).port), "127.0.0.1");
  await joined(() => answerOf(get(stranger, { path: `${url}/200` })));
  await joined(() => answerOf(get(`${url}/200`, { createConnection })));
  expect(tickets).toEqual(["t1", "t2"]);
});

test("a write that waits for the ticket gets backpressure, and a drain only if more may follow", async () => {
  const { url, joined, tickets } = await calling();
  let drains = 0;
  const open = () => joined(() => request(`${url}/200`, { method })).on("drain", () => (drains += 1));
  const whole = open();
  expect([whole.write("a"), await answerOf(whole.end("b"))]).toEqual([false, "200 ab"]);
  const flushed = open();
  flushed.flushHeaders();
  await turns().then(turns);
  expect([await answerOf(flushed.end()), drains, tickets]).toEqual(["200 ", 0, ["t1", "t2"]]);
});

test("an upgrade is an answer, and its listener runs in the context of the call", async () => {
  const { url, joined, silent, events } = await calling();
  const storage = new AsyncLocalStorage<string>();
  const outgoing = storage.run("own", () => joined(() => get(`${url}/silent`)));
  const heard = new Promise((resolve) =>
    outgoing.on("upgrade", (_, socket) => (socket.destroy(), resolve(storage.getStore()))),
  );
  (await silent).writeHead(101, { connection: "upgrade", upgrade: "own" }).end();
  expect([await heard, await turns().then(() => events)]).toEqual(["own", ["served"]]);
});

test("a failed request without listeners closes, and ends no process", async () => {
  const { url, joined, events } = await calling();
  for (const path of ["500", "drop"])
    await new Promise((resolve) => joined(() => get(`${url}/${path}`)).on("close", resolve));
  expect(events).toEqual([saying("answered 500"), saying("no answer")]);
});

test("a 5xx that is cut off during the abort arrives as an error", async () => {
  const { url, joined, silent, hooks } = await calling();
  const outgoing = joined(() => get(`${url}/silent`));
  const response = await silent;
  hooks.whileAborting = () => (response.destroy(), once(outgoing.socket!, "close").then(turns));
  response.writeHead(500).write("half");
  await expect(once(outgoing, "response")).rejects.toThrow("aborted");
});

test("a call that gets no ticket is not sent, and fails with the cause", async () => {
  const { url, joined, callee, tickets } = await calling();
  callee.call = refuse;
  for (const [, post] of CLIENTS) expect(await joined(() => post(`${url}/200`)).catch(String)).toBe("Error: no");
  expect(tickets).toEqual([]);
});
