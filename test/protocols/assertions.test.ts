/** What a protocol proves impossible throws, so that the process stops. */

import { expect, test } from "vitest";
import { assert, AssertionError, unreachable } from "../../protocols/index.ts";

test("a false assertion throws, and says what should have held", () => {
  expect(() => assert(true, "a branch has a token")).not.toThrow();
  expect(() => assert(false, "a branch has a token")).toThrow(new AssertionError("a branch has a token"));
});

test("a value that no case expects throws, and is shown", () => {
  expect(() => unreachable({ kind: "odd" } as never)).toThrow(new AssertionError('no case for {"kind":"odd"}'));
});
