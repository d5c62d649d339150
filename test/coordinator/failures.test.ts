/** What ends a wait is an event: a link that goes down, or comes up. By the clock of a simulated cluster, so that milliseconds count. */

import { describe, expect, test } from "vitest";
import { protocols, type Answer, type ProtocolName } from "../../protocols/index.ts";
import { C, type SimulatedWork } from "../../lab/simulate/setting.ts";
import { bytes } from "../../lab/simulate/world/work.ts";
import { World } from "../../lab/simulate/world/world.ts";
import { DOWN_AFTER_MS } from "../../coordinator/cluster/down-nodes.ts";
import { UNLINKED_MS } from "../../participant/participant.ts";

/** A few messages there and back, and the flush of an acceptor that has not all votes. */
const SOON_MS = 150;
const LONG_MS = 30_000;
const transfer: SimulatedWork = { P1: ["add x -5"], P2: ["add y 5"] };
const unreachable = {
  outcome: "aborted",
  reason: "PARTICIPANT_UNREACHABLE",
  detail: "no link to P2",
  participant: "P2",
};

async function open(protocol: ProtocolName, lost: (kind: string, to: string) => boolean = () => false): Promise<World> {
  const world = new World({ protocol, participants: 3, acceptors: protocol.startsWith("paxos") ? 3 : 0 });
  world.network.rule = ({ to, envelope }) => (lost(envelope?.body.kind ?? "", to) ? [] : [5]);
  world.startAll();
  await world.run(50);
  return world;
}

function submit(world: World, work: SimulatedWork = transfer, timeoutMs = LONG_MS): Answer[] {
  const answers: Answer[] = [];
  const branches = Object.entries(work).map(([participant, items]) => ({
    participant,
    work: () => bytes(items.join("; ")),
  }));
  const request = { id: null, protocol: "", timeoutMs, patienceMs: timeoutMs, branches };
  world.coordinator.coordinator.submits.submit(request, (answer) => answers.push(answer));
  return answers;
}

describe.each(["2pc", "2pc-presumed-nothing", "3pc", "paxos-commit"] satisfies ProtocolName[])("%s", (protocol) => {
  test("a participant that is down ends what needs it a moment later, and from then on at once", async () => {
    const world = await open(protocol);
    world.host("P2").crash("lost");
    const [underway, alone] = [submit(world), submit(world, { P2: ["add y 5"] })];
    await world.run(DOWN_AFTER_MS + SOON_MS);
    expect([underway, alone]).toMatchObject([[unreachable], [unreachable]]);
    // More than may be under way at once, and nobody else is asked for anything.
    const later = Array.from({ length: 1_500 }, () => submit(world));
    await world.run(1);
    for (const answers of later) expect(answers).toMatchObject([unreachable]);
    const others = submit(world, { P1: ["add x -5"], P3: ["add z 5"] });
    await world.run(SOON_MS);
    expect(others).toMatchObject([{ outcome: "committed" }]);
  });

  test("a participant that is back within a moment ends nothing", async () => {
    const world = await open(protocol);
    world.host("P2").crash("lost");
    const answers = submit(world);
    await world.run(DOWN_AFTER_MS / 2);
    world.host("P2").start();
    await world.run(2 * DOWN_AFTER_MS);
    expect(answers).toMatchObject([{ outcome: "committed" }]);
    const later = submit(world);
    await world.run(SOON_MS);
    expect(later).toMatchObject([{ outcome: "committed" }]);
  });

  test("a participant that is back in the very turn in which it counts as down causes no TIMEOUT", async () => {
    const world = await open(protocol);
    const { coordinator } = world.coordinator;
    const endVoting = coordinator.engine.endVoting.bind(coordinator.engine);
    coordinator.engine.endVoting = (...given) => {
      endVoting(...given);
      coordinator.onUp("P2");
    };
    world.host("P2").crash("lost");
    const answers = submit(world);
    await world.run(DOWN_AFTER_MS + SOON_MS);
    world.host("P2").start();
    await world.run(2 * DOWN_AFTER_MS);
    // The other protocols still wait for the work, which ends at once.
    expect(answers).toMatchObject([protocols[protocol].oneShot ? { outcome: "committed" } : unreachable]);
  });

  test("a branch that its participant gave up, cut off for seconds, makes the client run it all again", async () => {
    const world = await open(protocol);
    const { coordinator } = world.coordinator;
    const { id } = coordinator.interactive.begin("");
    const work = coordinator.interactive.execute(id, "P2", bytes("add y 5"), LONG_MS);
    await world.run(SOON_MS);
    expect(await work).toMatchObject({ kind: "done" });
    world.cut(C, "P2", true);
    await world.run(UNLINKED_MS + SOON_MS);
    world.cut(C, "P2", false);
    await world.run(SOON_MS);
    const answers: Answer[] = [];
    coordinator.interactive.commit(id, 0, (answer) => answers.push(answer));
    await world.run(LONG_MS);
    expect(answers).toMatchObject([
      { outcome: "aborted", reason: expect.stringMatching(/^(BRANCH_LOST|COORDINATOR_RESTARTED)$/) },
    ]);
  });

  test("a coordinator that has just started takes nobody for down", async () => {
    const world = await open(protocol);
    world.coordinator.crash("lost");
    await world.run(LONG_MS);
    world.coordinator.start();
    const answers = submit(world);
    await world.run(SOON_MS);
    expect(answers).toMatchObject([{ outcome: "committed" }]);
  });
});

