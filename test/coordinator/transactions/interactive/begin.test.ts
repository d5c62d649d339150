/** What the begin of an interactive transaction checks, keeps and answers. */

import { expect, test } from "vitest";
import { hashOfTicket, limits } from "../../../../runtime/values/index.ts";
import { IDLE_MS, KEY, refusing, sender, settled, Stage, START_TIME, UNDERWAY } from "./stage.ts";

test("a transaction without options has no initiator, key or home, and is neither a retry nor a spare", () => {
  const stage = new Stage();
  const opened = stage.interactive.begin("2pc");
  expect(opened).toEqual({ id: expect.any(String), protocol: "2pc", idleMs: IDLE_MS, began: START_TIME });
  expect(stage.sessions.get(opened.id)).toMatchObject({
    initiator: null,
    key: null,
    keyAt: null,
    isRetry: false,
    isSpare: false,
  });
  expect(stage.checkInitiator).not.toHaveBeenCalled();
  expect(stage.admission.checkSpare).not.toHaveBeenCalled();
  expect(stage.runner.checkNeeds.mock.calls).toEqual([["2pc", []]]);
  expect(stage.queries.changed.mock.calls).toEqual([[[opened.id]]]);
});

test("the initiator and the key's home are kept as nodes, and the initiator is checked like a branch", () => {
  const stage = new Stage();
  const session = stage.begin({ initiator: "a", key: KEY, keyAt: "b", client: "c7" });
  expect(session).toMatchObject({ initiator: "a@1", keyAt: "b@1", key: KEY, client: "c7", caller: "ann" });
  expect(stage.checkInitiator.mock.calls).toEqual([["2pc", "a@1"]]);
  expect([stage.checks.branches.mock.calls, stage.checks.notRetired.mock.calls]).toEqual([[[["a@1"]]], [[["a@1"]]]]);
  expect(stage.recent.begun.mock.calls).toEqual([[session.id, "ann", "k"]]);
  expect(stage.spans.begun.mock.calls).toEqual([[session.id, "2pc", undefined]]);
});

test("a retry keeps its first start time, but can't claim one in the future", () => {
  const stage = new Stage();
  expect(stage.begin({ since: 5 })).toMatchObject({ began: 5, isRetry: true });
  expect(stage.begin({ since: START_TIME + 1 }).began).toBe(START_TIME);
});

test("a spare has an admission check of its own, and watchers do not hear of it", () => {
  const stage = new Stage();
  expect(stage.begin({ spare: true }).isSpare).toBe(true);
  expect(stage.admission.checkSpare.mock.calls).toEqual([[UNDERWAY, "ann"]]);
  expect(stage.queries.changed).not.toHaveBeenCalled();
});

test("submits that send their work first do not count as open transactions", () => {
  const stage = new Stage();
  stage.runner.enlistments.add(stage.begin().id);
  stage.begin();
  stage.begin();
  expect(stage.admission.checkBegin).toHaveBeenLastCalledWith(UNDERWAY, 1, "ann", stage.sessions.shares);
});

test.for<[string, (stage: Stage) => Stage["operate"]]>([
  ["the coordinator stops", (stage) => stage.runner.checkServing],
  ["the caller is too fast", (stage) => stage.admission.checkRate],
])("nothing is opened if %s", ([, check]) => {
  const stage = new Stage();
  check(stage).mockImplementation(refusing("OVERLOADED"));
  expect(() => stage.begin()).toThrow("refused");
  expect(stage.sessions.size).toBe(0);
});

const begin = (stage: Stage, invited?: string[]) =>
  settled(stage.calls.begin(sender("ann"), "2pc", { timeoutMs: 700, caller: "bob" }, invited));

test("a transaction belongs to its sender, and has no tickets unless it asks for some", async () => {
  const stage = new Stage();
  expect(await begin(stage)).toMatchObject({ kind: "opened", tickets: null });
  expect([...stage.sessions.all()]).toMatchObject([{ caller: "ann" }]);
  expect(stage.keyed.ask).not.toHaveBeenCalled();
});

test("a begin brings a ticket for each name, in their order, and participants see only hashes", async () => {
  const stage = new Stage();
  const { tickets } = (await begin(stage, ["b", "a"])) as { tickets: readonly string[] };
  expect(stage.sent).toMatchObject(
    ["b@1", "a@1"].map((to, at) => ({
      to,
      caller: "ann",
      envelope: { timeoutMs: 700 },
      operations: [{ kind: "ticket", act: "give", hash: hashOfTicket(tickets[at] ?? "") }],
    })),
  );
});

test("a begin may ask for as many tickets as a transaction may have, and with more it opens nothing", async () => {
  const stage = new Stage();
  const most = Array<string>(limits.ticketsPerTransaction).fill("a");
  await expect(begin(stage, [...most, "a"])).rejects.toMatchObject({ reason: "TOO_MANY_OPERATIONS" });
  expect(stage.sessions.size).toBe(0);
  expect(await begin(stage, most)).toHaveProperty("tickets.length", most.length);
  const [session] = stage.sessions.all();
  await expect(stage.ticket(session as never)).rejects.toMatchObject({ reason: "TOO_MANY_OPERATIONS" });
});

test("if one participant aborts, the begin brings that outcome in place of all tickets", async () => {
  const stage = new Stage();
  const { reply } = stage;
  stage.reply = (sent) => (sent.to === "b@1" ? { reason: "BRANCH_LOST", usable: false } : reply(sent));
  const answer = { outcome: "aborted", reason: "BRANCH_LOST", detail: "b@1: why", participant: null };
  expect(await begin(stage, ["a", "b"])).toMatchObject({ kind: "opened", tickets: { kind: "own", answer } });
});

test("a begin whose ticket is refused leaves no transaction open", async () => {
  const stage = new Stage();
  stage.checks.branches.mockImplementation(refusing("UNKNOWN_PARTICIPANT"));
  await expect(begin(stage, ["a"])).rejects.toMatchObject({ reason: "UNKNOWN_PARTICIPANT" });
  expect(stage.abandoned).toEqual([{ reason: "CANCELLED", detail: "refused", participant: null }]);
});
