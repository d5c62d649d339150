/** Requests wait for each other only while the server is short of CPU time, and never for long. */

import { expect, test } from "vitest";
import { Gathering } from "../../../coordinator/admission/gathering.ts";
import { LocalTransactions } from "../../../coordinator/api/transactions.ts";
import { Stage } from "../stage/stage.ts";
import { UPDATE, WAITING } from "../stage/values.ts";

function gathering(underway: number, isBusy = true) {
  const stage = new Stage();
  const load = { underway, isBusy };
  const group = new Gathering({ scheduler: stage.timeline, isBusy: () => load.isBusy, underway: () => load.underway });
  /** Lets so many requests come, and then this time pass. @returns whether the first one still waits */
  const waits = async (count: number, ms = 0): Promise<boolean> => {
    const [first] = Array.from({ length: count }, () => group.join());
    return (await stage.settled(Promise.resolve(first), ms)) === WAITING;
  };
  /** Lets requests come one by one, until one has waited in vain. @returns how many went on at once before it */
  const rest = async (): Promise<number> => {
    let count = 0;
    while (group.join() === null) count += 1;
    await stage.pass(12);
    return count;
  };
  return { group, load, waits, rest };
}

test.for([
  ["a server has time", 100, false],
  ["fewer than eight transactions are under way", 7, true],
] as const)("no request waits while %s", ([, underway, isBusy]) => {
  expect(gathering(underway, isBusy).group.join()).toBeNull();
});

test.for([
  [8, 4],
  [17, 8],
  [1_000, 16],
] as const)("with %i transactions under way, %i requests go on together", async ([underway, size]) => {
  expect([await gathering(underway).waits(size - 1), await gathering(underway).waits(size)]).toEqual([true, false]);
});

test("a request waits for 12 ms at most, also behind a group that was full", async () => {
  const { waits } = gathering(8);
  await waits(4, 6);
  expect([await waits(2, 11), await gathering(8).waits(2, 12)]).toEqual([true, false]);
});

test("a request does not overtake those that wait when the load falls", async () => {
  const { group, load, waits } = gathering(16);
  await waits(2);
  Object.assign(load, { underway: 3, isBusy: false });
  expect([group.join(), group.size]).toEqual([expect.any(Promise), 0]);
});

test("after waits in vain, as on a hot row, ever fewer requests wait, until two have met", async () => {
  const { group, waits, rest } = gathering(16);
  const rests: number[] = [];
  for (let left = 9; left > 0; left -= 1) rests.push(await rest());
  expect(rests).toEqual([0, 0, 1, 3, 7, 15, 31, 63, 63]);
  while (group.join() === null);
  await waits(1, 12);
  expect([await rest(), await rest(), await rest()]).toEqual([0, 0, 1]);
});

const ANN = { identity: "ann", signal: null, leftMs: 5_000 };
const BEGIN = { protocol: "", timeoutMs: 0, initiator: "", since: 0, openTimeoutMs: 0, key: "", client: "" };

/** A busy coordinator with eight open transactions, each of which has worked. */
async function busyCoordinator() {
  const stage = new Stage();
  const service = new LocalTransactions(stage.coordinator, { scheduler: stage.timeline, isBusy: () => true } as never);
  const open = Array.from({ length: 8 }, () => stage.begin());
  for (const each of open) await stage.work(each, UPDATE);
  const commit = () => service.commit(ANN, { transaction: open.pop()!.id, timeoutMs: 0, value: "" });
  return { stage, service, commit };
}

test("the commits of a busy coordinator begin together", async () => {
  const { stage, commit } = await busyCoordinator();
  const first = Promise.all([commit(), commit(), commit()]);
  expect([await stage.settled(first), stage.openTransactions.size]).toEqual([WAITING, 8]);
  const all = Promise.all([first, commit()]).then((outcomes) => outcomes.flat().map(({ kind }) => kind));
  expect(await stage.settled(all)).toEqual(["committed", "committed", "committed", "committed"]);
});

test.for([
  ["no participant", {}, false],
  ["a ticket", { tickets: ["a"] }, true],
  ["its key", { key: "k", keyAt: "a" }, true],
] as const)("whether a begin waits that needs %s", async ([, more, waits]) => {
  const { stage, service } = await busyCoordinator();
  const beginning = service.begin(ANN, { ...BEGIN, ...more });
  expect((await stage.settled(beginning)) === WAITING).toBe(waits);
  expect(await stage.settled(beginning, 12)).toMatchObject({ used: null });
});

test("a stop answers a commit that waits for others, and does not begin it", async () => {
  const { stage, service, commit } = await busyCoordinator();
  const committing = commit();
  service.answerWaiting();
  expect(await stage.settled(committing)).toMatchObject({ kind: "unknown" });
  await stage.pass(12);
  expect(stage.openTransactions.size).toBe(8);
});
