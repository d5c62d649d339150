/** A journal that moves from a directory into the store is never in both, and never replaces one that is in use. */

import { globSync, renameSync } from "node:fs";
import { expect, test } from "vitest";
import { lockJournal } from "../../../../runtime/journal/index.ts";
import { reader } from "../journals.ts";
import { C1, C2, replicasOf } from "./replicas.ts";

const journalsIn = (cwd: string): string[] => globSync("journal.db{,-moving,-moved}", { cwd });

test("a journal is renamed before the store has it, and a move that was interrupted goes on", async () => {
  const { create, serving, localJournal, states } = replicasOf("participant");
  const { directory, log, file } = localJournal();
  const first = create({ directory, whyNotNew: async () => "It has a journal." });
  first.whileOpening = () => first.process.kill();
  await first.start();
  await first.close();
  expect([journalsIn(directory), states()]).toEqual([["journal.db-moving"], ["moving host-1"]]);
  const { journals } = await serving({ directory });
  expect([journalsIn(directory), journals.get("a")]).toMatchObject([["journal.db-moved"], { log, startSequence: 2 }]);
  expect(() => lockJournal(file).release()).not.toThrow();
});

test("other replicas wait for a journal that is in a directory, and take it once the store has it", async () => {
  const { start, serving, append, runFor, until, localJournal } = replicasOf("participant");
  append("a", { state: "moving" });
  const waiting = await start();
  await runFor(1.2);
  expect([waiting.events, waiting.logged.warn.length]).toEqual([[], 1]);
  const { directory, log } = localJournal();
  await (await serving({ directory })).close();
  append("a", { state: "moving" });
  await until(() => waiting.events.length > 0);
  expect(waiting.journals.get("a")?.log).toBe(log);
});

test("a journal that the store has already does not replace what was written since", async () => {
  const { start, localJournal } = replicasOf("participant");
  const { directory, file } = localJournal();
  const first = await start({ directory });
  await first.write();
  await first.close();
  renameSync(`${file}-moved`, `${file}-moving`);
  const { journals } = await start({ directory });
  expect([journalsIn(directory), journals.get("a")?.startSequence]).toEqual([["journal.db-moved"], 3]);
});

test("a journal replaces an unused one as a whole, under its own name", async () => {
  const { start, localJournal, append } = replicasOf("coordinator");
  await (await start()).close();
  append("a-coordinator", { role: "coordinator", state: "released" });
  append(C2, { role: "coordinator", state: "stale" });
  const { directory, log } = localJournal();
  await (await start({ directory })).close();
  for (const name of ["a-coordinator", C2]) append(name, { state: "moving" });
  expect((await start()).journals.get(C1)).toMatchObject({ log, startSequence: 2 });
});

test.each(["journal.db", "journal.db-moving"])("%s does not replace a journal that was used", async (name) => {
  const { start, localJournal } = replicasOf("participant");
  const first = await start();
  await first.write();
  await first.close();
  const { directory, file } = localJournal();
  renameSync(file, `${directory}/${name}`);
  await expect(start({ directory })).rejects.toMatchObject({ reason: "CONFIG_INVALID" });
  expect(journalsIn(directory)).toEqual([name]);
});

test("another node's journal does not move in", () => {
  const { create, localJournal } = replicasOf("participant");
  const { directory } = localJournal();
  expect(() => create({ directory, node: "b" })).toThrow(expect.objectContaining({ reason: "JOURNAL_FOREIGN" }));
});

test("a coordinator does not start if its journal would move into a damaged log", async () => {
  const { start, localJournal, append } = replicasOf("coordinator");
  append(C1, { role: "coordinator", base: 1, body: Buffer.of(0) });
  await expect(start({ directory: localJournal().directory })).rejects.toMatchObject({ reason: "JOURNAL_DAMAGED" });
});

test("a journal that another program has open is not renamed, since its -wal file has a part of it", async () => {
  const { start, localJournal } = replicasOf("participant");
  const { directory, file } = localJournal();
  reader(file).pragma("schema_version");
  await expect(start({ directory })).rejects.toThrow("locked");
  expect(journalsIn(directory)).toEqual(["journal.db"]);
});
