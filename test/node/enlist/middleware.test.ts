/** The middleware under `node:http` and Hono, on any route. A request without a ticket is the judge. */

import { once } from "node:events";
import { get, type IncomingMessage, type ServerResponse } from "node:http";
import { connect, createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { Hono, type Handler as HonoHandler } from "hono";
import { expect, onTestFinished, test, vi } from "vitest";
import { currentContext, currentScope, withoutContext, type WorkContext } from "../../../node/enlist/core/context.ts";
import { failureResponse } from "../../../node/enlist/core/failure-response.ts";
import type { EnlistOptions } from "../../../node/enlist/options.ts";
import { middlewareOf } from "../../../node/enlist/requests/middleware.ts";
import { isStray } from "../../../node/enlist/core/strict.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { serveHttp } from "../../support/http-server.ts";
import { turns, watchWarnings } from "./globals.ts";
import { recordingPool, refuse, saying, TICKET } from "./recording.ts";

type Handler = (response: ServerResponse, request: IncomingMessage) => unknown;

const MIB = 2 ** 20;
const headersOf = (ticket: string | null) => (ticket === null ? {} : { "nemcon-ticket": ticket });

async function served(...given: Parameters<typeof recordingPool>) {
  watchWarnings();
  const { pool, steps } = recordingPool(...given);
  const middleware = middlewareOf(pool);
  let handlers: { readonly before?: Handler | undefined; readonly handler: Handler };
  // The second middleware is called as Fastify calls it, and after the context was lost.
  const url = await serveHttp((request, response) => {
    const second = () => middleware({ raw: request }, { raw: response }, () => handlers.handler(response, request));
    void Promise.resolve(handlers.before?.(response, request)).then(() =>
      middleware(request, response, () => withoutContext(second)),
    );
  });
  const send = async (handler: Handler, ticket: string | null = TICKET, before?: Handler) => {
    handlers = { handler, before };
    const [answer] = (await once(get(url, { headers: headersOf(ticket) }), "response")) as [IncomingMessage];
    return {
      status: answer.statusCode,
      text: answer.statusMessage,
      headers: { ...answer.headers, date: "" },
      body: await text(answer),
    };
  };
  return { send, steps, middleware };
}

function codeOf(act: () => unknown): unknown {
  try {
    return void act();
  } catch (error) {
    return (error as { code: string }).code;
  }
}

const ANSWERS: Record<string, Handler> = {
  "a head with a text": (response) => response.writeHead(499, "Gone away", { a: "b" }).end(String(response.statusCode)),
  "a head with a list": (response) => response.writeHead(201, ["a", "b"]).end(),
  "a failure of its own": (response) => response.writeHead(500, { a: "b" }).end("own"),
  "the highest status": (response) => response.writeHead(999, {}).end(),
  "a status that changes too late": (response) => (
    (response.statusCode = 204),
    response.end(),
    (response.statusCode = 500)
  ),
  "changed headers": (response) => (
    response.setHeader("a", "1").appendHeader("a", "2").setHeader("b", "1").removeHeader("b"),
    response.end("a")
  ),
  "a buffer that is used again": (response, _, chunk = Buffer.from("a")) =>
    response.write(chunk, () => response.end(chunk.fill("b"))),
  "an encoding": (response) => (response.flushHeaders(), response.end(String(response.write("6869", "hex")))),
  "a callback after an encoding": (response) => response.write("a", "utf8", () => response.end()),
  "a second head": (response) => (
    response.writeHead(201, {}),
    codeOf(() => response.writeHead(500, {})),
    response.end()
  ),
  "two ends": (response) => response.end("a").end(),
  "its own state": (response) => {
    const state = () => [response.headersSent, response.writableEnded];
    response.write(String(state()));
    response.end(String([...state(), codeOf(() => response.setHeader("a", "b"))]));
  },
  "invalid heads": (response) => {
    const heads = [[99], [1_000], [200, "OK", { a: "\n" }], [200, { "a b": "c" }]] as [number][];
    response.end(String(heads.map((head) => codeOf(() => response.writeHead(...head)))));
  },
  "a wrapper around writeHead": (response) => {
    const writeHead = response.writeHead.bind(response);
    response.writeHead = (status: number) => (response.appendHeader("wrapped", "once"), writeHead(status));
    response.write("a");
    response.end("b");
  },
};

test.for(Object.entries(ANSWERS))(
  "a response with %s is that of a plain request, and prepares below 500",
  async ([, handler]) => {
    const { send, steps } = await served();
    const plain = await send(handler, null);
    expect([await send(handler), steps]).toEqual([plain, [plain.status! < 500 ? "prepared" : "rolled back"]]);
  },
);

test("nothing is sent until the part is prepared, and the response looks sent all along", async () => {
  const seen: unknown[] = [];
  let look = (): unknown => undefined;
  let scope: WorkContext;
  const { send } = await served({}, { end: async () => void look() });
  await send((response, { socket }) => {
    scope = currentScope();
    look = () => seen.push([socket.bytesWritten > 0, response.headersSent, response.writableEnded]);
    response.end("a", look);
  });
  expect([seen, scope]).toMatchObject([
    [
      [false, true, true],
      [true, true, true],
    ],
    { failure: null },
  ]);
});

test("a part that can't prepare replaces the whole response, and the handler's callback still runs", async () => {
  const [{ send }, onSent] = [await served({}, { end: refuse }), vi.fn<() => void>()];
  const { status, text, headers, body } = await send((response) => {
    response.setHeader("set-cookie", "a").writeHead(201, "Made").write("o");
    response.end("k", "utf8", onSent);
  });
  expect([status, text, JSON.parse(body).reason, onSent.mock.calls.length]).toEqual([
    500,
    "Internal Server Error",
    "OPERATION_FAILED",
    1,
  ]);
  expect(headers).toMatchObject({
    "content-length": String(body.length),
    "nemcon-failure": saying("OPERATION_FAILED"),
  });
  expect(headers).not.toHaveProperty("set-cookie");
});

test("a handler that throws is answered for, and what it sends later is dropped", async () => {
  const [{ send, steps }, onSent] = [await served(), vi.fn<() => void>()];
  let late!: ServerResponse;
  const { status } = await send((response) => ((late = response), expect.unreachable()));
  late.setHeader("a", "b").writeHead(200, {}).end("late", onSent);
  await turns();
  expect([status, late.statusCode, steps, onSent.mock.calls.length]).toEqual([500, 500, ["rolled back"], 1]);
});

test("what a handler throws after its response is an unhandled rejection, as in a plain request", async () => {
  const runners = process.listeners("unhandledRejection");
  onTestFinished(() => runners.forEach((listener) => process.on("unhandledRejection", listener)));
  const unhandled = once(process.removeAllListeners("unhandledRejection"), "unhandledRejection");
  const middleware = middlewareOf(recordingPool().pool);
  watchWarnings();
  const url = await serveHttp((request, response) =>
    middleware(request, response, async () => {
      await once(response.end("done"), "finish");
      throw new Error("thrown late");
    }),
  );
  expect(await (await fetch(url, { headers: headersOf(TICKET) })).text()).toBe("done");
  expect(String((await unhandled)[0])).toBe("Error: thrown late");
});

test("a response may stream 1 MiB, and its end does not count", async () => {
  const { send } = await served();
  const streaming = (more: string) =>
    send((response) => (response.write(Buffer.alloc(MIB)), response.write(more), response.end("end")));
  expect([(await streaming("")).body.length, (await streaming("x")).body.slice(0, 200)]).toEqual([
    MIB + 3,
    saying("too long"),
  ]);
});

test("a body that Node refuses ends the connection", async () => {
  await expect((await served()).send((response) => response.end(7))).rejects.toThrow("hang up");
});

test("a socket that is destroyed after the response still delivers it, unless it has an error", async () => {
  const { send } = await served();
  let used!: IncomingMessage["socket"];
  await send((response, { socket }) => ((used = socket), response.end()));
  const isWrapped = used.destroy !== (Object.getPrototypeOf(used) as typeof used).destroy;
  expect([used.writable, isWrapped]).toEqual([true, false]);
  const { body } = await send((response, { socket }) => (response.end("sent"), (used = socket.destroy())));
  expect([body, used.writable]).toEqual(["sent", false]);
  const broken = (await served()).send((response, { socket }) => (response.end(), socket.destroy(new Error())));
  await expect(broken).rejects.toThrow("hang up");
});

test("a closed connection rolls back, and no handler runs if it was closed before", async () => {
  const [{ send, steps }, handler] = [await served(), vi.fn<Handler>()];
  let scope: WorkContext;
  const close: Handler = (response) => ((scope ??= currentScope()), once(response.destroy(), "close"));
  await send(close).catch(turns);
  await send(handler, TICKET, close).catch(turns);
  expect([steps, handler.mock.calls.length]).toEqual([["rolled back", "rolled back"], 0]);
  expect(scope).toMatchObject({ failure: { message: saying("disconnected") } });
});

test.for([
  [TICKET, true, "scope"],
  [null, true, "unjoined"],
  [null, undefined, undefined],
] as const)(
  "with the ticket %s and strict %s, a request's events belong to it until it has answered",
  async ([ticket, strict, kind]) => {
    const { send } = await served({ strict });
    let context: WorkContext;
    const { body } = await send((response, request) => {
      request.on("own", () => (context = currentContext()));
      withoutContext(() => request.emit("own"));
      response.end(String(isStray(context)));
    }, ticket);
    expect([context?.kind, body, isStray(context)]).toEqual([kind, String(kind === undefined), true]);
  },
);

test.for<[EnlistOptions, string, Record<string, string>, number]>([
  [{}, "/admin", {}, 403],
  [{}, "/admin", { "nemcon-context": "none" }, 200],
  [{}, "/admin", { "nemcon-context": "other" }, 403],
  [{ participant: "shop" }, "/admin", {}, 200],
  [{ participant: "shop", plain: false }, "/admin", {}, 403],
  [{ plain: true }, "/admin", {}, 200],
  [{ plain: true }, "/admin", { "nemcon-context": "unproxied" }, 500],
  [{ plain: ["/admin"] }, "/admin/users", {}, 200],
  [{ plain: ["/admin"] }, "/reserve?/admin", {}, 403],
])("with %j, a POST to %s with %j and no ticket gets %d", async ([options, path, headers, status]) => {
  watchWarnings();
  const middleware = middlewareOf(recordingPool(options).pool);
  const url = await serveHttp((request, response) => middleware(request, response, () => response.end()));
  const hono = new Hono().use(middleware).all("*", (context) => context.text(""));
  const init = { method: "POST", headers };
  const answers = [await fetch(url + path, init), await hono.request(path, init), await fetch(url + path)];
  expect(answers.map((each) => each.status)).toEqual([status, status, 200]);
});

test("no handler runs for a bad ticket, or under an unknown framework", async () => {
  const { send, middleware } = await served();
  const hono = underHono((context) => context.text("ran"));
  const wanted = { status: 400, body: saying("TICKET_REFUSED") };
  expect([await send((response) => response.end(), "bad"), await hono.send("bad")]).toMatchObject([wanted, wanted]);
  expect(() => middleware({ req: {} }, String)).toThrow("The middleware takes");
  expect(() => middleware({ req: { raw: {} } }, {})).toThrow("The middleware takes");
});

function underHono(handler: HonoHandler, ...given: Parameters<typeof recordingPool>) {
  watchWarnings();
  const { pool, steps } = recordingPool(...given);
  const app = new Hono().use(middlewareOf(pool), middlewareOf(pool)).get("/", handler);
  const send = async (ticket: string | null = TICKET, signal: AbortSignal | null = null) => {
    const answer = await app.request("/", { headers: headersOf(ticket), signal });
    return { status: answer.status, headers: Object.fromEntries(answer.headers), body: await answer.text() };
  };
  return { send, steps };
}

test.for([204, 499, 500])("under Hono a %i is that of a plain request, and prepares below 500", async (status) => {
  const { send, steps } = underHono(() => new Response(status === 204 ? null : "own", { status, headers: { a: "b" } }));
  const plain = await send(null);
  expect([plain.status, await send(), steps]).toEqual([status, plain, [status < 500 ? "prepared" : "rolled back"]]);
});

test("under Hono a stream is read before the part is prepared, up to 1 MiB before its last piece", async () => {
  const streaming = (bytes: number) =>
    underHono(
      () => new Response(ReadableStream.from([Buffer.alloc(bytes), Buffer.from("end")]), { headers: { a: "b" } }),
    ).send();
  expect((await streaming(MIB)).body.length).toBe(MIB + 3);
  const { status, headers } = await streaming(MIB + 1);
  expect([status, headers]).toEqual([
    500,
    { "content-type": "application/json", "nemcon-failure": saying("too long") },
  ]);
});

test("under Hono a caller that goes away rolls back, but not once it is answered", async () => {
  const [early, late] = [new AbortController(), new AbortController()];
  let scope: WorkContext;
  const { send, steps } = underHono((context) => ((scope = currentScope()), early.abort(), context.text("ok")));
  expect((await send(TICKET, early.signal)).body).toContain("disconnected");
  await send(TICKET, late.signal);
  late.abort();
  expect([steps, scope]).toMatchObject([["rolled back", "prepared"], { failure: null }]);
});

test("under Hono no handler runs for a caller that has gone before", async () => {
  const handler = vi.fn<HonoHandler>((context) => context.text("ok"));
  const { send, steps } = underHono(handler);
  expect([(await send(TICKET, AbortSignal.abort())).body, steps, handler.mock.calls.length]).toEqual([
    saying("disconnected"),
    ["rolled back"],
    0,
  ]);
});

test("under Hono and strict, a plain request may write until it has answered", async () => {
  let context: WorkContext;
  const { send } = underHono((own) => own.text(String(isStray((context = currentContext())))), { strict: true });
  expect([(await send(null)).body, isStray(context)]).toEqual(["false", true]);
});

test("the caller learns the reason of a failure and none of a driver's data, and the log gets what is unusual", () => {
  for (const [failure, reason, message, warned] of [
    [
      new NemconError("TICKET_REFUSED", "it is not for this database"),
      "TICKET_REFUSED",
      saying("names the participant"),
      0,
    ],
    [new NemconError("OVERLOADED", "full"), "OVERLOADED", "full", 1],
    [{ outcome: { reason: "CONFLICT", detail: "lost" } }, "CONFLICT", "lost", 0],
    [{ outcome: { reason: "TIMEOUT", detail: "late" } }, "NOT_ACTIVE", "late", 1],
    [{ code: "40001" }, "CONFLICT", saying("40001"), 0],
    [{ code: "40P01" }, "CONFLICT", saying("40P01"), 0],
    [{ code: "23505", message: "secret" }, "OPERATION_FAILED", saying("failed with 23505. Its log"), 1],
    [new Error("secret"), "OPERATION_FAILED", saying("failed. Its log"), 1],
  ] as const) {
    const warnings = watchWarnings();
    expect([JSON.parse(failureResponse(failure).body), warnings().length]).toEqual([{ reason, message }, warned]);
  }
  const { headers } = failureResponse(new NemconError("OVERLOADED", "é\n".padEnd(400, "x")));
  expect(headers["nemcon-failure"]).toBe("OVERLOADED ??".padEnd(300, "x"));
});

test("a request stays open until its response ends, and the status that was sent decides", async () => {
  const { send, steps } = await served();
  const { status, body } = await send(async (response) => {
    response.write("steps: ");
    await turns();
    response.statusCode = 500;
    response.end(String(steps.length));
  });
  expect([status, body, steps]).toEqual([200, "steps: 0", ["prepared"]]);
});

test("under HTTP/2, whose requests share a socket, a response is held too", async () => {
  const { middleware, steps } = await served();
  const server = createServer((request, response) => middleware(request, response, () => response.end("ok")));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  onTestFinished(() => void (session.destroy(), server.close()));
  expect([await text(session.request(headersOf(TICKET))), steps]).toEqual(["ok", ["prepared"]]);
});
