/** The idempotency key of an interactive transaction: an earlier commit counts, and not this run's begin or abort. */

import { expect, test } from "vitest";
import type { BeginCall } from "../../../../coordinator/transactions/calls.ts";
import { AT_HOME } from "../../../../coordinator/transactions/sessions.ts";
import { NemconError } from "../../../../runtime/errors/index.ts";
import { limits } from "../../../../runtime/values/index.ts";
import { aborted, COMMITTED, KEY, refusing, RESULT, sender, settled, sql, Stage } from "./stage.ts";

const UPDATE = sql("UPDATE");
const USED = { transaction: "c.0001.0000000e", value: "42", results: new Map([["a", RESULT]]) };
const EARLIER = {
  kind: "key",
  transaction: USED.transaction,
  value: "42",
  answer: { ...COMMITTED, results: USED.results },
};
const AT_B = { key: KEY, keyAt: "b" };

/** A stage on which an earlier transaction with the key has committed. */
function afterCommit(): Stage {
  const stage = new Stage();
  stage.keyed.recall.mockResolvedValue(USED);
  return stage;
}

const begin = (stage: Stage, call: BeginCall, leftMs = 4_000, invited: string[] = []) =>
  settled(stage.calls.begin(sender("ann", { leftMs }), "2pc", call, invited));

test("a key without a home is looked for at all linked services, and if one knows it nothing begins", async () => {
  const stage = new Stage();
  expect(await begin(stage, { key: KEY })).toMatchObject({ kind: "opened" });
  expect(stage.keyed.ask.mock.calls.map(([, at]) => at)).toEqual([["a"], ["b"]]);
  expect(stage.sent).toEqual([]);
  stage.keyed.ask.mockResolvedValueOnce({ used: USED, unused: [], missing: null });
  expect(await begin(stage, { key: KEY })).toEqual(EARLIER);
  expect(stage.sessions.size).toBe(1);
  // Half of the caller's time is spent on participants that have yet to commit it.
  expect(stage.passAgain.mock.calls).toEqual([
    [USED.transaction, EARLIER.answer, undefined, 2_000, expect.any(Function)],
  ]);
});

test.for([
  [4_000.5, 4_000],
  [60_000, 10_000],
  [0, 1],
] as const)("a key is locked at its home, and with %d ms left that may take %d", async ([leftMs, timeoutMs]) => {
  const stage = afterCommit();
  expect(await begin(stage, AT_B, leftMs)).toMatchObject({ kind: "opened" });
  const heading = { kind: "key", ...KEY, payload: Buffer.from(AT_HOME) };
  expect(stage.sent).toMatchObject([{ to: "b@1", heading, operations: [], envelope: { timeoutMs } }]);
  expect(stage.keyed.ask).not.toHaveBeenCalled();
});

test("a home without a key is not asked", async () => {
  const stage = new Stage();
  expect(await begin(stage, { keyAt: "b" })).toMatchObject({ kind: "opened" });
  expect(stage.sent).toEqual([]);
});

test("a key that its home knows gives the earlier outcome", async () => {
  const stage = afterCommit();
  stage.reply = () => ({ reason: "KEY_USED", usable: false });
  expect(await begin(stage, AT_B, 60_000)).toEqual(EARLIER);
  expect(stage.keyed.recall.mock.calls).toEqual([[KEY, ["b"], 10_000]]);
});

test.for([
  ["KEY_USED", "OVERLOADED"],
  ["CONFLICT", "OVERLOADED"],
  ["PARTICIPANT_UNREACHABLE", "PARTICIPANT_UNREACHABLE"],
] as const)("an unused key that is denied with %s is to be asked for again: %s", async ([denied, reason]) => {
  const stage = new Stage();
  stage.reply = () => ({ reason: denied, usable: false });
  await expect(begin(stage, AT_B)).rejects.toMatchObject({ reason, retryAfterMs: 100 });
});

test("a lasting refusal of the key is left for the transaction's first call, and no tickets are asked for", async () => {
  const stage = new Stage();
  stage.reply = () => ({ reason: "KEY_EXPIRED", usable: false });
  expect(await begin(stage, AT_B, 4_000, ["a"])).toMatchObject({ kind: "opened", tickets: null });
  expect(stage.sent).toHaveLength(1);
});

