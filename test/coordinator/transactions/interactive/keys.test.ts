/** The idempotency key of an interactive transaction: an earlier commit counts, and not this run's begin or abort. */

import { describe, expect, test } from "vitest";
import { UNAPPLIED } from "../../../../coordinator/transactions/applied-answers.ts";
import type { BeginCall } from "../../../../coordinator/transactions/calls.ts";
import { AT_HOME, payloadAtHome, withFingerprint } from "../../../../coordinator/transactions/keys/fingerprints.ts";
import { limits, packResults } from "../../../../runtime/base/values/index.ts";
import { Stage } from "../../stage/stage.ts";
import { aborted, COMMITTED, EARLIER_ID, KEY, resultOf, sender, stored, UPDATE, WAITING } from "../../stage/values.ts";

const USED = { transaction: EARLIER_ID, value: "42", results: new Map([["a", resultOf("a")]]) };
const EARLIER = {
  kind: "key",
  transaction: USED.transaction,
  value: "42",
  answer: { ...COMMITTED, results: USED.results },
};
const AT_A = { key: KEY, keyAt: "a" };
const AT_B = { key: KEY, keyAt: "b" };
const storedBy = (transaction: string) => stored([transaction, new Uint8Array(0), resultOf("a"), "42"]);
const askedAt = (stage: Stage) => stage.keyQuestions.map(({ to }) => to);

/** A stage on which an earlier transaction with the key has committed at `a`. */
function afterCommit(): Stage {
  const stage = new Stage();
  stage.a.recalls(storedBy(EARLIER_ID));
  return stage;
}

const begin = (stage: Stage, call: BeginCall, leftMs = 4_000, invited: string[] = []) =>
  stage.settled(stage.calls.begin(sender("ann", { leftMs }), "2pc", call, invited));

test("a look-up tells an unused key from one that its home may have lost, and from no answer", async () => {
  const stage = new Stage();
  const lookUp = () => stage.settled(stage.calls.keys.lookUp(KEY, "a", { leftMs: 4_000 }));
  expect(await lookUp()).toBeNull();
  stage.a.recalls(packResults([{ rowsAffected: 0, columns: ["expired"], rows: [[1n]] }]));
  expect(await lookUp()).toMatchObject({ answer: { outcome: "aborted", reason: "KEY_EXPIRED" } });
  stage.a.failsRecall("KEY_IN_PROGRESS");
  await expect(lookUp()).rejects.toMatchObject({ reason: "OVERLOADED" });
});

test.for([
  ["lamp", "lamp", "committed"],
  ["lamp", "desk", "KEY_REUSED"],
  ["lamp", "", "committed"],
  ["", "desk", "committed"],
] as const)(
  "a key that was used with the fingerprint %j, and comes with %j, is %s",
  async ([first, second, wanted]) => {
    const stage = new Stage();
    stage.a.recalls(stored([EARLIER_ID, payloadAtHome(withFingerprint(KEY, first)!), resultOf("a"), "42"]));
    const told = await stage.settled(stage.calls.keys.lookUp(withFingerprint(KEY, second)!, "a", { leftMs: 4_000 }));
    expect(told).toMatchObject(
      wanted === "committed" ? { value: "42" } : { value: "", answer: { outcome: "aborted", reason: wanted } },
    );
  },
);

test("a fingerprint needs a key, and has a limit", () => {
  expect(() => withFingerprint(null, "lamp")).toThrow("needs an idempotency key");
  expect(withFingerprint(KEY, "x".repeat(limits.keyValueLength))?.fingerprint).toHaveLength(16);
  expect(() => withFingerprint(KEY, "x".repeat(limits.keyValueLength + 1))).toThrow("Send a hash of it");
});

test("half of the caller's time is spent on participants that have yet to commit the earlier transaction", async () => {
  const stage = new Stage();
  stage.reportServers();
  stage.b.neverAcknowledges();
  stage.a.recalls(storedBy(stage.submit({ answerWhen: "decided" }).id));
  await stage.pass();
  const beginning = stage.calls.keys.lookUp(KEY, "a", { leftMs: 600 });
  expect(await stage.settled(beginning, 299)).toBe(WAITING);
  expect(await stage.settled(beginning, 1)).toMatchObject({ kind: "key", answer: { detail: UNAPPLIED } });
});

