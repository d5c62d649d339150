/** The transactions of races.test.ts. writer.py runs them in the same way. */

import type { SeededRandom } from "../../../../lab/index.ts";

export const SCHEMA = `
CREATE TABLE cell (id INTEGER PRIMARY KEY, name TEXT UNIQUE, ids TEXT);
INSERT INTO cell VALUES (0, 'n0', ''), (1, 'n1', ''), (2, 'n2', '');
CREATE TABLE booking (id TEXT PRIMARY KEY, room INTEGER) WITHOUT ROWID;
CREATE VIEW guests AS SELECT room, id FROM booking;
CREATE TABLE history (id TEXT PRIMARY KEY, reads TEXT) WITHOUT ROWID;`;

/** By object: the query for its ids. Cells are read by rowid or by a unique value, and rooms by a scan through a view. */
export const QUERIES: Record<string, string> = {
  cell0: "SELECT ids FROM cell WHERE id = 0",
  cell1: "SELECT ids FROM cell WHERE id = 1",
  cell2: "SELECT ids FROM cell WHERE name = 'n2'",
  room0: "SELECT coalesce(group_concat(id, ' '), '') FROM guests WHERE room = 0",
  room1: "SELECT coalesce(group_concat(id, ' '), '') FROM guests WHERE room = 1",
};

export interface Program {
  readonly id: string;
  readonly reads: Record<string, string>;
  /** The statement's parameter is what was read of the object. */
  readonly write: { readonly object: string; readonly sql: string };
}

export function drawProgram(id: string, random: SeededRandom): Program {
  const any = () => Object.keys(QUERIES)[random.between(0, 4)]!;
  const object = any();
  const sql = object.startsWith("cell")
    ? `UPDATE cell SET ids = ? || ' ${id}' WHERE id = ${object.at(-1)}`
    : `INSERT INTO booking VALUES ('${id}' || substr(?, 1, 0), ${object.at(-1)})`;
  return {
    id,
    reads: Object.fromEntries([object, any()].map((each) => [each, QUERIES[each]!])),
    write: { object, sql },
  };
}

type Run = (sql: string, values?: string[]) => Promise<{ readonly rows: readonly (readonly unknown[])[] }>;

export async function readAll({ reads }: Program, run: Run): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const [object, sql] of Object.entries(reads)) found[object] = String((await run(sql)).rows[0]![0]);
  return found;
}

/** The transaction stores what it has read, so that the history is whole after any kill. */
export async function runProgram(program: Program, run: Run): Promise<void> {
  const found = await readAll(program, run);
  await run(program.write.sql, [found[program.write.object]!]);
  await run("INSERT INTO history VALUES (?, ?)", [program.id, JSON.stringify(found)]);
}
