/** A transaction comes out of JSON as it was put in, and what JSON can't hold is refused with its place. */

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import type { ParameterValue, SqlOperation, SqlValue } from "../../../runtime/base/values/index.ts";
import {
  readParameters,
  readTransaction,
  transactionSchema,
  type TransactionDocument,
} from "../../../runtime/api/document/index.ts";
import { valueToJson } from "../../../runtime/api/index.ts";
import { schemaFile } from "../../support/schema-file.ts";

const text = fc.string({ unit: "grapheme" });
const value: fc.Arbitrary<SqlValue> = fc.oneof(
  fc.constant(null),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  fc.double(),
  text,
  fc.uint8Array({ maxLength: 40 }),
);
const name = fc.stringMatching(/^[a-z_][a-z0-9_]{0,8}$/);
const plain = { noNullPrototype: true } as const;
interface Given extends TransactionDocument {
  readonly branches: readonly { readonly participant: string; readonly operations: readonly SqlOperation[] }[];
}

const document: fc.Arbitrary<Given> = fc.record(
  {
    key: fc.oneof(fc.constant(""), text),
    protocol: fc.option(name),
    timeoutMs: fc.option(fc.nat()),
    branches: fc.array(
      fc.record(
        {
          participant: name,
          operations: fc.array(
            fc
              .record(
                {
                  kind: fc.constant("sql" as const),
                  statement: fc.string({ unit: "grapheme", minLength: 1 }),
                  parameters: fc.oneof(fc.array(value), fc.dictionary(name, value, plain)),
                  expectRows: fc.option(fc.maxSafeNat()),
                },
                plain,
              )
              .chain((operation) => fc.constantFrom(operation, { ...operation, forUpdate: true })),
            { minLength: 1 },
          ),
        },
        plain,
      ),
      { minLength: 1 },
    ),
  },
  plain,
);

function parametersToJson(parameters: SqlOperation["parameters"]): unknown {
  if (Array.isArray(parameters)) return (parameters as readonly SqlValue[]).map(valueToJson);
  const named = Object.entries(parameters as Readonly<Record<string, SqlValue>>);
  return Object.fromEntries(named.map(([key, each]) => [key, valueToJson(each)]));
}

function toJson({ key, protocol, timeoutMs, branches }: Given): string {
  return JSON.stringify({
    key: key === "" ? undefined : key,
    protocol: protocol ?? undefined,
    timeoutMs: timeoutMs ?? undefined,
    branches: branches.map(({ participant, operations }) => ({
      participant,
      operations: operations.map(({ statement, parameters, expectRows, forUpdate }) => ({
        sql: statement,
        parameters: parametersToJson(parameters),
        expect: expectRows === null ? undefined : { rows: expectRows },
        forUpdate,
      })),
    })),
  });
}

test("every transaction comes back as it was", async () => {
  await fc.assert(
    fc.property(document, (given) => {
      expect(readTransaction(toJson(given), "document")).toStrictEqual(given);
    }),
  );
});

