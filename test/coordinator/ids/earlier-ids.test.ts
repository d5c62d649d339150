/** What a killed coordinator with acceptors left is collected at every node, and its clients are still told the truth. */

import { beforeEach, expect, test } from "vitest";
import { transactionId, type Answer, type TransactionId } from "../../../protocols/index.ts";
import { Judges } from "../../../lab/simulate/checks/judges.ts";
import type { WorldOptions } from "../../../lab/simulate/setting.ts";
import { World } from "../../../lab/simulate/world/world.ts";
import { reportBranches } from "../../../runtime/engine/index.ts";

const WORK = { P1: ["add a 1"], P2: ["add b 1"] };
/** Participants are asked every second, and then the next word has to arrive. */
const COLLECTED_MS = 3_200;
const UNKNOWN_END_MS = 0;

let world: World;
let judges: Judges;
let alarms: string[][];
let answers: Map<TransactionId, Answer["outcome"]>;

beforeEach(() => begin({ protocol: "paxos-commit", acceptors: 3 }));

/** Of several coordinators the first one runs; the others may replace it. */
async function begin(options: Partial<WorldOptions>): Promise<void> {
  answers = new Map();
  alarms = [];
  judges = new Judges();
  world = new World(options, [
    judges,
    { answered: (id, { outcome }) => answers.set(id, outcome), alarm: (...alarm) => alarms.push(alarm) },
  ]);
  judges.watch(world);
  for (const { name } of world.coordinators.slice(1)) world.host(name).isGone = true;
  world.startAll();
  await world.run(50);
}

/** The coordinator is lost, and another one takes over its service, from a copy that is older than all that it did. */
function replace(by: string, sinceMs = 1): void {
  for (const { name, isAlive } of world.coordinators) if (isAlive) world.host(name).lose();
  world.host(by).succeed(world.host("C"), "C", sinceMs);
  world.host(by).start();
}

async function pay(): Promise<TransactionId> {
  const id = world.submit(WORK);
  if (id === null) throw new Error("refused");
  await world.run(60);
  return id;
}

async function restart(): Promise<void> {
  world.coordinator.crash("lost");
  world.coordinator.start();
  await world.run(COLLECTED_MS);
}

/** What each node but the coordinator has of transactions, open or over. */
const left = (): Record<string, number> =>
  Object.fromEntries(
    [...world.participants, ...world.acceptors].map(({ name, engine }) => [
      name,
      engine.liveCount + engine.outcomes.size,
    ]),
  );
const NOTHING = { P1: 0, P2: 0, A1: 0, A2: 0, A3: 0 };

test("the rows of the last second go, and a commit of which its coordinator had lost the row stays one", async () => {
  const ids = [await pay(), await pay()];
  expect(ids.map((id) => answers.get(id))).toEqual(["committed", "committed"]);
  await restart();
  expect(left()).toEqual(NOTHING);
  // Over one more start, since that is all that is left of them.
  await restart();
  for (const id of ids) world.ask(id);
  await world.run(100);
  expect(ids.map((id) => answers.get(id))).toEqual(["committed", "committed"]);
  expect(judges.violations).toEqual([]);
});

test.each([20, COLLECTED_MS])(
  "a reported commit is heuristic if a member is retired without its report (%i ms after the restart)",
  async (afterMs) => {
    await begin({ protocol: "paxos-commit", acceptors: 3, participants: 3 });
    const acknowledged = await pay();
    await world.run(COLLECTED_MS);
    const ids = [acknowledged, world.submit({ P2: ["add c 1"], P3: ["add d 1"] }) ?? "", await pay()];
    world.host("P1").lose();
    world.coordinator.crash("lost");
    world.coordinator.start();
    await world.run(afterMs);
    world.coordinator.coordinator.retireParticipant("P1", "burnt");
    await world.run(COLLECTED_MS);
    await restart();
    expect(ids.map((id) => world.coordinator.engine.outcomes.get(id)?.closed)).toMatchObject([
      { outcome: "committed" },
      { outcome: "committed" },
      { outcome: "heuristic", until: "acknowledged", detail: expect.stringContaining("P1 unknown: retired") },
    ]);
    expect(alarms).toEqual([["C", ids[2], "heuristic", expect.stringContaining("P1 unknown: retired")]]);
  },
);

test.each([
  ["an abort", "C", "aborted", UNKNOWN_END_MS],
  ["a commit that this coordinator saw to its end", "C", "committed", 1],
  ["another coordinator's commit", "D", "committed", UNKNOWN_END_MS],
] as const)("%s does not become heuristic when a member is retired", async (_, owner, outcome, atMs) => {
  const reported = await pay();
  world.host("P1").lose();
  await restart();
  const { coordinator, engine } = world.coordinator;
  const id = transactionId(owner, 1, 1_000);
  engine.keepOutcome(id, "paxos-commit", { ...engine.outcomes.get(reported)!.closed, outcome }, atMs);
  coordinator.retireParticipant("P1", "burnt");
  await world.run(COLLECTED_MS);
  expect([reported, id].map((each) => engine.outcomes.get(each)?.closed.outcome)).toEqual(["heuristic", outcome]);
});

