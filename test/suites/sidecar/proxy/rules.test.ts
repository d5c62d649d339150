/** The proxy's rules, with a chain of three services whose handlers each test writes. */

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { request as send, type ClientRequest, type IncomingMessage, type ServerResponse } from "node:http";
import { connect as dial } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../../node/client/index.ts";
import { Collector } from "../../../support/collector.ts";
import { ConsoleApi } from "../../../support/console.ts";
import { Application, type Handler } from "../../../support/stacks/application.ts";
import { at, placesFor, Sidecars, type Sidecar } from "../../../support/processes/sidecars.ts";

const NAMES = ["shop", "stock", "bank"] as const;
const MIB = 2 ** 20;
const [NOWHERE, EVERYWHERE] = [
  [0, 0, 0],
  [1, 1, 1],
];
const places = await placesFor(NAMES);
const group = new Sidecars();
const collector = new Collector();
const fileOf = (name: string) => join(group.directory, `${name}.db`);
const applications = NAMES.map((name) => new Application(fileOf(name), places[name]));
const [shop, stock, bank] = applications as [Application, Application, Application];
const FRONT = at(places.shop.front);
let sidecar: Sidecar;
let order = "";

const saveAndCall =
  (service: string, status?: number): Handler =>
  async ({ save, call }) => {
    save();
    await call(service);
    return status;
  };
const saveAndFail: Handler = ({ save }) => (save(), { status: 200, headers: { "Nemcon-Failure": "NOT_ACTIVE" } });
const post = (headers: Record<string, string> = {}, init: RequestInit = {}) =>
  fetch(`${FRONT}/orders`, { method: "POST", body: order, headers, redirect: "manual", ...init });
const keyed = (user = "ann") => ({ "Idempotency-Key": order, Authorization: user });
const counts = (name = order) => applications.map((each) => each.count(name));
/** The status, and how often each service has the order. */
const result = async (response: Promise<Response>) => [(await response).status, counts()];
const delivered = () => shop.seen.filter(({ headers }) => "nemcon-ticket" in headers).length;

/** Sends bytes as they are. @returns all that comes back */
const raw = (bytes: string): Promise<string> => {
  const socket = dial(places.shop.front, "127.0.0.1");
  socket.write(bytes);
  return text(socket);
};

/** A request whose headers `fetch` would change. */
const exchange = async (port: number, headers: Record<string, string>, body = order) => {
  const request = send(`${at(port)}/orders`, { method: "POST", headers }).end(body);
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
};

const refusing = (rollback: string, status = 302) => ({
  status,
  headers: { "Nemcon-Rollback": rollback, Location: "/cart" },
  body: "sold out",
});

const contextOf = ({ headers }: IncomingMessage) => ({ "Nemcon-Context": String(headers["nemcon-context"]) });

const DOWNLOAD = 'Content-Length: 2\r\nContent-Disposition: attachment; filename="日本.pdf"\r\n\r\nhi';

beforeAll(async () => {
  await Promise.all([group.start(), collector.start(), ...applications.map((each) => each.start())]);
  const env = {
    OTEL_EXPORTER_OTLP_ENDPOINT: collector.endpoint,
    OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
    OTEL_BSP_SCHEDULE_DELAY: "50",
  };
  const args = [
    "--atomic",
    "/orders",
    "--atomic-at-once",
    "2",
    "--atomic-attempts=1000",
    "--atomic-timeout-ms",
    "60s",
    "--times-stop-ms",
    "60s",
  ];
  sidecar = group.add(places.shop, {
    database: fileOf("shop"),
    callees: { stock: places.stock.front, bank: places.bank.application },
    args: [...args, "--log-level", "info"],
    env,
  });
  group.add(places.stock, {
    database: fileOf("stock"),
    callees: { bank: places.bank.application },
    args: [...args.toSpliced(2, 2), "--key-tenant", "X-Tenant"],
  });
  group.add(places.bank, {
    database: fileOf("bank"),
    callees: {},
    args: [
      ["--atomic", "/", "--atomic-except", "/uploads", "--proxy-max-bytes", "3MB"],
      ["--key-user", "Cookie", "--key-tenant", "none", "--atomic-at-once", "1", "--atomic-timeout-ms", "1500"],
    ].flat(),
  });
  await Promise.all(group.all.map((each) => each.start()));
});

afterAll(async () => {
  await group.close();
  collector.close();
  for (const each of applications) each.stop();
});

beforeEach(() => {
  order = randomUUID();
  for (const each of applications) {
    each.seen.length = 0;
    each.joins = true;
    each.plain = (_, response) => response.end("plain");
  }
  shop.handler = saveAndCall("stock");
  stock.handler = saveAndCall("bank");
  bank.handler = ({ save }) => save();
});

