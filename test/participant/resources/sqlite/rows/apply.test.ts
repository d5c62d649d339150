/** Trials of a branch's images inside a transaction. */

import { expect, test } from "vitest";
import {
  applyChecked,
  firesIndexTriggers,
  misfitOf,
  undoing,
  unreadableFor,
} from "../../../../../participant/resources/sqlite/rows/apply.ts";
import { refusedTogether } from "../../../../../participant/resources/sqlite/rows/index-trial.ts";
import type { RowChange } from "../../../../../participant/resources/sqlite/rows/redo.ts";
import { HIDING_MARK } from "../../../../../participant/resources/sqlite/rows/rows.ts";
import { change, openMemory } from "./memory.ts";

/** Its index has one word, and lacks the notes 1 to 3. */
const notesWith = (update: string): string => `CREATE TABLE plain (id INTEGER PRIMARY KEY, n UNIQUE);
  CREATE TABLE note (id INTEGER PRIMARY KEY, loud AS (upper(Body)), size, Body, more); INSERT INTO note (Body) VALUES ('a'), ('b'), ('c');
  CREATE VIRTUAL TABLE search USING fts5(body, content = note, content_rowid = id); INSERT INTO search (rowid, body) VALUES (9, 'z');
  CREATE TRIGGER added AFTER INSERT ON note BEGIN ${ADD} END; CREATE TRIGGER removed AFTER DELETE ON note BEGIN ${REMOVE} END;
  ${update && `CREATE TRIGGER changed AFTER ${update} ON note BEGIN ${REMOVE} ${ADD} END;`}
  CREATE TRIGGER sized AFTER UPDATE OF id ON note BEGIN ${ADD} END; CREATE VIEW ${HIDING_MARK} AS SELECT 1; BEGIN`;
const ADD = "INSERT INTO search (rowid, body) VALUES (new.id, new.body);";
const REMOVE = "INSERT INTO search (search, rowid, body) VALUES ('delete', old.id, old.body);";
const edit = (row: number, body: string, size: number | null = null): RowChange =>
  change("note", row, [row, null, "abc"[row - 1]!, null], [row, size, body, null]);

test("only a change of an indexed table fires triggers of an index", () => {
  const { schema, changesOf } = openMemory(notesWith(""));
  const fires = (...tables: string[]) =>
    firesIndexTriggers(schema, changesOf(tables.map((table) => change(table, 1, null, []))));
  expect([fires("plain", "gone"), fires("plain", "note")]).toEqual([false, true]);
});

test("a trial leaves no savepoint, and survives the end of its transaction", () => {
  const { db, rows, schema, changesOf } = openMemory("CREATE TABLE plain (id INTEGER PRIMARY KEY, n)");
  const branch = { changes: changesOf([change("plain", 1, null, [1, 1])]), ignoresForeignKeys: false };
  expect([applyChecked(db, rows, schema, branch), db.inTransaction]).toEqual([null, false]);
  expect(undoing(db, () => db.exec("ROLLBACK").inTransaction)).toBe(false);
});

test("a look for unreadable pages leaves other errors to the commit, and no transaction open", () => {
  const { db, rows, schema, changesOf } = openMemory(
    "CREATE TABLE plain (id INTEGER PRIMARY KEY, n); PRAGMA query_only = ON",
  );
  expect([unreadableFor(db, rows, schema, changesOf([change("plain", 1, null, [1, 1])])), db.inTransaction]).toEqual([
    null,
    false,
  ]);
});

test("an index that can't be computed is a misfit, and any other error is thrown", () => {
  const { db, rows, schema, changesOf } = openMemory(
    "CREATE TABLE t (id INTEGER PRIMARY KEY, n); CREATE INDEX parsed ON t (json(n)); BEGIN",
  );
  const branch = { changes: changesOf([change("t", 1, null, [1, "{"])]), ignoresForeignKeys: false };
  expect(misfitOf(db, rows, schema, branch)).toEqual({
    detail: expect.stringContaining("can't be computed") as string,
    isOfIndex: false,
  });
  db.exec("PRAGMA query_only = ON");
  expect(() => misfitOf(db, rows, schema, branch)).toThrow("readonly");
});

test.each(["UPDATE", "UPDATE OF size, body", ""])(
  "no branch relies on the words that another one's update adds: %s",
  (update) => {
    const { db, rows, schema, changesOf } = openMemory(notesWith(update));
    const [longer, shorter] = [edit(1, "x y z"), edit(2, "")].map((row) =>
      changesOf([row, change("plain", 1, null, [1, 1])]),
    );
    expect([...refusedTogether(db, rows, schema, [longer!], [shorter!])]).toEqual([
      [shorter, expect.stringContaining("CORRUPT_VTAB")],
    ]);
  },
);

test("updates of columns that no index reads are not tried as deletes", () => {
  const { db, rows, schema, changesOf } = openMemory(notesWith("UPDATE OF body"));
  const voters = [edit(1, "a", 5), edit(2, "b", 5)].map((row) => changesOf([row]));
  expect(refusedTogether(db, rows, schema, [], voters).size).toBe(0);
});

test("branches that crowd one index stop no voter on another one, and cost it no trial", () => {
  const boxes = `CREATE TABLE shape (id INTEGER PRIMARY KEY); CREATE VIRTUAL TABLE box USING rtree(id, low, high);
    CREATE TRIGGER drawn AFTER INSERT ON shape BEGIN INSERT INTO box VALUES (new.id, 0, 1); END;
    CREATE TRIGGER erased AFTER DELETE ON shape BEGIN DELETE FROM box WHERE id = old.id; END;`;
  const { db, rows, schema, changesOf, ran } = openMemory(boxes + notesWith("UPDATE"));
  const shape = (row: number) => change("shape", row, null, [row]);
  const voters = [changesOf([shape(9)])];
  refusedTogether(
    db,
    rows,
    schema,
    [1, 2].map((row) => changesOf([edit(row, "")])),
    voters,
  );
  expect(ran).toEqual([]);
  const prepared = [1, 2].map((row) => changesOf([edit(row, ""), shape(row)]));
  expect(refusedTogether(db, rows, schema, prepared, voters).size).toBe(0);
});

test("a turn's voters take one trial if they fit, and a voter alone takes none", () => {
  const { db, rows, schema, changesOf, ran } = openMemory(notesWith(""));
  const voters = [5, 6, 7].map((row) => changesOf([change("note", row, null, [row, 0, "new", 0])]));
  const trials = () => ran.filter((text) => text.startsWith("SAVEPOINT")).length;
  refusedTogether(db, rows, schema, [], voters.slice(2));
  expect(trials()).toBe(0);
  refusedTogether(db, rows, schema, [], voters);
  expect(trials()).toBe(1);
  db.exec("PRAGMA query_only = ON");
  expect(() => refusedTogether(db, rows, schema, [], voters)).toThrow("readonly");
});
