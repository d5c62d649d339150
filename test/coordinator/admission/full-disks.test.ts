/** What would need a full disk is refused before it begins, by the name of that disk's node, and nothing else is. */

import { expect, test } from "vitest";
import { FullDisks } from "../../../coordinator/admission/full-disks.ts";
import type { Shortage } from "../../../runtime/engine/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { World } from "../../../lab/simulate/world/world.ts";
import { bytes } from "../../../lab/simulate/world/work.ts";

const MIB = 1024 * 1024;
const shortage: Shortage = { freeBytes: MIB / 2, wantedBytes: 2 * MIB };
const group = { version: 1, acceptors: ["A1", "A2", "A3"] };

function fullDisks() {
  const world = { nowMs: 0, own: null as Shortage | null, down: "" };
  const disks = new FullDisks({
    self: "C",
    own: () => world.own,
    clock: { nowMs: () => world.nowMs },
    isUp: (node) => node !== world.down,
    nameOf: (node) => `service of ${node}`,
  });
  /** The node whose disk is named; null: the transaction may begin. */
  const refusedFor = (participants: readonly string[], acceptors: typeof group | null = null): string | null => {
    try {
      disks.check(participants, () => acceptors);
      return null;
    } catch (thrown) {
      if (!NemconError.is(thrown) || thrown.reason !== "DISK_FULL") throw thrown;
      return (
        /^The disk of service of (\w+) is full: 0.5 MiB are free, and new transactions need 2 MiB\./.exec(
          thrown.message,
        )?.[1] ?? thrown.message
      );
    }
  };
  return { world, disks, refusedFor };
}

test("a participant's full disk refuses its own transactions, until it has space or is silent", () => {
  const { world, disks, refusedFor } = fullDisks();
  disks.report("P1", shortage);
  expect([refusedFor(["P2", "P1"]), refusedFor(["P2"])]).toEqual(["P1", null]);
  disks.report("P1", null);
  expect(refusedFor(["P1"])).toBeNull();
  disks.report("P1", shortage);
  world.nowMs = 2_999;
  expect(refusedFor(["P1"])).toBe("P1");
  world.nowMs = 3_000;
  expect(refusedFor(["P1"])).toBeNull();
});

test("the coordinator's own full disk refuses all", () => {
  const { world, refusedFor } = fullDisks();
  world.own = shortage;
  expect(refusedFor([])).toBe("C");
});

test("a full acceptor is done without while others are a quorum", () => {
  const { world, disks, refusedFor } = fullDisks();
  disks.report("A1", shortage);
  expect([disks.isFull("A1"), refusedFor(["P1"], group)]).toEqual([true, null]);
  world.down = "A2";
  expect([refusedFor(["P1"], group), refusedFor(["P1"])]).toEqual(["A1", null]);
  world.down = "";
  disks.report("A3", shortage);
  expect(refusedFor(["P1"], group)).toBe("A1");
});

test("votes go to acceptors with space", async () => {
  const world = new World({ protocol: "paxos-commit", acceptors: 3 });
  const asked = new Set<string>();
  world.network.rule = ({ to, envelope }) => {
    if (envelope?.body.kind === "phase-2a") asked.add(to);
    return [5];
  };
  world.startAll();
  await world.run(50);
  world.coordinator.coordinator.onDiskSpace("A1", shortage);
  world.submit({ P1: ["add x 1"], P2: ["add y 1"] });
  await world.run(200);
  expect([...asked].toSorted()).toEqual(["A2", "A3"]);
});

test("a coordinator with a full disk begins nothing, and answers for what it has begun", async () => {
  const world = new World({});
  world.startAll();
  await world.run(50);
  const { coordinator, disk } = world.coordinator;
  const open = coordinator.interactive.begin("").id;
  const answers: string[] = [];
  const submit = (id: string | null) =>
    coordinator.submits.submit(
      {
        id,
        protocol: "",
        timeoutMs: 0,
        patienceMs: 1_000,
        branches: [{ participant: "P1", work: () => bytes("add x 1") }],
      },
      ({ outcome }) => answers.push(outcome),
    );
  const known = submit(null);
  await world.run(200);
  disk.shortage = shortage;
  expect(() => submit(null)).toThrow("The disk of C is full");
  expect(() => coordinator.interactive.begin("")).toThrow("The disk of C is full");
  await expect(coordinator.interactive.execute(open, "P1", bytes("add x 1"), 0)).rejects.toThrow(
    "The disk of C is full",
  );
  submit(known);
  await world.run(200);
  expect(answers).toEqual(["committed", "committed"]);
  disk.shortage = null;
  submit(null);
  await world.run(200);
  expect(answers).toHaveLength(3);
});
