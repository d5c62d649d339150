/** A program in JavaScript is told what is wrong with its arguments, before anything is sent. */

import { afterAll, expect, test } from "vitest";
import { connect, type Client } from "../../../node/client/index.ts";
import { freePorts } from "../../../runtime/host/process/index.ts";

/** Nobody serves there, and nobody is asked. */
const address = `127.0.0.1:${(await freePorts(1)).join()}`;
const client = connect(address);
afterAll(() => client.close());

/** The client as a program sees it that no compiler checks. */
type Unchecked = Record<keyof Client, (...given: readonly unknown[]) => Promise<unknown>>;
const unchecked = client as unknown as Unchecked;

const branches = [{ participant: "shop", operations: [{ sql: "SELECT 1" }] }];
const handler = (): Promise<void> => Promise.resolve();

test.each<[what: string, call: () => Promise<unknown>, message: RegExp]>([
  ["a number as idempotency key", () => unchecked.submit({ key: 4711, branches }), /idempotency key must be a text/],
  ["an empty idempotency key", () => client.submit({ key: "", branches }), /idempotency key .* and is ""/],
  // Several such keys would arrive as the same one.
  ["an idempotency key with half a surrogate pair", () => client.submit({ key: "\ud800", branches }), /valid Unicode/],
  ["an empty key of transact", () => client.transact(handler, { key: "" }), /idempotency key/],
  [
    "a participant without a name",
    () => unchecked.submit({ branches: [{ ...branches[0], participant: 7 }] }),
    /participant/,
  ],
  [
    "a timeout as text",
    () => unchecked.submit({ branches, timeoutMs: "5000" }),
    /timeoutMs must be a number .* "5000"/,
  ],
  [
    "a topic and a body in the wrong order",
    () =>
      unchecked.submit({
        branches: [{ participant: "shop", operations: [{ message: { topic: { id: 1 }, body: "orders" } }] }],
      }),
    /topic of a message/,
  ],
  [
    "a delay as text",
    () =>
      unchecked.submit({
        branches: [{ participant: "shop", operations: [{ message: { topic: "t", body: 1, delayMs: "2 s" } }] }],
      }),
    /delayMs/,
  ],
  ["a controller as signal", () => unchecked.submit({ branches, signal: new AbortController() }), /controller\.signal/],
  ["a consumer without options", () => unchecked.consume("orders", handler), /takes an object.* at, as/],
  ["a consumer without a name", () => unchecked.consume("orders", { at: "shop" }, handler), /option as/],
  [
    "a lock without a function",
    () => unchecked.lock("nightly", { at: "shop" }),
    /must be a function, and is undefined/,
  ],
])("%s", async (_what, call, message) => {
  await expect(call()).rejects.toMatchObject({ reason: "INVALID_REQUEST", message: expect.stringMatching(message) });
});

const connectWith = async (options: object): Promise<void> => connect(address, options).close();
const submitOne = (operation: unknown) =>
  unchecked.submit({ branches: [{ participant: "shop", operations: [operation] }] });
const consumeWith = (options: object) => unchecked.consume("orders", { at: "shop", as: "mail", ...options }, handler);

test.concurrent.each<[name: string, call: () => Promise<unknown>]>([
  ["inFlight", () => connectWith({ inFlight: 0 })],
  ["defaultTimeoutMs", () => connectWith({ defaultTimeoutMs: "5000" })],
  ["ratio", () => connectWith({ retryBudget: { ratio: "10 %", reserve: 1 } })],
  ["key", () => unchecked.submit({ branches, key: "one" }, { key: "other" })],
  ["protocol", () => unchecked.submit({ branches, protocol: 2 })],
  ["retryConflicts", () => unchecked.submit({ branches, retryConflicts: "false" })],
  ["branches", () => unchecked.submit(branches)],
  ["operation", () => submitOne("SELECT 1")],
  ["query", () => submitOne({ query: "SELECT 1" })],
  ["rows", () => submitOne({ sql: "SELECT 1", expect: { rows: -1 } })],
  ["attempts", () => client.transact(handler, { attempts: Number.NaN })],
  ["keepMs", () => client.lock("nightly", { at: "shop", keepMs: 0 }, handler)],
  ["lanes", () => consumeWith({ lanes: -1 })],
  ["onFailure", () => consumeWith({ onFailure: "ignore" })],
])("a wrong %s is refused by name", async (name, call) => {
  await expect(call()).rejects.toMatchObject({ reason: "INVALID_REQUEST", message: expect.stringContaining(name) });
});

test("digits in a text count as their number", async () => {
  await expect(connectWith({ inFlight: "8" })).resolves.toBeUndefined();
});
