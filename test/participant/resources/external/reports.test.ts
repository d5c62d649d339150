/** What a resource in another process tells its participant: of outages, of its scans, and of branches that ended wrongly. */

import { afterEach, describe, expect, test, vi } from "vitest";
import { ExternalResource, type BranchEnding } from "../../../../participant/resources/external/resource.ts";
import type { ResourceCall } from "../../../../runtime/engine/index.ts";
import { systemScheduler } from "../../../../runtime/server/system.ts";

afterEach(() => void vi.useRealTimers());

const NOTHING = new Uint8Array(0);
const DOWN = new Error("down");
const UNAVAILABLE = "The database is not available: down";
const PREPARE = { act: "prepare", work: null };
const pass = (ms = 0) => vi.advanceTimersByTimeAsync(ms);

/** A resource that has not begun its first scan. The database answers at once, with what the test has set. */
function resourceOf() {
  vi.useFakeTimers();
  const server = {
    prepared: [] as string[] | Error,
    committed: [] as string[] | Error,
    vote: { kind: "prepared", vote: "yes", redo: NOTHING, result: NOTHING } as object,
    ending: null as BranchEnding | Error | null,
    forget: undefined as Error | undefined,
  };
  const seen = { asked: [] as string[], alarms: [] as string[], retries: [] as string[] };
  const told = { availability: [] as (string | null)[], scans: [] as boolean[] };
  const answer = <T>(what: string, value: T | Error): Promise<T> => {
    seen.asked.push(what);
    return value instanceof Error ? Promise.reject(value) : Promise.resolve(value);
  };
  const resource = new ExternalResource({
    database: {
      execute: ({ transaction }) => answer(`execute ${transaction}`, server.vote as never),
      cancel: () => undefined,
      end: (transaction, did) => answer(`${did} ${transaction}`, server.ending ?? { did }),
      prepared: () => answer("prepared", server.prepared),
      committed: () => answer("committed", server.committed),
      forget: () => answer("forget", server.forget),
    },
    scheduler: systemScheduler,
    onOutsideWrite: (_, detail) => void seen.alarms.push(detail),
    onRetry: (message) => void seen.retries.push(message),
    onAvailability: (why) => void told.availability.push(why),
    onScan: (isUnderWay) => void told.scans.push(isUnderWay),
  });
  resource.attach({
    afterDurable: (run) => run(),
    confirm: () => undefined,
    ready: () => undefined,
    committed: () => undefined,
    hasCommitted: () => false,
    isJournalConfirmed: () => true,
    openIds: () => [],
  });
  const turn = (transaction: string, request: { act: string; [more: string]: unknown }) => {
    const calls = [{ transaction, request } as unknown as ResourceCall];
    const [result] = /commit|abort/.test(request.act) ? resource.apply(calls) : resource.execute(calls);
    resource.applied();
    resource.send();
    return result;
  };
  /** Asks, lets the database answer, and takes the answer. */
  const ask = async (...call: Parameters<typeof turn>) => (turn(...call), await pass(), turn(...call));
  const start = () => (resource.restored(), pass());
  const adopt = (transaction: string) => turn(transaction, { act: "adopt", redo: Uint8Array.of(0) });
  return { resource, server, ...seen, ...told, turn, ask, start, adopt };
}