test("a begin whose home is refused leaves no transaction open", async () => {
  const stage = new Stage();
  stage.checks.branches.mockImplementation(refusing("UNKNOWN_PARTICIPANT"));
  await expect(begin(stage, AT_B)).rejects.toMatchObject({ reason: "UNKNOWN_PARTICIPANT" });
  expect(stage.sessions.size).toBe(0);
});

test("an abort while tickets are given yields to the earlier outcome", async () => {
  const stage = afterCommit();
  stage.reply = () => ({ reason: "KEY_USED", usable: false });
  expect(await begin(stage, { key: KEY }, 4_000, ["a", "b"])).toMatchObject({ kind: "opened", tickets: EARLIER });
  expect(stage.keyed.recall.mock.calls).toEqual([[KEY, ["a", "b"], 4_000]]);
});

test.for<[string, BeginCall, string[]]>([
  ["every participant so far", { key: KEY }, ["a", "c"]],
  ["only the key's home", AT_B, ["b"]],
])("work that aborts asks %s for the earlier outcome", async ([, call, asked]) => {
  const stage = afterCommit();
  const session = stage.begin(call);
  expect(await stage.work(session, UPDATE)).toMatchObject({ kind: "done" });
  stage.reply = () => ({ reason: "CONSTRAINT", usable: false });
  expect(await stage.work(session, UPDATE, { participant: "c" })).toEqual(EARLIER);
  expect(stage.keyed.recall.mock.calls).toEqual([[KEY, asked, 4_000]]);
});

test("the holder of a ticket is told the abort, and never what an earlier transaction has returned", async () => {
  const stage = afterCommit();
  const session = stage.begin({ key: KEY });
  const ticket = await stage.joined(session);
  stage.reply = () => ({ reason: "CONSTRAINT", usable: false });
  expect(await stage.work(session, UPDATE, { ticket }, sender("bob"))).toMatchObject({ kind: "aborted" });
});

test.for([
  ["a commit", COMMITTED, false],
  ["a conflict", aborted("CONFLICT"), false],
  ["any other abort", aborted("VOTED_NO"), true],
] as const)("whether the outcome yields to an earlier one: %s", async ([, answer, yields]) => {
  const stage = afterCommit();
  stage.outcome = answer;
  const session = stage.begin({ key: KEY });
  await stage.work(session, UPDATE);
  expect(await stage.commit(session)).toEqual(yields ? EARLIER : { kind: "own", transaction: session.id, answer });
  const ended = await stage.work(stage.begin({ key: KEY, initiator: "a" }), UPDATE, { last: true });
  expect(ended).toMatchObject(yields ? EARLIER : { kind: "ended", answer });
  expect(stage.keyed.recall.mock.calls.map(([, at]) => at)).toEqual(yields ? [["a"], ["a"]] : []);
});

test("an abort stands if the key was not used, or if there is no key", async () => {
  const stage = new Stage();
  stage.outcome = aborted("VOTED_NO");
  for (const key of [KEY, null])
    expect(await stage.commit(stage.begin({ key }))).toMatchObject({ kind: "own", answer: stage.outcome });
  expect(stage.keyed.recall).toHaveBeenCalledTimes(1);
});

test("no abort is told while it is not known whether the key was used, and a defect is not hidden", async () => {
  const stage = new Stage();
  stage.outcome = aborted("VOTED_NO");
  stage.keyed.recall.mockRejectedValueOnce(new NemconError("PARTICIPANT_UNREACHABLE", "why"));
  const session = stage.begin({ key: KEY });
  const answer = aborted("KEY_IN_PROGRESS");
  expect(await stage.commit(session)).toEqual({ kind: "key", transaction: session.id, answer, value: "" });
  stage.keyed.recall.mockRejectedValueOnce(new TypeError("defect"));
  await expect(stage.commit(stage.begin({ key: KEY }))).rejects.toThrow(TypeError);
});

test("a server that stops does not keep a caller waiting for a participant", async () => {
  const stage = new Stage();
  stage.keyed.recall.mockReturnValue(new Promise(() => undefined));
  const { keys } = stage.calls;
  const asking = keys.insteadOfAbort(keys.placeOf(stage.begin({ key: KEY }).id), "TIMEOUT", { leftMs: 4_000 });
  keys.stopAsking();
  expect(await settled(asking)).toMatchObject({ answer: { reason: "KEY_IN_PROGRESS" } });
});

