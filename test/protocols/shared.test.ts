/** Values that transactions share: equal ones are one object, and different ones are never confused. */

import { expect, test } from "vitest";
import { sharedFor, sharedNames, withOne } from "../../protocols/shared.ts";

test("a list with the same names as the last one is that list", () => {
  const shared = sharedNames();
  const first = shared(["P", "Q"]);
  expect(shared(["P", "Q"])).toBe(first);
});

test.each([[["P"]], [["P", "Q", "R"]], [["R", "Q"]], [["P", "R"]], [[]]])(
  "the list %j is not taken for P, Q",
  (names) => {
    const shared = sharedNames();
    shared(["P", "Q"]);
    expect(shared(names)).toBe(names);
  },
);

test("a value is made once for one object, and again for another", () => {
  const boxed = sharedFor((of: readonly string[]) => ({ of }));
  const names = ["P"];
  expect(boxed(names)).toBe(boxed(names));
  expect(boxed(["Q"])).toEqual({ of: ["Q"] });
});

test("a list with one more item is a new list", () => {
  expect(withOne(Object.freeze(["P", "Q"]), "R")).toEqual(["P", "Q", "R"]);
});
