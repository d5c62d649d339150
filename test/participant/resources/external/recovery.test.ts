/** The rules by which a participant recovers, each at the one moment that needs it. The test chooses when answers come. */

import { afterEach, expect, test, vi } from "vitest";
import { ExternalResource, LATER } from "../../../../participant/resources/external/resource.ts";
import type { ResourceCall } from "../../../../runtime/engine/index.ts";
import { systemScheduler } from "../../../../runtime/server/system.ts";

afterEach(() => void vi.useRealTimers());

const NOTHING = new Uint8Array(0);
const YES = { kind: "prepared", vote: "yes", redo: Uint8Array.of(7), result: NOTHING };
const PREPARE = { act: "prepare", work: null };
const pass = (ms = 0) => vi.advanceTimersByTimeAsync(ms);

/** A resource whose first scan has not been answered. */
function opened() {
  vi.useFakeTimers();
  const journal = {
    isConfirmed: true,
    waiting: null as (() => void)[] | null,
    committed: [] as string[],
    open: [] as string[],
  };
  const seen = { asked: [] as string[], ready: [] as string[], alarms: [] as string[], kept: [] as string[][] };
  const pending = new Map<string, PromiseWithResolvers<never>>();
  const ask = (what: string) => {
    if (what !== "list") seen.asked.push(what);
    return pending.set(what, Promise.withResolvers()).get(what)!.promise;
  };
  const resource = new ExternalResource({
    database: {
      execute: ({ transaction }) => ask(`execute ${transaction}`),
      adopt: (transaction, redo) => void seen.asked.push(`adopt ${transaction} ${redo.join()}`),
      cancel: (transaction) => void seen.asked.push(`cancel ${transaction}`),
      end: (transaction, decision) => ask(`${decision} ${transaction}`),
      prepared: () => ask("list"),
      forget: (needed) => Promise.resolve(void seen.kept.push([...needed()])),
    },
    scheduler: systemScheduler,
    onOutsideWrite: (transaction) => void seen.alarms.push(transaction),
  });
  resource.attach({
    afterDurable: (run) => (journal.waiting === null ? run() : void journal.waiting.push(run)),
    confirm: () => undefined,
    ready: (transaction) => void seen.ready.push(transaction),
    committed: (transaction) => void seen.ready.push(transaction),
    hasCommitted: (transaction) => journal.committed.includes(transaction),
    isJournalConfirmed: () => journal.isConfirmed,
    openIds: () => journal.open,
  });
  resource.restored();
  /** One turn of the engine. */
  const turn = (transaction: string, request: { act: string; [more: string]: unknown }) => {
    const calls = [{ transaction, request } as unknown as ResourceCall];
    const [result] = /commit|abort/.test(request.act) ? resource.apply(calls) : resource.execute(calls);
    resource.applied();
    resource.send();
    return result;
  };
  const answer = (what: string, value: unknown) => {
    pending.get(what)![value instanceof Error ? "reject" : "resolve"](value as never);
    return pass();
  };
  const vote = async (transaction: string, result: unknown = YES, request = PREPARE) => {
    turn(transaction, request);
    await answer(`execute ${transaction}`, result);
    return turn(transaction, request);
  };
  return { resource, journal, ...seen, turn, answer, vote };
}

async function scanned() {
  const all = opened();
  await all.answer("list", []);
  return all;
}

test("a branch waits for the first list, and is refused if an earlier process has prepared it without a record", async () => {
  const { turn, answer, asked, ready } = opened();
  expect([turn("old", PREPARE), turn("new", PREPARE), asked]).toEqual([LATER, LATER, []]);
  await answer("list", ["old"]);
  expect(ready).toEqual(["old", "new"]);
  expect(turn("old", PREPARE)).toMatchObject({ vote: "no", reason: "BRANCH_LOST" });
  turn("new", PREPARE);
  turn("old", { act: "abort" });
  expect(asked).toEqual(["abort old", "execute new"]);
});

test("a branch that waits for the first list is refused when there is none", async () => {
  const { turn, answer, ready } = opened();
  turn("t", PREPARE);
  await answer("list", new Error("down"));
  expect([ready, turn("t", PREPARE)]).toMatchObject([["t"], { vote: "no", reason: "RESOURCE_FAILED" }]);
});

test("nothing is rolled back and no mark is deleted while the journal may be an older copy", async () => {
  const { journal, answer, asked, kept } = opened();
  journal.isConfirmed = false;
  await answer("list", ["t"]);
  await pass(900);
  expect([asked, kept]).toEqual([[], []]);
  journal.isConfirmed = true;
  await pass(200);
  expect(asked).toEqual(["abort t"]);
});

