/** Keys, messages and locks commit exactly if the database's branch does, once, and in the order of the commits. */

import { expect, test } from "vitest";
import { LATER } from "../../../../participant/resources/external/resource.ts";
import { limits, packResults, packWork, unpackResults, withHeading } from "../../../../runtime/base/values/index.ts";
import { WRITE, READ, FAIL, MESSAGE, fence, call, keyed, OK, sql, ROWS, started, type Work } from "./own-tables.ts";

test("a message is stored when the database has committed, and not before", async () => {
  const { prepare, end, confirm, senders, changed, external } = await started();
  await prepare("t", [WRITE, MESSAGE]);
  expect([await end("commit", "t"), senders()]).toEqual([[LATER], []]);
  await confirm("t");
  expect([await end("commit", "t"), senders(), external.branchCount]).toEqual([[OK], ["t"], 0]);
  await end("abort", "other");
  expect(changed).toHaveLength(1);
});

test("nothing is stored of a branch that the database has lost, and the answer says so", async () => {
  const { prepare, end, confirm, senders } = await started();
  await prepare("t", [WRITE, MESSAGE]);
  await end("commit", "t");
  await confirm("t", "abort");
  const detail = expect.stringContaining("Also not stored: its messages for news.") as string;
  expect([await end("commit", "t"), senders()]).toMatchObject([[{ outcome: "damaged", detail }], []]);
});

test("nothing is kept of a call that the database has refused", async () => {
  const { work, prepare, end, confirm, senders, calls } = await started();
  await work("t", [MESSAGE]);
  expect(await work("t", [MESSAGE, MESSAGE, FAIL])).toMatchObject({ ok: false, usable: true });
  expect(calls[0]?.ownChanges).toEqual({ before: 1, after: 3 });
  expect(await prepare("t", null)).toMatchObject({ vote: "yes" });
  await end("commit", "t");
  await confirm("t");
  await end("commit", "t");
  expect(senders()).toEqual(["t"]);
});

test("statements of an earlier call are prepared, also if the last call has none", async () => {
  const { work, prepare, calls } = await started();
  await work("t", [WRITE]);
  await work("t", [MESSAGE]);
  await prepare("t", null);
  expect(calls.map(({ request }) => request.act)).toEqual(["work", "prepare"]);
});

test("a branch is read-only only if it has changed nothing and need not hold a lock", async () => {
  const { prepare, end } = await started();
  await prepare("first", [fence()]);
  await end("commit", "first");
  expect(await prepare("a", [READ], { holds: true })).toMatchObject({ vote: "read-only" });
  expect(await prepare("b", [fence()])).toMatchObject({ vote: "read-only" });
  expect(await prepare("c", [fence()], { holds: true })).toMatchObject({ vote: "yes" });
  expect(await prepare("d", [WRITE])).toMatchObject({ vote: "yes" });
  expect(await prepare("e", [READ, MESSAGE])).toMatchObject({ vote: "yes" });
  expect(await end("commit", "e")).toEqual([OK]);
});

test("the vote of a last resource says that nothing is prepared", async () => {
  const { prepare } = await started();
  expect(await prepare("t", [sql("last")])).toMatchObject({ vote: "yes", isLast: true });
});

test.each(["an abort", "a vote of no"])("%s frees the locks, and rolls the database's part back", async (why) => {
  const { work, prepare, end, state, resource, asked, senders } = await started();
  await work("a", [WRITE, MESSAGE, fence()]);
  expect([await work("b", [fence()]), resource.hasReleased()]).toMatchObject([{ kind: "blocked", by: ["a"] }, false]);
  state.shortage = "full";
  if (why === "an abort") await end("abort", "a");
  else expect(await prepare("a", null)).toMatchObject({ vote: "no", reason: "DISK_FULL" });
  expect([asked, resource.hasReleased(), senders()]).toEqual([["abort a"], true, []]);
  expect(await work("b", [fence()])).toMatchObject({ ok: true });
});

test("a branch that has given its locks to an older one is rolled back, and can't go on", async () => {
  const { work, prepare, asked, ready } = await started();
  await work("b", [WRITE, fence()]);
  ready.length = 0;
  expect([await work("a", [fence()]), asked, ready]).toMatchObject([{ ok: true }, ["abort b"], ["b"]]);
  expect(await prepare("b", null)).toMatchObject({ vote: "no", reason: "CONFLICT" });
});

