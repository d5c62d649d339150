/** An operator is told nothing that a shared journal has not stored yet. */

import { Metadata } from "@grpc/grpc-js";
import { expect, test, vi } from "vitest";
import { World } from "../../../../lab/simulate/world/world.ts";
import { Durability } from "../../../../runtime/engine/turn/durability.ts";
import { silentLog } from "../../../../runtime/base/telemetry/logs/index.ts";
import { consoleCalls, handlersOf, operatorService } from "../../../../runtime/server/operator/index.ts";
import { turns } from "../../../node/enlist/globals.ts";

test.each([
  ["Retire", { participant: "P2", reason: "scrapped" }],
  ["Retire", { participant: "P1", reason: "retired before" }],
  ["Reconfigure", { acceptors: ["a@127.0.0.1:1"], reason: "moved" }],
  ["ListAcceptors", {}],
  ["Describe", {}],
  ["FindTransactions", { transaction: "C.0001.00000001" }],
])("%s of %j is answered when the journal's rows are durable", async (method, request) => {
  const world = new World({});
  world.startAll();
  await world.run(50);
  const { coordinator } = world.coordinator;
  coordinator.retireParticipant("P1", "burnt");
  const journal = { writtenCount: 1, durableCount: 0, onDurable: vi.fn<(listener: () => void) => void>() };
  const operated = {
    node: "C",
    role: "coordinator",
    engine: Object.create(coordinator.engine, { durability: { value: new Durability(journal as never) } }),
    log: silentLog(),
    isConnected: () => false,
    isNeeded: () => false,
    groups: { list: () => [], reconfigure: async () => true },
    retire: coordinator.retireParticipant.bind(coordinator),
  } as never;
  const described = { software: "", isDiskFull: () => false, eventsOf: async () => [] };
  const role = { operated, describe: () => ({}), find: async () => null } as never;
  const handlers = { ...operatorService(operated), ...handlersOf(consoleCalls(operated, described, role)) };

  const errors: unknown[] = [];
  Reflect.get(handlers, method)({ request, metadata: new Metadata() }, (error: unknown) => errors.push(error));
  await world.run(100);
  await turns();
  expect(errors).toEqual([]);
  journal.durableCount = 1;
  journal.onDurable.mock.lastCall?.[0]();
  await turns();
  expect(errors).toEqual([null]);
});
