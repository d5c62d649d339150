/**
 * Converts transactions to messages of the public API, and creates a stub with the same channel options as the
 * library's.
 */

import type { SqlStatement } from "../../../client/index.ts";
import { channelOptions, CoordinatorStub } from "../../../runtime/grpc/index.ts";
import type { SqlOperation } from "../../../runtime/values/index.ts";
import { operationToProto } from "../../../service/grpc/index.ts";
import type { JobBranch } from "../../index.ts";

/** The same options as in the client library. */
export const clientOptions = {
  ...channelOptions,
  "grpc-node.flow_control_window": 1024 * 1024,
} as const;

export function coordinatorStub(address: string): InstanceType<typeof CoordinatorStub> {
  return new CoordinatorStub(address, undefined, clientOptions);
}

export function branchMessages(branches: readonly JobBranch[]) {
  return branches.map(({ participant, operations }) => ({
    participant,
    operations: operations.map((operation) => operationToProto(houseOperation(operation))),
  }));
}

/** Only for parameters that are numbers or texts. */
export function houseOperation({ sql, parameters = [], expect }: SqlStatement): SqlOperation {
  const values = (parameters as readonly (number | string)[]).map((value) =>
    typeof value === "number" ? BigInt(value) : value,
  );
  return { kind: "sql", statement: sql, parameters: values, expectRows: expect?.rows ?? null };
}
