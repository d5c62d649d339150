/** Calls between enlisted services, by each HTTP client. The file has its own process, since `services` patches `fetch`. */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { Agent, get, request, type ClientRequest, type IncomingMessage, type ServerResponse } from "node:http";
import { request as requestByTls } from "node:https";
import { createRequire } from "node:module";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { Pool } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { makeCertificates } from "../../cli/certificates/make.ts";
import { connect } from "../../node/client/index.ts";
import { enlist } from "../../node/enlist/index.ts";
import { ownFolder } from "../support/programs.ts";
import { isMissing, startServer, type DatabaseServer } from "../support/database-servers.ts";
import { serveHttp } from "../support/http-server.ts";
import { nodeOrms } from "../support/orms.ts";
import { ExternalCluster, until } from "../support/databases/cluster.ts";

type Handler = (incoming: IncomingMessage, response: ServerResponse) => void;
type Post = (url: string, options?: { headers?: Record<string, string>; signal?: AbortSignal }) => Promise<unknown>;
interface Axios {
  post(url: string, body: unknown, options: object): Promise<{ readonly status: number }>;
}

const savedFetch = fetch;
const ignore = (): undefined => undefined;
const notJoined = (why: string) => ({ kind: "aborted", reason: "NOT_JOINED", detail: expect.stringContaining(why) });
const chunks = () => Readable.from(["bo", "d", "y"].map((each) => Buffer.from(each)));

async function statusOf(outgoing: ClientRequest): Promise<unknown> {
  const [response] = (await once(outgoing, "response")) as [IncomingMessage];
  await text(response);
  return response.statusCode;
}

/** Each posts the text `body`, and returns the status. */
async function httpClients(): Promise<Record<"fetch" | "Request" | "axios" | "stream" | "request" | "pipe", Post>> {
  const folder = ownFolder();
  await nodeOrms(folder);
  const axios = createRequire(join(folder, "main.js"))("axios") as Axios;
  const method = "POST";
  return {
    fetch: async (url, options) => (await fetch(url, { method, body: "body", ...options })).status,
    Request: async (url, options) => (await fetch(new Request(url, { method, body: "body", ...options }))).status,
    axios: async (url, options) =>
      (await axios.post(url, "body", { proxy: false, validateStatus: (code: number) => code < 500, ...options }))
        .status,
    stream: async (url, options) => (await fetch(url, { method, body: chunks(), duplex: "half", ...options })).status,
    request: (url, options) => statusOf(request(url, { method, ...options }).end("body")),
    pipe: (url, options) => statusOf(chunks().pipe(request(url, { method, ...options }))),
  };
}

test("no HTTP client is patched without services, or with an address that is no origin", () => {
  const globals = () => [fetch, Object.values(Agent.prototype)];
  const [before, client] = [globals(), connect("127.0.0.1:9")];
  onTestFinished(() => client.close());
  enlist(new Pool(), { client, services: {} });
  for (const address of ["stock:3000", "http://stock?secret", "http://me:secret@stock", "ws://stock", "http://*.shop"])
    expect(() => enlist(new Pool(), { client, services: { "http://fine": "b", [address]: "b" } })).toThrow(
      /takes origins(?!.*secret)/,
    );
  expect(globals()).toEqual(before);
});

