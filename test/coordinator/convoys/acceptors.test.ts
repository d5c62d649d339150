/** Convoys under Paxos Commit in a simulated cluster: who answers for a member (protocols §C.10). */

import { beforeEach, expect, test } from "vitest";
import { World } from "../../../lab/simulate/world/world.ts";
import type { CoordinatorHost } from "../../../lab/simulate/world/hosts.ts";
import { asStatement } from "../../../lab/simulate/world/work.ts";
import type { Answer, MessageKind, TransactionId } from "../../../protocols/index.ts";
import { packWork } from "../../../runtime/base/values/index.ts";

const BOTH = ["P1", "P2"];
let world: World;
let first: CoordinatorHost;
let second: CoordinatorHost;
let prepared: Set<TransactionId>;

beforeEach(async () => {
  prepared = new Set();
  world = new World({ protocol: "paxos-commit", participants: 2, acceptors: 3, coordinators: 2 }, [
    { sent: (_from, _to, { transaction, body }) => void (body.kind === "paxos-prepare" && prepared.add(transaction)) },
  ]);
  [first, second] = world.coordinators as [CoordinatorHost, CoordinatorHost];
  world.startAll();
  await world.run(50);
  for (const name of BOTH) first.coordinator.resources.report(name, true);
});

/** Six submits at once. Each adds 1 to an entry of its own. */
function submitAll(more: readonly string[] = []) {
  return Array.from({ length: 6 }, (_, at) => {
    const work = () => packWork([`add m${at} 1`, ...(at === 0 ? more : [])].map(asStatement));
    const branches = BOTH.map((participant) => ({ participant, work }));
    const request = { id: null, protocol: "", timeoutMs: 10_000, patienceMs: 10_000, branches };
    const answers: Answer[] = [];
    return { id: first.coordinator.submits.submit(request, (answer) => answers.push(answer)), answers };
  });
}

function lose(isLost: (kind: MessageKind, to: string, transaction: TransactionId) => boolean): void {
  world.network.rule = ({ envelope, to }) =>
    envelope && isLost(envelope.body.kind, to, envelope.transaction) ? [] : [1];
}

async function outcomesAt(at: CoordinatorHost, members: readonly { readonly id: TransactionId }[]): Promise<string[]> {
  const told = members.map(() => "");
  for (const [place, { id }] of members.entries())
    at.engine.ask(id, "paxos-commit", ({ outcome }) => void (told[place] = outcome));
  await world.run(1_000, () => !told.includes(""));
  return [...new Set(told)];
}

const effects = () =>
  BOTH.map((name) => [0, 1, 5].map((at) => world.participant(name).image.values.get(`m${at}`) ?? 0));
const all = (value: number) => BOTH.map(() => [value, value, value]);

/** The first coordinator dies without having heard of any vote. */
async function dieUndecided(): Promise<void> {
  await world.run(100);
  first.crash("lost");
  lose(() => false);
  await world.run(10_000);
}

test("the members commit as one transaction, and the acceptors forget them", async () => {
  const members = submitAll();
  await world.run(3_000);
  expect(members.map(({ answers }) => answers[0]?.outcome)).toEqual(Array(6).fill("committed"));
  expect([prepared.size, effects()]).toEqual([1, all(1)]);
  expect(world.acceptors.map(({ engine }) => engine.liveCount)).toEqual([0, 0, 0]);
  expect(first.engine.outcomes.convoys.size).toBe(0);
});

test("another coordinator answers for the members of a committed convoy, with one acceptor down", async () => {
  lose((kind) => kind === "phase-2b");
  const members = submitAll();
  await dieUndecided();
  world.acceptors[0]?.crash("lost");
  await world.run(1_000);
  expect([await outcomesAt(second, members), effects()]).toEqual([["committed"], all(1)]);
  const [convoy] = prepared;
  expect(second.coordinator.queries.statusNow(members[0]!.id)).toMatchObject({
    detail: `in the convoy ${convoy}`,
    participants: BOTH,
  });
});

test("and finishes the convoy itself, if no branch has asked for it yet", async () => {
  lose((kind) => kind === "phase-2b" || kind === "outcome-request");
  const members = submitAll();
  await world.run(100);
  first.crash("lost");
  lose((kind) => kind === "outcome-request");
  await world.run(5_000);
  expect(effects()).toEqual(all(0));
  expect(await outcomesAt(second, members)).toEqual(["committed"]);
  await world.run(100);
  expect(effects()).toEqual(all(1));
});

test("the members of a convoy that never began are aborted", async () => {
  lose((kind) => kind === "paxos-prepare");
  const members = submitAll();
  await dieUndecided();
  expect([await outcomesAt(second, members), effects()]).toEqual([["aborted"], all(0)]);
});

