/** The acceptors and the journal hear of a convoy's members before it begins (protocols §C.10). */

import { expect, test } from "vitest";
import { WITH_ACCEPTORS } from "../stage/cluster.ts";
import { Stage } from "../stage/stage.ts";
import { FULL_DISK, UNGIVEN_ID, WAITING } from "../stage/values.ts";

function setUp(): Stage {
  const stage = new Stage({ ...WITH_ACCEPTORS, defaultProtocol: "paxos-commit", convoyAfter: 1 });
  stage.reportServers();
  return stage;
}

/** Two submits leave as a convoy, whose notices nobody has answered yet. */
async function depart(stage: Stage, caller = "ann") {
  const members = [stage.submit({ caller }).id, stage.submit({ caller }).id] as const;
  await stage.pass();
  return { members, convoy: stage.coordinator.runner.convoys.relativesOf(members[0]).convoy ?? "" };
}

function note(stage: Stage, ids: readonly string[], acceptors = ["A1", "A2"]): Promise<void> {
  for (const from of acceptors) for (const id of ids) stage.deliver(from, id, { kind: "convoy-noted" }, "paxos-commit");
  return stage.pass();
}

const startedAt = (stage: Stage, node = "a@1") =>
  stage.prepares.filter(({ to }) => to === node).map(({ transaction }) => transaction);

test.each<[string, (stage: Stage) => unknown, string[]]>([
  ["the first F+1 acceptors", () => undefined, ["A1", "A2"]],
  ["another in place of one without a link", (stage) => stage.unlink("A1"), ["A2", "A3"]],
  ["another in place of one that is full", (stage) => stage.coordinator.onDiskSpace("A1", FULL_DISK), ["A2", "A3"]],
  ["none if fewer than F+1 can note", (stage) => ["A2", "A3"].map((node) => stage.unlink(node)), []],
  [
    "none if the members' group is not the newest",
    (stage) => stage.coordinator.reconfigure(WITH_ACCEPTORS.acceptors.slice(0, 1), "fewer"),
    [],
  ],
])("told are %s, and without a notice the submits run alone", async (_, event, acceptors) => {
  const stage = setUp();
  const members = [stage.submit().id, stage.submit().id];
  event(stage);
  await stage.pass();
  expect([...new Set(stage.sentAs("convoy-notice").map(({ to }) => to))]).toEqual(acceptors);
  expect(startedAt(stage)).toEqual(acceptors.length === 0 ? members : []);
});

test("each acceptor gets a notice for each member, the journal keeps the members, and the convoy's id is reserved", async () => {
  const stage = setUp();
  const { members, convoy } = await depart(stage);
  const notice = { protocol: "paxos-commit", body: { kind: "convoy-notice", convoy } };
  expect(await stage.status({ id: convoy })).toBe(WAITING);
  expect(stage.messages).toMatchObject(
    ["A1", "A2"].flatMap((to) => members.map((transaction) => ({ ...notice, to, transaction }))),
  );
  await note(stage, members);
  expect(stage.journal.durable).toContainEqual({ kind: "convoy", transaction: convoy, members });
});

test("the convoy starts once, with the last answer; repeated answers and those of strangers do not count", async () => {
  const stage = setUp();
  const { members, convoy } = await depart(stage);
  await note(stage, [...members, UNGIVEN_ID], ["A1", "A3", "A1", "A3"]);
  await note(stage, [members[0]], ["A2"]);
  expect(stage.prepares).toEqual([]);
  await note(stage, [members[1]], ["A2"]);
  await stage.pass(1_000);
  expect([startedAt(stage), startedAt(stage, "b@1")]).toEqual([[convoy], [convoy]]);
  await stage.closeAtAcceptors(convoy, "commit");
  expect(stage.endedSpans.map(({ id }) => id)).toEqual(members);
});

test("after 250 ms the members run alone, and later answers change nothing", async () => {
  const stage = setUp();
  const { members } = await depart(stage);
  await stage.pass(249);
  expect(stage.prepares).toEqual([]);
  await stage.pass(1);
  await note(stage, members);
  expect([startedAt(stage), stage.coordinator.runner.convoys.counts.aborted]).toEqual([members, 1]);
});

test("after the close neither answers nor time end a wait", async () => {
  const stage = setUp();
  const { members } = await depart(stage);
  stage.coordinator.runner.convoys.close();
  await stage.pass(1_000);
  await note(stage, members);
  expect(stage.prepares).toEqual([]);
});

test.each([
  ["commit", false, false],
  ["abort", false, true],
  [null, true, false],
] as const)(
  "after the decision %s the journal keeps the members: %s; they need the convoy: %s",
  async (decision, isKept, isNeeded) => {
    const stage = setUp();
    const { engine, notices } = stage.coordinator;
    const { members, convoy } = await depart(stage);
    await note(stage, members);
    await stage.closeAtAcceptors(convoy, decision);
    expect([engine.outcomes.convoys.has(convoy), notices.neededBy(members)]).toEqual([
      isKept,
      isNeeded ? [convoy] : [],
    ]);
  },
);

test("if a convoy's outcome is lost, the members are told so and their ids are free, and none runs again", async () => {
  const stage = setUp();
  const { engine, runner } = stage.coordinator;
  const { answers, id } = stage.submit();
  const { members, convoy } = await depart(stage);
  await note(stage, [id, ...members]);
  await stage.closeAtAcceptors(convoy, null);
  expect([answers, startedAt(stage), engine.openIds()]).toEqual([[{ outcome: "forgotten" }], [convoy], []]);
  engine.keepConvoy(convoy, []);
  expect(runner.convoys.describe(convoy)).toBe("");
});

test("an aborted convoy is needed until its last member has ended, and one without a notice never", async () => {
  const stage = setUp();
  const { notices } = stage.coordinator;
  const [first, second] = [await depart(stage), await depart(stage, "bob")];
  stage.a.votesNo("CONSTRAINT");
  const unnoted = [1, 2].map(() => stage.submit({ protocol: "2pc" }).id);
  await stage.pass(250);
  expect(notices.neededBy([first.members[1], second.members[0], ...unnoted])).toEqual([first.convoy, second.convoy]);
  expect(notices.neededBy([second.members[0]])).toEqual([second.convoy]);
  expect(notices.neededBy([first.members[0]])).toEqual([]);
});