test.for<[string, BeginCall, string, string[]]>([
  ["in every branch", { key: KEY }, "42", ["a@1", "b@1"]],
  ["only at the key's home", AT_B, "42", ["b@1"]],
  ["nowhere without a key", {}, "42", []],
  ["nowhere if it is empty", { key: KEY }, "", []],
])("the commit's value is stored %s", async ([, call, value, nodes]) => {
  const stage = new Stage();
  const session = stage.begin(call);
  for (const participant of ["a", "b"]) await stage.work(session, UPDATE, { participant });
  expect(await stage.commit(session, { value })).toMatchObject({ answer: COMMITTED });
  expect(stage.sent.slice(2)).toMatchObject(nodes.map((to) => ({ to, heading: { kind: "value", value } })));
});

test("a value above the limit is refused, and the transaction can still commit with one at the limit", async () => {
  const stage = new Stage();
  const session = stage.begin({ key: KEY });
  const value = "1".repeat(limits.keyValueLength);
  await expect(stage.commit(session, { value: `${value}1` })).rejects.toMatchObject({ reason: "MESSAGE_TOO_LARGE" });
  expect(await stage.commit(session, { value })).toMatchObject({ answer: COMMITTED });
});

test.each([[["a@1"]], [["a@1", "b@1"]]])("a transaction aborts once if %j can't store its value", async (nodes) => {
  const stage = new Stage();
  const session = stage.begin({ key: KEY });
  for (const participant of ["a", "b"]) await stage.work(session, UPDATE, { participant });
  stage.reply = ({ to }) => (nodes.includes(to) ? { reason: "TIMEOUT", usable: true } : RESULT);
  await stage.commit(session, { value: "42" });
  expect(stage.runner.startSession).not.toHaveBeenCalled();
  expect(stage.abandoned).toMatchObject([{ detail: expect.stringMatching(/could not be stored.*a@1: why/) }]);
  expect(stage.operate).not.toHaveBeenCalled();
  expect(stage.runner.answerRetry).toHaveBeenCalledTimes(1);
});

test("a defect while the value is stored fails the commit", async () => {
  const stage = new Stage();
  const session = stage.begin(AT_B);
  stage.checks.branches.mockImplementation(() => {
    throw new TypeError("defect");
  });
  await expect(stage.commit(session, { value: "42" })).rejects.toThrow(TypeError);
  expect(stage.runner.startSession).not.toHaveBeenCalled();
});

test("a commit with a value does not abort a transaction whose last work is in flight", async () => {
  const stage = new Stage();
  const session = stage.begin({ ...AT_B, initiator: "a" });
  session.isEnding = true;
  await expect(stage.commit(session, { value: "42" })).rejects.toMatchObject({ reason: "LAST_WORK_MISSING" });
  expect(stage.abandoned).toEqual([]);
});

test("a repeated commit with a value asks for the outcome", async () => {
  const stage = new Stage();
  await stage.commit({ id: "c.0001.00000009" }, { value: "42" });
  expect(stage.runner.answerRetry).toHaveBeenCalledTimes(1);
});

test("the key travels with a branch's work until some has succeeded, and with a home only there", async () => {
  const stage = new Stage();
  const session = stage.begin({ key: KEY });
  for (const fails of [true, false, true, false]) {
    stage.reply = () => (fails ? { reason: "CONSTRAINT", usable: true } : RESULT);
    await stage.work(session, UPDATE).catch(() => undefined);
  }
  await stage.work(stage.begin(AT_B), UPDATE);
  expect(stage.sent.map(({ heading }) => heading.kind)).toEqual(["key", "key", "none", "none", "none"]);
  expect(stage.sent[0]).toMatchObject({ caller: "ann", heading: { ...KEY, payload: Buffer.alloc(0) } });
});

test("last work that opens a branch carries the key", async () => {
  const stage = new Stage();
  const session = stage.begin({ key: KEY, initiator: "a" });
  await stage.work(session, UPDATE, { last: true });
  await stage.work(stage.begin({ key: KEY }), UPDATE);
  const body = stage.sent[0]?.envelope.body as { work: Uint8Array };
  expect(stage.runner.start.mock.calls[0]?.[0]).toHaveProperty("branches.0.work", body.work);
});