describe("a value", () => {
  test.each<[json: string, value: ParameterValue]>([
    ["1", 1n],
    ["-9007199254740993", -9007199254740993n],
    ["9223372036854775807", 2n ** 63n - 1n],
    ['{"integer":"-9223372036854775808"}', -(2n ** 63n)],
    ["0.5", 0.5],
    ["1e300", 1e300],
    ['{"real":1}', 1],
    ['{"real":100000000000000000000}', 1e20],
    ['{"real":"-Infinity"}', -Infinity],
    ['"1"', "1"],
    ['{"blob":"AP8="}', new Uint8Array([0, 255])],
    ["null", null],
    ["false", false],
    [
      '[1,{"json":{"a":9007199254740993}}]',
      { type: "array", items: [1n, { type: "json", text: '{"a":9007199254740993}' }] },
    ],
    ['{"json":null}', { type: "json", text: "null" }],
  ])("%s is read whole", (json, expected) => {
    expect(readParameters(`[${json}]`, "value")).toStrictEqual([expected]);
  });

  test.each<[json: string, why: RegExp]>([
    ['{"timestamp":"yesterday"}', /expected a timestamp/],
    ['{"decimal":1.5}', /write the decimal as text/],
    ["[[[[[[[1]]]]]]]", /nested 6 deep at most/],
    ["1e400", /too large for a number/],
    ['{"__proto__":1}', /can't be a key/],
    ["9223372036854775808", /expected an integer that fits into 64 bits/],
    ['{"integer":"9223372036854775808"}', /expected an integer that fits into 64 bits/],
    ['{"integer":"1.5"}', /expected a whole number/],
    ['{"integer":1}', /write the integer as text/],
    ['{"blob":"AP8"}', /expected base64/],
    ['{"blob":"A*=="}', /expected base64/],
    ['{"real":"big"}', /expected a number, Infinity/],
    ['{"real":1,"integer":"1"}', /expected null, true, false, text/],
    ["{}", /expected null, true, false, text/],
    ['{"intger":"1"}', /value\[0\]\.intger: unknown key; did you mean integer\?/],
    ['"\\ud800"', /surrogate/],
  ])("%s is refused", (json, why) => {
    expect(() => readParameters(`[${json}]`, "value")).toThrow(why);
  });
});

describe("a document is refused with its place:", () => {
  test.each<[json: string, why: RegExp]>([
    ["[]", /the document: expected an object with key, keyAt, protocol, timeoutMs, answerWhen, branches/],
    ['{"branch":[]}', /branch: unknown key; did you mean branches\?/],
    ["{}", /branches: expected a list of branches, got nothing/],
    ['{"branches":[{"participant":"a"}]}', /branches\[0\]\.operations: expected a list of operations/],
    ['{"branches":[{"participant":"","operations":[]}]}', /branches\[0\]\.participant: expected text/],
    [
      '{"branches":[{"participant":"a","operations":[{"sq":""}]}]}',
      /branches\[0\]\.operations\[0\]\.sq: unknown key; did you mean sql\?/,
    ],
    [
      '{"branches":[{"participant":"a","operations":[{"sql":"x","parameters":[{"a":1}]}]}]}',
      /operations\[0\]\.parameters\[0\]\.a: unknown key; there is .*json/,
    ],
    [
      '{"branches":[{"participant":"a","operations":[{"sql":"x","parameters":{"n":{}}}]}]}',
      /operations\[0\]\.parameters\.n: expected null, true/,
    ],
    [
      '{"branches":[{"participant":"a","operations":[{"sql":"x","expect":{"rows":-1}}]}]}',
      /expect\.rows: expected a whole number/,
    ],
    [
      '{"branches":[{"participant":"a","operations":[{"message":{"topic":"t"}}]}]}',
      /operations\[0\]\.message\.body: a message needs a body/,
    ],
    [
      '{"branches":[{"participant":"a","operations":[{"fence":{"lock":"l","token":1},"forUpdate":true}]}]}',
      /operations\[0\]: fence has no forUpdate$/,
    ],
    [
      '{"branches":[{"participant":"a","operations":[{"call":"c","expect":{"rows":1}}]}]}',
      /operations\[0\]: call has no expect, only arguments$/,
    ],
    [
      '{"branches":[{"participant":"a","operations":[{"sql":"x","arguments":{"a":1}}]}]}',
      /operations\[0\]: sql has no arguments, only parameters, expect, forUpdate$/,
    ],
    [
      '{"branches":[{"participant":"a","operations":[{"expect":{"rows":1}}]}]}',
      /operations\[0\]: expected one of sql, call, message, take, fail, parked, forget, lease, fence/,
    ],
    ['{"timeoutMs":1.5,"branches":[]}', /timeoutMs: expected a whole number/],
    ["{", /the document: line 1, column 2: expected a comma or \}/],
    [" ", /the document: it is empty/],
    ['{"branches":[\n{},]}', /the document: line 2, column 4: expected a value; is there a comma too many/],
    ['{"branches":[],}', /line 1, column 16: expected a key in double quotes/],
    ["{branches:[]}", /line 1, column 2: /],
    ["[".repeat(101), /the document: the JSON is nested more than 100 deep$/],
    ['{"branches":[]} {}', /line 1, column 17: expected nothing more/],
    // What is left of two operations where the braces between them are forgotten.
    [
      '{"branches":[{"participant":"a","operations":[{"sql":"x",\n"sql":"y"}]}]}',
      /line 2, column 1: the key "sql" is there twice/,
    ],
    ['{"key":"\\\\","protocol":"\\":","k\\u0065y":"b"}', /line 1, column 30: the key "key" is there twice/],
    ['{"branches":[{"__proto__":{}}]}', /line 1, column 15: this name can't be a key/],
    ['{"branches":[{"participant":"a","operations":["DELETE FROM cart"]}]}', /expected an operation, like \{"sql"/],
    ['{"branches":[{"participant":"a","operations":[{"sql":"x","expect":1}]}]}', /like \{"rows":1\}, got 1/],
    ['{"branches":[{"participant":"a","operations":[{"send":{}}]}]}', /send: unknown key; did you mean message/],
    [
      '{"branches":[{"participant":"a","operations":[{"sql":"x","message":{"topic":"t","body":1}}]}]}',
      /sql and message are operations of their own/,
    ],
    ['{"timeout":1,"branches":[]}', /timeout: unknown key; did you mean timeoutMs/],
  ])("%s", (json, why) => {
    expect(() => readTransaction(json, "the document")).toThrow(why);
    expect(() => readTransaction(json, "the document")).toThrow(NemconError);
  });
});

test("what an operation leaves out has its default, and a message keeps its digits", () => {
  const message = '{"message":{"topic":"orders","body":{"id":9007199254740993}}}';
  const take = '{"take":{"topic":"orders","consumer":"shipping","after":12,"through":17}}';
  const { branches } = readTransaction(`{"branches":[{"participant":"a","operations":[${message},${take}]}]}`, "");
  expect(branches[0]?.operations).toEqual([
    { kind: "message", topic: "orders", key: "", body: '{"id":9007199254740993}', delayMs: 0 },
    { kind: "take", topic: "orders", consumer: "shipping", lane: 0, lanes: 1, after: 12, through: 17 },
  ]);
});

test("a document may begin with a byte order mark, and name its schema", () => {
  const branches = '[{"participant":"a","operations":[{"sql":"SELECT 1"}]}]';
  const read = readTransaction(`\uFEFF{"$schema":"transaction.schema.json","branches":${branches}}`, "document");
  expect(read.branches).toHaveLength(1);
});

test("a named parameter may be named as a property that every object has", () => {
  expect(readParameters('{"constructor":2}', "parameters")).toEqual({ constructor: 2n });
});

test("docs/schema/transaction.schema.json is current", async () => {
  const file = new URL("../../../docs/schema/transaction.schema.json", import.meta.url);
  await expect(schemaFile(transactionSchema())).toMatchFileSnapshot(file.pathname);
});

test("a mistake in a list of values is named with its whole place", () => {
  expect(() => readParameters('[[[1],[2,3,{"blob":"AP8"}]]]', "value")).toThrow("value[0][1][2].blob: expected base64");
});
