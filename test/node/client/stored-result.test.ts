/** A repeat gets what the first call got, or the first call is refused. */

import { expect, test } from "vitest";
import { resultIn, storedForm } from "../../../node/client/stored-result.ts";
import { jsonOfProgram } from "../../../runtime/base/values/index.ts";

const store = (result: unknown) => storedForm(result, jsonOfProgram(result)!);

test.each([[null], ["text"], [{ id: 7, items: [{ price: 1.5 }], note: undefined }], [2n ** 62n]])(
  "%o is stored as JSON, which earlier releases read too",
  (result) => {
    expect([store(result), resultIn(store(result))]).toEqual([jsonOfProgram(result), result]);
  },
);

test.each([
  [{ due: new Date(0), id: 7n }],
  [new Map([["a", new Set([1])]])],
  [[Buffer.from("a"), Number.NaN, undefined]],
])("%o comes back with its types", (result) => {
  expect(resultIn(store(result))).toStrictEqual(result);
});

class Price {
  cents = 1;
}

test.each([
  [{ lines: [{ at: new Date(0), price: new Price() }] }, "result.lines.0.price."],
  [new Response("Placed."), "another result."],
  [{ id: 7n, total: { toJSON: () => "1.50" } }, "another result.total.toJSON"],
  [{ rows: new (class Rows extends Array {})() }, "another result.rows"],
  [{ id: 1, cancel: () => 1 }, "result.cancel."],
])("%o is refused, with the name of its field", (result, field) => {
  expect(() => store(result)).toThrow(field);
});