test("a commit that was recovered before its id was closed stays one, too", async () => {
  const id = await pay();
  world.coordinator.crash("lost");
  world.coordinator.start();
  await world.run(20);
  world.ask(id);
  await world.run(COLLECTED_MS);
  expect(left()).toEqual(NOTHING);
  world.retry(id, WORK);
  await world.run(100);
  expect(answers.get(id)).toBe("committed");
  expect(judges.violations).toEqual([]);
});

test.each([20, COLLECTED_MS])(
  "the time when a question was asked is never told as the end of a transaction (%i ms after the restart)",
  async (afterMs) => {
    const id = await pay();
    world.coordinator.crash("lost");
    world.coordinator.start();
    await world.run(afterMs);
    const status = world.coordinator.coordinator.queries.status(id);
    await world.run(100);
    expect(await status).toMatchObject({ state: "committed", endedAt: null });
  },
);

test("a commit stays one whose recovery is under way when every participant has answered", async () => {
  const id = await pay();
  for (const name of ["A1", "A2"]) world.cut("C", name, true);
  world.coordinator.crash("lost");
  world.coordinator.start();
  await world.run(20);
  world.ask(id);
  await world.run(COLLECTED_MS);
  world.healLinks();
  await world.run(2 * COLLECTED_MS);
  expect(left()).toEqual(NOTHING);
  world.ask(id);
  await world.run(100);
  expect(answers.get(id)).toBe("committed");
  expect(judges.violations).toEqual([]);
});

test("an acceptor that missed CLOSE lets go of the transaction, and asks no more", async () => {
  const id = world.submit(WORK) ?? "";
  await world.run(16);
  world.network.oneWay.add("C A1");
  await world.run(100);
  expect(answers.get(id)).toBe("committed");
  expect(world.host("A1").engine.isLive(id)).toBe(true);
  world.network.oneWay.clear();
  await restart();
  expect(left()).toEqual(NOTHING);
});

test("while a participant is away nothing is closed that may be in doubt there, and its name is told", async () => {
  const id = world.submit(WORK) ?? "";
  // Both have voted, and nobody has decided.
  await world.run(12);
  world.host("P2").crash("kept");
  await restart();
  expect(world.coordinator.coordinator.earlier.waitingFor).toEqual(["P2"]);
  expect(world.host("A1").engine.outcomes.isClosed("C", id)).toBe(false);
  world.host("P2").start();
  await world.run(COLLECTED_MS);
  expect(world.coordinator.coordinator.earlier.waitingFor).toEqual([]);
  expect(left()).toEqual(NOTHING);
  expect(world.participants.map(({ disk }) => disk.image.applied.has(id))).toEqual([true, true]);
});

test("what a person has to see to is no commit like any other when a participant tells of it", async () => {
  const id = await pay();
  world.host("P2").crash("kept");
  world.coordinator.crash("lost");
  world.coordinator.start();
  const { engine } = world.coordinator;
  engine.keepOutcome(
    id,
    "paxos-commit",
    {
      outcome: "heuristic",
      reason: null,
      detail: "P2 aborted",
      result: null,
      participants: ["P1", "P2"],
      until: "acknowledged",
    },
    0,
  );
  await world.run(COLLECTED_MS);
  expect(engine.outcomes.get(id)?.closed.outcome).toBe("heuristic");
});

test("a participant that was replaced is not waited for, and what only it knew is forgotten", async () => {
  const known = await pay();
  const lost = world.submit({ P2: ["add b 1"] }) ?? "";
  await world.run(60);
  expect(answers.get(lost)).toBe("committed");
  world.host("P2").lose();
  await restart();
  const { coordinator } = world.coordinator;
  expect(coordinator.earlier.waitingFor).toEqual(["P2"]);
  coordinator.engine.cluster.noteService({
    kind: "service",
    service: "P2",
    node: "P3",
    sinceMs: 1,
    retired: ["P2"],
    reason: "",
  });
  await world.run(COLLECTED_MS);
  expect({ ...left(), P2: 0 }).toEqual(NOTHING);
  for (const afterRestart of [false, true]) {
    if (afterRestart) {
      world.coordinator.crash("lost");
      world.coordinator.start();
      // Before the participants are asked again.
      await world.run(20);
    }
    answers.clear();
    for (const id of [known, lost]) world.ask(id);
    await world.run(100);
    expect([known, lost].map((id) => answers.get(id))).toEqual(["committed", "forgotten"]);
  }
  expect(judges.violations).toEqual([]);
});

