/** What a participant asks of a database that does not answer, in virtual time. */

import { afterEach, expect, test, vi } from "vitest";
import { ExternalResource } from "../../../../participant/resources/external/resource.ts";
import type { ResourceResult } from "../../../../protocols/index.ts";
import type { ResourceCall, ResourceHost } from "../../../../runtime/engine/index.ts";
import { systemScheduler } from "../../../../runtime/server/system.ts";

afterEach(() => void vi.useRealTimers());

const NO = { kind: "prepared", vote: "no", reason: "VOTED_NO", detail: "" } as const;

async function open(result: ResourceResult = NO) {
  vi.useFakeTimers();
  const database = { lists: true, ends: true, forgets: true, endings: [] as number[] };
  const answer = async <T>(works: boolean, value: T): Promise<T> => (works ? value : Promise.reject(new Error("503")));
  const resource = new ExternalResource({
    database: {
      execute: () => answer(true, result),
      look: () => answer(false, null),
      cancel: () => undefined,
      end: (_, did) => (database.endings.push(Date.now()), answer(database.ends, { did })),
      prepared: () => answer(database.lists, []),
      forget: () => answer(database.forgets, undefined),
    },
    scheduler: systemScheduler,
    onOutsideWrite: () => undefined,
  });
  resource.attach({
    afterDurable: (run: () => void) => run(),
    confirm: () => undefined,
    ready: () => undefined,
    isJournalConfirmed: () => true,
    openIds: () => [],
  } as unknown as ResourceHost);
  resource.restored();
  await vi.advanceTimersByTimeAsync(0);
  let count = 0;
  /** A branch that votes no, and so has to be aborted. @returns the reason */
  const vote = async (): Promise<unknown> => {
    const call = {
      transaction: `t${(count += 1)}`,
      request: { act: "prepare", work: null },
    } as unknown as ResourceCall;
    for (;;) {
      const [answered] = resource.execute([call]);
      resource.send();
      await vi.advanceTimersByTimeAsync(0);
      if (answered && "reason" in answered) return answered.reason;
    }
  };
  return { database, resource, vote };
}

test("no branch begins while the database gives no list, and an abort is repeated at once when it does", async () => {
  const { database, resource, vote } = await open();
  database.ends = false;
  expect(await vote()).toBe("VOTED_NO");
  database.lists = false;
  await vi.advanceTimersByTimeAsync(17_000);
  const { endings } = database;
  expect(endings.slice(1).map((ms, at) => ms - (endings[at] ?? 0))).toEqual([
    200, 400, 800, 1_600, 3_200, 5_000, 5_000,
  ]);
  expect([await vote(), resource.branchCount]).toEqual(["RESOURCE_FAILED", 1]);
  [database.lists, database.ends] = [true, true];
  await vi.advanceTimersByTimeAsync(200);
  expect(resource.branchCount).toBe(0);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(endings).toHaveLength(9);
});

test("no branch begins while a hundred have not ended, also if the database gives its list", async () => {
  const { database, vote } = await open();
  database.ends = false;
  for (let count = 0; count < 100; count += 1) expect(await vote()).toBe("VOTED_NO");
  expect(await vote()).toBe("RESOURCE_FAILED");
  database.ends = true;
  await vi.advanceTimersByTimeAsync(200);
  expect(await vote()).toBe("VOTED_NO");
});

test("marks that can't be deleted stop no branch", async () => {
  const { database, vote } = await open();
  database.forgets = false;
  await vi.advanceTimersByTimeAsync(3_000);
  expect(await vote()).toBe("VOTED_NO");
});

test("a look that gets no answer fails", async () => {
  const none = new Uint8Array(0);
  const { resource } = await open({ kind: "prepared", vote: "yes", redo: none, result: none, awaitsLook: true });
  const ask = (request: object) => resource.execute([{ transaction: "t", request } as ResourceCall]);
  ask({ act: "prepare", work: null });
  resource.send();
  await vi.advanceTimersByTimeAsync(0);
  expect([...ask({ act: "prepare", work: null }), ...ask({ act: "look" })]).toMatchObject([
    { awaitsLook: true },
    { kind: "looked", failure: { reason: "RESOURCE_FAILED", detail: expect.stringContaining("503") } },
  ]);
});
