/** What nemcon makes of a package's report (docs/internals/packages.md#beginning-a-transaction). */

import { afterAll, beforeAll, expect, test } from "vitest";
import type { Client } from "../../../node/client/index.ts";
import { limits } from "../../../runtime/base/values/index.ts";
import { Runs } from "../../../runtime/api/runs/runs.ts";
import { ConsoleApi } from "../../support/console.ts";
import { Cluster } from "../client/cluster.ts";

let cluster: Cluster;
let client: Client;
let processes = 0;
beforeAll(async () => {
  cluster = await Cluster.start();
  client = cluster.client();
});
afterAll(() => cluster.close());

const STOCK = { participant: "bank-b", address: "http://stock" };
const LEFT = { leftMs: 200_000 };
const PROOF = { status: 400, headers: { "nemcon-failure": "TICKET_REFUSED" } };
const CONFLICT = { answer: { status: 500, headers: { "nemcon-failure": "CONFLICT A row is held." } } };
const saying = (words: string) => expect.stringContaining(words);

async function post(path: string, body: object, more = {}) {
  const init = { method: "POST", headers: { "Content-Type": "application/json", ...more }, body: JSON.stringify(body) };
  return JSON.parse(await (await fetch(`http://${cluster.coordinator.address}/v1/runs${path}`, init)).text());
}

const begin = (more: object = {}) =>
  post("", { participant: "bank-a", process: `p${(processes += 1)}`, ...LEFT, ...more });
const work = (ticket: string) =>
  client.join(ticket, (tx) => tx.on(tx.participant).sql("INSERT INTO entry (number) VALUES (1)"));

/** @param calls what becomes of each; a service joins unless it is `unjoined` @returns the answer to the report */
async function run(calls: readonly object[], report: object = {}, begun: object = {}) {
  const opened = await begin({ calls: calls.map(() => STOCK), attempts: 100, ...begun });
  if (opened.ticket !== undefined) await work(opened.ticket);
  const reported = [];
  for (const [at, { unjoined, ...call }] of (calls as { unjoined?: true }[]).entries()) {
    const { ticket } = opened.tickets[at];
    if (!unjoined) await work(ticket);
    reported.push({ ...STOCK, ticket, method: "POST", path: "/take", ...call });
  }
  const body = { run: opened.run, ...LEFT, calls: reported, ...report };
  const ended = await post("/end", body);
  expect(await post("/end", body)).toMatchObject({ outcome: ended.outcome, transaction: ended.transaction });
  return ended;
}

const answered = (status: number, more: object = {}) => ({ answer: { status }, ...more });
const failing = (failure: string) => ({ answer: { status: 500, headers: { "nemcon-failure": failure } } });
const UNJOINED = { unjoined: true };
const committed = { next: "return", outcome: "committed" };
const again = { next: "again", outcome: "aborted" };
const aborted = (words: string, isOwn = false) => ({
  next: "return",
  outcome: "aborted",
  detail: saying(words),
  isOwn,
});

// It comes first, since no proof counts for ten seconds after a service has not joined.
test("a proof spares the probe for its process and address, until a service has not joined", async () => {
  const target = { participant: "bank-a", address: "http://proven" };
  const probes = async (process: string, address = target.address) => {
    const opened = await begin({ participant: "", process, calls: [{ ...target, address }] });
    await post("/end", { run: opened.run, ...LEFT, threw: "Error" });
    return opened.tickets[0].probe;
  };
  const calling = (call: object) =>
    run([{ ...target, ...call }], {}, { participant: "", process: "one", calls: [target] });
  await calling({ probe: { status: 404 }, ...UNJOINED });
  expect(await probes("one")).toBe(true);
  await calling(answered(200, { probe: PROOF }));
  await calling(answered(409));
  expect([await probes("one"), await probes("two"), await probes("one", "http://other")]).toEqual([false, true, true]);
  await calling(answered(200, UNJOINED));
  expect(await probes("one")).toBe(true);
});