test.for([
  [4_000.5, 3_900],
  [60_000, 10_000],
  [0, 1],
] as const)("a key is locked at its home, and with %d ms left that may take %d", async ([leftMs, timeoutMs]) => {
  const stage = afterCommit();
  expect(await begin(stage, AT_B, leftMs)).toMatchObject({ kind: "opened" });
  const heading = { kind: "key", ...KEY, payload: Buffer.from(AT_HOME) };
  expect(stage.sent).toMatchObject([{ to: "b@1", heading, operations: [], timeoutMs }]);
  expect(stage.keyQuestions).toEqual([]);
});

test("a home without a key is not asked", async () => {
  const stage = new Stage();
  expect(await begin(stage, { keyAt: "b" })).toMatchObject({ kind: "opened" });
  expect(stage.sent).toEqual([]);
});

test("a key that its home knows gives the earlier outcome", async () => {
  const stage = afterCommit();
  stage.a.losesBranch("KEY_USED");
  expect(await begin(stage, AT_A, 60_000)).toEqual(EARLIER);
  expect(stage.keyQuestions).toMatchObject([{ to: "a@1", heading: KEY, timeoutMs: 10_000 }]);
});

test.for([
  ["KEY_USED", "OVERLOADED"],
  ["CONFLICT", "OVERLOADED"],
  ["PARTICIPANT_UNREACHABLE", "PARTICIPANT_UNREACHABLE"],
] as const)("an unused key that is denied with %s is to be asked for again: %s", async ([denied, reason]) => {
  const stage = new Stage();
  stage.a.losesBranch(denied);
  await expect(begin(stage, AT_A)).rejects.toMatchObject({ reason, retryAfterMs: 100 });
});

test("a lasting refusal of the key is left for the transaction's first call, and no tickets are asked for", async () => {
  const stage = new Stage();
  stage.a.losesBranch("KEY_EXPIRED");
  expect(await begin(stage, AT_A, 4_000, ["a"])).toMatchObject({ kind: "opened", tickets: null });
  expect(stage.sent).toHaveLength(1);
});

test("a begin whose home is refused leaves no transaction open", async () => {
  const stage = new Stage();
  await expect(begin(stage, { key: KEY, keyAt: "nobody" })).rejects.toMatchObject({ reason: "UNKNOWN_PARTICIPANT" });
  expect(stage.openTransactions.size).toBe(0);
});

test("an abort while tickets are given yields to the earlier outcome", async () => {
  const stage = new Stage();
  stage.b.neverWorks();
  const beginning = stage.calls.begin(sender("ann"), "2pc", AT_A, ["b"]);
  await stage.pass();
  stage.a.recalls(storedBy(EARLIER_ID));
  stage.b.losesBranch("TIMEOUT");
  await stage.catchUp();
  expect(await stage.settled(beginning)).toMatchObject({ kind: "opened", tickets: EARLIER });
  expect(stage.keyQuestions).toMatchObject([{ to: "a@1", timeoutMs: 4_000 }]);
});

test("work that aborts asks only the key's home for the earlier outcome", async () => {
  const stage = afterCommit();
  const open = stage.begin(AT_A);
  expect(await stage.work(open, UPDATE)).toMatchObject({ kind: "done" });
  stage.c.losesBranch("CONSTRAINT");
  expect(await stage.work(open, UPDATE, { participant: "c" })).toEqual(EARLIER);
  expect(stage.keyQuestions).toMatchObject([{ to: "a@1", heading: KEY, timeoutMs: 4_000 }]);
});

