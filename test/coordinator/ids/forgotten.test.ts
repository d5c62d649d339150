/** A client is told "forgotten" of nothing but outcomes that were dropped. What was never begun is an abort, which may be run again. */

import { expect, test } from "vitest";
import type { Answer, TransactionId } from "../../../protocols/index.ts";
import { Judges } from "../../../lab/simulate/checks/judges.ts";
import type { WorldOptions } from "../../../lab/simulate/setting.ts";
import { World } from "../../../lab/simulate/world/world.ts";

const WORK = { P1: ["add a 1"], P2: ["add b 1"] };
/** The next word on closed ids has arrived everywhere. */
const TOLD_MS = 1_200;

async function started(options: Partial<WorldOptions>): Promise<{ world: World; judges: Judges; answers: Answer[] }> {
  const answers: Answer[] = [];
  const judges = new Judges();
  const world = new World(options, [judges, { answered: (_id, answer) => answers.push(answer) }]);
  judges.watch(world);
  world.startAll();
  await world.run(50);
  return { world, judges, answers };
}

/** The client's next id, and what keeps its block. */
function given(world: World): { id: TransactionId; block: ReturnType<typeof open> } {
  const block = open(world);
  return { id: `${block.prefix}${block.first.toString(36).padStart(8, "0")}`, block };
}

const open = (world: World) => world.coordinator.coordinator.openBlock(16);

for (const [protocol, acceptors] of [
  ["2pc", 0],
  ["2pc", 3],
  ["3pc", 3],
  ["paxos-commit", 3],
] as const) {
  const where = `${protocol} with ${acceptors} acceptors`;

  test(`${where}: an id whose submit never arrived is an abort after a stop in order`, async () => {
    const { world, judges, answers } = await started({ protocol, acceptors });
    const { id } = given(world);
    await world.run(TOLD_MS);
    world.coordinator.coordinator.close();
    world.coordinator.crash("kept");
    world.coordinator.start();
    await world.run(TOLD_MS);
    world.retry(id, WORK);
    world.ask(id);
    await world.run(TOLD_MS);
    expect(answers).toMatchObject([
      { outcome: "aborted", reason: "COORDINATOR_RESTARTED" },
      { outcome: "aborted", reason: "COORDINATOR_RESTARTED" },
    ]);
    expect(judges.violations).toEqual([]);
  });

  test(`${where}: an id of a stream that was cut is an abort, soon after it and long after it`, async () => {
    const { world, judges, answers } = await started({ protocol, acceptors });
    const { id, block } = given(world);
    world.coordinator.coordinator.retire(block);
    world.retry(id, WORK);
    await world.run(3 * TOLD_MS);
    world.retry(id, WORK);
    await world.run(TOLD_MS);
    expect(answers.map(({ outcome }) => outcome)).toEqual(["aborted", "aborted"]);
    expect(judges.violations).toEqual([]);
  });

  test(`${where}: a commit stays one when its id is closed, over a restart too, and is forgotten when it was dropped`, async () => {
    const { world, judges, answers } = await started({
      protocol,
      acceptors,
      retention: { keepMs: 10_000, maxBytes: 1_000, sweepMs: 1_000 },
    });
    const id = world.submit(WORK) ?? "";
    await world.run(2 * TOLD_MS);
    world.ask(id);
    world.coordinator.coordinator.close();
    world.coordinator.crash("kept");
    world.coordinator.start();
    await world.run(TOLD_MS);
    world.retry(id, WORK);
    await world.run(TOLD_MS);
    const before = answers.length;
    // Their rows move the first one into the archive, where age counts.
    for (let count = 0; count < 20; count += 1) {
      world.submit({ P1: [`add c${count} 1`], P2: [`add d${count} 1`] });
      await world.run(TOLD_MS);
    }
    answers.length = before;
    world.retry(id, WORK);
    await world.run(TOLD_MS);
    expect(answers.map(({ outcome }) => outcome)).toEqual(["committed", "committed", "forgotten"]);
    expect(judges.violations).toEqual([]);
  });
}

test("the commit of a transaction without work is one after a kill as well, though no acceptor has heard of it", async () => {
  const { world, answers } = await started({ protocol: "paxos-commit", acceptors: 3 });
  const id = world.interact({});
  await world.run(10);
  world.coordinator.crash("lost");
  world.coordinator.start();
  await world.run(TOLD_MS);
  world.ask(id ?? "");
  await world.run(TOLD_MS);
  expect(answers.map(({ outcome }) => outcome)).toEqual(["committed", "committed"]);
});