test("a branch that has voted keeps its locks against an older one", async () => {
  const [stepwise, atOnce] = [await started(), await started()];
  await stepwise.work("c", [fence()]);
  await stepwise.prepare("c", null);
  expect(await stepwise.prepare("a", [fence()])).toEqual({ kind: "blocked", by: ["c"], isBrief: false });
  expect(await stepwise.work("b", [fence()], false)).toMatchObject({ ok: false, reason: "CONFLICT" });
  await atOnce.prepare("c", [fence()]);
  expect(await atOnce.prepare("a", [fence()])).toMatchObject({ vote: "no", reason: "CONFLICT" });
  expect(await atOnce.work("b", [fence()])).toEqual({ kind: "blocked", by: ["c"], isBrief: true });
});

test("a branch does not wait for itself, and to read a row again does not weaken its lock", async () => {
  const { work, prepare, end } = await started();
  await prepare("first", [fence(1)]);
  await end("commit", "first");
  await work("a", [fence(2)]);
  expect(await work("a", [fence(2)])).toMatchObject({ ok: true });
  expect(await work("b", [fence(1)])).toMatchObject({ kind: "blocked" });
});

test("a key is held until the commit, and then used up, with the results of the whole request", async () => {
  const { prepare, end, confirm, tables } = await started();
  const request = keyed(Uint8Array.of(1), MESSAGE, WRITE);
  await prepare("c", request);
  expect(await prepare("a", request)).toMatchObject({ vote: "no", reason: "KEY_IN_PROGRESS" });
  await end("commit", "c");
  await confirm("c");
  await end("commit", "c");
  expect(await prepare("b", request)).toMatchObject({ vote: "no", reason: "KEY_USED" });
  const { results } = tables.own.get("keys", { caller: "", key: "k" })!;
  expect(unpackResults(results).map(({ rowsAffected }) => rowsAffected)).toEqual([1, 7]);
});

test.each([
  ["a request keeps the results of its own call", Uint8Array.of(1), packResults([{ ...ROWS, rowsAffected: 1 }])],
  ["an interactive transaction keeps no results", new Uint8Array(0), new Uint8Array(0)],
])("the key of %s", async (_, payload, results) => {
  const { work, prepare, end, tables } = await started();
  await work("t", keyed(payload, MESSAGE));
  await prepare("t", null);
  await end("commit", "t");
  expect([...tables.own.get("keys", { caller: "", key: "k" })!.results]).toEqual([...results]);
});

test("a call that the database is running is not judged again, and the next one is", async () => {
  const { resource, callOf, work, state } = await started();
  resource.execute([callOf("t", { act: "work", item: 0, work: packWork([WRITE, MESSAGE]) })]);
  state.fullStore = "full";
  expect(await work("t", [WRITE, MESSAGE])).toMatchObject({ ok: true });
  expect(await work("t", [MESSAGE])).toMatchObject({ ok: false, reason: "STORE_FULL" });
});

test("parameters outlast the bytes of their request", async () => {
  const { resource, callOf, calls } = await started();
  const work = packWork([{ kind: "sql", statement: "write", parameters: [Uint8Array.of(1, 2)], expectRows: null }]);
  resource.execute([callOf("t", { act: "prepare", work })]);
  work.fill(0);
  resource.send();
  expect(calls[0]?.operations).toMatchObject([{ parameters: [{ 0: 1, 1: 2 }] }]);
});

test.each([
  ["STATEMENT_FAILED", Uint8Array.of(255)],
  ["STATEMENT_REFUSED", [WRITE, call("unknown")]],
  ["STATEMENT_REFUSED", withHeading({ kind: "convoy", counts: [1, 1] }, packWork([WRITE, call("unknown")]))],
  ["LIMIT_EXCEEDED", Array.from({ length: limits.operationsPerBranch / 2 + 1 }, () => call("two"))],
])("of work that is refused with %s nothing runs, and its branch can go on (%#)", async (reason, given) => {
  const { work, calls } = await started();
  expect([await work("t", given), calls]).toMatchObject([{ ok: false, reason, usable: true }, []]);
});

test("each member of a convoy keeps its own statements, and a restart knows the convoy", async () => {
  const { redoOf, calls, journal } = await started();
  const t = await redoOf("t", withHeading({ kind: "convoy", counts: [1, 1] }, packWork([call("two"), WRITE])));
  const { resource } = await started(journal, { t });
  expect([calls[0]?.convoy, resource.isConvoy("t")]).toEqual([[2, 1], true]);
});

