/** Operations that a participant's owner defines: what calls become, and what is refused with which words. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { DefinedOperations } from "../../../participant/operations/defined-operations.ts";
import type { BranchOperation, SqlValue } from "../../../runtime/base/values/index.ts";
import { readArguments } from "../../../runtime/api/document/index.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-operations-"));
afterAll(() => rmSync(directory, { recursive: true }));

const CHARGE = `
charge:
  arguments: { customer: integer, amount: number }
  statements:
    - sql: UPDATE checking SET balance = balance - :amount WHERE customer = :customer
      rows: 1
    - INSERT INTO ledger VALUES (:customer, ':amount is text here')
look: { statements: [SELECT count(*) FROM checking] }
`;

function defined(content: string, sql: "allowed" | "refused" = "allowed"): DefinedOperations {
  const file = join(directory, "operations.yaml");
  writeFileSync(file, content);
  return new DefinedOperations({ participant: "payments", file, sql });
}

const call = (name: string, given: Readonly<Record<string, SqlValue>> = {}): BranchOperation => ({
  kind: "call",
  name,
  arguments: given,
});
const resolve = (operations: DefinedOperations, ...asked: readonly BranchOperation[]) =>
  operations.resolve({ caller: "", heading: { kind: "none" }, operations: asked });

test("a call becomes its statements, each with the arguments that it uses", () => {
  const message = { kind: "message", topic: "t", key: "", body: "1", delayMs: 0 } as const;
  const work = resolve(defined(CHARGE), message, call("charge", { customer: 7n, amount: 10n }));
  expect(work).toEqual({
    caller: "",
    heading: { kind: "none" },
    operations: [
      message,
      {
        kind: "sql",
        statement: "UPDATE checking SET balance = balance - :amount WHERE customer = :customer",
        parameters: { amount: 10, customer: 7n },
        expectRows: 1,
        isPart: true,
      },
      {
        kind: "sql",
        statement: "INSERT INTO ledger VALUES (:customer, ':amount is text here')",
        parameters: { customer: 7n },
        expectRows: null,
      },
    ],
  });
});

test.each<[what: string, BranchOperation, RegExp]>([
  ["an unknown name", call("chrage"), /payments has no operation "chrage"; did you mean charge\?/],
  ["a missing argument", call("charge", { customer: 7n }), /payments\.charge: amount: expected number, got nothing/],
  [
    "text for a number",
    call("charge", { customer: "7", amount: 1 }),
    /payments\.charge: customer: expected integer, got a text\.$/,
  ],
  [
    "an unknown argument",
    call("charge", { customer: 7n, amount: 1, currency: "CHF" }),
    /no argument currency; its arguments are customer, amount/,
  ],
  ["a name that all objects have", call("look", { toString: 1n }), /no argument toString; it has none/],
])("%s is refused by its name", (_what, operation, detail) => {
  expect(resolve(defined(CHARGE), operation)).toEqual({
    reason: "STATEMENT_REFUSED",
    detail: expect.stringMatching(detail),
  });
});

test("a statement keeps what the owner says of it: whether its rows are locked, and the words of a refusal", () => {
  const file = "look: { statements: [{ sql: SELECT 1, rows: 1, otherwise: No., forUpdate: true }] }";
  expect(resolve(defined(file), call("look"))).toMatchObject({
    operations: [{ statement: "SELECT 1", expectRows: 1, otherwise: "No.", forUpdate: true }],
  });
});

test("callers' own SQL is refused where the owner says so", () => {
  const own = { kind: "sql", statement: "DELETE FROM checking", parameters: [], expectRows: null } as const;
  expect(resolve(defined(CHARGE), own)).toMatchObject({ operations: [own] });
  expect(resolve(defined(CHARGE, "refused"), own)).toMatchObject({
    detail: "payments takes no SQL from outside. Its operations are charge, look.",
  });
});

test("a function may not have the name of an operation in the file", () => {
  const file = join(directory, "operations.yaml");
  writeFileSync(file, CHARGE);
  const functions = { look: { run: () => undefined } };
  expect(() => new DefinedOperations({ participant: "payments", file, functions, sql: "allowed" })).toThrow(
    /operations\.yaml has look, too/,
  );
});

test.each([
  ["a: {}", /a\.statements: expected a list of statements/],
  ["a: { statements: [] }", /at least one statement/],
  ["a: { statements: [SELECT :x] }", /a statement has :x, which is not a declared argument/],
  ["a: { arguments: { x: integer }, statements: [SELECT 1] }", /no statement has the argument x/],
  ["a: { arguments: { x: date }, statements: [SELECT :x] }", /a\.arguments\.x: expected integer, number, text, blob/],
  ["a: { statements: [SELECT 1], sql: 1 }", /Unrecognized key/i],
  ["a: { statements: [{ sql: SELECT 1, otherwise: No. }] }", /otherwise: expected rows beside it/],
  ["a: {", /operations\.yaml/],
])("the file %s is refused with its mistake", (content, message) => {
  expect(() => defined(content)).toThrow(message);
});

test("a long number of JSON has all its digits as a decimal, and is rounded as a number", () => {
  const operations = defined("pay: { arguments: { a: decimal, b: number }, statements: ['SELECT :a, :b'] }");
  const given = readArguments('{"a":1.000000000000000001,"b":1.000000000000000001}', "--call");
  expect(resolve(operations, { kind: "call", name: "pay", arguments: given })).toMatchObject({
    operations: [{ parameters: { a: { type: "decimal", text: "1.000000000000000001" }, b: 1 } }],
  });
});
