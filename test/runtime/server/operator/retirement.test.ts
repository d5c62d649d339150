/** What `nemcon operator retire` refuses, and what it lists, where a restored copy served as the participant. */

import { beforeEach, expect, test } from "vitest";
import { World } from "../../../../lab/simulate/world/world.ts";
import { silentLog } from "../../../../runtime/base/telemetry/logs/index.ts";
import { retire } from "../../../../runtime/server/operator/retirement.ts";

let world: World;
beforeEach(async () => {
  world = new World({});
  world.startAll();
  await world.run(50);
});

/** The copy P1-2 is taken into service in place of P1. */
function replaceP1(): void {
  const starts = [{ incarnation: 1, boot: 7, sequence: 0 }];
  const hello = { node: "P1-2", role: "participant", log: "log of P1-2", sequence: 0, starts } as const;
  const admitted = world.coordinator.coordinator.admit({ ...hello, succession: { service: "P1", sinceMs: 5 } });
  expect(admitted.ok).toBe(true);
}

function retireP1(isConnected: (node: string) => boolean): ReturnType<typeof retire> {
  const { coordinator } = world.coordinator;
  const operated = {
    node: "C",
    role: "coordinator",
    engine: coordinator.engine,
    log: silentLog(),
    isConnected,
    missing: () => "",
    retire: (participant: string, reason: string) => coordinator.retireParticipant(participant, reason),
  } as const;
  return retire(operated, { participant: "P1", reason: "scrapped", preview: false, knownElsewhere: false });
}

test("a copy that is linked is not retired by the name that clients use", async () => {
  replaceP1();
  await expect(retireP1((node) => node === "P1-2")).rejects.toMatchObject({ reason: "PARTICIPANT_LINKED" });
  expect(world.coordinator.coordinator.engine.services.retirementOf("P1")).toBeUndefined();
});

test("a committed transaction is listed that was lost with the node before the copy", async () => {
  const { rule } = world.network;
  world.network.rule = (sending) =>
    sending.to === "P1" && sending.envelope?.body.kind === "decision" ? [] : rule(sending);
  const id = world.submit({ P1: ["add x -5"], P2: ["add y 5"] });
  await world.run(100);
  world.participant("P1").lose();
  replaceP1();
  await world.run(10_000);
  const retiring = retireP1(() => false);
  await world.run(100);
  expect(await retiring).toMatchObject({ reason: "scrapped", transactions: [{ transaction: id, state: "heuristic" }] });
});