test.for([
  ["a success", [answered(201)], {}, committed],
  ["a read that finds nothing", [answered(404, { method: "GET" })], {}, committed],
  ["an accepted refusal", [answered(409, { accept: "404, 409" })], {}, committed],
  ["a read that a gateway has throttled", [answered(429, { method: "GET", ...UNJOINED })], {}, committed],
  ["a read whose probe was throttled", [{ method: "GET", probe: { status: 429 }, ...UNJOINED }], {}, committed],
  ["an ignored refusal", [answered(409)], {}, aborted("POST http://stock/take answered 409")],
  [
    "a refusal that the work reports",
    [answered(409)],
    { threw: "SoldOut" },
    aborted("it threw SoldOut. Before that, POST http://stock/take answered 409.", true),
  ],
  ["an ignored failure", [answered(500)], {}, aborted("answered 500")],
  ["a failure that the work reports", [answered(500)], { threw: "Error" }, aborted("answered 500", true)],
  [
    "a callee's rollback",
    [{ answer: { status: 200, headers: { "nemcon-rollback": "always" } } }],
    {},
    aborted("rollback"),
  ],
  [
    "a success with a failure",
    [{ answer: { status: 200, headers: { "nemcon-failure": "NOT_ACTIVE Late." } } }],
    {},
    aborted("Late."),
  ],
  ["a callee that is set up wrong", [failing("CONFIG_INVALID Set it.")], { threw: "Error" }, aborted("Set it.")],
  [
    "a callee that quotes such a reason",
    [failing("OPERATION_FAILED No CONFIG_INVALID here.")],
    { threw: "Error" },
    aborted("here.", true),
  ],
  ["a write whose probe was throttled", [{ probe: { status: 429 }, ...UNJOINED }], {}, aborted("429")],
  [
    "a write that is repeated after its probe was throttled",
    [{ probe: { status: 429 }, ...UNJOINED }, answered(200)],
    {},
    again,
  ],
  [
    "a read that finds nothing where no service has joined",
    [answered(404, { method: "GET", ...UNJOINED })],
    {},
    aborted("Nobody joined"),
  ],
  [
    "a failure of the own part, without advice on its name",
    [],
    { failure: "INVALID_REQUEST No COPY." },
    { detail: expect.not.stringContaining("Check that") },
  ],
  ["a redirect of a call that may write", [answered(302)], {}, aborted("Nemcon-Accept: 302")],
  ["a redirect that the call accepts", [answered(303, { accept: "303" })], {}, committed],
  ["a redirect of a read", [answered(302, { method: "GET" })], {}, committed],
  ["work that returns a redirect", [answered(200)], { response: { status: 302 } }, committed],
  ["work that returns a 402 after a call", [answered(200)], { response: { status: 402 } }, aborted("402", true)],
  ["work that returns a 402 without a call", [], { response: { status: 402 } }, committed],
  ["work that returns a 503", [], { response: { status: 503 } }, aborted("503", true)],
  ["a call without an answer", [{ probe: PROOF }], {}, aborted("gave no answer")],
  ["a malformed Nemcon-Accept", [answered(200, { accept: "2xx" })], { threw: "Error" }, aborted("must list")],
  [
    "a probe that is no proof",
    [{ probe: { status: 404 }, ...UNJOINED }],
    { threw: "Error" },
    aborted("NO_PROBE=bank-b"),
  ],
  ["a success of a service that has not joined", [answered(200, UNJOINED)], {}, aborted("Nobody joined")],
  ["a failure of the own part", [], { failure: "INVALID_REQUEST No COPY.", threw: "Error" }, aborted("No COPY.")],
  ["a refused own ticket", [], { failure: "TICKET_REFUSED" }, aborted("Check that bank-a is the participant")],
  ["an error whose type reads like a reason", [], { threw: "CONFLICT" }, aborted("it threw CONFLICT", true)],
  ["a conflict of the own part", [], { failure: "CONFLICT", threw: "Error" }, { ...again, isOwn: false }],
  ["a lost connection to the own database", [], { failure: "RESOURCE_FAILED It is lost." }, again],
  ["an own pool that is overloaded", [], { failure: "OVERLOADED It is full." }, { next: "return", retryable: true }],
  ["a conflict at a callee, before a failure", [CONFLICT, answered(500)], {}, again],
  [
    "a conflict without time for a rerun",
    [CONFLICT],
    { leftMs: 0 },
    { next: "return", reason: "CONFLICT", retryable: true },
  ],
  ["a service that is down", [{ isUnreached: true, ...UNJOINED }], {}, { next: "return", retryable: true }],
  [
    "a call that the client has repeated after an outage",
    [{ isUnreached: true, ...UNJOINED }, answered(200)],
    {},
    again,
  ],
  ["a call that it has repeated after a 429", [answered(429, UNJOINED), answered(200)], {}, again],
  ["work that has run out of time", [], { leftMs: 0, threw: "Deadline" }, { reason: "TIMEOUT", isOwn: false }],
] as const)("the ending after %s", async ([, calls, report, ending]) => {
  expect(await run(calls, report)).toMatchObject(ending);
});

