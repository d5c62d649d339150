/** What a webhook gets, and what its answer means for a message. */

import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { Webhook } from "standardwebhooks";
import { afterEach, beforeEach, expect, test } from "vitest";
import { openTarget, type Access, type Answer } from "../../../sidecar/relay/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { LONG_NUMBERS, messageAt, onlyLane, signal, source } from "./messages.ts";

let server: Server;
let host: string;
let answer: { status: number; headers?: Record<string, string>; body?: (request: string) => string; hangs?: true };
let got: { url: string; headers: Record<string, string>; body: string }[];

beforeEach(async () => {
  got = [];
  answer = { status: 204 };
  server = createServer((request, response) => {
    void text(request).then((body) => {
      got.push({ url: request.url ?? "", headers: request.headers as Record<string, string>, body });
      const said = answer.body?.(JSON.stringify([request.url, request.headers])) ?? "";
      response.writeHead(answer.status, answer.headers);
      return answer.hangs ? response.write(said) : response.end(said);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterEach(() => {
  server.closeAllConnections();
  server.close();
});

function deliver(access: Access = {}, url = `http://${host}/in?code=hush`, message = messageAt(7)): Promise<Answer> {
  return openTarget(url, { source, access }).deliver(message, onlyLane, signal);
}

test.each([
  ["accepted", [200, 201, 202, 204]],
  ["refused", [400, 409, 413, 422]],
  ["final", [410]],
  ["unavailable", [301, 307, 401, 403, 404, 405, 406, 408, 411, 414, 415, 429, 431, 500, 502, 503, 504]],
])("%s: %j", async (kind, statuses) => {
  for (const status of statuses) {
    answer = { status };
    const told = await deliver({}, `http://hush:hush@${host}/in?code=hush`);
    expect(told, String(status)).toMatchObject({ kind });
    expect(JSON.stringify(told)).not.toContain("hush");
  }
});

test.each([
  ["is one line of text", '{"error":\n\t"no \u001b\u202eGröße"}\n', ': {"error": "no Größe"}'],
  ["is cut", "x".repeat(100_000), `: ${"x".repeat(300)}…`],
  ["is left out if it is empty", "", ""],
  ["is left out if it is binary", "PK\0\0", ""],
])("a refusal's body %s", async (_rule, body, shown) => {
  answer = { status: 422, body: () => body };
  const why = `http://${host}/in refused the message at 7: it answered 422 Unprocessable Entity${shown}`;
  expect(await deliver()).toEqual({ kind: "refused", why });
});

test.each<[string, Access, string]>([
  ["hush1:hush%2F2@", {}, "hush1 hush/2 hush%2F2 hush\\/2"],
  ["", { token: "hush3", headers: [["Cookie", "a=hush4; b=hush5"]] }, "hush3 HUSH4 hush5"],
  ["", { secrets: [`whsec_${"A".repeat(44)}`] }, ""],
])("a refusal's body shows no secret of %j and %j", async (account, access, decoded) => {
  const secretsOf = (request: string) =>
    request.match(/(?<="(authorization|cookie|webhook-signature)":")[^"]+|\/in[^"]+/g);
  answer = { status: 422, body: (request) => `no: ${secretsOf(request)?.join(" ")} ${decoded} hush 6` };
  const told = await deliver(access, `http://${account}${host}/in/hush0hush0hush0hush0?code=hush+6`);
  expect(told).toMatchObject({ why: expect.stringMatching(/Entity: no: \/in\/…\?code=…( |…|v1,)+$/) });
});

test("a body that stops within a secret is still a refusal, without that part", async () => {
  answer = { status: 422, body: () => "bad token hush-", hangs: true };
  expect(await deliver({ token: "hush-hush" }, `http://${host}/in`)).toMatchObject({
    kind: "refused",
    why: expect.stringMatching(/: bad token …$/),
  });
});

test("a token in the path is sent, and not shown", async () => {
  const path = "/services/T01/hush0hush1hush2hush3hush4";
  answer = { status: 301, headers: { location: `/new${path}` } };
  const told = [await deliver({}, `http://${host}${path}`)];
  server.close();
  told.push(await deliver({}, `http://${host}${path}`));
  expect(got[0]?.url).toBe(path);
  expect(told).toMatchObject(told.map(() => ({ why: expect.stringContaining("/services/T01/… ") })));
  expect(JSON.stringify(told)).not.toContain("hush");
});

test("a receiver that is down is waited for", async () => {
  server.close();
  expect(await deliver()).toEqual({
    kind: "unavailable",
    why: expect.stringMatching(/\/in gave no answer/),
    mayBeMessage: false,
  });
});

test("a redirection is not followed, and is shown without its query", async () => {
  answer = { status: 301, headers: { location: "/moved?code=hush" } };
  expect(await deliver()).toMatchObject({ why: expect.stringMatching(/answered 301 .* names: http:.*\/moved$/) });
  expect(got).toHaveLength(1);
});

test.each([
  ["120", 120_000],
  ["Sun, 06 Nov 1994 08:49:37 GMT", 37_000],
  ["Sunday, 06-Nov-94 08:49:37 GMT", 37_000],
  ["Sun Nov  6 08:49:37 1994", 37_000],
  ["Sun, 06 Nov 1994 08:00:00 GMT", 0],
  ["99999999999", 86_400_000],
  ["-5", 0],
  ["soon", 0],
])("Retry-After: %s is %i ms by the receiver's clock", async (wait, retryAfterMs) => {
  answer = { status: 429, headers: { "retry-after": wait, date: "Sun, 06 Nov 1994 08:49:00 GMT" } };
  expect(await deliver()).toMatchObject({ kind: "unavailable", retryAfterMs });
});

test("no lane sends before Retry-After is over", async () => {
  answer = { status: 429, headers: { "retry-after": "86400" } };
  const target = openTarget(`http://${host}/`, { source });
  for (const lane of [0, 1])
    expect(await target.deliver(messageAt(lane + 1), { lane, lanes: 2 }, signal)).toMatchObject({
      kind: "unavailable",
    });
  expect(got).toHaveLength(1);
});

test.each([
  [503, 2],
  [429, 1],
])("with several requests at once, after a %i with Retry-After %i of two keys are sent", async (status, sent) => {
  answer = { status, headers: { "retry-after": "86400" } };
  const target = openTarget(`http://${host}/`, { source, isAtOnce: true });
  const first = await target.deliver(messageAt(1), onlyLane, signal);
  await target.deliver(messageAt(2), onlyLane, signal);
  expect([first, got.length]).toMatchObject([{ holdsOnlyKey: sent === 2 }, sent]);
});

test("the event has the message's text, digit for digit", async () => {
  await deliver({}, undefined, messageAt(7, { json: LONG_NUMBERS }));
  expect(got[0]?.body).toContain(`"data":${LONG_NUMBERS}}`);
  expect(JSON.parse(got[0]?.body ?? "")).toMatchObject({ id: "7", source: "/participants/shop/topics/orders" });
});

test.each<[string, Access, Record<string, string>]>([
  ["ada:p%40ss%@", {}, { authorization: `Basic ${btoa("ada:p@ss%")}` }],
  ["ada@", { password: "p/ss" }, { authorization: `Basic ${btoa("ada:p/ss")}` }],
  ["", { token: "abc\n" }, { authorization: "Bearer abc" }],
  ["", { headers: [["X-Api-Key", "abc"]] }, { "x-api-key": "abc" }],
])("%j and %j are sent, with the query", async (account, access, headers) => {
  await deliver(access, `http://${account}${host}/in?code=a%20b`);
  expect(got).toMatchObject([{ url: "/in?code=a%20b", headers }]);
});

test("the library of Standard Webhooks verifies an event with each secret, and with no other", async () => {
  const [old = "", next = "", other = ""] = [1, 2, 3].map((n) => `whsec_${Buffer.alloc(32, n).toString("base64")}`);
  await deliver({ secrets: [old, next] }, undefined, messageAt(7, { json: '"Müller"' }));
  const { body = "", headers = {} } = got[0] ?? {};
  for (const secret of [old, next]) expect(new Webhook(secret).verify(body, headers)).toMatchObject({ data: "Müller" });
  expect(() => new Webhook(other).verify(body, headers)).toThrow(/signature/);
});

test("webhook-id is the same at each attempt, and another for a new database's message at the same position", async () => {
  for (const transaction of ["a", "a", "b"]) await deliver({}, undefined, messageAt(7, { transaction }));
  const ids = got.map(({ headers }) => headers["webhook-id"]);
  expect(ids.map((id) => id === ids[0])).toEqual([true, true, false]);
});

test.each<[string, Access]>([
  ["ftp://ada:hush@127.0.0.1/", {}],
  ["http://ada:hush/hush@127.0.0.1/", {}],
  ["http://ada:hush@127.0.0.1/", { token: "hush" }],
  ["http://127.0.0.1/", { token: "hush\nhush" }],
  ["http://127.0.0.1/", { secrets: ["whsec_hush"] }],
  ["http://127.0.0.1/", { headers: [["Content-Length", "1"]] }],
  ["http://127.0.0.1/", { authorityFile: "authority.pem" }],
  ["nats://127.0.0.1/", { secrets: ["hush"] }],
  ["nats://hush@127.0.0.1/orders.*", {}],
])("%s with %j is refused, and no secret shown", (url, access) => {
  expect(() => openTarget(url, { source, access })).toThrow(
    expect.objectContaining({ reason: "USAGE", message: expect.not.stringContaining("hush") }),
  );
});

test("a failure may be its message's fault, unless the receiver asks for patience or takes no connection", async () => {
  const answers = [
    { status: 500 },
    { status: 504 },
    { status: 429 },
    { status: 503 },
    { status: 500, headers: { "retry-after": "1" } },
  ];
  const told = [];
  for (answer of answers) told.push(await deliver());
  server.prependListener("request", ({ socket }) => socket.destroy());
  server.removeListener("request", server.listeners("request")[1] as () => void);
  told.push(await deliver(), await deliver({}, `http://127.0.0.1:${(await freePorts(1))[0]}/`));
  expect(told).toMatchObject([true, true, false, false, false, true, false].map((mayBeMessage) => ({ mayBeMessage })));
});

test("characters that CloudEvents forbids in attributes are percent-encoded, and no others", async () => {
  await deliver({}, undefined, messageAt(7, { key: "ü 1%\n\u0085\uFFFE" }));
  const encoded = "ü 1%%0A%C2%85%EF%BF%BE";
  expect(JSON.parse(got[0]!.body)).toMatchObject({ subject: encoded, partitionkey: encoded });
});

test("a wildcard as the topic, and several requests at once to NATS, are refused", () => {
  expect(() => openTarget(`http://${host}/`, { source: { ...source, topic: "*" } })).toThrow("no wildcards");
  expect(() => openTarget(`nats://${host}/s`, { source, isAtOnce: true })).toThrow("--at-once is not supported");
});

test.each([
  [429, true],
  [503, false],
])("whether the status %i is about the sender's rate: %s", async (status, isRateLimit) => {
  answer = { status };
  expect(await deliver()).toMatchObject({ kind: "unavailable", isRateLimit });
});
