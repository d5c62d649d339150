/** The links that a waiting transaction is said to miss. */
import { expect, test } from "vitest";
import { missingFor } from "../../../../runtime/engine/index.ts";

const group = { version: 1, acceptors: ["A1", "A2", "A3"] };
const missing = (down: string[], retired: string[] = []) =>
  missingFor(
    ["P1", "P2"],
    group,
    (node) => !down.includes(node),
    (node) => retired.includes(node),
  );

test("acceptors are missed only when no majority is linked", () => {
  expect(missing(["A1"])).toBe("");
  expect(missing(["A1", "A3"])).toBe("1 of 3 acceptors are linked, and 2 are needed: no link to A1, A3");
});

test("a participant is missed for its link, unless it is retired", () => {
  expect(missing(["P2"])).toBe("no link to P2");
  expect(missing(["P1", "P2"], ["P2"])).toMatch(/^no link to P1; P2 never answers/);
  expect(
    missingFor(
      ["P1"],
      null,
      () => false,
      () => false,
    ),
  ).toBe("no link to P1");
});
