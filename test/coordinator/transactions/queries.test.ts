/** What a coordinator tells about one transaction, lists, and reports to watchers. */

import { describe, expect, test, vi } from "vitest";
import { NotingJournal, SlowStore } from "../../runtime/engine/scripted.ts";
import { WITH_ACCEPTORS } from "../stage/cluster.ts";
import { Stage } from "../stage/stage.ts";
import {
  branchesAt,
  CALENDAR_MS,
  EARLIER_ID,
  FOREIGN_ID,
  KEY,
  refusalOf,
  settled,
  UNGIVEN_ID,
  UPDATE,
} from "../stage/values.ts";

/** Two submits have left as a convoy, and `a` does not vote yet. */
async function withConvoy() {
  const stage = new Stage({ convoyAfter: 1 });
  stage.reportServers();
  stage.a.neverVotes();
  const members = [stage.submit().id, stage.submit().id] as const;
  await stage.pass();
  return { stage, members, convoy: stage.prepares[0]!.transaction };
}

describe("the status of a transaction", () => {
  test("is refused for a stranger's id, and before the journal is confirmed except for an open session", async () => {
    const stage = new Stage();
    stage.coordinator.engine.disputeJournal();
    const reasons = [FOREIGN_ID, EARLIER_ID].map((id) => refusalOf(() => stage.coordinator.queries.status(id))?.reason);
    expect(reasons).toEqual(["NOT_MINE", "NOT_CONFIRMED"]);
    expect(await settled(stage.coordinator.queries.status(stage.begin().id))).toMatchObject({ state: "active" });
  });

  test.each([UNGIVEN_ID, "C.0003.00000001"])("is refused for %s, which nobody has given out", async (id) => {
    await expect(new Stage().status({ id })).rejects.toMatchObject({ reason: "UNKNOWN_TRANSACTION" });
  });

  test("is another coordinator's to tell once the acceptors have forgotten it", async () => {
    const stage = new Stage(WITH_ACCEPTORS);
    const id = stage.withGroup(FOREIGN_ID);
    const asking = stage.coordinator.queries.status(id).catch((thrown: unknown) => thrown);
    await stage.closeAtAcceptors(id, null);
    expect(await stage.settled(asking)).toMatchObject({ reason: "NOT_MINE" });
  });

  test("is what the memory has now, and otherwise the engine's answer", async () => {
    const stage = new Stage();
    stage.a.acknowledges("rolled back");
    const submit = stage.submit();
    await stage.pass();
    expect(await stage.status(submit)).toMatchObject({ state: "heuristic", participants: ["a", "b"] });
    expect(await stage.status({ id: EARLIER_ID })).toMatchObject({ state: "aborted", participants: [] });
  });

  test.each([
    [0, { startedAt: new Date(CALENDAR_MS + 5) }],
    [1, { startedAt: new Date(CALENDAR_MS), key: "k", caller: "ann" }],
  ])("that is open has the names that clients use, and with %d remembered it has %j", async (recent, remembered) => {
    const stage = new Stage({ recent });
    stage.a.neverVotes();
    const open = stage.begin({ key: KEY, keyAt: "a" });
    await stage.work(open, UPDATE);
    await stage.pass(5);
    await stage.commit(open);
    expect(await stage.status(open)).toStrictEqual({
      transaction: open.id,
      protocol: "2pc",
      state: "preparing",
      reason: "",
      detail: "",
      participants: ["a"],
      endedAt: null,
      settled: false,
      ...remembered,
    });
  });

  test("says what it waits for: a missing link or a retired node before what its protocol says", async () => {
    const stage = new Stage(WITH_ACCEPTORS);
    const { queries } = stage.coordinator;
    const id = stage.withGroup(FOREIGN_ID);
    expect(queries.missing(id)).toBe("");
    await stage.reportDoubt(id);
    await stage.pass(5_000);
    expect(queries.statusNow(id)?.detail).toBe("2 of 3 acceptors are needed, and A1, A2 and A3 do not answer");
    stage.unlink("b@1");
    expect(queries.statusNow(id)?.detail).toBe("no link to b@1");
    stage.coordinator.retireParticipant("b", "sold");
    expect(queries.statusNow(id)?.detail).toMatch(/^b@1 never answers/);
  });

  test("that is a convoy names its members after what it waits for", async () => {
    const { stage, members, convoy } = await withConvoy();
    stage.unlink("a@1");
    expect(await stage.status({ id: convoy })).toMatchObject({
      detail: `no link to a@1; a convoy of ${members.join(", ")}`,
    });
  });

  test("is no abort before the journal is confirmed, since an older copy presumes one", async () => {
    const stage = new Stage(WITH_ACCEPTORS);
    const { queries, engine } = stage.coordinator;
    const ids = [1, 2, 3, 4].map((number) => stage.withGroup(`D.0001.0000000${number}`));
    for (const [at, id] of ids.entries()) {
      if (at === 2) stage.a.neverAcknowledges();
      await stage.reportDoubt(id);
      await stage.closeAtAcceptors(id, at % 2 === 0 ? "abort" : "commit");
    }
    const states = () => ids.map((id) => queries.statusNow(id)?.state);
    expect(states()).toEqual(["aborted", "committed", "aborting", "committing"]);
    engine.disputeJournal();
    expect(states()).toEqual([undefined, "committed", undefined, "committing"]);
    expect(queries.openNow()).toMatchObject([{ transaction: ids[3] }]);
  });

  test.each([
    ["heuristic", "rolled back", ": .*rolled back"],
    ["committed", null, "$"],
  ] as const)("in a %s convoy is the same, and names the convoy", async (state, report, rest) => {
    const { stage, members, convoy } = await withConvoy();
    stage.a.votesYes();
    stage.a.acknowledges(report);
    await stage.catchUp();
    const detail = expect.stringMatching(`^in the convoy ${convoy}${rest}`);
    expect(await stage.status({ id: members[0] })).toMatchObject({ transaction: members[0], state, detail });
  });
});