test("a restarted coordinator keeps the members' commits when it closes their ids", async () => {
  lose((kind) => kind === "phase-2b");
  const members = submitAll();
  await dieUndecided();
  // So that nothing but its journal tells it of the members.
  lose((kind) => kind === "outcome-request");
  first.start();
  await world.run(10_000);
  expect(first.coordinator.earlier.ranges).toEqual([]);
  expect(await outcomesAt(first, members)).toEqual(["committed"]);
  expect(first.engine.outcomes.convoys.size).toBe(0);
});

test("and names their convoy also if the acceptors have kept nothing but the decision", async () => {
  lose((kind) => kind === "phase-2b");
  const members = submitAll();
  await dieUndecided();
  expect(await outcomesAt(second, members)).toEqual(["committed"]);
  await world.run(100);
  first.start();
  const detail = () => first.engine.outcomes.get(members[0]!.id)?.closed.detail;
  expect([await outcomesAt(first, members), detail()]).toEqual([["committed"], ""]);
  await world.run(10_000);
  expect(detail()).toBe(`in the convoy ${[...prepared][0]}`);
});

test("and gives the members of an aborted convoy no commit", async () => {
  lose((kind) => kind === "paxos-prepare");
  const members = submitAll();
  await dieUndecided();
  const convoys = () => [...first.engine.outcomes.convoys.keys()];
  first.start();
  const [convoy = ""] = convoys();
  expect(await outcomesAt(first, [{ id: convoy }])).toEqual(["aborted"]);
  await world.run(10_000);
  expect([convoys(), await outcomesAt(first, members), effects()]).toEqual([[], ["aborted"], all(0)]);
});

test("an acceptor has a member's convoy on its disk before it says that it has noted it", async () => {
  lose((kind) => kind === "paxos-prepare");
  const [member] = submitAll();
  await world.run(100, () => prepared.size > 0);
  const noted = world.acceptors.filter(({ engine }) => engine.isLive(member!.id));
  for (const acceptor of noted) acceptor.crash("lost");
  for (const acceptor of noted) acceptor.start();
  expect(noted.map(({ engine }) => engine.isLive(member!.id))).toEqual([true, true]);
});

test("after a restart a member's retry hears of its convoy's damage, and the convoy names its members", async () => {
  lose((kind) => kind === "phase-2b");
  const members = submitAll();
  await world.run(100);
  first.crash("lost");
  lose((kind, to) => kind === "outcome-request" && to === second.name);
  const [convoy = ""] = prepared;
  world.participant("P2").engine.operate(convoy, "paxos-commit", "force-abort", "a test", null);
  await world.run(100);
  first.start();
  await world.run(3_000);
  const answers: Answer[] = [];
  first.coordinator.runner.answerRetry(members[0]!.id, "", 0, (answer) => answers.push(answer));
  await world.run(1_000);
  expect(answers).toMatchObject([{ outcome: "committed", heuristic: true }]);
  expect(first.coordinator.queries.statusNow(convoy)?.detail).toContain(members[5]!.id);
});

test("if an acceptor does not note the members, they run alone and no participant hears of the convoy", async () => {
  lose((kind, to) => kind === "convoy-notice" && to === world.acceptors[1]?.name);
  const members = submitAll();
  await world.run(1_000);
  expect([...prepared]).toEqual(members.map(({ id }) => id));
  expect(effects()).toEqual(all(1));
});

test("an aborted convoy stays open as long as a member, so that others can still answer for that", async () => {
  const members = submitAll(["no"]);
  const slow = members[1]!;
  lose((kind, _to, transaction) => kind === "paxos-prepare" && transaction === slow.id);
  await world.run(3_000);
  expect(members.map(({ answers }) => answers[0]?.outcome).slice(0, 3)).toEqual(["aborted", undefined, "committed"]);
  await dieUndecided();
  expect(await outcomesAt(second, [slow])).toEqual(["aborted"]);
});

test("a convoy that the acceptors report closed runs no member again", async () => {
  lose((kind) => kind === "phase-2b");
  const members = submitAll();
  await world.run(100);
  const [convoy = ""] = prepared;
  const body = { kind: "forgotten", decision: null } as const;
  first.coordinator.onEnvelopes(world.acceptors[0]!.name, [{ transaction: convoy, protocol: "paxos-commit", body }]);
  await world.run(100);
  expect(members.map(({ answers }) => answers[0]?.outcome)).toEqual(Array(6).fill("forgotten"));
  expect(prepared.size).toBe(1);
});
