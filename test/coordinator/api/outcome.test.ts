/** Outcomes as clients get them. */

import { expect, test } from "vitest";
import { outcomeOf, unpacked } from "../../../coordinator/api/outcome.ts";
import { limits, packResults } from "../../../runtime/base/values/index.ts";

const id = "c.0001.00000001";

test("a commit whose results no message can carry is told without them, since its client's stream would break", () => {
  const tell = (branches: number): readonly [kind: string, branches: number, detail: string] => {
    const result = new Uint8Array(limits.resultBytesPerBranch);
    const results = new Map(Array.from({ length: branches }, (_, index) => [`bank-${index}`, result]));
    const outcome = outcomeOf(id, { outcome: "committed", heuristic: false, results });
    if (outcome.kind !== "committed") expect.unreachable();
    return [outcome.kind, Object.keys(outcome.results).length, outcome.detail ?? ""];
  };
  const most = limits.resultBytesPerTransaction / limits.resultBytesPerBranch;
  expect(tell(most)).toEqual(["committed", most, ""]);
  expect(tell(most + 1)).toEqual(["committed", 0, expect.stringMatching(/left out/)]);
});

test("a caller gets the results of all branches or none, since one acceptor may have lost its part of them", () => {
  const changed = packResults([{ rowsAffected: 1, columns: [], rows: [] }]);
  const results = new Map([["bank-a", changed]]);
  const tell = (branches?: number) => outcomeOf(id, { outcome: "committed", heuristic: false, results }, branches);
  expect(tell(1)).toEqual({ kind: "committed", transaction: id, heuristic: false, results: { "bank-a": changed } });
  expect(tell(2)).toMatchObject({ kind: "committed", results: {}, detail: expect.stringMatching(/no longer known/) });
  // Statements of an interactive transaction were answered before.
  expect(tell()).toMatchObject({ results: { "bank-a": changed } });
});

test("committed is committed: results that can't be read are missing, and their participant is named", () => {
  const changed = { rowsAffected: 1, columns: [], rows: [] };
  const results = new Map<string, Uint8Array>([
    ["bank-a", packResults([changed])],
    ["bank-b", new Uint8Array([255, 255])],
  ]);
  expect(unpacked(outcomeOf(id, { outcome: "committed", heuristic: true, results }))).toEqual({
    kind: "committed",
    transaction: id,
    heuristic: true,
    results: { "bank-a": [changed], "bank-b": [] },
    detail: "what bank-b returned can't be read",
  });
});

test("an outcome says both that results are lost and that a participant has not committed yet", () => {
  const answer = { outcome: "committed", results: new Map(), heuristic: false, detail: "not confirmed" } as const;
  expect(outcomeOf("c.0001.00000001", answer, 2)).toMatchObject({
    detail: expect.stringMatching(/no longer known.*; not confirmed$/),
  });
});

test("an outcome says both that results can't be read and that a participant has not committed yet", () => {
  const results = new Map([["bank-b", new Uint8Array([255, 255])]]);
  const answer = { outcome: "committed", results, heuristic: false, detail: "not confirmed" } as const;
  expect(unpacked(outcomeOf(id, answer))).toMatchObject({
    detail: "what bank-b returned can't be read; not confirmed",
  });
});