describe("an outage", () => {
  test("lasts until the first scan, and from a failed scan to the next good one; each change is told once", async () => {
    const { resource, server, start, availability } = resourceOf();
    expect(resource.outage).toBe("The database has not answered yet.");
    await start();
    expect([resource.outage, availability]).toEqual([null, []]);
    server.prepared = DOWN;
    await pass(3_000);
    expect([resource.outage, availability]).toEqual([UNAVAILABLE, [UNAVAILABLE]]);
    server.prepared = [];
    await pass(200);
    expect([resource.outage, availability]).toEqual([null, [UNAVAILABLE, null]]);
  });

  test("makes scans more frequent, and deletes no marks", async () => {
    const { server, start, asked, scans } = resourceOf();
    await start();
    await pass(999);
    expect([asked.splice(0), scans]).toEqual([
      ["prepared", "forget"],
      [true, false],
    ]);
    server.prepared = DOWN;
    await pass(401);
    expect(asked).toEqual(["prepared", "prepared", "prepared"]);
  });

  test("refuses new branches, and lets those that have begun go on", async () => {
    const { server, start, ask } = resourceOf();
    await start();
    const vote = server.vote;
    server.vote = { kind: "worked", item: 0, ok: true, result: NOTHING };
    await ask("begun", { act: "work", item: 0 });
    [server.prepared, server.vote] = [DOWN, vote];
    await pass(1_000);
    expect(await ask("new", PREPARE)).toMatchObject({ vote: "no", reason: "RESOURCE_FAILED", detail: UNAVAILABLE });
    expect(await ask("begun", PREPARE)).toMatchObject({ vote: "yes" });
  });

  test("before the first scan also refuses work for a branch of an earlier process", async () => {
    const { server, start, adopt, turn } = resourceOf();
    adopt("t");
    server.prepared = DOWN;
    await start();
    expect(turn("t", PREPARE)).toMatchObject({ vote: "no", reason: "RESOURCE_FAILED" });
  });

  test("is not told again for each commit that has to be repeated", async () => {
    const { server, start, ask, retries } = resourceOf();
    await start();
    await ask("t", PREPARE);
    server.ending = DOWN;
    await ask("t", { act: "commit" });
    expect(retries).toEqual([`A branch's commit is repeated until it is confirmed. ${UNAVAILABLE}`]);
    server.prepared = DOWN;
    await pass(1_000);
    retries.splice(0);
    await pass(20_000);
    expect(retries).toEqual([]);
  });

  test("that only fails the deletion of marks is a warning", async () => {
    const { resource, server, start, retries } = resourceOf();
    server.forget = DOWN;
    await start();
    expect([resource.outage, retries]).toEqual([
      null,
      [`The marks of ended branches are deleted later. ${UNAVAILABLE}`],
    ]);
  });

  test("is not told after the stop, whose requests fail, and nothing is repeated", async () => {
    const { resource, server, start, ask, turn, retries, availability } = resourceOf();
    await start();
    await ask("t", PREPARE);
    [server.ending, server.prepared] = [DOWN, DOWN];
    vi.advanceTimersByTime(1_000);
    turn("t", { act: "commit" });
    resource.close();
    await pass();
    expect([retries, availability, vi.getTimerCount()]).toEqual([[], [], 0]);
  });
});

describe("the first scan", () => {
  test("notes which of the journal's prepared branches have committed, and later scans do not ask", async () => {
    const { resource, server, start, adopt, asked } = resourceOf();
    for (const each of ["done", "waits"]) adopt(each);
    [server.prepared, server.committed] = [["waits"], ["done", "ended long ago"]];
    await start();
    expect(["done", "waits", "ended long ago"].map((each) => resource.wasCommitted(each))).toEqual([
      true,
      false,
      false,
    ]);
    await pass(1_000);
    expect(asked).toEqual(["prepared", "committed", "forget", "prepared", "forget"]);
  });

  test("ends prepared branches although marks can't be read", async () => {
    const { server, start, adopt, asked } = resourceOf();
    adopt("known");
    [server.prepared, server.committed] = [["known", "orphan"], DOWN];
    await start();
    expect(asked).toEqual(["prepared", "committed", "abort orphan"]);
  });

  test("repeats a failed commit at once while marks can't be read, since the read may wait for that branch", async () => {
    const { server, start, adopt, ask, asked } = resourceOf();
    adopt("t");
    [server.prepared, server.committed, server.ending] = [["t"], DOWN, DOWN];
    await ask("t", { act: "commit" });
    await start();
    expect(asked).toEqual(["commit t", "prepared", "committed", "commit t"]);
  });
});

describe("a commit that the database has not done", () => {
  const failure = { reason: "CONFLICT", detail: "serialization" } as const;
  const damage = (detail: RegExp) => ({ outcome: "damaged", detail: expect.stringMatching(detail) as string });

  test.each([
    ["in one phase is an abort, with its cause", true, { did: "abort", failure }, { outcome: "aborted", ...failure }],
    [
      "in one phase, without a cause, is a lost branch",
      true,
      { did: "abort" },
      { outcome: "aborted", reason: "BRANCH_LOST" },
    ],
    [
      "in one phase is damage if some parts have committed",
      true,
      { did: "abort", isPartial: true },
      damage(/only some of its parts/),
    ],
    ["in two phases is damage", false, { did: "abort" }, damage(/no longer has it/)],
  ] as const)("%s", async (_, isOnePhase, ending, result) => {
    const { server, start, ask } = resourceOf();
    await start();
    await ask("t", { ...PREPARE, isOnePhase });
    server.ending = ending;
    expect(await ask("t", { act: "commit" })).toMatchObject({ kind: "applied", ...result });
  });
});

test("an abort that finds its branch committed raises an alarm that says so", async () => {
  const { server, start, ask, alarms } = resourceOf();
  await start();
  await ask("t", PREPARE);
  server.ending = { did: "commit" };
  await ask("t", { act: "abort" });
  expect(alarms).toEqual([expect.stringMatching(/^t was to be rolled back, and the database had committed it/)]);
});

test("a branch that votes read-only has ended, and the database gets no further request for it", async () => {
  const { resource, server, start, ask, asked } = resourceOf();
  await start();
  server.vote = { kind: "prepared", vote: "read-only", result: NOTHING };
  await ask("t", PREPARE);
  await pass();
  expect([resource.branchCount, asked.slice(2)]).toEqual([0, ["execute t"]]);
});
