/** Ids that name no group of acceptors and are decided by one: clients and journals of release 55c67ae have them. */

import { beforeEach, expect, test } from "vitest";
import { Groups, type AcceptorAddress } from "../../../coordinator/cluster/groups.ts";
import { Judges } from "../../../lab/simulate/checks/judges.ts";
import { World } from "../../../lab/simulate/world/world.ts";
import { transactionId, type Answer, type TransactionId } from "../../../protocols/index.ts";
import type { GroupEntry } from "../../../runtime/engine/index.ts";

const WORK = { P1: ["add a 1"], P2: ["add b 1"] };
/** Participants are asked every second, and then the next watermark has to arrive. */
const CLOSED_MS = 3_200;

let world: World;
let judges: Judges;
let answers: Map<TransactionId, Answer["outcome"]>;

beforeEach(async () => {
  answers = new Map();
  judges = new Judges();
  world = new World({ protocol: "paxos-commit", acceptors: 3 }, [
    judges,
    { answered: (id, { outcome }) => answers.set(id, outcome) },
  ]);
  judges.watch(world);
  world.startAll();
  await world.run(50);
});

function unnamedId(): TransactionId {
  const { prefix, first } = world.coordinator.coordinator.openBlock(1);
  return prefix + first.toString(36).padStart(8, "0");
}

async function askAfterCrash(id: TransactionId, afterMs: number) {
  world.coordinator.crash("lost");
  world.coordinator.start();
  await world.run(afterMs);
  answers.clear();
  world.ask(id);
  await world.run(CLOSED_MS);
  return answers.get(id);
}

test.each([20, CLOSED_MS])(
  "a client is told the truth %i ms after a crash at any moment of the transaction",
  async (afterMs) => {
    const told = new Set<unknown>();
    for (let crashMs = 0; crashMs < 30; crashMs += 1) {
      const id = unnamedId();
      world.submit(WORK, 0, id);
      if (crashMs === 0) for (const { name } of world.participants) world.cut("C", name, true);
      await world.run(crashMs);
      const before = answers.get(id);
      world.coordinator.crash("lost");
      world.healLinks();
      world.coordinator.start();
      const after = await askAfterCrash(id, afterMs);
      expect(after, `${crashMs} ms`).toBe(before ?? after);
      told.add(after);
    }
    expect(told).toEqual(new Set(["committed", "aborted"]));
    expect(judges.violations).toEqual([]);
  },
);

test("a commit that only a replaced participant knew is forgotten, not aborted", async () => {
  const id = unnamedId();
  world.submit({ P2: ["add b 1"] }, 0, id);
  await world.run(60);
  expect(answers.get(id)).toBe("committed");
  world.host("P2").lose();
  world.coordinator.crash("lost");
  world.coordinator.start();
  const replaced = { kind: "service", service: "P2", node: "P3", sinceMs: 1, retired: ["P2"], reason: "" } as const;
  world.coordinator.engine.cluster.noteService(replaced);
  await world.run(CLOSED_MS);
  expect(await askAfterCrash(id, CLOSED_MS)).toBe("forgotten");
});

test("such an id has the group that was in force for it, in its own incarnation and at its own coordinator only", () => {
  const noted: GroupEntry[] = [];
  const allGroups = () => [...new Map(noted.map((entry) => [entry.version, entry])).values()];
  const groups = new Groups({ allGroups, noteGroup: (entry) => void noted.push(entry) }, () => 0);
  const at = (port: number, ...names: string[]): AcceptorAddress[] =>
    names.map((node) => ({ node, address: `${node}:${port}` }));
  const versionOf = (...parts: Parameters<typeof transactionId>) => groups.of(transactionId(...parts))?.version;
  groups.use(at(1, "A1"), transactionId("C", 1, 1));
  expect(versionOf("C", 1, 5)).toBeUndefined();
  for (const sequence of [5, 6]) groups.allowUnnamed(transactionId("C", 1, sequence));
  expect(noted, "written once").toHaveLength(2);
  groups.use(at(2, "A1"), transactionId("C", 1, 8));
  expect([versionOf("C", 1, 5), versionOf("C", 2, 1), versionOf("B", 1, 5), versionOf("C2", 1, 5)]).toEqual([
    1,
    undefined,
    undefined,
    undefined,
  ]);
  groups.use(at(1, "A2"), transactionId("C", 1, 10));
  expect([versionOf("C", 1, 9), versionOf("C", 1, 10)]).toEqual([1, undefined]);
  groups.allowUnnamed(transactionId("C", 1, 10));
  expect([versionOf("C", 1, 9), versionOf("C", 1, 10)]).toEqual([1, 2]);
});
