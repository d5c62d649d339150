/** Which acts the page of a transaction offers, and what it advises, by what the nodes know of it. */

import { expect, test } from "vitest";
import { actsOf, nextStepsOf, type Findings } from "../../../coordinator/console/advice.ts";
import { resolveAll, resolveAllOffers } from "../../../coordinator/console/resolve-all.ts";
import { summaryOf, type Sighting } from "../../../coordinator/console/transactions.ts";
import { described, ID, seen, silent } from "./answers.ts";

function findings(sightings: readonly Sighting[], dead: readonly string[] = []): Findings {
  return {
    summary: summaryOf(ID, sightings),
    sightings,
    answered: sightings.map(({ at }) => at),
    unanswered: dead.map((node) => silent(node)),
    asking: "c2:1",
  };
}

const inDoubt = seen("a", "in-doubt");
const committedAtB = seen("b", "in-doubt", { wasCommitted: true });
const paxos = { protocol: "paxos-commit" };
const both = ["Roll back at a", "Commit at a"];

test.each<[string, Sighting[], string[]]>([
  ["both ends, if nobody knows the decision", [inDoubt], both],
  ["both ends, if only a participant has aborted", [inDoubt, seen("b", "aborted")], both],
  ["only commit, if a participant has committed", [inDoubt, seen("b", "committed")], ["Commit at a"]],
  ["only commit, if the coordinator commits", [seen("c", "committing"), inDoubt], ["Commit at a"]],
  ["only rollback, if the coordinator aborts", [seen("c", "aborting"), inDoubt], ["Roll back at a"]],
  ["only rollback for a convoy", [seen("a", "in-doubt", { isConvoy: true })], ["Roll back at a"]],
  [
    "both ends for a convoy whose coordinator has restarted",
    [seen("a", "in-doubt", { isConvoy: true, hasOutlivedCoordinator: true })],
    both,
  ],
  ["only commit, if a database has committed", [inDoubt, committedAtB], ["Commit at a", "Commit at b"]],
  ["only commit for a convoy that its database has committed", [{ ...committedAtB, isConvoy: true }], ["Commit at b"]],
  [
    "no rollback of a branch that was committed against the decision",
    [seen("c", "aborting"), inDoubt, committedAtB],
    ["Roll back at a"],
  ],
  [
    "no rollback of a convoy after the branch that its database had committed was ended",
    [seen("a", "in-doubt", { isConvoy: true }), seen("b", "heuristic", { did: "commit", wasCommitted: true })],
    [],
  ],
  ["no abort once a database has committed", [seen("c", "preparing", paxos), committedAtB], ["Commit at b"]],
  ["only abort, while a coordinator of 2PC has not decided", [seen("c", "preparing"), inDoubt], ["Abort"]],
  [
    "abort and both ends under Paxos Commit, whose abort needs acceptors",
    [seen("c", "preparing", paxos), seen("a", "in-doubt", paxos)],
    ["Abort", ...both],
  ],
  [
    "forget at the coordinator alone, if it lists it",
    [seen("c", "heuristic"), seen("a", "heuristic")],
    ["Forget at c"],
  ],
  ["forget at the participant otherwise", [seen("a", "heuristic")], ["Forget at a"]],
  ["no forget while a branch is in doubt", [seen("b", "heuristic", { did: "commit" }), inDoubt], both],
  ["nothing after the end", [seen("c", "committed"), seen("a", "committed")], []],
])("the page offers %s", (_rule, sightings, labels) => {
  expect(actsOf(findings(sightings)).map(({ label }) => label)).toEqual(labels);
});

test("an act warns of a branch that was ended the other way, and of a participant that gave no answer", () => {
  const warned = (found: Findings, risk: string): string[] =>
    actsOf(found).flatMap(({ label, risks }) => (risks.some((each) => each.includes(risk)) ? label : []));
  const ended = findings([inDoubt, seen("b", "heuristic", { did: "commit" })], ["c"]);
  expect(warned(ended, "b has committed its branch: the data will disagree")).toEqual(["Roll back at a"]);
  expect(warned(findings([inDoubt], ["c", "b"]), "b gave no answer")).toEqual(both);
});

test.each<[string, Sighting[], string, string]>([
  ["as a committed branch proves", [seen("b", "committed")], "b knows that the decision is commit", "commit"],
  ["as a database proves", [committedAtB], "The database of b has committed it", "commit"],
  ["as one was committed manually", [seen("b", "heuristic", { did: "commit" })], "manually as commit", "commit"],
  ["as one was rolled back manually", [seen("b", "heuristic", { did: "abort" })], "manually as abort", "abort"],
  ["as a last resort, if nothing is known", [], "Only if nobody can know", "DECISION"],
  ["as a last resort, if only a branch has aborted", [seen("b", "aborted")], "Only if nobody can know", "DECISION"],
])("without its coordinator the advice is to start that, and else to end a branch %s", (_rule, others, text, way) => {
  const [first, last] = nextStepsOf(findings([inDoubt, ...others], ["c"]));
  expect(first?.text).toMatch(/^Start c: /);
  expect(last?.text).toContain(text);
  expect(last?.command).toBe(`nemcon operator resolve ${ID} --at a@a:1 --decision ${way}`);
});