test("work runs once by default, and a run whose part could not join takes no attempt", async () => {
  const once = { attempts: undefined };
  const conflict = { next: "return", reason: "CONFLICT", retryable: true, detail: saying("set the option attempts") };
  expect(await run([CONFLICT], {}, once)).toMatchObject(conflict);
  const unstarted = await run([], { failure: "RESOURCE_FAILED It is lost.", isUnstarted: true }, once);
  expect(unstarted).toMatchObject(again);
  expect(await run([CONFLICT], {}, { ...once, past: unstarted.past })).toMatchObject(conflict);
});

test("a rerun keeps the age of the first run, and an outage gets three of them", async () => {
  const failure = { failure: "RESOURCE_FAILED It is lost." };
  const endings = [await run([], failure)];
  while (endings.at(-1).next === "again") endings.push(await run([], failure, { past: endings.at(-1).past }));
  expect(endings.map(({ next }) => next)).toEqual(["again", "again", "again", "return"]);
  expect(new Set(endings.slice(0, 3).map(({ past }) => JSON.parse(past).since)).size).toBe(1);
});

test("unused tickets are taken back, and a further call gets its own", async () => {
  const opened = await begin({ participant: "", calls: [STOCK], key: "further", keyAt: "bank-a" });
  const further = await post("/ticket", { run: opened.run, ...LEFT, ...STOCK, calls: 1 });
  expect([opened.ticket, opened.tickets[0].call, further.call]).toEqual([
    undefined,
    "step=1, left-ms=200000, keyed=1",
    "step=2, left-ms=200000, keyed=1",
  ]);
  await work(further.ticket);
  const calls = [{ ...STOCK, ticket: further.ticket, method: "POST", ...answered(200) }];
  expect(await post("/end", { run: opened.run, ...LEFT, calls, unused: [opened.tickets[0].ticket] })).toMatchObject(
    committed,
  );
  expect(await post("/ticket", { run: opened.run, ...LEFT, ...STOCK })).toMatchObject({
    reason: "NOT_ACTIVE",
    retryable: false,
  });
});

test("a run that has aborted gets no ticket, and one that has committed stays so under a later failure", async () => {
  const [first, second] = [await begin(), await begin()];
  await post("/end", { run: first.run, ...LEFT, threw: "Error" });
  expect(await post("/ticket", { run: first.run, ...LEFT, ...STOCK })).toMatchObject({
    reason: "NOT_ACTIVE",
    detail: saying("aborted with NOT_JOINED"),
  });
  await work(second.ticket);
  for (const report of [{}, { threw: "Error" }])
    expect(await post("/end", { run: second.run, ...LEFT, ...report })).toEqual({
      ...committed,
      transaction: second.transaction,
    });
});

test("the middle of a chain may answer with a status that its caller accepts, within its caller's time", async () => {
  const tx = await client.transact(
    async (own) => {
      const ticket = await own.on("bank-a").invite((given) => given);
      const opened = await begin({ participant: "", joins: { ticket, call: "" }, calls: [STOCK] });
      expect(opened.tickets[0].call).toMatch(/ left-ms=\d{3,5}$/);
      await work(opened.tickets[0].ticket);
      const calls = [{ ...STOCK, ticket: opened.tickets[0].ticket, method: "POST", ...answered(200) }];
      return post("/end", { run: opened.run, ...LEFT, calls, response: { status: 409, accept: "409" } });
    },
    { timeoutMs: 59_000 },
  );
  expect(tx).toMatchObject({ kind: "committed" });
  expect(tx).toHaveProperty("value", { next: "return", transaction: tx.transaction, outcome: "open" });
});