test("the holder of a ticket is told the abort, and never what an earlier transaction has returned", async () => {
  const stage = afterCommit();
  const open = stage.begin(AT_A);
  const ticket = await stage.joined(open);
  stage.a.losesBranch("CONSTRAINT");
  expect(await stage.work(open, UPDATE, { ticket }, sender("bob"))).toMatchObject({ kind: "aborted" });
});

test.for([
  ["a commit", COMMITTED, false],
  ["a conflict", aborted("CONFLICT"), false],
  ["any other abort", aborted("VOTED_NO"), true],
] as const)("whether the outcome yields to an earlier one: %s", async ([, answer, yields]) => {
  const stage = afterCommit();
  if (answer.outcome === "aborted") stage.a.votesNo(answer.reason);
  const open = stage.begin(AT_A);
  await stage.work(open, UPDATE);
  expect(await stage.commit(open)).toEqual(yields ? EARLIER : { kind: "own", transaction: open.id, answer });
  const ended = await stage.work(stage.begin({ ...AT_A, initiator: "a" }), UPDATE, { last: true });
  expect(ended).toMatchObject(yields ? EARLIER : { kind: "ended", answer });
  expect(askedAt(stage)).toEqual(yields ? ["a@1", "a@1"] : []);
});

test("an abort stands if the key was not used, or if there is no key", async () => {
  const stage = new Stage();
  stage.a.votesNo("VOTED_NO");
  for (const call of [AT_A, {}]) {
    const open = stage.begin(call);
    await stage.work(open, UPDATE);
    expect(await stage.commit(open)).toMatchObject({ kind: "own", answer: aborted("VOTED_NO") });
  }
  expect(askedAt(stage)).toEqual(["a@1"]);
});

test("no abort is told while it is not known whether the key was used, and a defect is not hidden", async () => {
  const stage = new Stage();
  const [first, second] = [stage.begin(AT_A), stage.begin(AT_A)];
  for (const open of [first, second]) await stage.work(open, UPDATE);
  await stage.takeDown("a@1");
  const answer = { ...aborted("KEY_IN_PROGRESS", null), detail: expect.stringContaining("a is down") };
  expect(await stage.commit(first)).toEqual({ kind: "key", transaction: first.id, answer, value: "" });
  stage.link("a@1");
  stage.a.votesNo("VOTED_NO");
  stage.defect = new TypeError("defect");
  await expect(stage.commit(second)).rejects.toThrow(TypeError);
});

test("a server that stops does not keep a caller waiting for a participant", async () => {
  const stage = new Stage();
  stage.a.losesBranch("TIMEOUT");
  stage.a.neverRecalls();
  const working = stage.startWork(stage.begin(AT_A), UPDATE);
  expect(await stage.settled(working)).toBe(WAITING);
  stage.calls.keys.stopAsking();
  expect(await stage.settled(working)).toMatchObject({ answer: { reason: "KEY_IN_PROGRESS" } });
});

test.for<[string, BeginCall, string, string[]]>([
  ["only at the key's home", AT_B, "42", ["b@1"]],
  ["nowhere without a key", {}, "42", []],
  ["nowhere if it is empty", AT_A, "", []],
])("the commit's value is stored %s", async ([, call, value, nodes]) => {
  const stage = new Stage();
  const open = stage.begin(call);
  for (const participant of ["a", "b"]) await stage.work(open, UPDATE, { participant });
  expect(await stage.commit(open, { value })).toMatchObject({ answer: COMMITTED });
  expect(stage.sent.slice(2)).toMatchObject(nodes.map((to) => ({ to, heading: { kind: "value", value } })));
});

test("a value above the limit is refused, and the transaction can still commit with one at the limit", async () => {
  const stage = new Stage();
  const open = stage.begin(AT_A);
  const value = "1".repeat(limits.keyValueLength);
  await expect(stage.commit(open, { value: `${value}1` })).rejects.toMatchObject({ reason: "MESSAGE_TOO_LARGE" });
  expect(await stage.commit(open, { value })).toMatchObject({ answer: COMMITTED });
});

