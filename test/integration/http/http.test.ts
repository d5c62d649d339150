/** A coordinator's transactions over HTTP, on the port that also serves gRPC. */

import { request } from "node:http";
import { connect } from "node:net";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Cluster } from "../client/cluster.ts";

let cluster: Cluster;
let url = "";
beforeAll(async () => {
  cluster = await Cluster.start();
  url = `http://${cluster.coordinator.address}`;
});
afterAll(() => cluster.close());

interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly json: Readonly<Record<string, unknown>>;
}

async function ask(path: string, body?: unknown, headers: Readonly<Record<string, string>> = {}): Promise<Answer> {
  const post = { method: "POST", headers: { "Content-Type": "application/json", ...headers } };
  const response = await fetch(
    `${url}${path}`,
    body === undefined ? { headers } : { ...post, body: JSON.stringify(body) },
  );
  return { status: response.status, headers: response.headers, json: (await response.json()) as Answer["json"] };
}

const add = (participant: string, amount: number) => ({
  participant,
  operations: [
    { sql: "UPDATE account SET balance = balance + ? WHERE id = 1", parameters: [amount], expect: { rows: 1 } },
  ],
});
const balances = () =>
  (["bank-a", "bank-b"] as const)
    .flatMap((name) => cluster.read(name, "SELECT balance FROM account WHERE id = 1"))
    .flat();

test("a transaction commits, and the same request with its key again changes nothing", async () => {
  const transfer = { branches: [add("bank-a", -10), add("bank-b", 10)] };
  const first = await ask("/v1/transactions", transfer, { "Idempotency-Key": '"order 4711"' });
  expect(first).toMatchObject({ status: 200, json: { outcome: "committed" } });
  const again = await ask("/v1/transactions", { ...transfer, key: "order 4711" });
  expect(again).toMatchObject({ status: 200, json: { transaction: first.json["transaction"], outcome: "committed" } });
  const other = await ask("/v1/transactions", { branches: [add("bank-a", -20)] }, { "Idempotency-Key": "order 4711" });
  expect(other).toMatchObject({ status: 422, json: { reason: "KEY_REUSED" } });
  expect(other.headers.get("content-type")).toBe("application/problem+json");
  expect(balances()).toEqual([90, 110]);
});

test("a request that is sent again with its names in another order is no other request", async () => {
  const request = (names: readonly string[]) => {
    const named = Object.fromEntries(names.map((name) => [name, 1]));
    const insert = { sql: "INSERT INTO entry (key, number) VALUES (:key, :number)", parameters: named };
    const message = { message: { topic: "entries", body: { all: [named] } } };
    return { key: "unordered", branches: [{ participant: "bank-a", operations: [insert, message] }] };
  };
  const first = await ask("/v1/transactions", request(["key", "number"]));
  expect(first.json).toMatchObject({ outcome: "committed" });
  expect(await ask("/v1/transactions", request(["number", "key"]))).toMatchObject({ status: 200, json: first.json });
});

test("a key beyond ASCII is the same in the body and in a quoted header, and a repeat gets the first value", async () => {
  const { json: begun } = await ask("/v1/transactions/begin", { key: "Zürich 🏔", keyAt: "bank-a" });
  await ask(`/v1/transactions/${String(begun["transaction"])}/commit`, { value: 17 });
  const repeat = (header: string) => ask("/v1/transactions/begin", { keyAt: "bank-a" }, { "Idempotency-Key": header });
  for (const header of [Buffer.from('"Zürich 🏔"').toString("latin1"), String.raw`"Z\u00fcrich \ud83c\udfd4"`])
    expect((await repeat(header)).json).toMatchObject({ transaction: begun["transaction"], value: 17 });
  for (const header of ['"Zürich in Latin-1"', String.raw`"half a pair \ud83c"`])
    expect((await repeat(header)).status).toBe(400);
});

test("what a generated client sends for a field that was not set is ignored, and a real value is not", async () => {
  const submit = (more: object) =>
    ask("/v1/transactions", { branches: [{ participant: "bank-a", operations: [{ sql: "SELECT ?", ...more }] }] });
  const rowsOf = (rows: unknown) => ({ branches: [{ results: [{ rows }] }] });
  expect((await submit({ parameters: [{ integer: "7", json: null }], arguments: {} })).json).toMatchObject(
    rowsOf([[7]]),
  );
  expect((await submit({ parameters: [{ json: null }] })).json).toMatchObject(rowsOf([["null"]]));
  expect((await submit({ parameters: [{ integer: "7", json: 8 }] })).status).toBe(400);
  expect((await submit({ parameters: [7], arguments: { id: 8 } })).status).toBe(400);
});