/** No server gives these outcomes at will. */
test.for([
  [{ kind: "unknown", detail: "It waits." }, { reason: "DEADLINE_EXCEEDED" }],
  [{ kind: "forgotten" }, { next: "return", outcome: "unknown" }],
] as const)("the outcome %j is never told as a commit", async ([outcome, told]) => {
  const run = JSON.parse((await begin()).run);
  const runs = new Runs({ commit: async () => ({ ...outcome, transaction: run.transaction }) } as never);
  const report = { run, ...LEFT, calls: [], unused: [], failure: "", threw: "", value: "" };
  expect(await runs.end({ ...LEFT, signal: null }, report).catch((error: unknown) => error)).toMatchObject(told);
});

test.for([
  ["unknown", "aborted", { outcome: "aborted", detail: saying("by abort") }],
  ["aborted", "aborted", { outcome: "aborted", detail: saying("by execute") }],
  ["unknown", "committed", { outcome: "committed" }],
] as const)("a failed work's report gets %s, and its abort %s", async ([ofExecute, ofAbort, told]) => {
  const run = JSON.parse((await begin()).run);
  const outcomeOf = (kind: string, detail: string) => ({
    kind,
    transaction: run.transaction,
    reason: "CANCELLED",
    detail,
  });
  const runs = new Runs({
    execute: async () => ({ outcome: outcomeOf(ofExecute, "by execute") }),
    abort: async () => outcomeOf(ofAbort, "by abort"),
  } as never);
  const report = { run, ...LEFT, calls: [], unused: [], failure: "", threw: "Error", value: "" };
  expect(await runs.end({ ...LEFT, signal: null }, report)).toMatchObject(told);
});

test("the console finds a run by its request's trace", async () => {
  const trace = "4bf92f3577b34da6a3ce929d0e0e4736";
  const headers = { "Nemcon-Request": "PUT /orders/7?token=a", traceparent: `00-${trace}-00f067aa0ba902b7-01` };
  const { transaction } = await post("", { process: "traced", ...LEFT }, headers);
  const found = await new ConsoleApi(cluster.coordinator.address).list({ key: trace });
  expect(found.transactions).toMatchObject([{ transaction, request: "PUT /orders/7" }]);
});

test("work without a database is told why it has aborted", async () => {
  expect(await run([answered(409)], {}, { participant: "" })).toMatchObject({
    ...aborted("answered 409"),
    reason: "NOT_JOINED",
  });
  expect(await run([], { threw: "Error" }, { participant: "" })).toMatchObject(aborted("it threw Error", true));
});

test("a key's repeat gets the stored result, and one that is too long aborts", async () => {
  const first = await run([], { value: '{"id":7}' }, { key: "order" });
  expect(first).toEqual({ ...committed, transaction: first.transaction });
  expect(await begin({ key: "order" })).toEqual({ ...first, isRepeat: true, value: '{"id":7}' });
  const value = JSON.stringify("x".repeat(limits.keyValueLength));
  expect(await run([], { value }, { key: "long" })).toMatchObject({
    outcome: "aborted",
    detail: saying("Return a reference"),
  });
  expect(await run([], { value })).toMatchObject(committed);
});

test.for([
  [200, answered(200), { outcome: "open" }],
  [404, answered(200, { method: "GET" }), { outcome: "open" }],
  [409, answered(200), { outcome: "aborted", reason: "NOT_ACTIVE", isOwn: true }],
  [400, answered(409), { outcome: "aborted", isOwn: true }],
  [200, answered(409), { outcome: "aborted", reason: "NOT_ACTIVE", isOwn: false }],
  [502, answered(503), { outcome: "aborted", reason: "RESOURCE_FAILED", isOwn: true }],
  [500, failing("OVERLOADED Busy."), { outcome: "aborted", reason: "OVERLOADED" }],
  [502, answered(500), { outcome: "aborted", isOwn: true }],
  [500, CONFLICT, { outcome: "aborted", reason: "CONFLICT", isOwn: false }],
] as const)("the middle of a chain that answers %i after %j", async ([status, call, ending]) => {
  const tx = await client.begin();
  const ticket = await tx.on("bank-a").invite((given) => given);
  const opened = await begin({ participant: "", joins: { ticket, call: "step=3" }, calls: [STOCK] });
  expect(opened.tickets[0].call).toMatch(/^step=4, /);
  await work(opened.tickets[0].ticket);
  const calls = [{ ...STOCK, ticket: opened.tickets[0].ticket, method: "POST", ...call }];
  const report = { run: opened.run, ...LEFT, calls, response: { status } };
  expect(await post("/end", report)).toMatchObject(ending);
  expect((await tx.commit()).kind).toBe(ending.outcome === "open" ? "committed" : "aborted");
});