/** Each member has one statement, and is named after its key. */
const convoyWith = (...keys: string[]) =>
  withHeading(
    {
      kind: "convoy",
      counts: keys.map(() => 1),
      keys: keys.map((key) => ({
        transaction: `of ${key}`,
        caller: "",
        key,
        payload: Uint8Array.of(1),
        resultCount: 1,
      })),
    },
    packWork(keys.map(() => WRITE)),
  );

test("a convoy holds its members' keys over a restart, and stores each under its member's id", async () => {
  const first = await started();
  const t = await first.redoOf("t", convoyWith("j", "k"));
  const { prepare, end, confirm, tables, resource } = await started(first.journal, { t });
  expect([resource.keyOf("t"), resource.keyOf("t", "k")]).toEqual([null, { caller: "", key: "k" }]);
  expect(await prepare("a", keyed(Uint8Array.of(1), WRITE))).toMatchObject({ reason: "KEY_IN_PROGRESS" });
  await end("commit", "t");
  await confirm("t");
  await end("commit", "t");
  const stored = ["j", "k"].map((key) => tables.own.get("keys", { caller: "", key })!);
  expect(stored.map(({ transaction, results }) => [transaction, unpackResults(results)])).toEqual([
    ["of j", [ROWS]],
    ["of k", [ROWS]],
  ]);
  expect(await prepare("u", convoyWith("l", "k"))).toMatchObject({ vote: "no", reason: "KEY_USED" });
});

test("a convoy waits for no key, and is refused if two members have the same", async () => {
  const { prepare, calls } = await started();
  expect(await prepare("t", convoyWith("j", "j"))).toMatchObject({ vote: "no", reason: "KEY_IN_PROGRESS" });
  await prepare("a", keyed(Uint8Array.of(1), MESSAGE));
  expect([await prepare("u", convoyWith("j", "k")), calls]).toMatchObject([{ vote: "no" }, []]);
});

test("messages of one turn are in the order of the votes", async () => {
  const { prepare, end, senders } = await started();
  for (const each of ["b", "a"]) await prepare(each, [MESSAGE]);
  expect([await end("commit", "a", "b"), senders()]).toEqual([
    [OK, OK],
    ["b", "a"],
  ]);
});

test("a message waits for that of an earlier commit whose answer is late, and is woken by it", async () => {
  const { prepare, end, confirm, senders, ready, asked } = await started();
  for (const each of ["a", "b"]) await prepare(each, [WRITE, MESSAGE]);
  await end("commit", "a", "b");
  await confirm("b");
  expect([await end("commit", "b"), senders()]).toEqual([[LATER], []]);
  await confirm("a");
  ready.length = 0;
  expect([await end("commit", "a"), ready]).toEqual([[OK], ["b"]]);
  expect([await end("commit", "b"), senders(), asked]).toEqual([[OK], ["a", "b"], ["commit a", "commit b"]]);
});

test("a branch that the database has lost is reported without a wait for earlier messages", async () => {
  const { prepare, end, confirm } = await started();
  for (const each of ["a", "b"]) await prepare(each, [WRITE, MESSAGE]);
  await end("commit", "a", "b");
  await confirm("b", "abort");
  expect(await end("commit", "b")).toMatchObject([{ outcome: "damaged" }]);
});

test("after a restart a branch has its locks and its part in the database, and its message comes first", async () => {
  const before = await started();
  const redos = { b: await before.redoOf("b", [WRITE, MESSAGE, fence()]), c: await before.redoOf("c", [MESSAGE]) };
  const { work, prepare, end, confirm, senders, asked } = await started(before.journal, redos);
  expect([asked, await work("d", [fence()])]).toMatchObject([["adopt b 7"], { kind: "blocked", by: ["b"] }]);
  await prepare("a", [MESSAGE]);
  expect(await end("commit", "a", "b", "c")).toEqual([LATER, LATER, LATER]);
  await confirm("b");
  await end("commit", "a", "b", "c");
  expect(senders()).toEqual(["b", "c", "a"]);
});

