/** The order of names makes no other request; whatever else differs does. */

import { expect, test } from "vitest";
import { inNameOrder, packWork, type BranchOperation } from "../../../runtime/base/values/index.ts";

const ordered = (operation: BranchOperation) => Buffer.from(inNameOrder(packWork([operation]))).toString("latin1");
const call = (given: (BranchOperation & { kind: "call" })["arguments"]): BranchOperation => ({
  kind: "call",
  name: "charge",
  arguments: given,
});
const sql = (parameters: (BranchOperation & { kind: "sql" })["parameters"]): BranchOperation => ({
  kind: "sql",
  statement: "SELECT",
  parameters,
  expectRows: null,
});
const message = (body: string): BranchOperation => ({ kind: "message", topic: "t", key: "", body, delayMs: 0 });

test.each<[what: string, one: BranchOperation, other: BranchOperation]>([
  ["arguments", call({ customer: 2n, amount: 10n }), call({ amount: 10n, customer: 2n })],
  ["parameters", sql({ a: 1n, b: null }), sql({ b: null, a: 1n })],
  ["a message", message('{"a":1,"b":[{"c":2,"d":3}]}'), message('{"b":[{"d":3,"c":2}],"a":1}')],
])("the order of names does not matter in %s", (_what, one, other) => {
  expect(ordered(one)).toBe(ordered(other));
});

const nested = (value: number) => `${'{"a":'.repeat(1e5)}${value}${"}".repeat(1e5)}`;

test.each<[what: string, one: BranchOperation, other: BranchOperation]>([
  ["values of arguments", call({ a: 1n, b: 2n }), call({ a: 2n, b: 1n })],
  ["types of arguments", call({ a: 1n }), call({ a: 1 })],
  ["the order of values", sql([1n, 2n]), sql([2n, 1n])],
  ["the order of a list in a message", message('{"a":[1,2]}'), message('{"a":[2,1]}')],
  ["the last digit in a message", message('{"a":9007199254740993}'), message('{"a":9007199254740992}')],
  ["the name __proto__ in a message", message('{"__proto__":{"a":1}}'), message("{}")],
  ["a message that is no JSON", message('{"a":1'), message('{"a":2')],
  ["a message that is nested deeply", message(nested(1)), message(nested(2))],
])("%s makes another request", (_what, one, other) => {
  expect(ordered(one)).not.toBe(ordered(other));
});

test("work that can't be read stays as it is", () => {
  const work = Buffer.from([0, 1, 99]);
  expect(inNameOrder(work)).toBe(work);
});