test("a request of an earlier incarnation that comes late opens no branch, also before its id is closed", async () => {
  world.host("P2").crash("kept");
  await restart();
  const membership = {
    coordinator: "C",
    participants: ["P1"],
    group: world.groups[0] ?? { version: 1, acceptors: [] },
  };
  const work = Buffer.from("add a 1");
  const whole = { token: null, workCount: 0, work };
  const late = [
    ["paxos-commit", { kind: "work", token: null, item: 1, work }],
    ["paxos-commit", { kind: "paxos-prepare", membership, ...whole }],
    ["paxos-commit", { kind: "paxos-last-work", membership, ...whole }],
    ["2pc", { kind: "prepare", participants: ["P1", "P2"], ...whole }],
    ["2pc", { kind: "last-work", participants: ["P1", "P2"], ...whole }],
    ["2pc", { kind: "commit-one-phase", ...whole }],
  ] as const;
  for (const [at, [protocol, body]] of late.entries())
    world.network.send("C", "P1", [{ transaction: transactionId("C", 1, 1_000 + at), protocol, body }]);
  await world.run(20);
  const { engine } = world.host("P1");
  expect([...engine.liveIds(), ...engine.outcomes.entries()]).toEqual([]);
});

test("a request of an earlier incarnation that waits for its turn when the next one links opens no branch", async () => {
  const begun: TransactionId[] = [];
  const participant = world.host("P1");
  const late = transactionId("C", 1, 1_000);
  world.probes.push({ stepped: (node, id, { state }) => void (node === "P1" && state !== null && begun.push(id)) });
  participant.occupy(world.timeline.nowMs + 100);
  const body = { kind: "work", token: null, item: 1, work: Buffer.from("add a 1") } as const;
  participant.receive("C", [{ transaction: late, protocol: "paxos-commit", body }]);
  world.coordinator.crash("lost");
  world.coordinator.start();
  await world.run(200);
  expect(begun).toEqual([]);
});

test("a participant tells what committed page by page, and nothing while a branch is open", async () => {
  const ids = [await pay(), await pay(), await pay()];
  const { engine } = world.host("P1");
  const ranges = [`${ids[0]}..${ids[2]}`];
  const page = (after: string) => reportBranches(engine, "C", { ranges, after }, 2);
  const told = (from: number, to: number) =>
    ids.slice(from, to).map((transaction) => ({ transaction, protocol: "paxos-commit", participants: ["P1", "P2"] }));
  const rest = { isOpen: false, participants: expect.toSatisfy((names: string[]) => names.includes("P2")) };
  expect(page("")).toEqual({ ...rest, committed: told(0, 2), isLast: false });
  expect(page(ids[1] ?? "")).toEqual({ ...rest, committed: told(2, 3), isLast: true });
  // Nobody is told of another one's.
  expect(reportBranches(engine, "C2", { ranges, after: "" }).committed).toEqual([]);
  const open = world.submit(WORK) ?? "";
  await world.run(8);
  expect(reportBranches(engine, "C", { ranges: [open], after: "" }).isOpen).toBe(true);
});

test("a participant takes a branch for open whose first work waits for its turn", async () => {
  const { engine } = world.host("P1");
  const { id } = world.coordinator.coordinator.interactive.begin("");
  const isOpen = () => reportBranches(engine, "C", { ranges: [id], after: "" }).isOpen;
  expect(isOpen()).toBe(false);
  const body = { kind: "work", token: null, item: 1, work: Buffer.from("add a 1") } as const;
  engine.deliver("C", [{ transaction: id, protocol: "paxos-commit", body }]);
  expect(isOpen()).toBe(true);
});

const REPLACED: readonly Partial<WorldOptions>[] = [
  { protocol: "2pc" },
  { protocol: "2pc-presumed-commit" },
  { protocol: "3pc" },
  { protocol: "paxos-commit", acceptors: 3 },
];

test.each(REPLACED)("what a replaced coordinator left is collected at every node: $protocol", async (options) => {
  await begin({ ...options, coordinators: 2 });
  const id = await pay();
  expect(answers.get(id)).toBe("committed");
  replace("C2");
  await world.run(2 * COLLECTED_MS);
  expect(Object.values(left()).filter((count) => count > 0)).toEqual([]);
  expect(judges.violations).toEqual([]);
  // The successor knows what its copy lacks.
  const kept = world.host("C2").engine.outcomes.get(id ?? "");
  expect(kept?.closed).toMatchObject({ outcome: "committed", participants: ["P1", "P2"] });
});