test("a commit that is repeated after each restart stores nothing again, and holds no lock", async () => {
  const first = await started();
  const t = await first.redoOf("t", [MESSAGE, fence()]);
  await first.end("commit", "t");
  // The first commit of a process deletes what is known of branches that have ended.
  const second = await started(first.journal, { t });
  second.state.open = ["t"];
  expect(await second.prepare("u", [fence(2)])).toMatchObject({ vote: "yes" });
  await second.end("commit", "u");
  const third = await started(first.journal, { t });
  expect([await third.end("commit", "t"), third.senders()]).toEqual([[OK], ["t"]]);
});

test("a journal transaction that is repeated stores a message once, and counts a key once", async () => {
  const { prepare, end, resource, callOf, journal, tables, senders } = await started();
  await prepare("t", keyed(Uint8Array.of(1), MESSAGE));
  journal.database.exec("BEGIN");
  resource.apply([callOf("t", { act: "commit" })]);
  const { bytes } = tables.own.keys;
  journal.database.exec("ROLLBACK");
  resource.rolledBack();
  expect([await end("commit", "t"), senders(), tables.own.keys.bytes]).toEqual([[OK], ["t"], bytes]);
});

test("after a restart a branch's message also comes before later ones with other keys", async () => {
  const before = await started();
  const b = await before.redoOf("b", [WRITE, MESSAGE]);
  const { prepare, end, confirm, senders } = await started(before.journal, { b });
  await prepare("a", [{ ...MESSAGE, key: "other" }]);
  expect(await end("commit", "a", "b")).toEqual([LATER, LATER]);
  await confirm("b");
  await end("commit", "a", "b");
  expect(senders()).toEqual(["b", "a"]);
});

test("a branch keeps its locks until a journal transaction with its commit has lasted, and frees them once", async () => {
  const { prepare, work, end, resource, callOf, journal } = await started();
  await prepare("t", [fence()]);
  journal.database.exec("BEGIN");
  resource.apply([callOf("t", { act: "commit" })]);
  journal.database.exec("ROLLBACK");
  resource.rolledBack();
  await end("commit");
  expect(await work("u", [fence()])).toMatchObject({ kind: "blocked", by: ["t"] });
  await end("commit", "t");
  expect(resource.hasReleased()).toBe(true);
  await end("commit");
  expect(resource.hasReleased()).toBe(false);
});

test.each<[string, Work, boolean]>([
  ["nothing but statements", [WRITE], true],
  ["a message", [WRITE, MESSAGE], false],
  ["a key", keyed(Uint8Array.of(1), WRITE), false],
  ["a lock", [fence(), WRITE], false],
])("only a branch that is all in the database ends without a write of its own: %s", async (_, work, is) => {
  const { prepare, end, confirm, late } = await started();
  const vote = await prepare("t", work, { mayBeLast: true });
  expect(vote).toMatchObject({ vote: "yes" });
  await end("commit", "t");
  await confirm("t");
  expect(late.includes("t")).toBe(is);
});

test.each([
  ["in one phase", { isOnePhase: true }, "commit"],
  ["that was rolled back by hand", {}, "abort"],
] as const)("the commit of a branch %s is not reported as applied before its outcome row", async (_, more, did) => {
  const { prepare, end, confirm, ready, late } = await started();
  await prepare("t", [WRITE], more);
  await end("commit", "t");
  ready.length = 0;
  await confirm("t", did);
  expect([ready, late]).toEqual([["t"], []]);
});

test("a used key is not told as committed while the database is a replaced one", async () => {
  let isReplaced = false;
  const { prepare, work, end } = await started(undefined, {}, { isReplaced: () => isReplaced });
  const recall = (key: string) => withHeading({ kind: "recall", caller: "", key }, packWork([]));
  await prepare("first", keyed(Uint8Array.of(1)));
  await end("commit", "first");
  expect(await work("a", keyed(Uint8Array.of(1)))).toMatchObject({ reason: "KEY_USED" });
  isReplaced = true;
  const doubt = { ok: false, reason: "RESOURCE_FAILED", detail: "The database was replaced." };
  expect(await work("b", keyed(Uint8Array.of(1)))).toMatchObject(doubt);
  expect(await work("c", keyed(Uint8Array.of(2)))).toMatchObject(doubt);
  expect(await work("d", recall("k"))).toMatchObject(doubt);
  expect(await work("e", recall("unused"))).toMatchObject({ ok: true });
  expect(await work("f", [fence()])).toMatchObject({ ok: true });
});