test.each<[string, Sighting[], string[], string, string]>([
  ["an open one is aborted if its client hangs", [seen("c", "active")], [], "has not committed yet", "tx abort"],
  ["an undecided one needs its participant", [seen("c", "preparing")], ["b", "other"], "Bring back b:", "tx show"],
  [
    "2PC needs no acceptor",
    [seen("c", "preparing")],
    ["x1"],
    "The transaction ends automatically. If a vote does not arrive, it ends at its timeout",
    "tx show",
  ],
  ["Paxos Commit needs acceptors", [seen("c", "preparing", paxos)], ["x1"], "Bring back x1:", "tx show"],
  [
    "a database's commit is named",
    [seen("c", "preparing", paxos), committedAtB],
    ["x1"],
    "b has committed it",
    "tx show",
  ],
  ["a commit is named", [seen("c", "committing"), inDoubt], [], "The decision is commit", "tx show"],
  ["an abort is named", [seen("c", "aborted"), inDoubt], [], "The decision is abort", "tx show"],
  ["no decision is invented", [seen("c", "heuristic"), inDoubt], [], "Not every branch has ended", "tx show"],
  ["a lost outcome ends nothing", [seen("c", "forgotten"), inDoubt], [], "c has not reported", "operator in-doubt"],
  [
    "a silent participant may know",
    [inDoubt],
    ["c", "b"],
    "Bring back b, which may have committed",
    "operator in-doubt",
  ],
  ["a heuristic outcome is repaired", [seen("c", "heuristic")], [], "Compare the data of a and b", "operator forget"],
  ["a dead coordinator comes before a repair", [seen("a", "heuristic")], ["c"], "Start c if you can", ""],
  ["a committed one needs nothing", [seen("c", "committed")], [], "Nothing is left to do.", ""],
  ["an aborted one needs a silent participant", [seen("c", "aborted")], ["b", "other"], "Bring back b:", "tx show"],
  [
    "an aborted one does not need a participant that has voted no",
    [seen("c", "aborted", { votes: [{ participant: "b", vote: "no" }] })],
    ["b"],
    "Nothing is left to do",
    "tx show",
  ],
  ["a rollback has to be confirmed", [seen("c", "aborted"), seen("a", "aborting")], [], "not every branch", "tx show"],
  ["an unknown one needs the silent nodes", [], ["c"], "Bring back c, and look again", "tx show"],
])("the next step: %s", (_rule, sightings, dead, text, words) => {
  const [next] = nextStepsOf(findings(sightings, dead));
  expect(next?.text).toContain(text);
  expect(next?.command.split(" ").slice(1, 3).join(" ")).toBe(words);
});

test("a coordinator that refuses the caller is not called dead", () => {
  const [first] = nextStepsOf({ ...findings([inDoubt]), unanswered: [{ ...silent("c"), reason: "CALLER_REFUSED" }] });
  expect(first?.text).toMatch(/^c has not reported its decision/);
});

test("the advice on a convoy says that it is one", () => {
  expect(nextStepsOf(findings([seen("a", "in-doubt", { isConvoy: true })], ["c"])).at(-1)?.text).toContain("a convoy");
});

test("the advice to commit a convoy says when its participant does that", () => {
  const advice = (hasOutlivedCoordinator: boolean) =>
    nextStepsOf(findings([seen("a", "in-doubt", { isConvoy: true, hasOutlivedCoordinator }), committedAtB], ["c"]))[1]
      ?.text;
  expect(advice(false)).toContain("only after its coordinator was restarted");
  expect(advice(true)).not.toContain("convoy");
});

test("the advice to roll back an aborted convoy does not speak of its commit", () => {
  const sightings = [seen("c", "forgotten"), seen("c2", "aborted"), seen("a", "in-doubt", { isConvoy: true })];
  const advice = nextStepsOf(findings(sightings)).at(-1)?.text;
  expect(advice).toContain("the decision is abort");
  expect(advice).not.toContain("convoy");
});

test("each rollback, and the advice, warn of a database that may have committed and can't be read", () => {
  const cutOff = {
    ...seen("b", "in-doubt"),
    at: described("b", { database: { kind: "postgres", outage: "refused" } }),
  };
  const [found, warning] = [findings([inDoubt, cutOff], ["c"]), "The database of b can't be read"];
  const warned = actsOf(found).filter(({ risks }) => risks.join().includes(warning));
  expect(warned.map(({ label }) => label)).toEqual(["Roll back at a", "Roll back at b"]);
  expect(nextStepsOf(found)[0]?.text).toContain(warning);
});