test("a committed branch that is listed again is committed again, with an alarm", async () => {
  const { journal, answer, asked, alarms } = opened();
  journal.committed = ["t"];
  await answer("list", ["t"]);
  expect([asked, alarms]).toEqual([["commit t"], ["t"]]);
});

test("a branch that has voted is left alone, and so is one that ends while the list is on its way", async () => {
  const { vote, turn, answer, asked } = await scanned();
  for (const each of ["waits", "ends"]) await vote(each);
  await pass(1_000);
  turn("ends", { act: "commit" });
  await answer("commit ends", { did: "commit" });
  expect(turn("ends", { act: "commit" })).toEqual({ kind: "applied", outcome: "ok" });
  await answer("list", ["waits", "ends"]);
  expect(asked).toEqual(["execute waits", "execute ends", "commit ends"]);
  // A list that was asked for after its end does count.
  await pass(1_000);
  await answer("list", ["waits", "ends"]);
  expect(asked.slice(3)).toEqual(["abort ends"]);
});

test("marks are kept for what a restart may ask for, and for what has not ended in the database", async () => {
  const { journal, answer, kept } = opened();
  journal.open = ["recorded"];
  await answer("list", ["orphan"]);
  expect(kept).toEqual([["recorded", "orphan"]]);
});

test("a prepare without an answer is a no, and is rolled back in case it has arrived", async () => {
  const { vote, asked } = await scanned();
  expect(await vote("t", new Error("reset"))).toMatchObject({ vote: "no", reason: "RESOURCE_FAILED" });
  expect(asked).toEqual(["execute t", "abort t"]);
});

test("an abort does not overtake the prepare that is under way", async () => {
  const { turn, answer, asked, ready } = await scanned();
  turn("t", PREPARE);
  turn("t", { act: "abort" });
  expect(asked).toEqual(["execute t", "cancel t"]);
  await answer("execute t", YES);
  expect([asked.slice(2), ready]).toEqual([["abort t"], []]);
});

test("a commit is sent once, however often the engine asks", async () => {
  const { vote, turn, asked } = await scanned();
  await vote("t");
  expect([turn("t", { act: "commit" }), turn("t", { act: "commit" })]).toEqual([LATER, LATER]);
  expect(asked).toEqual(["execute t", "commit t"]);
});

test("an abort that finds its branch committed raises an alarm", async () => {
  const { vote, turn, answer, alarms, resource } = await scanned();
  await vote("t");
  turn("t", { act: "abort" });
  await answer("abort t", { did: "commit" });
  expect([alarms, resource.branchCount]).toEqual([["t"], 0]);
});

test.each([
  ["two phases", PREPARE, YES, "damaged"],
  ["one phase", { ...PREPARE, isOnePhase: true }, YES, "aborted"],
  ["the last resource", PREPARE, { ...YES, isLast: true }, "aborted"],
])("a commit that finds nothing, also after a restart: %s", async (_, request, result, outcome) => {
  const before = await scanned();
  const { redo } = (await before.vote("t", result, request)) as { redo: Uint8Array };
  const after = opened();
  after.turn("t", { act: "adopt", redo });
  expect(after.asked).toEqual(["adopt t 7"]);
  for (const { turn, answer } of [before, after]) {
    turn("t", { act: "commit" });
    await answer("commit t", { did: "abort" });
    expect(turn("t", { act: "commit" })).toMatchObject({ outcome });
  }
});

test("a participant that stops ends nothing more: the next process may be there already", async () => {
  const early = opened();
  early.resource.close();
  await early.answer("list", ["t"]);
  const { resource, turn, answer, vote, asked } = await scanned();
  for (const each of ["repeated", "late"]) await vote(each);
  turn("repeated", { act: "abort" });
  await answer("abort repeated", new Error("down"));
  resource.close();
  turn("late", { act: "abort" });
  await pass(10_000);
  expect([early.asked, asked.slice(2), vi.getTimerCount()]).toEqual([[], ["abort repeated"], 0]);
});

test("a request leaves when its own turn is durable, and not with an earlier one", async () => {
  const { turn, answer, asked, journal } = await scanned();
  asked.length = 0;
  const waiting = (journal.waiting = [] as (() => void)[]);
  for (const transaction of ["sent", "replaced"]) turn(transaction, PREPARE);
  for (const transaction of ["sent", "replaced"]) {
    if (transaction === "sent") waiting.shift()?.();
    turn(transaction, { act: "abort" });
  }
  waiting.shift()?.();
  await answer("execute sent", YES);
  expect(asked).toEqual(["execute sent"]);
  for (const run of waiting) run();
  expect(asked).toEqual(["execute sent", "abort sent", "abort replaced"]);
});