test("a package that has joined by itself gets tickets, and stays joined after its report", async () => {
  const outcome = await client.transact((tx) =>
    tx.on("bank-a").invite((ticket) =>
      client.join(ticket, async (joined) => {
        const opened = await begin({ joins: { ticket, isHeld: true }, calls: [STOCK] });
        await work(opened.tickets[0].ticket);
        const calls = [{ ...STOCK, ticket: opened.tickets[0].ticket, method: "POST", ...answered(200) }];
        expect(await post("/end", { run: opened.run, ...LEFT, calls })).toMatchObject({ outcome: "open" });
        await joined.on("bank-a").sql("INSERT INTO entry (number) VALUES (1)");
      }),
    ),
  );
  expect(outcome.kind).toBe("committed");
});

test("a ticket that nobody has joined with gets no further ones by the claim to hold it", async () => {
  const tx = await client.begin();
  const ticket = await tx.on("bank-a").invite((given) => given);
  expect(await begin({ joins: { ticket, isHeld: true }, calls: [STOCK] })).toMatchObject({ reason: "TICKET_REFUSED" });
  await tx.abort();
});

test.for([
  ["follows a failed one", answered(500), "/other", true],
  ["repeats a deferred one", answered(429), "/take", true],
  ["follows a deferred one", answered(429), "/other", undefined],
  ["follows a refused one", answered(409), "/take", undefined],
] as const)("whether a call that %s is futile", async ([, setback, path, isFutile]) => {
  const { run: state } = await begin();
  const setbacks = [{ ...STOCK, ticket: "earlier", method: "POST", path: "/take", ...setback }];
  const given = await post("/ticket", { run: state, ...LEFT, ...STOCK, method: "POST", path, setbacks });
  expect([given.isFutile, given.ticket === "none"]).toEqual([isFutile, isFutile === true]);
  await post("/end", { run: state, ...LEFT, threw: "Regret" });
});

test.for([
  ["", { process: "p", leftMs: 0 }, "leftMs"],
  ["", { process: "p", leftMs: 1, key: "" }, "the idempotency key is empty"],
  ["", { process: "p", leftMs: 1, past: "[]" }, "past: expected the text of an earlier answer"],
  ["/end", { run: "{", leftMs: 1 }, "run: expected the text of an earlier answer"],
] as const)("a bad request to %s is refused by its field: %j", async ([path, body, words]) => {
  expect(await post(path, body)).toMatchObject({ reason: "INVALID_REQUEST", detail: saying(words), retryable: false });
});

test("a failed PREPARE does not undo the commit that an early report has asked for", async () => {
  const opened = await begin();
  await work(opened.ticket);
  const early = { run: opened.run, ...LEFT, isClosing: true };
  expect(await post("/end", early)).toMatchObject(committed);
  expect(await post("/end", { ...early, failure: "RESOURCE_FAILED The connection broke." })).toMatchObject(committed);
});

test("a transaction that ends while its key is taken begins no work", async () => {
  const ended = { kind: "aborted", transaction: "t", reason: "CANNOT_PREPARE", detail: "Use 2pc.", retryable: false };
  const service = { begin: async () => ({ transaction: "t", began: 1, used: null }), abort: async () => ended };
  const request = {
    participant: "a",
    process: "p",
    ...LEFT,
    key: "k",
    keyAt: "",
    protocol: "",
    attempts: 1,
    calls: [STOCK],
  };
  const runs = new Runs(service as never);
  expect(await runs.begin({ ...LEFT, signal: null }, { ...request, past: null, joins: null })).toMatchObject({
    next: "return",
    reason: "CANNOT_PREPARE",
  });
});