test("a transaction aborts once if its value can't be stored", async () => {
  const stage = new Stage();
  const open = stage.begin(AT_A);
  for (const participant of ["a", "b"]) await stage.work(open, UPDATE, { participant });
  stage.a.failsWork("TIMEOUT");
  const answer = { outcome: "aborted", detail: expect.stringMatching(/could not be stored.*a@1: why/) };
  expect(await stage.commit(open, { value: "42" })).toMatchObject({ answer });
  expect(stage.prepares).toEqual([]);
  expect(stage.endedSpans.filter(({ id }) => id === open.id)).toHaveLength(1);
});

test("a defect while the value is stored fails the commit", async () => {
  const stage = new Stage();
  const open = stage.begin(AT_B);
  stage.defect = new TypeError("defect");
  await expect(stage.commit(open, { value: "42" })).rejects.toThrow(TypeError);
  expect(stage.prepares).toEqual([]);
});

test("a commit with a value does not abort a transaction whose last work is in flight", async () => {
  const stage = new Stage();
  const open = stage.begin({ ...AT_B, initiator: "a" }, "3pc");
  stage.a.neverWorks();
  await stage.work(open, UPDATE, { last: true });
  await expect(stage.commit(open, { value: "42" })).rejects.toMatchObject({ reason: "LAST_WORK_MISSING" });
  expect(stage.aborts).toEqual([]);
});

test("a repeated commit with a value asks for the outcome", async () => {
  const stage = new Stage();
  const open = stage.begin(AT_B);
  await stage.commit(open, { value: "42" });
  expect(await stage.commit(open, { value: "42" })).toMatchObject({ answer: COMMITTED });
  expect([stage.sent.length, stage.prepares.length]).toEqual([1, 1]);
});

test("the key travels with its home's work until some has succeeded, and with no other", async () => {
  const stage = new Stage();
  const open = stage.begin(AT_A);
  for (const fails of [true, false, true, false]) {
    if (fails) stage.a.failsWork("CONSTRAINT");
    else stage.a.works();
    await stage.work(open, UPDATE).catch(() => undefined);
  }
  await stage.work(stage.begin(AT_B), UPDATE);
  expect(stage.sent.map(({ heading }) => heading.kind)).toEqual(["key", "key", "none", "none", "none"]);
  expect(stage.sent[0]).toMatchObject({ caller: "ann", heading: { ...KEY, payload: Buffer.from(AT_HOME) } });
});

test("last work that opens a branch carries the key", async () => {
  const stage = new Stage();
  const open = stage.begin({ ...AT_A, initiator: "a" });
  await stage.work(open, UPDATE, { last: true });
  await stage.work(stage.begin(AT_A), UPDATE);
  const body = stage.sent[0]?.body as { work: Uint8Array };
  expect(stage.prepares[0]).toHaveProperty("body.work", body.work);
});

describe("a key with a default home", () => {
  const AT_DEFAULT = { ...AT_B, isDefaultHome: true };

  test.for<[BeginCall, string[], string[]]>([
    [AT_DEFAULT, ["b"], ["b@1"]],
    [AT_DEFAULT, ["a"], ["b@1", "a@1"]],
    [AT_DEFAULT, ["b", "a"], ["b@1", "b@1", "a@1"]],
    [AT_B, ["b"], ["b@1", "b@1"]],
  ])("shares its round trip only with a single ticket there: %j, %j", async ([call, invited, nodes]) => {
    const stage = new Stage();
    expect(await begin(stage, call, 4_000, invited)).toHaveProperty("tickets.length", invited.length);
    expect(stage.sent.map(({ to }) => to)).toEqual(nodes);
  });

  test("that is denied there gives the earlier outcome, or else the abort", async () => {
    const stage = afterCommit();
    for (const peer of [stage.a, stage.b]) peer.losesBranch("KEY_USED");
    expect(await begin(stage, { ...AT_DEFAULT, keyAt: "a" })).toEqual(EARLIER);
    expect(await begin(stage, AT_DEFAULT)).toMatchObject({
      kind: "key",
      answer: { reason: "KEY_USED", participant: "b" },
    });
  });
});