describe.skipIf(isMissing("postgres"))("a call of an enlisted service", () => {
  let server: DatabaseServer;
  beforeAll(async () => void (server = await startServer("postgres")));
  afterAll(() => server.close());

  async function serviceAt(cluster: ExternalCluster, participant: string, services: Record<string, string> = {}) {
    const bank = await cluster.bank(server, participant);
    await bank.sql("CREATE TABLE note (body text)");
    const pool = new Pool({ connectionString: bank.url }).on("error", ignore);
    onTestFinished(() => pool.end());
    const service = enlist(pool, { client: cluster.client, participant, services, isolation: "repeatable read" });
    const note = (body: string) => pool.query("INSERT INTO note VALUES ($1)", [body]);
    const takeNotes = async () => (await cluster.settled(), (await bank.sql("DELETE FROM note RETURNING body")).flat());
    const joining =
      (handle: (incoming: IncomingMessage, response: ServerResponse) => Promise<unknown>): Handler =>
      (incoming, response) =>
        service.middleware(incoming, response, () =>
          handle(incoming, response).catch(() => response.writeHead(500).end()),
        );
    return { ...service, bank, pool, note, takeNotes, joining };
  }

  /** C notes each body, and answers as its path says. `stranger` is not among the services. */
  async function callerAndCallee() {
    const cluster = await ExternalCluster.start();
    const c = await serviceAt(cluster, "stock");
    const seen = { conflicts: 0, onSilence: ignore as (response: ServerResponse) => void, strangers: [] as unknown[] };
    const handler = c.joining(async (incoming, response) => {
      const { pathname, search } = new URL(incoming.url ?? "", "http://c");
      const body = await text(incoming);
      if (search !== "") return response.writeHead(Number(pathname.slice(1)), { location: search.slice(1) }).end();
      await c.note(body || `${incoming.method} ${incoming.headers["content-type"]}`);
      if (pathname === "/drop") return response.destroy();
      if (pathname === "/silent") return seen.onSilence(response);
      if (pathname !== "/conflict") return response.writeHead(Number(pathname.slice(1))).end("answer");
      if ((seen.conflicts += 1) % 2 === 1) await c.bank.sql("UPDATE account SET balance = 1");
      await c.pool.query("UPDATE account SET balance = 2");
      return response.end();
    });
    const url = await serveHttp(handler);
    const stranger = await serveHttp(({ headers, url: path }, response) => {
      seen.strangers.push([headers["nemcon-ticket"], headers.authorization]);
      response.writeHead(path === "/" ? 503 : 307, { location: `${url}/200` }).end();
    });
    const a = await serviceAt(cluster, "a", { [url]: "stock" });
    const order = (call: () => unknown, options = {}) => a.transact(() => a.note("order").then(call), options);
    const notes = async () => [...(await a.takeNotes()), ...(await c.takeNotes())];
    return { cluster, a, handler, url, stranger, seen, order, notes, clients: await httpClients() };
  }

  test("commits after a 2xx or an accepted 4xx, and aborts after a 5xx or no answer, even if that is caught", async () => {
    const { url, stranger, seen, order, notes, clients } = await callerAndCallee();
    for (const [name, post] of Object.entries(clients)) {
      for (const status of [200, 404])
        expect(
          await order(() => post(`${url}/${status}`, { headers: { "Nemcon-Accept": "404" } })),
          name,
        ).toMatchObject({ kind: "committed", value: status });
      expect(await order(() => post(`${url}/500`).catch(ignore)), name).toMatchObject(notJoined("/500 answered 500"));
      expect(await order(() => post(`${url}/drop`).catch(ignore)), name).toMatchObject(notJoined("gave no answer"));
      const stop = new AbortController();
      seen.onSilence = () => stop.abort();
      const stopped = await order(() => post(`${url}/silent`, { signal: stop.signal }).catch(ignore));
      expect(stopped, name).toMatchObject(notJoined("gave no answer"));
      await expect(order(() => post(`${url}/200`).then(() => Promise.reject(new Error("no"))))).rejects.toThrow("no");
      expect(await order(() => post(stranger).catch(ignore)), name).toMatchObject({ kind: "committed" });
      expect(await post(`${url}/200`)).toBe(200);
      expect(await notes(), name).toEqual(["order", "order", "order", "body", "body", "body"]);
    }
    expect(seen.strangers.flat().filter(Boolean)).toEqual([]);
  });

  test("replaces forwarded headers, and a conflict at the end of the chain runs all again", async () => {
    const { cluster, a, url, seen, notes, clients } = await callerAndCallee();
    const gateway = await serveHttp(
      a.joining(async ({ url: path = "", headers: given }, response) => {
        await a.note("passed");
        const headers = { "nemcon-ticket": String(given["nemcon-ticket"]), host: String(given.host) };
        const [, name, next] = path.split("/") as [string, keyof typeof clients, string];
        await clients[name](`${url}/${next}`, { headers });
        if (next === "200") await a.transact(ignore);
        response.end();
      }),
    );
    const first = await serviceAt(cluster, "first", { [gateway]: "a" });
    for (const name of ["fetch", "axios", "request"] as const) {
      for (const target of [`${gateway}/${name}/conflict`, `${url}/conflict`])
        expect(await first.transact(() => clients[name](target), { attempts: 2 }), name).toMatchObject({
          kind: "committed",
        });
      expect(await first.transact(() => clients[name](`${gateway}/${name}/200`))).toMatchObject(
        notJoined("INVALID_REQUEST transact is refused"),
      );
      expect(await notes()).toEqual(["passed", "body", "body"]);
    }
    expect(seen.conflicts).toBe(12);
  });

  test("has a new ticket after each accepted redirect, and follows none with a write to another origin", async () => {
    const { url, stranger, seen, order, notes, clients } = await callerAndCallee();
    const headers = { "Nemcon-Accept": "302, 303, 307, 308", authorization: "secret" };
    for (const post of [clients.fetch, clients.Request, clients.axios]) {
      for (const path of ["307?/308?/201", "302?/201", "303?/201"])
        expect(await order(() => post(`${url}/${path}`, { headers }))).toMatchObject({ kind: "committed", value: 201 });
      await expect(order(() => post(`${url}/307?${stranger}`, { headers }).catch(ignore))).rejects.toThrow("redirect");
      expect((await notes()).slice(3)).toEqual(["body", "GET undefined", "GET undefined"]);
      await order(() => post(`${url}/303?${stranger}`, { headers }).catch(ignore));
      await notes();
    }
    expect(seen.strangers).toEqual(Array.from({ length: 3 }, () => [undefined, undefined]));
    const moved = `${url}/307?/200`;
    const outcome = await order(async () => {
      expect((await fetch(moved, { redirect: "manual" })).status).toBe(307);
      await expect(fetch(moved, { redirect: "error" })).rejects.toThrow("fetch failed");
      await expect(clients.stream(moved, { headers })).rejects.toThrow("fetch failed");
      const { redirected, url: last } = await fetch(moved);
      return [redirected, last];
    });
    expect(outcome).toMatchObject({ kind: "committed", value: [true, `${url}/200`] });
  });

  test("joins by get, over TLS, through a proxy, unawaited, or with a ticket of its own; else it is refused", async () => {
    const { cluster, a, handler, url, stranger, order, notes } = await callerAndCallee();
    await makeCertificates(cluster.directory, [{ name: "c", hosts: ["127.0.0.1"], isNode: true }], {
      days: 1,
      renew: false,
    });
    const [cert, key, ca] = ["c.pem", "c.key", "authority.pem"].map((file) =>
      readFileSync(join(cluster.directory, file)),
    );
    const [secure, proxy] = [await serveHttp(handler, { cert, key }), await serveHttp(handler)];
    enlist(new Pool(), { client: cluster.client, services: { [secure]: "stock" } });
    const at = `${url}/200`;
    const calls: Parameters<typeof a.transact>[0][] = [
      () => statusOf(get(at)),
      () => statusOf(requestByTls(`${secure}/200`, { ca }).end()),
      () => statusOf(get(proxy, { path: at })),
      async () => (await fetch(at, { signal: AbortSignal.abort() }).catch(ignore), fetch(at)),
      () => fetch(at, { headers: { "nemcon-ticket": `c.0001.00000001~${"a".repeat(22)}` } }),
      () => void fetch(at),
      () => void get(at),
      (tx) => tx.on("stock").fetch(at),
      (tx) => tx.on("stock").invite((ticket) => statusOf(request(at).setHeader("Nemcon-Ticket", ticket).end())),
    ];
    for (const call of calls) {
      expect(await a.transact(call), String(call)).toMatchObject({ kind: "committed" });
      await a.transact(async (tx) => (await call(tx), tx.on("a").invite(ignore)));
      expect(await notes(), String(call)).toHaveLength(1);
    }
    const unawaited = () => void fetch(at).then(() => fetch(`${url}/500`));
    expect(await order(unawaited)).toMatchObject(notJoined("answered 500"));
    for (const call of [
      () => savedFetch(at).then(() => savedFetch(at)),
      () => fetch(`${stranger}/back`),
      () => statusOf(get(at, { headers: { expect: "100-continue" } })),
      () => statusOf(get(at, { headers: ["host", "c"] })),
    ])
      await expect(order(() => call().catch(ignore))).rejects.toThrow("can't carry a ticket");
    expect(await notes()).toEqual([]);
  });

  test("ends at the deadline, and after its scope it is sent only if the transaction has committed", async () => {
    const { url, seen, order, notes, clients } = await callerAndCallee();
    const posts = [clients.fetch, clients.request];
    let closed = 0;
    seen.onSilence = (response) => void response.once("close", () => (closed += 1));
    const late = await Promise.all(posts.map((post) => order(() => post(`${url}/silent`), { timeoutMs: 3_000 })));
    expect(late).toMatchObject(posts.map(() => ({ kind: "aborted", reason: "TIMEOUT", participant: "stock" })));
    await until("the callee's requests are closed", () => closed === 2);
    for (const post of posts)
      for (const commits of [true, false]) {
        const [ended, sent] = [Promise.withResolvers<void>(), Promise.withResolvers<unknown>()];
        await order(() => {
          sent.resolve(
            ended.promise.then(() => post(`${url}/200`, { headers: { "nemcon-ticket": "x" } })).catch(ignore),
          );
          if (!commits) throw new Error("no");
        }).catch(ignore);
        ended.resolve();
        expect([await sent.promise, await notes()]).toEqual(commits ? [200, ["order", "body"]] : [undefined, []]);
      }
  });
});
