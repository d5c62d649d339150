/** What a standby has read ahead equals what a takeover would read itself, or is not used. */

import { expect, test } from "vitest";
import { JournalReadAhead, type OpenedJournal } from "../../../../runtime/journal/index.ts";
import { coordinatorOptions, opened, temporaryDirectory, write } from "../journals.ts";

function followed(rows = 6) {
  const node = opened({ ...coordinatorOptions(temporaryDirectory()), faults: { noSync: true } });
  for (let row = 1; row <= rows; row += 1) write(node, row);
  return { node, database: node.journal.database, ahead: new JournalReadAhead() };
}

function expectWhole(ahead: JournalReadAhead, { journal }: OpenedJournal) {
  const { live, sizes, end } = ahead.finish(journal.database)!;
  expect([...live.rows()]).toEqual([...journal.rows()]);
  expect([sizes.firstSequence, sizes.bytes, end.sequence]).toEqual([
    journal.size.firstSequence,
    journal.size.bytes,
    journal.durableSequence,
  ]);
}

test.for([0, 2, 3, 4, 6])("rows come and go while it has read %i of them", (read) => {
  const { node, database, ahead } = followed();
  for (let row = 0; row < read; row += 1) ahead.advance(database, 1);
  node.journal.transact(() => ({ entries: [], force: false, dropBelow: 4 }));
  write(node, 7);
  expectWhole(ahead, node);
});

test("another journal is read from its start", () => {
  const { database, ahead } = followed();
  ahead.advance(database, Number.POSITIVE_INFINITY);
  expectWhole(ahead, followed(2).node);
});

test("each row is checked once, and a gap leaves all rows to the takeover", () => {
  const finishWithout = (sequence: number) => {
    const { database, ahead } = followed();
    ahead.advance(database, 1);
    database.exec(`DELETE FROM nemcon_journal WHERE sequence = ${sequence}`);
    return ahead.finish(database);
  };
  expect(finishWithout(1)).toMatchObject({ end: { sequence: 6 } });
  expect(finishWithout(2)).toBeNull();
});

test("it asks for further turns until the end, and for none after a gap", () => {
  const turns = ({ database, ahead }: ReturnType<typeof followed>) =>
    [1, 2, 3, 4].map(() => ahead.advance(database, 1));
  expect(turns(followed(3))).toEqual([true, true, true, false]);
  const damaged = followed(3);
  damaged.database.exec("DELETE FROM nemcon_journal WHERE sequence = 2");
  expect(turns(damaged)).toEqual([true, false, false, false]);
});