test.each(REPLACED)(
  "a participant that the copy does not know still hears from the others how its branch ended: $protocol",
  async (options) => {
    await begin({ ...options, coordinators: 2 });
    const id = world.submit(WORK) ?? "";
    const [{ engine }, inDoubt] = [world.host("P1"), world.participant("P2")];
    await world.run(100, () => inDoubt.isAlive && inDoubt.engine.live(id)?.view.state === "in-doubt");
    // It does not hear the decision.
    const decide = ["C", "P1", ...world.acceptors.map(({ name }) => name)];
    for (const each of decide) world.network.oneWay.add(`${each} P2`);
    await world.run(100, () => engine.outcomes.get(id) !== undefined);
    inDoubt.crash("lost");
    world.network.oneWay.clear();
    expect([engine.outcomes.get(id)?.closed.outcome, inDoubt.disk.image.applied.has(id)]).toEqual(["committed", false]);
    replace("C2");
    await world.run(2 * COLLECTED_MS);
    expect(engine.outcomes.get(id)?.closed.outcome).toBe("committed");
    inDoubt.start();
    await world.run(3 * COLLECTED_MS);
    expect(Object.values(left()).filter((count) => count > 0)).toEqual([]);
    expect(world.participants.map(({ disk }) => disk.image.applied.has(id))).toEqual([true, true]);
  },
);

test("nothing is closed before a participant has answered that neither the copy nor any transaction names", async () => {
  await begin({ protocol: "paxos-commit", acceptors: 3, coordinators: 2 });
  const id = world.submit({ P2: ["add b 1"] }) ?? "";
  const alone = world.participant("P2");
  await world.run(100, () => alone.isAlive && alone.engine.live(id)?.view.state === "in-doubt");
  for (const { name } of [world.coordinator, ...world.acceptors]) world.network.oneWay.add(`${name} P2`);
  await world.run(30);
  alone.crash("lost");
  world.network.oneWay.clear();
  replace("C2");
  await world.run(2 * COLLECTED_MS);
  expect(world.coordinators[1]?.coordinator.earlier.waitingFor).toEqual(["P2"]);
  alone.start();
  await world.run(3 * COLLECTED_MS);
  expect(alone.disk.image.applied.has(id)).toBe(true);
  expect(left()).toEqual(NOTHING);
});

test("replaced twice, the second time from a copy that is older than the first: what both left is collected, and commits stay", async () => {
  await begin({ protocol: "paxos-commit", acceptors: 3, coordinators: 3 });
  const ids = [await pay()];
  replace("C2");
  await world.run(100);
  ids.push(world.submit(WORK, 0, null, world.coordinators[1]) ?? "");
  await world.run(100);
  replace("C3", 2);
  await world.run(2 * COLLECTED_MS);
  expect(left()).toEqual(NOTHING);
  const { coordinator, engine } = world.coordinators[2] ?? world.coordinator;
  expect(engine.services.replacedBy("C3")).toEqual(["C"]);
  const asked = Promise.all(ids.map((id) => coordinator.queries.status(id)));
  await world.run(100);
  const states = await asked;
  expect(states.map(({ state }) => state)).toEqual(["committed", "committed"]);
});

test("that a replaced coordinator's ids are closed is told again and again, and written once", async () => {
  await begin({ coordinators: 2 });
  await pay();
  replace("C2");
  await world.run(2 * COLLECTED_MS);
  const row = () => world.host("P1").engine.outcomes.watermark("C")?.sequence;
  const first = row();
  await world.run(25_000);
  expect(first).toBeGreaterThan(0);
  expect(row()).toBe(first);
});

test("a coordinator that was replaced begins nothing any more, and is not told what is open", async () => {
  await begin({ coordinators: 2 });
  await pay();
  replace("C2");
  await world.run(2 * COLLECTED_MS);
  const { engine } = world.host("P1");
  const late = transactionId("C", 1, 1_000);
  engine.deliver("C", [
    { transaction: late, protocol: "2pc", body: { kind: "work", token: null, item: 1, work: Buffer.from("add a 1") } },
  ]);
  await world.run(20);
  expect([...engine.liveIds(), ...engine.outcomes.entries()]).toEqual([]);
  expect(reportBranches(engine, "C", { ranges: [late], after: "" }).isOpen).toBe(true);
});

test("of what its own journal tells, a coordinator forgets nothing when a participant is replaced", async () => {
  const { coordinator: host } = world;
  const id = world.submit(WORK, 0, null, host, "2pc") ?? "";
  await world.run(4);
  expect(answers.has(id)).toBe(false);
  host.crash("lost");
  world.host("P2").lose();
  host.start();
  host.engine.cluster.noteService({
    kind: "service",
    service: "P2",
    node: "P3",
    sinceMs: 1,
    retired: ["P2"],
    reason: "",
  });
  await world.run(COLLECTED_MS);
  expect(host.coordinator.earlier.ranges).toEqual([]);
  answers.clear();
  world.ask(id);
  await world.run(100);
  expect(answers.get(id)).toBe("aborted");
  expect(judges.violations).toEqual([]);
});
