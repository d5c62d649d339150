/** Transaction ids as text: how they sort, whose they are, and the limits of their parts. */

import { expect, test } from "vitest";
import { endOfIds, LAST_GROUP, ownerOf, parseTransactionId, sequenceAt, transactionId } from "../../protocols/index.ts";

test("the ids of one coordinator sort by incarnation, then by sequence number, and before the end of its ids", () => {
  const ids = [
    transactionId("C", 1, 35),
    transactionId("C", 1, 36, "00000000"),
    transactionId("C", 1, 36, LAST_GROUP),
    transactionId("C", 1, 36 ** 8 - 1),
    transactionId("C", 35, 1),
    transactionId("C", 36, 1),
    transactionId("C", 36 ** 4 - 2, 36 ** 8 - 1, LAST_GROUP),
    endOfIds("C"),
  ];
  expect(ids.toReversed().toSorted()).toEqual(ids);
});

test("an id belongs to the coordinator that it begins with, and other text to nobody", () => {
  expect(ownerOf(transactionId("eu-1", 1, 1, LAST_GROUP))).toBe("eu-1");
  expect(ownerOf("eu-1")).toBe("");
});

test.each([
  ["a name of 63 characters", (more: string) => `${"c".repeat(63)}${more}.0001.00000001`],
  ["an incarnation of 8 digits", (more: string) => `c.10000000${more}.00000001`],
  ["a sequence number of 11 digits", (more: string) => `c.0001.10000000000${more}`],
])("%s is the longest", (_, idWith) => {
  expect(parseTransactionId(idWith(""))).not.toBeNull();
  expect(parseTransactionId(idWith("0"))).toBeNull();
});

test.each([
  ["the start of a name", /[A-Za-z]/, (character: string) => `${character}c.0001.00000001`],
  ["a name", /[\w-]/, (character: string) => `c${character}.0001.00000001`],
  ["an incarnation", /[0-9a-z]/, (character: string) => `c.000${character}.00000001`],
  ["a sequence number", /[0-9a-z]/, (character: string) => `c.0001.0000000${character}`],
  ["a group", /[0-9a-z]/, (character: string) => `c.0001.00000001-0000000${character}`],
])("%s takes only the characters %s", (_, allowed, idWith) => {
  const characters = Array.from({ length: 256 }, (_unused, code) => String.fromCharCode(code));
  expect(characters.filter((each) => parseTransactionId(idWith(each)) !== null)).toEqual(
    characters.filter((each) => allowed.test(each)),
  );
});

test("a sequence number is read in place as eight digits of base 36, and as -1 if one is missing", () => {
  for (const digits of ["00000000", "0123459a", "az09za90"])
    expect(sequenceAt(`c.0001.${digits}-00000000`, 7)).toBe(Number.parseInt(digits, 36));
  for (const last of ["", "/", ":", "A", "`", "{", "é"]) expect(sequenceAt(`c.0001.0000001${last}`, 7)).toBe(-1);
});
