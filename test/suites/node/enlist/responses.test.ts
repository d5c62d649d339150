/** What the caller of a service on PostgreSQL gets: a response that was held back, or the cause of a failure. */

import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { PassThrough, Readable } from "node:stream";
import { describe, expect, test } from "vitest";
import type { EnlistOptions } from "../../../../node/enlist/index.ts";
import { saying } from "../../../node/enlist/recording.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { serveHttp } from "../../../support/http-server.ts";
import { until } from "../../../support/databases/cluster.ts";
import type { Ending } from "../../../support/enlist/servers.ts";
import { sharedShops } from "../../../support/enlist/shop.ts";

type Handler = (response: ServerResponse, request: IncomingMessage) => unknown;

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const plainShop = sharedShops()("shop");

  async function served(options?: EnlistOptions) {
    const shop = plainShop();
    const on = shop.enlisted(options);
    const { middleware } = on.service;
    let handler: Handler;
    const url = await serveHttp((request, response) =>
      middleware(request, response, () => middleware(request, response, () => handler(response, request))),
    );
    const send = async (given: Handler, ticket?: string, init?: RequestInit) => {
      handler = given;
      const response = await fetch(url, { ...init, headers: ticket === undefined ? {} : { "nemcon-ticket": ticket } });
      const headers = { ...Object.fromEntries(response.headers), date: "" };
      return { status: response.status, text: response.statusText, headers, body: await response.text() };
    };
    const request = async (end: Ending, given: Handler, init?: RequestInit) => [
      ...(await shop.calling(end, (ticket) => send(given, ticket, init))),
      await shop.items(),
    ];
    return { ...shop, ...on, send, request };
  }

  test("a response is that of a plain request; below 500 it commits", async () => {
    const { send, request, put, items } = await served();
    const answers: Handler[] = [
      (response) => response.end("x".repeat(2 ** 21)),
      (response) => response.writeHead(404, "Gone away", { a: "b" }).end(String(response.headersSent)),
      (response) => ((response.statusCode = 204), response.end(), (response.statusCode = 500)),
      (response) => response.writeHead(503, { a: "b" }).end("own"),
      (response) => response.writeHead(500, {}).end(),
      (response, { socket }) => (
        response.setHeader("connection", "close").end("sent"),
        setImmediate(() => socket.destroy())
      ),
      (response) => (expect(() => response.writeHead(200, { a: "\n" })).toThrow("Invalid"), response.end()),
      (response) => (
        response.flushHeaders(),
        Readable.from(["b", "c"])
          .map(async (id) => (await put(id), id))
          .pipe(response)
      ),
      (response, _, chunk = Buffer.from("a")) => response.write(chunk, () => response.end(chunk.fill("b"))),
      (response) => {
        expect(response.end("once").writableEnded).toBe(true);
        expect(() => response.setHeader("content-length", 1)).toThrow("after they are sent");
      },
    ];
    for (const answer of answers) {
      const handler: Handler = (...given) => put("a").then(() => answer(...given));
      const [plain, rows] = [await send(handler), await items()];
      expect(await request("commit", handler)).toEqual(
        plain.status < 500 ? ["committed", plain, rows] : ["aborted", plain, ""],
      );
    }
  });

  test("a part that fails answers 500 with the cause, whatever the handler does", async () => {
    const { request, put, value } = await served();
    const failing: Record<string, Handler> = {
      NOTIFY: (response) =>
        value("SELECT pg_catalog.pg_notify('news', '')").then(() =>
          response.setHeader("set-cookie", "a").writeHead(201).end("ok"),
        ),
      "too long": (response) => Readable.from(Array(20).fill("x".repeat(2 ** 16))).pipe(response),
      "several statements": () => value("SELECT 1; COMMIT").catch(String),
      CONFLICT: (response) => value("DO $$ BEGIN RAISE deadlock_detected; END $$").catch(() => response.end()),
    };
    for (const [cause, handler] of Object.entries(failing)) {
      const ended = await request("commit", (...given) => put("a").then(() => handler(...given)));
      expect(ended).toMatchObject([
        "aborted",
        { status: 500, headers: { "nemcon-failure": saying(cause) }, body: saying(cause) },
        "",
      ]);
      expect(ended[1]).not.toHaveProperty("headers.set-cookie");
    }
  });

  test("the request's events run in its transaction", async () => {
    const { request, put } = await served();
    const body = new PassThrough();
    body.write("a");
    const handler: Handler = (response, incoming) => {
      incoming.resume().on("end", () => void put("a").then(() => response.end()));
      body.end("b");
    };
    expect(await request("abort", handler, { method: "POST", duplex: "half", body })).toMatchObject([
      "aborted",
      { status: 200 },
      "",
    ]);
  });

  test("a caller that goes away rolls its request back, and frees the connection", async () => {
    const { request, put, pool } = await served();
    const [leaving, late] = [new AbortController(), Promise.withResolvers()];
    const handler: Handler = async (response) => {
      await put("a");
      leaving.abort();
      await once(response, "close");
      late.resolve(put("b").catch(String));
    };
    expect(await request("commit", handler, { signal: leaving.signal })).toEqual(["aborted", saying("aborted"), ""]);
    expect(await late.promise).toContain("caller has disconnected");
    await until("the connection is free", () => pool.idleCount === pool.totalCount);
  });

  test("no handler runs for a ticket that the database refuses", async () => {
    const { send } = await served();
    expect(await send((response) => response.end(), `c.1~${"s".repeat(22)}`)).toMatchObject({
      status: 400,
      body: saying("TICKET_REFUSED"),
    });
  });

  test("under strict a plain request writes until it has answered", async () => {
    const { send, put, items } = await served({ strict: true });
    const late = Promise.withResolvers();
    await send(async (response) => {
      await put("a");
      await once(response.end(), "close");
      late.resolve(put("b").catch(String));
    });
    expect([await late.promise, await items()]).toEqual([saying("outside any request"), "a"]);
  });

  test("on the route branch, a local transaction that waits for a call of its own participant aborts", async () => {
    const { enlisted, asCaller } = plainShop();
    const { service, local, put } = enlisted({ route: "branch", ...asCaller });
    const nested = service.transact((tx) =>
      local(() => tx.on("shop").invite((ticket) => service.join(ticket, () => put("a")))),
    );
    expect(await nested.then(JSON.stringify, String)).toContain("waits for a local transaction of another call");
  });
});
