/** What the engine, the console and consumers learn from a resource with nemcon's own tables, beside its answers. */

import { expect, test } from "vitest";
import { unpackBranch } from "../../../../participant/resources/external/branch.ts";
import { IN_DATABASE } from "../../../../participant/resources/external/own-tables.ts";
import { LATER } from "../../../../participant/resources/external/resource.ts";
import { packWork, withHeading, type BranchOperation } from "../../../../runtime/base/values/index.ts";
import { newJournal, sending } from "./journal.ts";
import { call, fence, keyed, MESSAGE, OK, READ, started, WRITE } from "./own-tables.ts";

const TICKET: BranchOperation = { kind: "ticket", act: "give", hash: "h", failure: "" };

test("a read-only vote that rests on a lock's token waits until the journal is known to be current", async () => {
  const { prepare, end, state } = await started();
  await prepare("first", [fence()]);
  await end("commit", "first");
  await prepare("reads", [READ]);
  expect(state.confirmations).toBe(0);
  expect([await prepare("fenced", [fence()]), state.confirmations]).toMatchObject([{ vote: "read-only" }, 1]);
});

test("only a last resource's vote says that it is one", async () => {
  const { prepare } = await started();
  expect(await prepare("t", [WRITE])).not.toHaveProperty("isLast");
});

test("a commit takes time only while the database has yet to confirm it", async () => {
  const { prepare, end, confirm, resource, ready } = await started();
  await prepare("there", [WRITE, MESSAGE]);
  await prepare("here", [fence()]);
  expect(["there", "here", "unknown"].map((each) => resource.commitsLater(each))).toEqual([true, false, false]);
  await end("commit", "there");
  ready.length = 0;
  await confirm("there");
  expect([resource.commitsLater("there"), ready]).toEqual([false, ["there"]]);
});

test("the limit of the store counts the undecided changes of this branch and of the others apart", async () => {
  const seen: unknown[] = [];
  const { work } = await started(
    newJournal(),
    {},
    {
      fullStore: (_, { before, others }) => (seen.push([before, [...others()]]), null),
    },
  );
  await work("other", [MESSAGE]);
  await work("t", [{ ...MESSAGE, topic: "own" }]);
  await work("t", [MESSAGE]);
  expect(seen.at(-1)).toEqual([[sending("own", "k")], [[sending("news", "k")]]]);
});

test.each([true, undefined])(
  "a ticket reaches the database only if services can join there: %s",
  async (hasTickets) => {
    const { work, calls } = await started(newJournal(), {}, hasTickets ? { hasTickets } : {});
    await work("t", [TICKET]);
    await work("t", [MESSAGE]);
    expect(calls.map(({ operations }) => operations)).toEqual(hasTickets ? [[TICKET]] : []);
  },
);

test("the call of an application's operation reaches it", async () => {
  const { work, calls } = await started(newJournal(), {}, { resolve: (resolved) => resolved });
  await work("t", [call("charge")]);
  expect(calls[0]?.operations).toEqual([call("charge")]);
});

test("a message is held behind that of an earlier vote with its key, also over a restart, until that aborts", async () => {
  const before = await started();
  const redos = { early: await before.redoOf("early", [MESSAGE]) };
  for (const { prepare, end, senders, resource } of [before, await started(newJournal(), redos)]) {
    await prepare("late", [MESSAGE]);
    expect([await end("commit", "late"), senders(), resource.tables.order.hasDue]).toEqual([[OK], [], false]);
    await end("abort", "early");
    expect(resource.tables.order.hasDue).toBe(true);
  }
});

test("consumers are woken for stored changes, and not for a branch without any", async () => {
  const woken: number[] = [];
  const { prepare, end, confirm } = await started(
    newJournal(),
    {},
    { onTablesChanged: ({ length }) => void woken.push(length) },
  );
  await prepare("plain", [WRITE]);
  await end("commit", "plain");
  await confirm("plain");
  await end("commit", "plain");
  await prepare("sends", [MESSAGE]);
  await end("commit", "sends");
  expect(woken).toEqual([1]);
});

test("a branch without messages does not wait for an earlier commit", async () => {
  const { prepare, end } = await started();
  await prepare("early", [WRITE, MESSAGE]);
  await prepare("late", [fence()]);
  expect([await end("commit", "early"), await end("commit", "late")]).toEqual([[LATER], [OK]]);
});

test.each([
  [[WRITE], /operator forget\.$/],
  [[WRITE, fence(), MESSAGE], / Also not stored: its fences, messages for news\.$/],
])("the report of a lost branch names what is not stored with it", async (work, detail) => {
  const { prepare, end, confirm } = await started();
  await prepare("t", work);
  await end("commit", "t");
  await confirm("t", "abort");
  expect(await end("commit", "t")).toMatchObject([
    { outcome: "damaged", detail: expect.stringMatching(detail) as string },
  ]);
});

test("an operator is shown the locks of a branch, and that its database holds more", async () => {
  const { work, resource } = await started();
  await work("both", [WRITE, fence()]);
  await work("here", [{ ...fence(), lock: "m" } as BranchOperation]);
  expect(["both", "here", "unknown"].map((each) => resource.locks(each))).toEqual([
    [IN_DATABASE, "nemcon_fences b l"],
    ["nemcon_fences b m"],
    [],
  ]);
});

test("a branch's key is known while it works, and after a restart", async () => {
  const before = await started();
  await before.work("t", keyed(Uint8Array.of(1), WRITE));
  const working = before.resource.keyOf("t");
  const { redo } = (await before.prepare("t", null)) as { redo: Uint8Array };
  const { resource, prepare } = await started(newJournal(), { t: redo });
  expect([working, resource.keyOf("t"), resource.keyOf("unknown")]).toMatchObject([{ key: "k" }, { key: "k" }, null]);
  await prepare("convoy", withHeading({ kind: "convoy", counts: [1] }, packWork([WRITE])));
  expect(["convoy", "t", "unknown"].map((each) => resource.isConvoy(each))).toEqual([true, false, false]);
});

test("only a branch that had a ticket says so in its vote, whose format earlier releases refuse", async () => {
  const { work, redoOf } = await started(newJournal(), {}, { hasTickets: true });
  await work("joined", [TICKET]);
  const hasTickets = async (id: string) => unpackBranch(id, await redoOf(id, [WRITE])).branch.hasTickets;
  expect([await hasTickets("joined"), await hasTickets("plain")]).toEqual([true, false]);
});
