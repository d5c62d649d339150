/** What a participant remembers of its table of tickets, and when it reads that table. */

import { expect, test, vi } from "vitest";
import type { WatchedPart } from "../../../../participant/resources/external/tickets.ts";
import type { ServerTickets } from "../../../../participant/resources/sql-common/server.ts";
import { SqlTickets } from "../../../../participant/resources/sql-common/tickets.ts";

const PART = "c.0001.00000001/1";

/** A table with one ticket that an earlier process has left. */
function leftOver() {
  const table = {
    ids: vi.fn<ServerTickets["ids"]>(async () => [PART]),
    sessions: vi.fn<NonNullable<ServerTickets["sessions"]>>(async () => new Map([[1, PART]])),
    release: vi.fn<ServerTickets["release"]>(async () => false),
    withdraw: vi.fn<ServerTickets["withdraw"]>(async () => "withdrawn"),
  };
  const server = { prepared: async () => [PART], finish: vi.fn<() => Promise<boolean>>(async () => true) };
  const run = () => expect.unreachable();
  const ownership = { run, held: async () => server as never, cannotPrepare: null };
  const store = new SqlTickets({ server, tickets: table as never, ownership, run, prefix: "", beginWatch: String });
  return { table, server, store, ownership, sweep: () => store.sweep(() => new Set()) };
}

test("a listing that has failed is repeated by the next sweep", async () => {
  const { table, sweep } = leftOver();
  table.ids.mockRejectedValueOnce(new Error("lock timeout"));
  await expect(sweep()).rejects.toThrow("lock timeout");
  await sweep();
  expect(table.withdraw).toHaveBeenCalledOnce();
});

test("sweeps try to delete a ticket for as long as its service holds it, and no longer", async () => {
  const { table, sweep } = leftOver();
  table.withdraw.mockResolvedValueOnce("held");
  for (const _ of [1, 2, 3]) await sweep();
  expect(table.withdraw).toHaveBeenCalledTimes(2);
});

test("a prepared part is rolled back although its table is locked, as by a VACUUM FULL that waits for it", async () => {
  const { table, server, store } = leftOver();
  for (const read of Object.values(table)) read.mockRejectedValue(new Error("lock timeout"));
  await expect(store.withdraw(PART)).rejects.toThrow("lock timeout");
  expect(server.finish).toHaveBeenCalledExactlyOnceWith(expect.anything(), PART, "abort");
});

test("a table is listed again if it could not be listed, and under each new claim", async () => {
  const { table, sweep, ownership } = leftOver();
  table.ids.mockResolvedValueOnce(null);
  for (const _ of [1, 2, 3]) await sweep();
  expect(table.withdraw).toHaveBeenCalledOnce();
  ownership.held = async () => ({}) as never;
  await sweep();
  expect(table.withdraw).toHaveBeenCalledTimes(2);
});

test.each([true, false])(
  "a ticket whose release has returned %s is swept only if it is still there",
  async (isDeleted) => {
    const { table, store, sweep } = leftOver();
    await store.sweep(() => new Set(["c.0001.00000001"]));
    table.release.mockResolvedValueOnce(isDeleted);
    await store.release(PART);
    await sweep();
    expect(table.withdraw).toHaveBeenCalledTimes(isDeleted ? 0 : 1);
  },
);

const partWith = (changed: Partial<WatchedPart> = {}): WatchedPart => ({
  id: PART,
  transaction: "t",
  began: 0,
  phase: "working",
  stopped: null,
  stop: String,
  ...changed,
});

test("the lock watch takes a part for interactive work until the part has voted or was stopped", () => {
  const { store } = leftOver();
  store.watch(() => [
    partWith(),
    partWith({ phase: "voted" }),
    partWith({ stopped: { reason: "CONFLICT", detail: "" } }),
  ]);
  expect([...store.lockUsers()]).toMatchObject([
    { isPart: true, running: { isAtOnce: false } },
    { running: null },
    { running: null },
  ]);
});

test("only the sessions of parts are renamed in lock waits, so that branches are still found", async () => {
  const { store } = leftOver();
  store.watch(() => [partWith()]);
  expect(await store.named([{ waiter: 2, holder: 1 }])).toEqual([{ waiter: 2, holder: PART }]);
});
