/** Which errors of a call are conflicts, and what is stored of them. */

import { expect, test } from "vitest";
import { FailedCall, failureOf, reportsConflict } from "../../../runtime/base/values/index.ts";

const errorWith = (fields: object): Error => Object.assign(new Error("CONFLICT card 4111"), fields);

test.for([
  { code: "40001" },
  { code: "ER_LOCK_DEADLOCK", sqlState: "40001" },
  { cause: { cause: { code: "40P01" } } },
  { original: { code: "40001" } },
  { driverError: { code: "40001" } },
  { code: "P2034" },
  { code: "P2010", meta: { driverAdapterError: { cause: { originalCode: "40P01" } } } },
])("an error with %j is a conflict", (fields) => {
  expect(failureOf(errorWith(fields))).toBe("CONFLICT it threw Error for a serialization failure or a deadlock.");
});

test("other errors are no conflicts, and their messages are not stored", () => {
  const circular = errorWith({ code: "23505" });
  circular.cause = circular;
  expect([circular, errorWith({ code: 40_001 }), "CONFLICT", null].map(failureOf)).toEqual(
    ["Error", "Error", "string", "object"].map((what) => `it threw ${what}.`),
  );
  expect(reportsConflict("CONFLICTING")).toBe(false);
});

test("a callee's header is cut to 300 printable characters", () => {
  const { message } = FailedCall.answered("GET /", 500, `\u009B${"x".repeat(400)}`);
  expect(message).toBe(`GET / answered 500: ?${"x".repeat(299)}`);
});