describe("an atomic request", () => {
  test("commits with the services that it calls, and keeps its response", async () => {
    shop.handler = async (visit) => (
      await saveAndCall("stock")(visit),
      { status: 302, headers: { Location: "/x", "Set-Cookie": ["a=1", "b=2"] } }
    );
    const response = await post();
    expect([response.status, response.headers.get("location"), response.headers.getSetCookie(), counts()]).toEqual([
      302,
      "/x",
      ["a=1", "b=2"],
      EVERYWHERE,
    ]);
  });

  test.each<[string, number, () => void]>([
    ["its own 5xx", 501, () => (shop.handler = saveAndCall("stock", 501))],
    ["its own 4xx after a call", 422, () => (shop.handler = saveAndCall("stock", 422))],
    ["a callee's 4xx after its call", 500, () => (stock.handler = saveAndCall("bank", 422))],
    ["a callee's 409 that all handlers ignore", 500, () => (bank.handler = ({ save }) => (save(), 409))],
    [
      "a callee's exception that is rendered as a success",
      500,
      () => (bank.handler = ({ save }) => (save(), refusing("after-call", 200))),
    ],
    [
      "a callee's GraphQL errors",
      500,
      () =>
        (bank.handler = ({ save }) => (
          save(),
          { status: 200, headers: { "Content-Type": "application/json" }, body: '{"errors":[{}]}' }
        )),
    ],
    ["a callee's 5xx that all handlers swallow", 500, () => (bank.handler = ({ save }) => (save(), 500))],
    ["its own success with a Nemcon-Failure", 500, () => (shop.handler = saveAndFail)],
    ["a callee's success with a Nemcon-Failure", 500, () => (bank.handler = saveAndFail)],
    ["a callee's 503", 503, () => (bank.handler = () => 503)],
    [
      "a callee that drops its connection",
      500,
      () => (bank.handler = ({ request }) => void request.socket.end("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n")),
    ],
    [
      "a callee's response above the limit",
      500,
      () => (bank.handler = () => ({ status: 200, body: "x".repeat(MIB + 1) })),
    ],
    [
      "a call above the limit",
      500,
      () =>
        (shop.handler = async ({ save, call }) => (save(), void (await call("stock", { body: "x".repeat(MIB + 1) })))),
    ],
    [
      "a call without a context",
      500,
      () => (shop.handler = async ({ save, call }) => (save(), void (await call("stock", { headers: {} })))),
    ],
    [
      "a call with a made-up context",
      500,
      () =>
        (shop.handler = async ({ save, call }) => (
          save(),
          void (await call("stock", { headers: { "Nemcon-Context": "x" } }))
        )),
    ],
    [
      "a redirect to another origin",
      500,
      () => (bank.handler = () => ({ status: 307, headers: { Location: `${at(places.bank.front)}/orders` } })),
    ],
    [
      "its own response above the limit",
      502,
      () => (shop.handler = ({ save }) => (save(), { status: 200, body: "x".repeat(MIB + 1) })),
    ],
  ])("commits nothing after %s, and answers %i", async (_name, status, arrange) => {
    arrange();
    expect(await result(post())).toEqual([status, NOWHERE]);
  });

  test("commits a 4xx that its caller accepts, with the calls that have led to it", async () => {
    const accepting: Handler = async ({ save, call, request }) => {
      save();
      await call("stock", { headers: { ...contextOf(request), "Nemcon-Accept": "404, 409" } });
    };
    shop.handler = accepting;
    stock.handler = saveAndCall("bank", 409);
    expect(await result(post())).toEqual([201, EVERYWHERE]);
    // That does not reach the calls of an application that forwards its headers.
    stock.handler = async ({ call, request }) => {
      const { "nemcon-accept": accept, "nemcon-ticket": ticket } = request.headers as Record<string, string>;
      await call("bank", { headers: { ...contextOf(request), "Nemcon-Accept": accept!, "Nemcon-Ticket": ticket! } });
    };
    bank.handler = ({ save }) => (save(), 409);
    expect(await result(post())).toEqual([500, EVERYWHERE]);
    bank.handler = ({ save }) => save();
    // A client has no say in that.
    shop.handler = saveAndCall("bank", 409);
    expect(await result(post({ "Nemcon-Accept": "409" }))).toEqual([409, EVERYWHERE]);
  });

  test("commits its own 4xx if it has only read from other services", async () => {
    bank.handler = () => 404;
    shop.handler = async ({ save, call }) => (save(), await call("bank", { method: "GET", body: null }), 401);
    expect(await result(post())).toEqual([401, [1, 0, 0]]);
  });

  test("runs again if its application repeats a call after a 429", async () => {
    bank.handler = ({ save }) => (save(), bank.seen.length === 1 ? 429 : 201);
    shop.handler = async ({ save, call }) => (save(), (await call("bank")).ok || (await call("bank")).ok ? 201 : 500);
    expect([await result(post()), delivered()]).toEqual([[201, [1, 0, 1]], 2]);
  });

  test("is delivered once without --atomic-attempts, and its client may retry after a conflict", async () => {
    bank.handler = () => ({ status: 500, headers: { "Nemcon-Failure": "CONFLICT" } });
    const response = await fetch(`http://127.0.0.1:${places.bank.front}/orders`, { method: "POST", body: order });
    expect([response.status, response.headers.get("retry-after"), bank.seen.length]).toEqual([503, "1", 1]);
  });

  test.for([shop, bank])("reaches no service that does not join: %#", async (bare) => {
    // An abort for a service ends its proof.
    shop.handler = saveAndCall("bank", 500);
    bank.handler = () => 500;
    for (const handler of [shop.handler, () => 500]) await ((shop.handler = handler), post());
    shop.handler = saveAndCall("bank");
    bare.joins = false;
    bare.seen.length = 0;
    expect([await result(post()), bare.seen]).toEqual([[500, NOWHERE], []]);
    await expect.poll(() => sidecar.said).toContain(`--no-probe ${bare === shop ? "shop" : "bank"}`);
  });

  test("runs again after a conflict at the end of the chain", async () => {
    bank.handler = ({ save }) => (
      save(),
      bank.seen.length < 3 ? { status: 500, headers: { "Nemcon-Failure": "CONFLICT" } } : 201
    );
    expect([await result(post()), delivered()]).toEqual([[201, EVERYWHERE], 3]);
  });

  test.each<[string, number, boolean, number[]]>([
    ["always", 302, true, NOWHERE],
    ["always", 200, false, NOWHERE],
    ["of a later release", 200, false, NOWHERE],
    ["after-call", 302, true, NOWHERE],
    ["after-call", 200, false, [1, 0, 0]],
  ])(
    "keeps its response with Nemcon-Rollback: %s and a %i; it has called: %s",
    async (rollback, status, calls, kept) => {
      shop.handler = async ({ save, call }) => (save(), calls && (await call("stock")), refusing(rollback, status));
      const response = await post();
      expect([response.status, await response.text(), response.headers.has("nemcon-rollback"), counts()]).toEqual([
        status,
        "sold out",
        false,
        kept,
      ]);
    },
  );

  test.each(["stock", "bank"])("gets the response of %s that has rolled back, and can't commit", async (callee) => {
    stock.handler = bank.handler = ({ save }) => (save(), refusing("always", 200));
    const seen: string[] = [];
    shop.handler = async ({ save, call }) => {
      save();
      seen.push(await (await call(callee)).text());
      return seen.length === 1 ? 201 : refusing("always");
    };
    expect([await result(post()), await result(post()), seen]).toEqual([
      [500, NOWHERE],
      [302, NOWHERE],
      ["sold out", "sold out"],
    ]);
  });

  test.each([
    [1, 201, EVERYWHERE],
    [9, 502, NOWHERE],
  ])("never repeats a ticket if a kept connection closes %i times after a call", async (deaths, status, kept) => {
    shop.handler = async (visit) => {
      await saveAndCall("stock")(visit);
      if (delivered() > deaths) return 201;
      // It leaves a kept connection for the next run.
      await fetch(FRONT);
      return { raw: "" };
    };
    await fetch(FRONT);
    expect(await result(post())).toEqual([status, kept]);
    const tickets = shop.seen.flatMap(({ headers }) => headers["nemcon-ticket"] ?? []);
    expect([tickets.length, new Set(tickets).size]).toEqual(deaths === 1 ? [2, 2] : [4, 4]);
  });

  test("runs again if a stray call has aborted it", async () => {
    const stray = randomUUID();
    stock.handler = async (visit) => {
      if (stock.seen.length === 1) await fetch(at(places.shop.calls["bank"]), { method: "POST", body: stray });
      return saveAndCall("bank")(visit);
    };
    expect([await result(post()), delivered(), counts(stray)]).toEqual([[201, EVERYWHERE], 2, NOWHERE]);
  });

  test("runs again with every other open request after a stray call, and one at a time", async () => {
    let isOpen = true;
    const contexts = () => new Set(shop.seen.map(({ headers }) => headers["nemcon-context"])).size;
    const seenByRerun: number[] = [];
    shop.handler = async ({ save, call }) => {
      save();
      if (isOpen) {
        isOpen = false;
        await expect.poll(contexts).toBe(2);
        await call("bank", { headers: {} });
      } else if (contexts() > 2) {
        // A rerun that did not wait would arrive within these round trips.
        for (let trip = 0; trip < 20; trip += 1) await sidecar.isReady();
        seenByRerun.push(contexts());
      }
    };
    const first = post();
    // The older transaction has the file, so the other one waits for it.
    await expect.poll(() => isOpen).toBe(false);
    const statuses = (await Promise.all([first, post()])).map(({ status }) => status);
    expect([statuses, counts(), delivered()]).toEqual([[201, 201], [2, 0, 0], 4]);
    expect(seenByRerun.slice(-2)).toEqual([3, 4]);
  });

  test("is refused a call that would commit alone, past --call or past its own proxy", async () => {
    const failures: unknown[] = [];
    shop.handler = async ({ request, call }) => {
      const headers = { "Nemcon-Context": String(request.headers["nemcon-context"]) };
      const responses = [
        await fetch(`${at(places.stock.front)}/other`, { method: "POST", headers }),
        await call("bank", { headers: { "Nemcon-Context": "unproxied" } }),
        await fetch(at(places.stock.front), { headers }),
      ];
      failures.push(...responses.map((each) => [each.status, each.headers.get("nemcon-failure")]));
    };
    expect([(await post()).status, delivered(), stock.seen.length, bank.seen.length]).toEqual([201, 1, 1, 0]);
    expect(failures).toEqual([
      [500, expect.stringMatching(/^INVALID_REQUEST .*--call port/)],
      [500, expect.stringMatching(/^INVALID_REQUEST .*the proxy's port/)],
      [200, null],
    ]);
  });

  test("tells its application the fate of each response, and waits for its work before a rerun or the answer", async () => {
    const events: string[] = [];
    const work = async (reader: ReadableStreamDefaultReader<Uint8Array>) => {
      const { value } = await reader.read();
      // A proxy that did not wait would get ahead of these round trips.
      for (const _ of [1, 2, 3, 4, 5]) await fetch(FRONT);
      events.push(new TextDecoder().decode(value).trim());
      await reader.cancel();
    };
    const declare = async (port: number, { headers }: IncomingMessage) => {
      const body = JSON.stringify({ context: headers["nemcon-context"] });
      const init = { method: "POST", headers: { "Content-Type": "application/json" }, body };
      const response = await fetch(`${at(port)}/v1/pending-work`, init);
      if (response.ok) void work(response.body!.getReader());
      else events.push(`${response.status}`);
    };
    const replies = [{ status: 500, headers: { "Nemcon-Failure": "CONFLICT" } }, 201, refusing("always"), 201];
    shop.handler = async ({ request, call }) => {
      events.push("run");
      await declare(places.shop.local, request);
      if (replies.length === 1) await call("stock");
      return replies.shift();
    };
    stock.handler = ({ request }) => declare(places.stock.local, request).then(() => 503);
    for (const _ of [1, 2, 3]) events.push(`answer ${(await post()).status}`);
    expect(events.join(", ")).toBe(
      "run, discarded, run, committed, answer 201, run, aborted, answer 302, run, 409, discarded, answer 503",
    );
  });

  test("aborts if its application gives a call up", async () => {
    const [patience, ended] = [new AbortController(), Promise.withResolvers<void>()];
    stock.handler = ({ save }) => (save(), patience.abort(), ended.promise);
    shop.handler = async ({ save, call }) => (
      save(),
      void (await call("stock", { signal: patience.signal }).catch(() => null))
    );
    expect(await result(post().finally(ended.resolve))).toEqual([500, NOWHERE]);
  });

  test("waits for a call that its application has not awaited", async () => {
    const arrived = Promise.withResolvers<void>();
    shop.handler = ({ save, call }) => (save(), void call("stock"), arrived.promise);
    const answered = once(shop.server, "visit").then(([, response]) => once(response, "finish"));
    stock.handler = (visit) => (arrived.resolve(), answered.then(() => saveAndCall("bank")(visit)));
    expect(await result(post())).toEqual([201, EVERYWHERE]);
  });

  test("waits for a call whose body arrives after the application's answer", async () => {
    const answered = once(shop.server, "visit").then(([, response]) => once(response, "finish"));
    const begun = Promise.withResolvers<ClientRequest>();
    shop.handler = async ({ save, request }) => {
      save();
      const headers = { "Nemcon-Context": request.headers["nemcon-context"], Expect: "100-continue" };
      const call = send(`${at(places.shop.calls["bank"])}/orders`, { method: "POST", headers });
      await once(call, "continue");
      begun.resolve(call);
    };
    const response = post();
    await answered;
    // A round trip lets the proxy read the answer first.
    await fetch(FRONT);
    (await begun.promise).on("response", (answer) => answer.resume()).end(order);
    expect(await result(response)).toEqual([201, [1, 0, 1]]);
  });

  test.each([
    [201, 200],
    [500, 502],
  ])("answered %i lets a later call pass without a ticket only after a commit", async (status, later) => {
    let callLater!: () => Promise<Response>;
    shop.handler = ({ call }) => ((callLater = () => call("bank")), status);
    await post();
    expect([(await callLater()).status, bank.seen.map(({ headers }) => headers["nemcon-ticket"])]).toEqual([
      later,
      later === 200 ? [undefined] : [],
    ]);
  });

  test("takes its context from the baggage, which callees do not get", async () => {
    shop.handler = async ({ save, call, request }) => (
      save(),
      void (await call("bank", { headers: { baggage: String(request.headers["baggage"]) } }))
    );
    expect(await result(post({ baggage: "nemcon=none, a=1" }))).toEqual([201, [1, 0, 1]]);
    expect(bank.seen[0]?.headers["baggage"]).toBe("a=1");
  });

  test("keeps an accepted redirect within its callee in the transaction", async () => {
    shop.handler = saveAndCall("bank");
    bank.handler = ({ save, request }) =>
      request.url === "/moved"
        ? save()
        : { status: 307, headers: { Location: `http://${request.headers.host}/moved` } };
    expect(await result(post())).toEqual([500, NOWHERE]);
    shop.handler = async ({ save, call, request }) => {
      save();
      return (await call("bank", { headers: { ...contextOf(request), "Nemcon-Accept": "307" } })).status;
    };
    expect((await result(post()))[1]).toEqual([1, 0, 1]);
  });

  test("is refused above the limit, and passes at the limit", async () => {
    shop.handler = () => 204;
    const statusAt = async (bytes: number) => (await post({}, { body: "x".repeat(bytes) })).status;
    expect([await statusAt(8 * MIB), await statusAt(MIB + 1), delivered(), await statusAt(MIB)]).toEqual([
      413, 413, 0, 204,
    ]);
  });

  test("has the limit of --proxy-max-bytes, no limit of time while it uploads, and routes that are excepted", async () => {
    bank.handler = ({ order: body }) => ({ status: 200, body });
    const put = (path: string, body: RequestInit["body"]) =>
      fetch(at(places.bank.front) + path, { method: "PUT", body, duplex: "half" } as RequestInit);
    const sizes = async (path: string, body: RequestInit["body"]) => {
      const response = await put(path, body);
      return response.ok ? (await response.text()).length : response.status;
    };
    // It takes longer than the request's timeout.
    const slowly = async function* () {
      for (let chunk = 0; chunk < 20; chunk += 1) yield await sleep(100, Buffer.alloc(10_000));
    };
    expect([
      await sizes("/", "x".repeat(2.5 * MIB)),
      await sizes("/", "x".repeat(4 * MIB)),
      await sizes("/", slowly() as never),
      await sizes("/uploads/1", "x"),
    ]).toEqual([2.5 * MIB, 413, 200_000, "plain".length]);
  });

  test("is refused before its body is sent, if it expects a 100 and is too long", async () => {
    const head = `POST /orders HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: ${2 * MIB}\r\n\r\n`;
    expect(await raw(head)).toMatch(/^HTTP\/1.1 413 [^]*--proxy-max-bytes/);
    await expect.poll(() => sidecar.said).toContain("--atomic-except");
  });

  test.each([
    ["a file name that is not ASCII", `200 OK\r\n${DOWNLOAD}`, /^HTTP\/1.1 200 [^]*"日本.pdf"[^]*\r\nhi$/],
    ["a 204 that has a body", "204 No Content\r\nContent-Length: 2\r\n\r\nhi", /^HTTP\/1.1 204 [^]*\r\n\r\n$/],
  ])("commits and passes on %s", async (_name, answer, expected) => {
    shop.handler = ({ save }) => (save(), { raw: `HTTP/1.1 ${answer}` });
    expect(await raw(`POST /orders HTTP/1.0\r\nContent-Length: 36\r\n\r\n${order}`)).toMatch(expected);
    expect(counts()).toEqual([1, 0, 0]);
  });

  test("is atomic also in chunks, and if it asks for HTTP/2", async () => {
    const head =
      "POST /orders HTTP/1.1\r\nHost: h\r\nConnection: Upgrade, close\r\nUpgrade: h2c\r\nTransfer-Encoding: chunked";
    expect([await raw(`${head}\r\n\r\n24\r\n${order}\r\n0\r\n\r\n`), counts()]).toEqual([
      expect.stringMatching(/^HTTP\/1.1 201/),
      EVERYWHERE,
    ]);
  });

  test("gets 503 at its deadline, and so do those that wait behind it", async () => {
    const ended = Promise.withResolvers<void>();
    bank.handler = ({ save }) => (save(), ended.promise);
    const responses = await Promise.all(
      [1, 2, 3].map(() => fetch(at(places.bank.front), { method: "PUT", body: order })),
    );
    ended.resolve();
    expect([responses.map(({ status, headers }) => [status, headers.get("retry-after")]), counts()]).toEqual([
      responses.map(() => [503, "1"]),
      NOWHERE,
    ]);
    expect(bank.seen.length).toBeLessThanOrEqual(1);
  });

  test("waits without a transaction beyond the limit, while plain requests pass", async () => {
    const released = Promise.withResolvers<void>();
    shop.handler = ({ save }) => released.promise.then(save);
    const responses = [1, 2, 3, 4].map(() => post());
    await expect.poll(() => sidecar.metric('nemcon_service_waiting{kind="begin"}')).toBe(2);
    expect([await sidecar.metric("nemcon_service_connections"), (await fetch(`${FRONT}/orders`)).status]).toEqual([
      2, 200,
    ]);
    released.resolve();
    expect([(await Promise.all(responses)).map(({ status }) => status), counts()]).toEqual([
      [201, 201, 201, 201],
      [4, 0, 0],
    ]);
  });

  test("continues the client's trace in the application and its calls", async () => {
    const [trace, parent] = [randomUUID().replaceAll("-", ""), "1".repeat(16)];
    await post({ traceparent: `00-${trace}-${parent}-01` });
    expect(bank.seen[0]?.headers["traceparent"]).toContain(trace);
    await expect
      .poll(() =>
        collector
          .tree(trace, parent)
          .slice(0, 2)
          .map((line) => line.trim().split(" ")[0]),
      )
      .toEqual(["proxy.atomic", "client.transact"]);
  });
});

describe("an Idempotency-Key", () => {
  const REUSED = "422 KEY_REUSED";

  test("takes effect once, and not for another body", async () => {
    await post(keyed());
    const repeat = await post(keyed());
    expect([repeat.status, repeat.headers.get("idempotent-replayed"), await repeat.text(), counts()]).toEqual([
      201,
      "true",
      order,
      EVERYWHERE,
    ]);
    expect(await result(post(keyed(), { body: "other" }))).toEqual([422, EVERYWHERE]);
    expect(await result(post({ "Idempotency-Key": order }))).toEqual([401, EVERYWHERE]);
    expect((await post({ "Idempotency-Key": order })).headers.has("www-authenticate")).toBe(true);
    await expect.poll(() => sidecar.said).toMatch(/needs the header authorization.*--key-user/);
  });

  /** @returns the status and the reason of the proxy's own answer, or else the body */
  async function told(port: number, headers: Record<string, string>, body?: string) {
    const answer = await exchange(port, { "Idempotency-Key": order, ...headers }, body);
    return answer.body.replace(/^{"reason":"(\w+)".*/, `${answer.status} $1`);
  }

  test("shows its response only to its owner, and lets only another owner's other request run", async () => {
    shop.handler = ({ save, request }) => (save(), { status: 201, body: `for ${request.headers.authorization}` });
    const send = (Authorization: string, Host: string, body = order) =>
      told(places.shop.front, { Authorization, Host }, body);
    expect([
      await send("ann", "a.example"),
      await send("ann", "A.example.:8080"),
      await send("renewed", "a.example"),
      await send("ann", "b.example"),
      await send("bob", "a.example", `${order} too`),
      await send("bob", "a.example", `${order} too`),
      await send("renewed", "a.example", `${order} too`),
    ]).toEqual(["for ann", "for ann", REUSED, REUSED, "for bob", "for bob", REUSED]);
    expect([counts(), counts(`${order} too`)]).toEqual([
      [1, 0, 0],
      [1, 0, 0],
    ]);
  });

  test("is not used up by the failed logins of others", async () => {
    shop.handler = ({ save, request }) => (request.headers.authorization === "ann" ? save() : 401);
    for (let guess = 0; guess <= 32; guess += 1) await post(keyed(`guess ${Math.floor(guess / 16)}`));
    expect([await result(post(keyed())), await result(post(keyed()))]).toEqual([
      [201, [1, 0, 0]],
      [201, [1, 0, 0]],
    ]);
  });

  test("with --key-user Cookie ends with a logout, and with --key-tenant none holds under any host", async () => {
    const send = (Cookie: string, Host: string) => told(places.bank.front, { Cookie, Host });
    expect([await send("s=ann", "a"), await send("s=ann", "b"), await send("s=bob", "a"), counts()]).toEqual([
      order,
      order,
      REUSED,
      [0, 0, 1],
    ]);
  });

  test("with --key-tenant is another key at each tenant", async () => {
    stock.handler = ({ save }) => save();
    for (const tenant of ["a", "b", "a"]) await told(places.stock.front, { Authorization: "ann", "X-Tenant": tenant });
    expect(counts()).toEqual([0, 2, 0]);
  });

  test("leads an operator to its order, as does the id in each response and in the log", async () => {
    const api = new ConsoleApi(group.coordinator.address);
    const idOf = async (response: Promise<Response>) => (await response).headers.get("Nemcon-Transaction") ?? "";
    shop.handler = saveAndFail;
    const failed = await idOf(post(keyed()));
    expect(await api.transaction(failed)).toMatchObject({ state: "aborted", request: "POST /orders", key: order });
    await expect.poll(() => sidecar.said).toContain(`"transaction":"${failed}"`);
    shop.handler = ({ save }) => save();
    const [first, replayed, unkeyed] = [await idOf(post(keyed())), await idOf(post(keyed())), await idOf(post())];
    expect(replayed).toBe(first);
    expect((await api.list({ key: order })).transactions.map(({ transaction }) => transaction)).toEqual([
      first,
      failed,
    ]);
    expect(await api.transaction(unkeyed)).toMatchObject({ request: "POST /orders", key: "" });
  });

  test("is found in each released format", async () => {
    const client = connect(group.coordinator.address, { defaultTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    for (const name of ["proxy-keys", "proxy-keys-with-origin"]) {
      const file = new URL(`../../../released/data/${name}.json`, import.meta.url);
      const fixture = JSON.parse(readFileSync(file, "utf8")) as Record<string, object>;
      for (const [keyAt, values] of Object.entries(fixture))
        for (const [key, value] of Object.entries(values)) await client.transact(async () => value, { key, keyAt });
    }
    const send = (key: string, Host: string) =>
      told(places.shop.front, { "Idempotency-Key": key, Authorization: "ann", Host }, "lamp");
    const Cookie = `s=2; nemcon-user=${"A".repeat(22)}.${"B".repeat(22)}`;
    expect([
      await send("version-1", "a.example"),
      await send("version-1", "b.example"),
      await send("version-1", "c.example"),
      await send("version-2", "a.example"),
      await send("with-origin", "a.example"),
      await told(places.bank.front, { "Idempotency-Key": "version-1", Cookie }, "lamp"),
      counts("lamp"),
    ]).toEqual(["first host", "second host", REUSED, "with an owner", "with an origin", REUSED, NOWHERE]);
    const { transactions } = await new ConsoleApi(group.coordinator.address).list({ key: "with-origin" });
    expect(transactions).toMatchObject([{ state: "committed", request: "POST /orders" }]);
  });

  test("of a call is refused by the callee's proxy, unless the transaction has a key", async () => {
    shop.handler = async ({ call, request }) =>
      void (await call("stock", { headers: { ...contextOf(request), ...keyed() } }));
    expect([await result(post()), await result(post(keyed()))]).toEqual([
      [500, NOWHERE],
      [201, [0, 1, 1]],
    ]);
  });

  test.each([
    [500, 1],
    [409, 1],
    [429, 1],
    [401, 2],
  ])("is free again after a %i, and %i of both runs commit", async (status, kept) => {
    shop.handler = ({ save }) => (save(), delivered() === 1 ? status : 201);
    const statuses = [(await post(keyed())).status, (await post(keyed())).status, (await post(keyed())).status];
    expect([statuses, counts(), delivered()]).toEqual([[status, 201, 201], [kept, 0, 0], 2]);
  });

  test("turns a repeat away while the first request runs, which finishes although its client has left", async () => {
    const [arrived, released, client] = [
      Promise.withResolvers<void>(),
      Promise.withResolvers<void>(),
      new AbortController(),
    ];
    bank.handler = ({ save }) => (save(), arrived.resolve(), released.promise);
    const first = post(keyed(), { signal: client.signal }).catch(() => null);
    await arrived.promise;
    client.abort();
    expect([await first, (await post(keyed())).status]).toEqual([null, 409]);
    released.resolve();
    await expect.poll(() => result(post(keyed()))).toEqual([201, EVERYWHERE]);
    expect(delivered()).toBe(1);
  });
});

describe("a ticket", () => {
  test.each(["x", `c.00000000-00000000~${"a".repeat(22)}`])(
    "that is made up, like %s, never reaches the application",
    async (ticket) => {
      const response = await post({ "Nemcon-Ticket": ticket });
      expect([response.status, response.headers.get("nemcon-failure"), shop.seen]).toEqual([
        400,
        expect.stringMatching(/^TICKET_REFUSED/),
        [],
      ]);
    },
  );

  test("gets no success of its application if the transaction aborts", async () => {
    const client = connect(group.coordinator.address, { defaultTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    shop.handler = async ({ save, call }) => (save(), void (await call("bank", { headers: {} })));
    let response!: Promise<Response>;
    await client.transact((transaction) =>
      transaction.on("shop").invite((ticket) => (response = post({ "Nemcon-Ticket": ticket }))),
    );
    expect(await result(response)).toEqual([500, NOWHERE]);
  });

  test("of a library's fetch aborts at an exception that is rendered as a success", async () => {
    const client = connect(group.coordinator.address, { defaultTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    shop.handler = ({ save }) => (save(), refusing("after-call", 200));
    const outcome = await client.transact((tx) => tx.on("shop").fetch(FRONT, { method: "POST", body: order }));
    expect([outcome.kind, counts()]).toEqual(["aborted", NOWHERE]);
  });

  test("of a library's caller joins, unless it is for another participant", async () => {
    const client = connect(group.coordinator.address, { defaultTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    const callAs = (name: string) =>
      client.transact((transaction) => transaction.on(name).fetch(`${FRONT}/other`, { method: "POST", body: order }));
    expect([(await callAs("stock")).kind, delivered(), (await callAs("shop")).kind, counts()]).toEqual([
      "aborted",
      0,
      "committed",
      EVERYWHERE,
    ]);
  });
});

describe("a plain request", () => {
  test("loses the headers that Connection names, in both directions, but not its framing", async () => {
    shop.plain = (request, response) => request.pipe(response.writeHead(200, { Connection: "X-B", "X-B": "1" }));
    const head = "PUT / HTTP/1.1\r\nHost: h\r\nX-A: 1\r\nConnection: close, x-a , Content-Length, host";
    const answer = await raw(`${head}\r\nContent-Length: 5\r\n\r\nhello`);
    expect([answer.includes("hello"), /x-b/i.test(answer)]).toEqual([true, false]);
    expect([shop.seen[0]?.headers["x-a"], shop.seen[0]?.headers.host]).toEqual([undefined, "h"]);
  });

  test("ends in a loop, and at Max-Forwards", async () => {
    shop.plain = ({ headers }, response) => response.end(`left ${String(headers["max-forwards"])}`);
    const ask = (head: string) => raw(`${head}\r\n\r\n`).then((answer) => answer.replace(/^\S+ (\d+)[^]*\n/, "$1 "));
    expect([
      await ask("OPTIONS / HTTP/1.0\r\nMax-Forwards: 2"),
      await ask("OPTIONS / HTTP/1.0\r\nMax-Forwards: 0"),
      await ask("GET / HTTP/1.0\r\nMax-Forwards: 0"),
      await ask(`GET / HTTP/1.0\r\nVia: ${Array(16).fill("1.1 nemcon").join(", ")}`),
    ]).toEqual(["200 left 1", "204 ", "200 left 0", expect.stringMatching(/^502 .*loop/)]);
  });

  test("gets its application's early hints, unless it is of HTTP/1.0", async () => {
    shop.plain = (_, response) => response.writeEarlyHints({ link: "</a.css>; rel=preload" }, () => response.end());
    expect([
      await raw("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"),
      await raw("GET / HTTP/1.0\r\n\r\n"),
    ]).toEqual([
      expect.stringMatching(/^HTTP\/1.1 103 Early Hints\r\nLink: <\/a.css>; rel=preload\r\n\r\nHTTP\/1.1 200/),
      expect.stringMatching(/^HTTP\/1.1 200/),
    ]);
  });

  test("that expects a 100 gets its application's refusal, or a 100 also if the application sends none", async () => {
    const upload = async (answer: (request: IncomingMessage, response: ServerResponse) => void) => {
      shop.server.once("checkContinue", answer);
      const request = send(FRONT, { method: "PUT", headers: { Expect: "100-continue", "Content-Length": 2 } });
      let continues = 0;
      request.on("continue", () => ((continues += 1), request.end("hi"))).on("error", () => undefined);
      const [response] = (await once(request, "response")) as [IncomingMessage];
      return [continues, response.statusCode, await text(response)];
    };
    expect([
      await upload((_, response) => response.writeHead(401).end("who")),
      await upload((request, response) => (response.writeContinue(), request.pipe(response))),
      await upload((request, response) => request.pipe(response)),
    ]).toEqual([
      [expect.toBeOneOf([0, 1]), 401, "who"],
      [1, 200, "hi"],
      [1, 200, "hi"],
    ]);
  });

  test("arrives twice at most if it makes its application drop each connection", async () => {
    const waiting: ServerResponse[] = [];
    shop.plain = (_, response) => waiting.push(response) === 4 && waiting.map((each) => each.end());
    await Promise.all([1, 2, 3, 4].map(() => fetch(FRONT)));
    shop.plain = ({ socket }) => socket.destroy();
    expect((await fetch(FRONT)).status).toBe(502);
    expect(shop.seen.length - 4).toBeLessThanOrEqual(2);
  });

  test("keeps its host and its headers, and loses those of nemcon in every spelling", async () => {
    const own =
      "Nemcon_Ticket: t\r\nnemcon.context: c\r\nNemcon-Context: c\r\nbaggage: nemcon=c\r\nX-Forwarded-For: 10.0.0.1";
    await raw(
      `DELETE /other?a=%2f HTTP/1.1\r\nHost: shop.example\r\nX-A: 1\r\nX-A: 2\r\n${own}\r\nConnection: close\r\n\r\n`,
    );
    expect([shop.seen[0]?.url, shop.seen[0]?.rawHeaders.join(" ")]).toEqual([
      "/other?a=%2f",
      "Host shop.example X-A 1 X-A 2 Via 1.1 nemcon X-Forwarded-For 10.0.0.1, 127.0.0.1 Nemcon-Context none baggage nemcon=none Content-Length 0 Connection keep-alive",
    ]);
  });

  test("may have long headers, and so may its response", async () => {
    const long = "x".repeat(40_000);
    shop.plain = ({ headers }, response) => response.setHeader("X-Long", headers.cookie!).end();
    expect(await raw(`GET / HTTP/1.0\r\nCookie: ${long}\r\n\r\n`)).toContain(`X-Long: ${long}`);
  });

  test("keeps the bytes of its headers, of its response's, and the reason phrase", async () => {
    shop.plain = ({ socket }) => socket.end(`HTTP/1.1 200 Fine\r\n${DOWNLOAD}`);
    expect(await raw(`PUT / HTTP/1.0\r\n${DOWNLOAD}`)).toMatch(/^HTTP\/1.1 200 Fine\r\n[^]*"日本.pdf"/);
    expect(Buffer.from(shop.seen[0]!.headers["content-disposition"]!, "latin1").toString()).toContain("日本.pdf");
    shop.plain = ({ socket }) => socket.end("HTTP/1.1 200 OK\r\nX-Name: 日本\r\n\r\n");
    expect(await raw("GET / HTTP/1.0\r\n\r\n")).toContain("X-Name: 日本\r\n");
  });

  test.each([
    ["099 Low", "ERR_HTTP_INVALID_STATUS_CODE"],
    ["101 Switching\r\nConnection: Upgrade\r\nUpgrade: other", "UNASKED_UPGRADE"],
  ])("gets a 502 for the response %j, and the cause is logged", async (head, cause) => {
    shop.plain = ({ socket }) => socket.end(`HTTP/1.1 ${head}\r\n\r\n`);
    expect((await fetch(FRONT)).status).toBe(502);
    await expect.poll(() => sidecar.said).toContain(cause);
  });

  test("streams in both directions, and ends at the application when its client leaves", async () => {
    const closed = Promise.withResolvers<unknown>();
    shop.plain = (request, response) => request.pipe(response.on("close", () => closed.resolve(null)));
    const upload = send(`${FRONT}/upload`, { method: "POST" }).on("error", () => undefined);
    upload.write(Buffer.alloc(3 * MIB));
    const [response] = (await once(upload, "response")) as [IncomingMessage];
    let bytes = 0;
    response.on("data", (chunk: Buffer) => (bytes += chunk.length)).on("error", () => undefined);
    await expect.poll(() => bytes).toBe(3 * MIB);
    upload.destroy();
    await closed.promise;
  });

  test("is cut off if its application breaks off, and sent again if a kept connection was closed", async () => {
    shop.plain = (_, response) => response.write("half", () => response.destroy());
    await expect(fetch(FRONT).then((response) => response.text())).rejects.toThrow("terminated");
    const used = new WeakSet<object>();
    shop.plain = ({ socket }, response) => (used.has(socket) ? socket.destroy() : (used.add(socket), response.end()));
    for (const _ of [1, 2, 3]) expect((await fetch(FRONT)).status).toBe(200);
    shop.server.closeAllConnections();
    shop.plain = (_, response) => response.end();
  });

  test("becomes a WebSocket, and passes no byte if the application refuses that", async () => {
    const upgrade = `GET /socket HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n`;
    expect(await raw(`${upgrade}POST /orders HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n`)).toMatch(
      /^HTTP\/1.1 200/,
    );
    expect(shop.seen.map(({ url }) => url)).toEqual(["/socket"]);
    shop.server.once("upgrade", (_, socket) => {
      socket.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n");
      socket.once("data", (bytes) => socket.end(`echo ${bytes}`));
    });
    expect(await raw(`${upgrade}frame`)).toMatch(/^HTTP\/1.1 101 [^]*\r\n\r\necho frame$/);
  });
});

test("an application that is down gives 503, and its sidecar is not ready meanwhile", async () => {
  shop.stop();
  expect([await result(post()), (await fetch(FRONT)).status]).toEqual([[503, NOWHERE], 503]);
  await expect.poll(() => sidecar.isReady()).toBe(false);
  await shop.start();
  await expect.poll(() => sidecar.isReady()).toBe(true);
  bank.stop();
  const refused = post();
  expect([await result(refused), await (await refused).json()]).toMatchObject([
    [503, NOWHERE],
    { reason: "RESOURCE_FAILED" },
  ]);
  await bank.start();
  expect(await result(post())).toEqual([201, EVERYWHERE]);
});

test("the log names each service's library once, and the client does not see it", async () => {
  const joinedWith = (library: string) => ({ status: 200, headers: { "Nemcon-Library": library } });
  shop.handler = async ({ call }) => (await call("bank"), joinedWith("nemcon-rails/1.2.3"));
  bank.handler = () => joinedWith("nemcon/laravel/4.5.6");
  const responses = [await post(), await post()];
  expect(responses.map(({ status, headers }) => [status, headers.get("Nemcon-Library")])).toEqual([
    [200, null],
    [200, null],
  ]);
  await expect
    .poll(() => sidecar.said.match(/\w+ joins with [^"]+/g))
    .toEqual(["bank joins with nemcon/laravel/4.5.6", "shop joins with nemcon-rails/1.2.3"]);
});

test("a route's next request brings the tickets of its calls, and commits also if it makes none", async () => {
  const calling = (isCalling: boolean) => {
    order = randomUUID();
    shop.handler = async ({ save, call }) => (save(), isCalling ? (await call("bank"), 201) : 201);
    return result(fetch(`${FRONT}/orders/${order}`, { method: "POST", body: order }));
  };
  bank.handler = ({ save }) => (save(), 200);
  const [both, alone] = [
    [201, [1, 0, 1]],
    [201, [1, 0, 0]],
  ];
  expect([await calling(true), await calling(true), await calling(false)]).toEqual([both, both, alone]);
  expect(await calling(true)).toEqual(both);
  await group.all[2]!.kill("SIGTERM");
  onTestFinished(() => group.all[2]!.start());
  expect(await calling(false)).toEqual(alone);
});

test.for([
  ["12", 6],
  ["1000", 16],
  ["2", 4],
] as const)("an application with %s connections gets %i transactions at once", async ([connections, most]) => {
  const request = () => fetch(`${at(places.stock.front)}/orders`, { method: "POST", body: order });
  stock.handler = () => ({ status: 200, headers: { "Nemcon-Connections": connections } });
  expect((await request()).headers.has("Nemcon-Connections")).toBe(false);
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  stock.handler = () => released;
  stock.seen.length = 0;
  const responses = Array.from({ length: most + 2 }, request);
  await expect.poll(() => group.all[1]!.metric('nemcon_service_waiting{kind="begin"}')).toBe(2);
  await expect.poll(() => stock.seen.length).toBe(most);
  release();
  expect(new Set((await Promise.all(responses)).map(({ status }) => status))).toEqual(new Set([201]));
});

test("a stop takes no new connection, and lets a request in flight call and commit", async () => {
  const [arrived, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  shop.handler = (visit) => (arrived.resolve(), released.promise.then(() => saveAndCall("stock")(visit)));
  const response = post();
  await arrived.promise;
  const stopped = sidecar.kill("SIGTERM");
  await expect.poll(() => raw("GET / HTTP/1.0\r\n\r\n").catch(({ code }) => code)).toBe("ECONNREFUSED");
  expect(await sidecar.isReady()).toBe(false);
  released.resolve();
  expect(await result(response)).toEqual([201, EVERYWHERE]);
  await stopped;
  expect((await sidecar.running?.finished)?.code).toBe(0);
});
