import { expect, test } from "vitest";
import { outcomeToJson } from "../../../runtime/api/json.ts";

test.for([
  ['{"order":"a"}', { order: "a" }],
  ["order a", "order a"],
] as const)("the stored value %s is answered, also if it is no JSON", ([returned, value]) => {
  const outcome = { kind: "committed", transaction: "c.1", heuristic: false, results: {}, returned } as const;
  expect(outcomeToJson(outcome)).toMatchObject({ value });
});
