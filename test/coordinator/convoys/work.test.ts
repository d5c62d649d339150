/** Which work can be in a convoy, how it is joined, and how the results are split again. */

import { expect, test } from "vitest";
import { branchOf, resultsOf, worksOf, type MemberWork } from "../../../coordinator/convoys/work.ts";
import {
  limits,
  packResults,
  packWork,
  unpackResults,
  unpackWork,
  withHeading,
  type BranchOperation,
} from "../../../runtime/base/values/index.ts";

const sql = (statement = "s"): BranchOperation => ({ kind: "sql", statement, parameters: [], expectRows: null });
const statements = (count: number) => packWork(Array.from({ length: count }, () => sql()));
const keyOf = (key: string) => ({ caller: "shop", key, payload: Uint8Array.of(1) });
const keyed = (key: string, count = 1) => withHeading({ kind: "key", ...keyOf(key) }, statements(count));
const worksAt = (work: Uint8Array | null, hasKey = false) =>
  worksOf({ branches: [{ participant: "P1", token: null, workCount: 0, work }], hasKey });
const member = (transaction: string, work: Uint8Array, hasKey = false): MemberWork => ({
  transaction,
  works: worksAt(work, hasKey)!,
});
const ofBytes = (bytes: number) =>
  packWork([sql("s".repeat(bytes - packWork([sql("s".repeat(1_000))]).length + 1_000))]);
const MOST_OPERATIONS = Math.floor(limits.operationsPerBranch / 64);

test.each<[string, boolean, () => Uint8Array | null, boolean?]>([
  ["as many statements as 64 members may have each", true, () => statements(MOST_OPERATIONS)],
  ["one statement more", false, () => statements(MOST_OPERATIONS + 1)],
  ["no statement", false, () => statements(0)],
  ["16 KiB", true, () => ofBytes(16_384)],
  ["one byte more", false, () => ofBytes(16_385)],
  ["a call", true, () => packWork([sql(), { kind: "call", name: "p", arguments: {} }])],
  ["no bytes", false, () => null],
  ["unreadable bytes", false, () => statements(1).subarray(0, 3)],
  ["a key, among submits with keys", true, () => keyed("k"), true],
  ["a key, among submits without", false, () => keyed("k")],
  ["no key, among submits with keys", false, () => statements(1), true],
])("work with %s can be in a convoy: %s", (_, isTaken, work, hasKey = false) => {
  expect(worksAt(work(), hasKey) !== null).toBe(isTaken);
});

test("a convoy's branch has its members' statements in order, with their counts and the caller", () => {
  const members = [member("a", packWork([sql("1"), sql("2")])), member("b", packWork([sql("3")]))];
  const { work, ...plan } = branchOf("P1", "shop", members);
  const { caller, heading, operations } = unpackWork(work!);
  expect(plan).toEqual({ participant: "P1", token: null, workCount: 0 });
  expect([caller, heading]).toEqual(["shop", { kind: "convoy", counts: [2, 1] }]);
  expect(operations).toMatchObject(["1", "2", "3"].map(sql));
});

test("each key travels with its member's id and the number of its results", () => {
  const { work } = branchOf("P1", "shop", [member("a", keyed("k1", 2), true), member("b", keyed("k2"), true)]);
  expect(unpackWork(work!).heading).toMatchObject({
    keys: [
      { caller: "shop", key: "k1", transaction: "a", resultCount: 2 },
      { caller: "shop", key: "k2", transaction: "b", resultCount: 1 },
    ],
  });
});

test("each member gets the results of its own statements, and none where they can't be read", () => {
  const members = [member("a", statements(2)), member("b", statements(1))];
  const packed = packResults([1, 2, 3].map((rowsAffected) => ({ rowsAffected, columns: [], rows: [] })));
  const counts = (bytes: Uint8Array) =>
    resultsOf(members, new Map([["P1", bytes]])).map((results) =>
      [...results.values()].map((own) => unpackResults(own).map(({ rowsAffected }) => rowsAffected)),
    );
  expect(counts(packed)).toEqual([[[1, 2]], [[3]]]);
  expect(counts(packed.subarray(0, 2))).toEqual([[], []]);
});

test("no member gets results if the convoy has fewer or more than one for each statement", () => {
  const members = [member("a", statements(2)), member("b", statements(1))];
  const split = (length: number) => () => {
    const results = Array.from({ length }, () => ({ rowsAffected: 1, columns: [], rows: [] }));
    return resultsOf(members, new Map([["P1", packResults(results)]]));
  };
  for (const length of [2, 4]) expect(split(length)).toThrow("one result for each operation");
  expect(split(0)).not.toThrow();
});

test("no convoy is made of members with and without keys, or of one without work at a participant", () => {
  const plain = member("a", statements(1));
  expect(() => branchOf("P1", "shop", [plain, member("b", keyed("k"), true)])).toThrow("have keys, or none");
  expect(() => branchOf("P2", "shop", [plain])).toThrow("has work at each");
});