test("a branch that knows no other participant says so, and names those that gave no answer", () => {
  const alone = { participants: ["a"] };
  const found = findings([seen("a", "in-doubt", { ...alone, waiting: { ...alone, state: "in-doubt" } })], ["c", "b"]);
  expect(actsOf(found)[0]?.risks.join()).toMatch(/other participants. They may have committed.*b gave no answer/);
  expect(nextStepsOf(found)[0]?.text).toContain("The transaction's other participants are not known. Bring back b,");
  expect(JSON.stringify(nextStepsOf(findings([inDoubt], ["c", "other"])))).not.toMatch(/not known|back other/);
});

test("a member of a torn convoy points to the convoy's repair, and can't be forgotten alone", () => {
  const found = findings([seen("c", "heuristic", { convoy: "c.0001.00000009", endedAtMs: 1 })]);
  expect(nextStepsOf(found)).toMatchObject([{ text: expect.stringMatching(/convoy c.0001.00000009.*repair/) }]);
  expect(actsOf(found)).toEqual([]);
});

test.each<[string, Sighting[], string]>([
  ["an abort from one branch", [seen("a", "aborted")], "does not prove the decision"],
  ["the end of a silent participant's branch", [seen("a", "committed")], "may still wait at b"],
  ["a repair from a forgotten outcome", [seen("c", "heuristic", { waiting: null })], "does not know whether its data"],
  ["an abort from a client that was told nothing", [inDoubt], "or any participant has its changes"],
  ["the decision of an orphan from an abort", [seen("c", "aborted"), seen("a", "orphaned")], "Find the decision first"],
])("the advice does not infer %s", (_rule, sightings, text) => {
  expect(nextStepsOf(findings(sightings, ["b"])).at(-1)?.text).toContain(text);
});

const ofThree = { participants: ["a", "b", "d"] };
const twoInDoubt = [seen("a", "in-doubt", ofThree), seen("b", "in-doubt", ofThree)];
const withoutDatabase = { ...seen("d", "in-doubt"), at: described("d", { database: { outage: "It is down" } }) };

test.each<[string, Sighting[], string[], string[]]>([
  ["either way if nobody knows the decision", [seen("d", "in-doubt")], [], ["abort", "commit"]],
  ["only as a participant has committed", [seen("d", "committed")], [], ["commit"]],
  ["only as a participant has rolled back", [seen("d", "aborted")], [], ["abort"]],
  ["only as an operator has begun", [seen("d", "heuristic", { did: "commit" })], [], ["commit"]],
  ["not by a commit without all votes", [seen("d", "active")], [], ["abort"]],
  ["not by the commit of a convoy", [seen("d", "in-doubt", { isConvoy: true })], [], ["abort"]],
  ["not while a participant is silent", [], ["d"], []],
  ["not while a branch is orphaned", [seen("d", "orphaned")], [], []],
  ["not while a database is down", [withoutDatabase], [], []],
  ["not while the coordinator can abort", [seen("c", "preparing"), seen("d", "in-doubt")], [], []],
])("one action ends all branches %s", async (_, others, dead, allowed) => {
  const found = findings([...twoInDoubt, ...others], dead);
  expect(resolveAllOffers(found).map(({ decision }) => decision)).toEqual(allowed);
  const sent = new Set<string>();
  for (const decision of ["abort", "commit"] as const)
    await resolveAll(found, decision, async () => sent.add(decision)).catch(() => null);
  expect([...sent]).toEqual(allowed);
});

test("that action stops at a participant that refuses, and names those that have ended", async () => {
  const asked: string[] = [];
  const ending = resolveAll(findings([...twoInDoubt, seen("d", "in-doubt")]), "abort", async ({ node }) => {
    asked.push(node);
    if (node === "b") throw new Error("It has committed.");
  });
  await expect(ending).rejects.toThrow("was rolled back at a, manually. The action has stopped at b");
  expect(asked).toEqual(["a", "b"]);
});

test("that action's label, warning and commands all name its own decision", () => {
  const offers = resolveAllOffers(findings([...twoInDoubt, seen("d", "in-doubt")]));
  expect(offers.map(({ label }) => label)).toEqual(["Roll back at all participants", "Commit at all participants"]);
  for (const { decision, command, risks } of offers) {
    expect(command.match(/(?<=--decision )\w+/g)).toEqual([decision, decision, decision]);
    expect(risks[0]).toContain("No node that answers knows the decision");
  }
});

test("that action is not offered for one branch, and is refused when all have ended", async () => {
  expect(resolveAllOffers(findings([inDoubt]))).toEqual([]);
  const ending = resolveAll(findings([seen("a", "committed")]), "commit", async () => undefined);
  await expect(ending).rejects.toThrow("No branch is in doubt");
});
