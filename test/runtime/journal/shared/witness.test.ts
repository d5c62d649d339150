/** What a replica concludes from what its store has confirmed, and from the file in which it keeps that. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readBody, STALE_BODY } from "../../../../runtime/journal/shared/body.ts";
import { StoreWitness } from "../../../../runtime/journal/shared/witness.ts";

const SEEN = { log: "L", incarnation: 2, boot: 22, sequence: 50, restoredMs: 700 };
/** In format 1. */
const GOLDEN =
  '{"format":1,"seen":[{"log":"L","incarnation":2,"boot":22,"sequence":50,"restoredMs":700,"name":"a","place":"S"}]}';
const [first, second] = [
  { incarnation: 1, boot: 11, sequence: 0 },
  { incarnation: 2, boot: 22, sequence: 10 },
];
const third = (sequence: number) => ({ incarnation: 3, boot: 33, sequence });
const SHORTER = { log: "L", starts: [first, second], sequence: 49, createdMs: 700, isRestored: true };

function witnessOver(text: string, more = {}) {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-witness-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "witness-g-1.json");
  writeFileSync(path, text);
  return Object.assign(new StoreWitness({ folder, group: "g", slot: 1, place: "S", ...more }), { path });
}

test.each([
  ["in another slot of the directory", { slot: 2 }, true],
  ["with another address of the store", { place: "T" }, false],
  ["of another participant", { group: "h" }, undefined],
])("a replica %s concludes what the file proves for it", (_, more, isCertain) => {
  expect(witnessOver(GOLDEN, more).lossOf("a", SHORTER)?.isCertain).toBe(isCertain);
});

test.each([
  ["the same journal", { sequence: 50 }, false],
  ["a successor's", { starts: [first, second, third(50)], sequence: 90 }, false],
  ["a restored one", { log: "M", createdMs: 800 }, false],
  ["the one that a restore has replaced", { log: "K", createdMs: 600 }, true],
  ["one that lacks the last row", {}, true],
  ["one that lacks the incarnation", { starts: [first], sequence: 50 }, true],
  ["a shorter one that a successor has served since", { starts: [first, second, third(49)], sequence: 90 }, true],
  [
    "one in which another replica began the incarnation",
    { starts: [first, { ...second, boot: 7 }], sequence: 90 },
    true,
  ],
])("the store has %s", (_, stored, isLost) => {
  const witness = witnessOver(GOLDEN);
  expect(witness.lossOf("a", { ...SHORTER, ...stored }) !== null).toBe(isLost);
});

test("a missing journal is a loss only for the process that has seen it", () => {
  const witness = witnessOver(GOLDEN);
  expect(witness.lossOf("a", null)).toBeNull();
  witness.note("a", SEEN);
  expect(witness.lossOf("a", null)?.evidence).toContain("row 50");
});

test("a position never goes back, and is saved in format 1", () => {
  const witness = witnessOver("");
  for (const each of [SEEN, { ...SEEN, sequence: 49 }, { ...SEEN, incarnation: 1 }, null]) witness.note("a", each);
  witness.save();
  expect(readFileSync(witness.path, "utf8")).toBe(GOLDEN);
});

test.each([
  GOLDEN.slice(0, 40),

  GOLDEN.replace(":1,", ":2,"),
  GOLDEN.replace("22", "null"),
])("the file %s proves nothing", (text) => expect(witnessOver(text).lossOf("a", SHORTER)).toBeNull());

test("the row that marks a journal as stale is in format 2, and changes nothing", () => {
  expect([STALE_BODY.toString("hex"), readBody(Buffer.from("02a18e0c3c", "hex"), "")]).toEqual(["02a18e0c3c", []]);
});

test("an earlier process's position stays in the file until that journal has a later one", () => {
  const witness = witnessOver(GOLDEN);
  const savedAfter = (name: string, sequence: number) => {
    witness.note(name, { ...SEEN, sequence });
    witness.save();
    const { seen } = JSON.parse(readFileSync(witness.path, "utf8")) as { seen: { name: string; sequence: number }[] };
    return seen.map((each) => `${each.name} ${each.sequence}`).join();
  };
  expect([savedAfter("a", 49), savedAfter("b", 3), savedAfter("a", 51)]).toEqual(["a 50", "b 3,a 50", "b 3,a 51"]);
});

test("a restore says nothing about another name's journal, or about one at another address", () => {
  const older = { ...SHORTER, log: "K", createdMs: 600 };
  expect(witnessOver(GOLDEN).lossOf("b", older)).toBeNull();
  expect(witnessOver(GOLDEN, { place: "T" }).lossOf("a", older)).toBeNull();
});

test("a loss is certain if any of the lost positions was confirmed at this address", () => {
  const seen = ["T", "S"].map((place) => ({ ...SEEN, name: "a", place }));
  expect(witnessOver(JSON.stringify({ format: 1, seen })).lossOf("a", SHORTER)?.isCertain).toBe(true);
});

test.each(['"../a"', '"a/.."', "7"])(
  "the name %s is ignored, since a name becomes a folder that is emptied",
  (name) => {
    expect(witnessOver(GOLDEN.replace('"a"', name)).names).toEqual([]);
  },
);
