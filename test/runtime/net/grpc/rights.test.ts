/** Calls of callers who may not make them: refused when they begin, and ended when what callers may do changes. */

import type { ServiceError } from "@grpc/grpc-js";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NemconError } from "../../../../runtime/base/errors/index.ts";
import {
  CoordinatorStub,
  fromServiceError,
  joinServices,
  OperatorStub,
  rightsOfMethods,
  services,
  unary,
} from "../../../../runtime/net/grpc/index.ts";
import { serve, type RunningServer } from "../../../../runtime/net/port/index.ts";

const refused = new NemconError("CALLER_REFUSED", "not any more");
let mayWatch = true;
let server: RunningServer;

beforeAll(async () => {
  const operator = { definition: services.operator, implementation: { Resolve: unary(() => ({})) } };
  const watch = { definition: services.coordinator, implementation: { WatchTransactions: () => undefined } };
  const strict = (name: string | null, needed: readonly string[]): void => {
    if (name !== "shop" || needed.includes("operate")) throw refused;
  };
  server = await serve({
    address: "127.0.0.1:0",
    services: joinServices([
      { names: ["c1"], services: [watch, operator] },
      { names: ["p1"], services: [operator], callers: { check: strict } },
    ]),
    authorize: () => {
      if (mayWatch) return "shop";
      throw refused;
    },
  });
});
afterAll(() => server.shutdown(0));

const reasonOf = (error: ServiceError | null): string =>
  error === null ? "done" : (fromServiceError(error).reason ?? error.message);

test.each([
  [
    "submit",
    `Coordinator/Begin Coordinator/Commit Coordinator/Abort Coordinator/Join Coordinator/Leave
     Coordinator/KeepOpen Coordinator/Submit Coordinator/SubmitStream Coordinator/CallStream Coordinator/GetTransaction Messages/ReadMessages Messages/StreamMessages
     Messages/FreeMessages Participant/Execute Participant/Query Participant/AwaitLock`,
  ],
  [
    "read",
    `Coordinator/GetTransaction Coordinator/ListTransactions Coordinator/WatchTransactions Messages/ListTopics
     Messages/ListParked Participant/Query Participant/ListBranches Operator/ListInDoubt Operator/ListMembers Operator/ListAcceptors
     Operator/ListCommitted Console/Describe Console/FindTransactions`,
  ],
  [
    "operate",
    `Operator/ListInDoubt Operator/ListMembers Operator/ListAcceptors Operator/ListCommitted Console/Describe
     Console/FindTransactions Operator/AbortTransaction Operator/Resolve Operator/Forget Operator/Reconfigure Operator/Retire`,
  ],
] as const)("what %s allows", (right, methods) => {
  const allowed = Object.entries(rightsOfMethods).filter(([, needed]) => needed.includes(right));
  expect(allowed.map(([path]) => path.replace("/nemcon.v1.", ""))).toEqual(methods.split(/\s+/));
});

test("each node behind a port has its own say", async () => {
  const resolveAt = async (node: string): Promise<string> => {
    const stub = new OperatorStub(`${node}@${server.address}`);
    const told = await new Promise<string>((resolve) => stub.Resolve({}, (error) => resolve(reasonOf(error))));
    stub.close();
    return told;
  };
  expect([await resolveAt("c1"), await resolveAt("p1")]).toEqual(["done", "CALLER_REFUSED"]);
});

test("an open call ends when its caller loses the right", async () => {
  const stub = new CoordinatorStub(server.address);
  const told: string[] = [];
  const stream = stub.WatchTransactions({});
  const ended = new Promise<void>((resolve) => {
    stream.on("error", (error) => {
      told.push(reasonOf(error as ServiceError));
      resolve();
    });
  });
  // The server has seen all that went before when it answers a later call on the same connection.
  const answered = () => new Promise((resolve) => stub.ListTransactions({}, resolve));
  await answered();
  server.checkCallers();
  await answered();
  expect(told).toEqual([]);
  mayWatch = false;
  server.checkCallers();
  await ended;
  expect(told).toEqual(["CALLER_REFUSED"]);
  stub.close();
});
