/** When a holder takes a write for durable, gives its name up, and shortens its log (protocols §A.19). */

import Database from "better-sqlite3";
import { expect, onTestFinished, test, vi } from "vitest";
import { LEASE_MS } from "../../../../lab/takeovers/scene.ts";
import { readBody } from "../../../../runtime/journal/shared/body.ts";
import { LogHolder, type HolderOptions, type Loss } from "../../../../runtime/journal/shared/holder.ts";
import { NO_ROW, ROW_BYTES } from "../../../../runtime/journal/shared/log.ts";
import { DETAILS, simulatedStore } from "./store.ts";

const FILE_BYTES = 2 * 4_096;

/** A holder that has claimed the name, and whose file has three rows. Its journal ends with row 5. */
async function holding(more: Partial<HolderOptions> = {}, world = simulatedStore()) {
  const { process, store: watch } = world.connect();
  const [store, last] = [watch.forHolder("h"), world.logs.heads("a")[0] ?? NO_ROW];
  const { scheduler } = process;
  const options = { store, name: "a", holder: "h", details: DETAILS, scheduler, leaseMs: LEASE_MS };
  const holder = new LogHolder({ ...options, ...more }, last);
  const losses: Loss[] = [];
  holder.onLoss = (loss) => losses.push(loss);
  expect(await world.finish(holder.claim())).toBe(true);
  const file = new Database(":memory:").exec(
    "CREATE TABLE nemcon_rows (id INTEGER PRIMARY KEY, value); INSERT INTO nemcon_rows (id) VALUES (1), (2), (3)",
  );
  onTestFinished(() => void file.close());
  /** The log's base at each time that something became durable. */
  const bases: unknown[] = [];
  const head = () => world.logs.heads("a")[0];
  holder.onDurable(() => bases.push(head()?.base));
  holder.attach(file, 5);
  await world.runFor(0);
  const write = (sequence: number, value: unknown = sequence): void => {
    file.prepare("UPDATE nemcon_rows SET value = ? WHERE id = 1").run(value);
    holder.wrote(sequence);
  };
  const rows = (from = 0) => world.logs.read("a", from);
  const changes = (from: number) => rows(from).map(({ body }) => readBody(body, ""));
  return { ...world, process, store, holder, losses, bases, head, write, rows, changes };
}

test("nothing is durable before the log has the whole file", async () => {
  const { holder, rows, bases } = await holding({ copyBytes: 1 });
  expect([rows().map(({ base }) => base), bases]).toEqual([[0, 0, 0, 2], [2]]);
  expect([holder.durableCount, holder.durableSequence, holder.confirmed]).toEqual([1, 5, null]);
});

test("the writes of one turn share a row, and a turn without changes appends none", async () => {
  const { holder, write, runFor, changes } = await holding();
  write(6);
  write(7);
  await runFor(0);
  holder.wrote(7);
  await runFor(0);
  expect([changes(3), holder.durableSequence]).toMatchObject([[[{ cells: [1n, 7] }]], 7]);
});

test("an answer makes only those writes durable that its row had", async () => {
  const { holder, write, runFor, process } = await holding();
  const durable: number[] = [];
  holder.onDurable(() => durable.push(holder.durableSequence));
  process.pause(10);
  write(6);
  await runFor(0);
  write(7);
  expect(holder.durableSequence).toBe(5);
  await runFor(0.1);
  expect(durable).toEqual([6, 7]);
});

test("an idle holder appends six times in a lease, and keeps its name through a pause", async () => {
  const { runFor, rows, losses, process } = await holding();
  await runFor(2);
  expect(rows(3)).toHaveLength(12);
  process.pause(3 * LEASE_MS);
  await runFor(4);
  expect(losses).toEqual([]);
});