test("a list has what clients have begun: no reads, stored spares, ended convoys, or tries with a used key", async () => {
  const { stage, members } = await withConvoy();
  const { queries, keyed } = stage.coordinator;
  stage.a.votesYes();
  await stage.catchUp();
  const cancelled = stage.begin();
  await stage.abort(cancelled);
  await stage.settled(keyed.ask(KEY, ["a"], 100));
  const detail = "its client had begun it ahead, and did not use it";
  stage.coordinator.runner.abandon(stage.begin(), { reason: "CANCELLED", detail, participant: null });
  stage.c.votesNo("KEY_USED");
  stage.submit({ branches: branchesAt(["c"]) });
  stage.a.neverVotes();
  const open = [stage.submit({ ageMs: 1 }).id, stage.begin().id];
  await stage.pass();
  const listed = queries.list("", 10, "").transactions.map(({ transaction }) => transaction);
  expect(listed.toReversed()).toEqual([...members, cancelled.id, ...open]);
  expect(queries.listed(UNGIVEN_ID)).toBeNull();
});

describe("a watcher", () => {
  test("hears of each changed transaction once, when that is durable, until it stops", async () => {
    const store = new SlowStore();
    const stage = new Stage({ journal: Object.assign(new NotingJournal(), { later: store }) });
    const { queries } = stage.coordinator;
    const { id } = stage.begin();
    const listener = vi.fn<() => void>();
    const stop = queries.watch(listener);
    queries.changed([id, UNGIVEN_ID, id]);
    expect(listener).not.toHaveBeenCalled();
    store.reach();
    stop();
    await stage.abort({ id });
    store.reach();
    expect(listener.mock.calls).toMatchObject([[{ transaction: id, state: "active" }]]);
  });
});
