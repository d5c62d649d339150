import { expect, test } from "vitest";
import { KeptAnswer } from "../../../../runtime/server/operator/index.ts";
import { locksWithoutValues, withoutValues } from "../../../../runtime/server/operator/values.ts";

test.each([
  [
    `invalid input syntax for type integer: "4" "111" [SQLSTATE 22P02]`,
    `invalid input syntax for type integer: "…" [SQLSTATE 22P02]`,
  ],
  [
    `duplicate key value violates unique constraint "mail": Key (mail)=(a) (b) already exists. [SQLSTATE 23505, constraint "mail"]`,
    `duplicate key value violates unique constraint "mail": Key (mail)=(…) already exists. [SQLSTATE 23505, constraint "mail"]`,
  ],
  [`Failing row contains (1, cut off`, `Failing row contains (…)`],
  [`date field value out of range: 4711-02-30 [SQLSTATE 22008]`, `date field value out of range: … [SQLSTATE 22008]`],
  [`Failing row contains (1, ana).`, `Failing row contains (…).`],
  [
    `Duplicate entry 'it's' for key 'PRIMARY' [SQLSTATE 23000, error 1062]`,
    `Duplicate entry '…' [SQLSTATE 23000, error 1062]`,
  ],
  [`Incorrect integer value: 'cut off`, `Incorrect integer value: '…'`],
  [
    `c.0001.00000001 holds the value a of b of person's unique key mail.`,
    `c.0001.00000001 holds the value … of person's unique key mail.`,
  ],
])("a value is hidden: %s", (text, shown) => {
  expect(withoutValues(text)).toBe(shown);
});

test.each([
  `relation "stock" does not exist [SQLSTATE 42P01]`,
  "bank-a can't be reached, and the coordinator's link is down",
])("names and nemcon's own words stay: %s", (text) => {
  expect(withoutValues(text)).toBe(text);
});

test("locks that are alike without their keys are counted", () => {
  const locks = ["exclusive: the row 1 of a", "exclusive: the row 2 of a", "shared: the table b"];
  expect(locksWithoutValues(locks)).toEqual(["exclusive: the row … of a (2)", "shared: the table b"]);
});

test("an answer is kept 200 times as long as it took, five seconds at most, or until it is dropped", () => {
  let [nowMs, costMs, made] = [0, 2, 0];
  const kept = new KeptAnswer(
    () => ((nowMs += costMs), (made += 1)),
    () => nowMs,
  );
  const after = (ms: number): number => ((nowMs += ms), kept.get());
  expect([after(0), after(399), after(1)]).toEqual([1, 1, 2]);
  costMs = 1_000;
  kept.drop();
  expect([after(0), after(4_999), after(1)]).toEqual([3, 3, 4]);
});