describe.each(["paxos-commit", "paxos-commit-fast"] satisfies ProtocolName[])("%s", (protocol) => {
  test("without a majority of them no transaction begins, and none holds locks, until they are back", async () => {
    const world = await open("paxos-commit");
    for (const name of ["A1", "A2"]) world.host(name).crash("lost");
    await world.run(DOWN_AFTER_MS + SOON_MS);
    const refused = /^1 of 3 acceptors are linked, and 2 are needed: no link to A1, A2. Nothing was begun.$/;
    expect(() => submit(world)).toThrow(refused);
    expect(() => world.coordinator.coordinator.interactive.begin("")).toThrow(refused);
    expect(world.coordinator.coordinator.interactive.begin("2pc").id).not.toBe("");
    world.host("A1").start();
    await world.run(SOON_MS);
    const answers = submit(world);
    await world.run(SOON_MS);
    expect(answers).toMatchObject([{ outcome: "committed" }]);
  });

  test.each(["A1", "A2"])("%s dies with votes on their way to it: another acceptor gets them", async (name) => {
    const world = await open(protocol, (kind, to) => kind === "phase-2a" && to === name);
    const answers = submit(world, { P1: ["add x -5", "read x"], P2: ["add y 5"] });
    await world.run(SOON_MS);
    expect(answers).toEqual([]);
    world.host(name).crash("lost");
    await world.run(SOON_MS);
    expect(answers).toMatchObject([{ outcome: "committed" }]);
    const [told] = answers;
    expect(told?.outcome === "committed" && told.results.get("P1")).toBeTruthy();
  });

  test("only the coordinator has lost an acceptor: a ballot finds the votes", async () => {
    const world = await open(protocol, (kind, to) => kind === "phase-2b" && to === C);
    const answers = submit(world);
    await world.run(SOON_MS);
    world.network.rule = () => [5];
    world.cut(C, "A1", true);
    world.cut(C, "A2", true);
    world.cut(C, "A2", false);
    await world.run(2 * world.options.times.acknowledgementMs);
    expect(answers).toMatchObject([{ outcome: "committed" }]);
  });

  test("a quorum is back: what waited for it is decided, whatever its timers say", async () => {
    const world = await open(protocol);
    for (const name of ["A2", "A3"]) world.host(name).crash("lost");
    const answers = submit(world, transfer, 300);
    // In the middle between two tries.
    await world.run(LONG_MS + world.options.times.retryCapMs / 2);
    expect(answers).toEqual([]);
    world.host("A3").start();
    await world.run(SOON_MS);
    expect(answers).toMatchObject([{ outcome: "committed" }]);
  });
});

test.each(["paxos-commit", "paxos-commit-fast"] as const)(
  "%s: a no vote of a participant without links to acceptors arrives when it has them",
  async (protocol) => {
    const world = await open(protocol);
    const acceptors = world.groups[0]?.acceptors ?? [];
    for (const acceptor of acceptors) world.cut("P2", acceptor, true);
    await world.run(SOON_MS);
    const answers = submit(world, { P1: ["add x -5"], P2: ["fail"] });
    await world.run(SOON_MS);
    expect(answers).toEqual([]);
    for (const acceptor of acceptors) world.cut("P2", acceptor, false);
    await world.run(SOON_MS);
    expect(answers).toMatchObject([{ outcome: "aborted", participant: "P2" }]);
  },
);

test("all no votes of a participant without links to acceptors arrive, not only the last", async () => {
  const world = await open("paxos-commit");
  const acceptors = world.groups[0]?.acceptors ?? [];
  for (const acceptor of acceptors) world.cut("P2", acceptor, true);
  await world.run(SOON_MS);
  const first = submit(world, { P1: ["add x -5"], P2: ["fail"] });
  await world.run(SOON_MS);
  const second = submit(world, { P3: ["add z -5"], P2: ["fail"] });
  await world.run(SOON_MS);
  expect([first, second]).toEqual([[], []]);
  for (const acceptor of acceptors) world.cut("P2", acceptor, false);
  await world.run(SOON_MS);
  for (const answers of [first, second]) expect(answers).toMatchObject([{ outcome: "aborted", participant: "P2" }]);
});
