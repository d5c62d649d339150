/** The journals of one `nemcon serve` move into the store together, and never beside other journals of their peers. */

import { globSync, renameSync } from "node:fs";
import { dirname } from "node:path";
import { expect, test } from "vitest";
import { openJournal } from "../../../../runtime/journal/index.ts";
import { C1, replicasOf } from "./replicas.ts";

const DUE = { isDue: () => true };
const PARTICIPANT = { role: "participant", node: "a" } as const;
const journalsIn = (cwd: string): string[] => globSync("journal.db{,-moving,-moved}", { cwd });

test("a journal is compared at once, and moves only when the others allow it", async () => {
  const { create, finish, runFor, until, localJournal, states } = replicasOf("participant");
  const { directory, log } = localJournal();
  let isDue = false;
  const { replica, start, events, journals } = create({ directory, jointMove: { isDue: () => isDue } });
  expect(replica.localJournal).toBe("uncompared");
  await finish(replica.compareLocal());
  expect(replica.localJournal).toBe("compared");
  await start();
  await runFor(2);
  expect([journalsIn(directory), states()]).toEqual([["journal.db"], []]);
  isDue = true;
  await until(() => events.length > 0);
  expect([replica.localJournal, journals.get("a")?.log]).toEqual(["none", log]);
});

test("a replica without a journal claims nothing before its start, and then waits for no other", async () => {
  const { create, finish, states } = replicasOf("participant");
  const { replica, start, events } = create({ jointMove: { isDue: () => false } });
  await finish(replica.compareLocal());
  expect(states()).toEqual([]);
  await start();
  expect(events).toEqual(["serve a"]);
});

test("only a journal that moves alone is offered to replace the store's", async () => {
  const { start, localJournal } = replicasOf("participant");
  await (await start()).write();
  const { directory } = localJournal();
  await expect(start({ directory, jointMove: DUE })).rejects.toThrow(`none of the journals in ${dirname(directory)},`);
  await expect(start({ directory: localJournal().directory })).rejects.toThrow("move-out");
});

/** A store, and a way to make a coordinator's local journal that has met a peer with a given journal. */
function coordinatorBesideStore() {
  const world = replicasOf("coordinator");
  const knowing = (node: string, log: string) => {
    const local = world.localJournal();
    const { journal } = openJournal({
      file: local.file,
      own: true,
      cluster: "test",
      node: C1,
      role: "coordinator",
      walBytes: 0,
    });
    const peer = {
      kind: "peer",
      node: `node of ${node}`,
      role: "participant",
      log,
      incarnation: 1,
      boot: 1,
      sequence: 1,
    } as const;
    journal.transact(() => ({ entries: [peer], force: true }));
    journal.close();
    return local;
  };
  return { ...world, knowing };
}

test.each(["journal.db", "journal.db-moving"])(
  "a coordinator's %s stays out if it would refuse a participant of the store",
  async (name) => {
    const { start, knowing, states } = coordinatorBesideStore();
    await (await start(PARTICIPANT)).write();
    const { directory, file } = knowing("a", "another");
    renameSync(file, `${directory}/${name}`);
    await expect(start({ directory, jointMove: DUE })).rejects.toThrow("knows a with another journal");
    expect([journalsIn(directory), states().length]).toEqual([[name], 1]);
  },
);

test.each([
  ["has the journal that it knows", { isUsed: true, node: "a", isSame: true, jointMove: DUE }],
  ["has an unused journal", { isUsed: false, node: "a", isSame: false, jointMove: DUE }],
  ["is unknown to it", { isUsed: true, node: "b", isSame: false, jointMove: DUE }],
  ["belongs to another process", { isUsed: true, node: "a", isSame: false, jointMove: undefined }],
])("a coordinator's journal moves in if the store's participant %s", async (_, { isUsed, node, isSame, jointMove }) => {
  const { start, serving, knowing } = coordinatorBesideStore();
  const participant = await start(PARTICIPANT);
  if (isUsed) await participant.write();
  const { directory, log } = knowing(node, isSame ? participant.journals.get("a")!.log : "another");
  expect((await serving({ directory, jointMove })).journals.get(C1)?.log).toBe(log);
});

test("a coordinator's journal moves in while that of its participant is still in a directory", async () => {
  const { append, serving, knowing } = coordinatorBesideStore();
  append("a", { state: "moving" });
  const { directory, log } = knowing("a", "another");
  expect((await serving({ directory, jointMove: DUE })).journals.get(C1)?.log).toBe(log);
});

test("a coordinator without a local journal has no participants to compare", async () => {
  const { start } = replicasOf("coordinator");
  await (await start(PARTICIPANT)).write();
  expect((await start({ jointMove: DUE })).events).toEqual([`serve ${C1}`]);
});