test.each([
  ["an empty header", { "Idempotency-Key": "" }, {}],
  ["an empty text in the header", { "Idempotency-Key": '""' }, { key: "a" }],
  ["an empty key in the body", {}, { key: "" }],
])("%s is no key that was left out: nothing is done", async (_what, headers, more) => {
  const before = balances();
  const refused = await ask("/v1/transactions", { ...more, branches: [add("bank-a", -1)] }, headers);
  expect(refused).toMatchObject({
    status: 400,
    json: { detail: expect.stringMatching(/key.* is empty.*leave it out/i) },
  });
  expect(balances()).toEqual(before);
  if (!("key" in more)) expect((await ask("/v1/transactions/begin", {}, headers)).status).toBe(400);
});

test("a retry keeps the start time of its first attempt", async () => {
  const first = await ask("/v1/transactions/begin", {});
  const again = await ask("/v1/transactions/begin", { since: first.json["began"] });
  for (const { headers } of [first, again]) await ask(`${headers.get("location")}/abort`, {});
  expect(first.json["began"]).toBeGreaterThan(0);
  expect(again.json["began"]).toBe(first.json["began"]);
});

test("the branches of an answer are in the order of the request, whoever answers first", async () => {
  const read = (participant: string) => ({ participant, operations: [{ sql: "SELECT balance FROM account" }] });
  const client = cluster.client();
  for (let time = 0; time < 20; time += 1)
    for (const names of [
      ["bank-a", "bank-b"],
      ["bank-b", "bank-a"],
    ]) {
      const branches = names.map(read);
      const { json } = await ask("/v1/transactions", { branches });
      expect((json["branches"] as { participant: string }[]).map(({ participant }) => participant)).toEqual(names);
      const outcome = await client.submit({ branches });
      expect(outcome.kind === "committed" && Object.keys(outcome.results)).toEqual(names);
    }
});

test("an abort has the status 424, with its reason", async () => {
  const { status, json } = await ask("/v1/transactions", { branches: [add("bank-a", -1_000), add("bank-b", 1_000)] });
  expect([status, json["outcome"], json["reason"], json["participant"]]).toEqual([
    424,
    "aborted",
    "CONSTRAINT",
    "bank-a",
  ]);
});

test("an interactive transaction, call by call", async () => {
  const begun = await ask("/v1/transactions/begin", {});
  const place = begun.headers.get("location") ?? "";
  expect([begun.status, place]).toEqual([201, `/v1/transactions/${begun.json["transaction"] as string}`]);
  const before = balances();
  const read = { operations: [{ sql: "SELECT balance FROM account WHERE id = 1", forUpdate: true }] };
  expect(await ask(`${place}/branches/bank-a`, read)).toMatchObject({ json: { results: [{ rows: [[before[0]]] }] } });
  await ask(`${place}/branches/bank-a`, { operations: add("bank-a", 5).operations });
  expect(await ask(place)).toMatchObject({ json: { state: "active", participants: ["bank-a"] } });
  const committed = await fetch(`${url}${place}/commit`, { method: "POST" });
  expect(await committed.json()).toMatchObject({ outcome: "committed" });
  expect(balances()[0]).toBe(Number(before[0]) + 5);
  const list = await ask("/v1/transactions?limit=1");
  expect(list.json["transactions"]).toHaveLength(1);
});

test.each([
  [
    "an unknown key",
    { branches: [{ participant: "bank-a", operations: [{ sq: "x" }] }] },
    400,
    /operations\[0\]\.sq: /,
  ],
  ["an unknown participant", { branches: [add("nobody", 1)] }, 404, /No participant is called "nobody"/],
])("%s is told by its place or name", async (_what, body, status, detail) => {
  expect(await ask("/v1/transactions", body)).toMatchObject({
    status,
    json: { detail: expect.stringMatching(detail) },
  });
});

/** Node's fetch does not let anyone set these headers. */
function statusOf(headers: Readonly<Record<string, string>>, method = "POST", path = "/v1/transactions/begin") {
  return new Promise((resolve, reject) => {
    const sent = request(`${url}${path}`, { method, headers }, (response) => resolve(response.resume().statusCode));
    sent.on("error", reject).end(method === "POST" ? "{}" : undefined);
  });
}