test("an append without an answer is repeated, and is durable only with one", async () => {
  const { logs, holder, write, runFor, rows, until } = await holding();
  logs.loseStandby();
  write(6);
  await runFor(0.5);
  expect(holder.durableSequence).toBe(5);
  logs.regainStandby(false);
  await until(() => holder.durableSequence === 6);
  await runFor(0);
  expect(rows(3)).toHaveLength(1);
});

test.each(["the connection has ended", `no answer within ${LEASE_MS} ms`])(
  "a holder gives up with the first beat after a lease, and says: %s",
  async (detail) => {
    const { process, holder, write, losses, until, runFor } = await holding();
    if (detail.startsWith("no answer")) process.storeAwayUntilMs = process.clock.nowMs() + 2 * LEASE_MS;
    else process.cutFrom.add("store");
    write(6);
    expect(await until(() => losses.length > 0)).toBe(7 / 6);
    await runFor(2);
    expect([losses, holder.durableSequence]).toEqual([[{ kind: "away", detail }], 5]);
  },
);

test("after another holder's claim nothing becomes durable, and the name can't be released", async () => {
  const { holder, write, append, finish, losses, head } = await holding();
  append("a", { holder: "next" });
  write(6);
  expect([await finish(holder.release()), holder.durableSequence]).toEqual([false, 5]);
  expect([losses, head()]).toMatchObject([[{ kind: "fenced" }], { holder: "next", state: "active" }]);
});

test.each([
  ["active", "released"],
  ["moving", "moving"],
] as const)("a holder that is %s stops with its last changes, and leaves the name %s", async (before, state) => {
  const { holder, write, finish, head, changes, process, runFor } = await holding({
    details: { ...DETAILS, state: before },
  });
  write(6);
  holder.detach();
  expect(await finish(holder.release())).toBe(true);
  expect([head(), changes(3)]).toMatchObject([{ state, base: 2, isConnected: false }, [[{ cells: [1n, 6] }]]]);
  const timers = vi.spyOn(process.scheduler, "after");
  await runFor(1);
  expect(timers).not.toHaveBeenCalled();
});

test("a log is copied whenever it has twice the file's size and the slack, and earlier rows are deleted", async () => {
  const { write, runFor, bases, rows } = await holding({ slackBytes: 3_000 });
  for (let turn = 0; turn < 22; turn += 1) {
    const bytes = rows().reduce((sum, { body }) => sum + body.length + ROW_BYTES, 0);
    write(turn, Buffer.alloc(2_000));
    await runFor(0);
    expect([bases.at(-1) !== bases.at(-2), rows()[0]?.sequence]).toEqual([
      bytes >= 2 * FILE_BYTES + 3_000,
      bases.at(-1),
    ]);
  }
  expect(new Set(bases).size).toBe(3);
});

test.each([
  { bytes: 2 * FILE_BYTES + 2 ** 21 - 1, base: 1 },
  { bytes: 2 * FILE_BYTES + 2 ** 21, base: 3 },
])("the $bytes bytes that a successor finds in the log count towards its copy", async ({ bytes, base }) => {
  const world = simulatedStore();
  world.append("a", { base: 1, body: Buffer.alloc(bytes - 2 * ROW_BYTES) });
  expect((await holding({}, world)).bases).toEqual([base]);
});

test("the base moves only when a copy is complete, and writes become durable meanwhile", async () => {
  const { runFor, bases } = await holding({ copyBytes: 1, slackRows: 5 });
  await runFor(0.5);
  expect(bases).toEqual([2, 2, 2, 2, 2, 2, 8]);
});

test("rows before the base are deleted 500 with each append, until none is left", async () => {
  const world = simulatedStore();
  for (let row = 1; row <= 600; row += 1) world.append("a", { base: row });
  const { rows, runFor, store } = await holding({}, world);
  expect(rows()[0]?.sequence).toBe(501);
  const trim = vi.spyOn(store, "trim");
  await runFor(1);
  expect([rows()[0]?.sequence, trim.mock.calls.length]).toEqual([600, 1]);
});
