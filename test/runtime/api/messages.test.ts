/** An outcome is the same after it has been a gRPC message, or packed, and has one form as JSON. */

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { z } from "zod";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { services } from "../../../runtime/net/grpc/index.ts";
import { UnreadableBytes } from "../../../runtime/base/packing/index.ts";
import { packResults, packWork } from "../../../runtime/base/values/index.ts";
import {
  outcomeFrom,
  outcomeMessage,
  packAnswers,
  packSubmits,
  unpackAnswers,
  unpackSubmits,
  type TaggedSubmit,
} from "../../../runtime/api/grpc/index.ts";
import { answerSchemas } from "../../../runtime/api/http/answers.ts";
import { aborted, outcomeToJson, unknown, withResults, type TransactionOutcome } from "../../../runtime/api/index.ts";

const id = "c.0001.00000001";
const read = { rowsAffected: 1, columns: ["balance"], rows: [[2n ** 60n]] };

const outcomes: readonly (readonly [TransactionOutcome, json: unknown])[] = [
  [
    { kind: "committed", transaction: id, heuristic: false, results: { "bank-a": [read] } },
    {
      transaction: id,
      outcome: "committed",
      branches: [
        {
          participant: "bank-a",
          results: [{ rowsAffected: 1, columns: ["balance"], rows: [[{ integer: "1152921504606846976" }]] }],
        },
      ],
    },
  ],
  [
    { kind: "committed", transaction: id, heuristic: true, results: {}, detail: "the results were left out" },
    { transaction: id, outcome: "committed", heuristic: true, detail: "the results were left out" },
  ],
  [
    aborted(id, "CONSTRAINT", "CHECK constraint failed", "bank-a"),
    {
      transaction: id,
      outcome: "aborted",
      reason: "CONSTRAINT",
      detail: "CHECK constraint failed",
      participant: "bank-a",
      retryable: false,
    },
  ],
  [aborted(id, "TIMEOUT", ""), { transaction: id, outcome: "aborted", reason: "TIMEOUT", retryable: true }],
  [unknown(id, "not decided yet"), { transaction: id, outcome: "unknown", detail: "not decided yet" }],
  [
    { kind: "forgotten", transaction: id },
    { transaction: id, outcome: "forgotten" },
  ],
];

/** As the other side of a connection reads it. */
function sent(message: ReturnType<typeof outcomeMessage>): TransactionOutcome {
  const { responseSerialize, responseDeserialize } = services.coordinator.Commit;
  const { outcome } = responseDeserialize(responseSerialize({ outcome: message }));
  return outcome === null ? expect.unreachable() : outcomeFrom(outcome);
}

test.each(outcomes)("$kind", (outcome, json) => {
  expect(sent(outcomeMessage(outcome))).toEqual(outcome);
  expect(outcomeToJson(outcome)).toEqual(json);
});

test("the description of the HTTP API allows each outcome's JSON, also where it has no transaction", () => {
  // Values are described with the requests.
  const $defs = { ...answerSchemas((name) => `#/$defs/${name}`), value: {} };
  const described = z.fromJSONSchema({ $ref: "#/$defs/outcome", $defs });
  for (const outcome of [...outcomes.map(([each]) => each), unknown(null, "not decided yet")])
    expect(described.safeParse(outcomeToJson(outcome)).error).toBeUndefined();
});

test.each(outcomes)("packed: $kind", (outcome) => {
  const tagged = [1, 2 ** 32 - 1].map((tag) => ({ tag, answer: withResults(outcome, packResults) }));
  expect(unpackAnswers(packAnswers(tagged))).toEqual(tagged.map(({ tag }) => ({ tag, answer: outcome })));
});

test("packed: a refusal keeps its reason and its time, and results that can't be read are left out", () => {
  const refusal = new NemconError("OVERLOADED", "Too much to do.", { retryAfterMs: 20 });
  const committed = { kind: "committed", transaction: id, heuristic: false } as const;
  const unreadable = { ...committed, results: { "bank-a": new Uint8Array([255]) } };
  const answers = [refusal, new NemconError("INVALID_REQUEST", "No branches."), unreadable];
  const read = unpackAnswers(packAnswers(answers.map((answer, tag) => ({ tag, answer })))).map(({ answer }) => answer);
  expect(read).toEqual([...answers.slice(0, 2), { ...committed, results: { "bank-a": [] } }]);
  expect(read[0]).toMatchObject({ reason: "OVERLOADED", retryAfterMs: 20 });
  expect(read[1]).toMatchObject({ reason: "INVALID_REQUEST", retryAfterMs: null });
});

test("the results of a commit are in the order of the branches, and those of other participants follow", () => {
  const results = { "bank-c": 3, "bank-b": 2, "bank-a": 1 };
  const outcome = { kind: "committed", transaction: id, heuristic: false, results } as const;
  const branches = ["bank-a", "bank-d", "bank-b"].map((participant) => ({ participant }));
  const told = withResults(outcome, (result) => result * 10, branches);
  if (told.kind !== "committed") expect.unreachable();
  expect(Object.entries(told.results)).toEqual([
    ["bank-a", 10],
    ["bank-b", 20],
    ["bank-c", 30],
  ]);
});

test("packed submits are read as they were written", () => {
  const work = packWork([{ kind: "sql", statement: "SELECT 1", parameters: [], expectRows: null }]);
  const request = { transaction: null, protocol: "", timeoutMs: 0, ageMs: 0, key: "", branches: [] };
  const submits: TaggedSubmit[] = [
    { tag: 1, request },
    {
      tag: 2 ** 32 - 1,
      traceContext: { traceparent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00", tracestate: "rojo=1" },
      request: { ...request, transaction: id, protocol: "2pc", timeoutMs: 5_000, ageMs: 7, key: "order 7" },
    },
    ...[id, `${id}-abcdefgh`, "no id"].map((transaction) => ({
      tag: 1,
      request: {
        ...request,
        transaction,
        branches: ["bank-a", "bank-b"].map((participant) => ({ participant, operations: work })),
      },
    })),
  ];
  const bytes = packSubmits(submits);
  expect(unpackSubmits(bytes)).toEqual(submits);
  expect(() => unpackSubmits(bytes.subarray(0, -1))).toThrow(UnreadableBytes);
});

test("participants' names that no node can have do not stay in memory", () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const heapBytes = (): number => {
    collect();
    return process.memoryUsage().heapUsed;
  };
  const request = { transaction: null, protocol: "", timeoutMs: 0, ageMs: 0, key: "" };
  const nameBytes = 1024 * 1024;
  const before = heapBytes();
  for (let tag = 1; tag <= 20; tag += 1) {
    const participant = String(tag).padEnd(nameBytes, "x");
    unpackSubmits(
      packSubmits([{ tag, request: { ...request, branches: [{ participant, operations: new Uint8Array(0) }] } }]),
    );
  }
  expect(heapBytes() - before).toBeLessThan(5 * nameBytes);
});
