/** An operation is the same in each form in which it travels: packed, as protobuf and as JSON. */

import { expect, test } from "vitest";
import { operationsFromProto, operationToProto } from "../../../runtime/api/grpc/index.ts";
import { services } from "../../../runtime/net/grpc/index.ts";
import { packWork, unpackWork, type BranchOperation } from "../../../runtime/base/values/index.ts";
import { readTransaction } from "../../../runtime/api/document/index.ts";

const lane = { topic: "orders", consumer: "shipping", lane: 1, lanes: 3 };
const parked = { topic: "orders", consumer: "shipping", position: 13, state: "failed", reason: "no address" } as const;
const operations: readonly (readonly [BranchOperation, json: object])[] = [
  [
    { kind: "sql", statement: "SELECT ?", parameters: [1n, null], expectRows: 1, forUpdate: true },
    { sql: "SELECT ?", parameters: [1, null], expect: { rows: 1 }, forUpdate: true },
  ],
  [
    { kind: "message", topic: "orders", key: "4711", body: '{"order":4711}', delayMs: 5 },
    { message: { topic: "orders", key: "4711", body: { order: 4711 }, delayMs: 5 } },
  ],
  [{ kind: "take", ...lane, after: 12, through: 17 }, { take: { ...lane, after: 12, through: 17 } }],
  [
    { kind: "fail", ...lane, after: 12, position: 13, reason: "no address", attempts: 10 },
    { fail: { ...lane, after: 12, position: 13, reason: "no address", attempts: 10 } },
  ],
  [{ kind: "parked", ...parked }, { parked }],
  [{ kind: "forget", topic: "orders", consumer: "shipping" }, { forget: { topic: "orders", consumer: "shipping" } }],
  [
    { kind: "lease", lock: "nightly", holder: "host 1", keepMs: 10_000, token: 7 },
    { lease: { lock: "nightly", holder: "host 1", keepMs: 10_000, token: 7 } },
  ],
  [{ kind: "fence", lock: "nightly", at: "shop", token: 7 }, { fence: { lock: "nightly", at: "shop", token: 7 } }],
];

test.each(operations.map(([operation, json]) => [operation.kind, operation, json] as const))(
  "%s",
  (_kind, operation, json) => {
    expect(unpackWork(packWork([operation])).operations).toEqual([operation]);
    const document = { branches: [{ participant: "shop", operations: [json] }] };
    expect(readTransaction(JSON.stringify(document), "document").branches[0]?.operations).toEqual([operation]);
    const { requestSerialize, requestDeserialize } = services.participant.Execute;
    const read = requestDeserialize(requestSerialize({ operations: [operationToProto(operation)] }));
    const said = "forUpdate" in operation ? { isLockOptional: false } : {};
    expect(operationsFromProto(read.operations, "shop")).toEqual([{ ...operation, ...said }]);
  },
);