test("web pages of others are kept out", async () => {
  const json = { "Content-Type": "application/json" };
  const own = `http://${cluster.coordinator.address}`;
  expect(await statusOf(json)).toBe(201);
  expect(await statusOf({ ...json, Origin: own })).toBe(201);
  // Many clients name the encoding, too.
  expect(await statusOf({ "Content-Type": "Application/JSON; charset=utf-8" })).toBe(201);
  // A form, or a request that a page may send without asking.
  expect(await statusOf({ "Content-Type": "text/plain" })).toBe(415);
  expect(await statusOf({ ...json, Origin: "http://evil.example" })).toBe(403);
  expect(await statusOf({ ...json, Origin: "http://localhost:1" })).toBe(403);
  expect(await statusOf({ ...json, Origin: "null" })).toBe(403);
  // An image or a script of this address, in a page of another.
  expect(
    await statusOf({ "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "no-cors" }, "GET", "/v1/transactions"),
  ).toBe(403);
  // A link or a frame: reading messages makes a consumer known.
  const link = { "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate" };
  expect(await statusOf(link, "GET", "/v1/messages/orders?at=bank-a&consumer=evil")).toBe(403);
  expect(await statusOf(link, "GET", "/openapi.json")).toBe(200);
  // A page of another port of this machine, and an address that somebody has typed.
  expect(await statusOf({ "Sec-Fetch-Site": "same-site" }, "GET", "/v1/transactions")).toBe(403);
  expect(await statusOf({ "Sec-Fetch-Site": "none" }, "GET", "/v1/transactions")).toBe(200);
  // A name of the page's own that leads to this machine.
  expect(await statusOf({ ...json, Host: "evil.example" })).toBe(403);
  expect(await statusOf({ ...json, Host: "127.0.0.1.evil.example" })).toBe(403);
});

test("a page's script is served, and no other file", async () => {
  const files = ["dashboard.ts", "preact.mjs", "cluster.js", "..%2Fapp.ts", "..%2F..%2Fpackage.json", "%2Fetc%2Fhosts"];
  const asked = files.map(async (file) => (await fetch(`${url}/pages/${file}`)).status);
  expect(await Promise.all(asked)).toEqual([200, 200, 404, 404, 404, 404]);
});

test("events tell of each change, until the server stops", async () => {
  // A stop that waited for the stream of events would never end.
  const other = await Cluster.start({ coordinator: { "times.stopMs": "3600000" } });
  const response = await fetch(`http://${other.coordinator.address}/v1/events`);
  const events = response.body!.pipeThrough(new TextDecoderStream())[Symbol.asyncIterator]();
  const outcome = await other
    .client()
    .submit({ branches: [{ participant: "bank-a", operations: [{ sql: "DELETE FROM entry" }] }] });
  let text = "";
  while (!text.includes('"state":"committed"')) text += (await events.next()).value ?? "";
  expect(text).toContain(`"transaction":"${outcome.transaction}"`);

  const closed = other.close();
  for (let next = await events.next(); next.done !== true; next = await events.next()) text += next.value;
  await closed;
});

test("events end when their client closes its side of the connection", async () => {
  const client = connect({ port: Number(new URL(url).port), host: "127.0.0.1", allowHalfOpen: true });
  client.write("GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n");
  let text = "";
  for await (const part of client) {
    text += String(part);
    client.end();
  }
  expect(text).toMatch(/^HTTP\/1.1 200 OK[^]*\r\n0\r\n\r\n$/);
});

interface Described {
  readonly parameters: readonly { readonly name: string; readonly schema: unknown }[];
  readonly responses: Readonly<Record<string, { readonly content: Readonly<Record<string, unknown>> }>>;
}

const most = (maximum: number) => ({ type: "integer", format: "int64", minimum: 0, maximum });

test("the description names every schema that it refers to, and what the server answers", async () => {
  const { json } = await ask("/openapi.json");
  const { schemas } = json["components"] as { schemas: Record<string, unknown> };
  const named = [...JSON.stringify(json).matchAll(/"#\/components\/schemas\/(\w+)"/g)].map(([, name]) => name);
  expect([...new Set(named)].filter((name = "") => !(name in schemas))).toEqual([]);
  for (const path of Object.keys(json["paths"] as object).filter(
    (each) => !each.includes("{") && each !== "/v1/events",
  )) {
    const { status } = await fetch(`${url}${path}`);
    expect([path, status === 404 && !path.endsWith("/begin")]).toEqual([path, false]);
  }
  expect(await ask("/v1/nothing")).toMatchObject({ status: 404 });
  const { "/v1/events": events, ...others } = json["paths"] as Record<string, { get: Described }>;
  const eventOf = (name: string, data: string) => ({
    properties: { event: { const: name }, data: { contentSchema: { $ref: `#/components/schemas/${data}` } } },
  });
  expect(events?.get.responses[200]?.content["text/event-stream"]).toMatchObject({
    schema: { oneOf: [eventOf("transaction", "status"), eventOf("error", "problem")] },
  });
  const lists = Object.values(others).flatMap(
    ({ get }) => get?.parameters.filter(({ name }) => name === "limit") ?? [],
  );
  expect(lists.map(({ schema }) => schema)).toEqual([most(1_000), most(1_000)]);
  const wrong = await fetch(`${url}/v1/transactions`, { method: "DELETE" });
  expect([wrong.status, wrong.headers.get("allow")]).toEqual([405, "POST, GET"]);
});
