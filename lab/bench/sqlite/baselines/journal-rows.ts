/** Reads how nemcon wrote its journals: each row is one forced transaction. */

import Database from "better-sqlite3";

/** @returns the sequence of the last row */
export function lastRow(file: string): number {
  return read(file, (database) =>
    Number(database.prepare("SELECT coalesce(max(sequence), 0) FROM nemcon_journal").pluck().get()),
  );
}

/**
 * @returns the size in bytes of each row after `sequence`, in order. For rows that were dropped since, the sizes of
 * other rows are used
 */
export function rowsAfter(file: string, sequence: number): number[] {
  return read(file, (database) => {
    const rows = database
      .prepare<[number], [number, number]>(
        "SELECT sequence, length(body) FROM nemcon_journal WHERE sequence > ? ORDER BY sequence",
      )
      .raw()
      .all(sequence);
    const sizes = rows.map(([, bytes]) => bytes);
    const count = (rows.at(-1)?.[0] ?? sequence) - sequence;
    return Array.from({ length: count }, (_, index) => sizes[index % sizes.length] ?? 0);
  });
}

function read<T>(file: string, act: (database: Database.Database) => T): T {
  const database = new Database(file, { readonly: true });
  try {
    return act(database);
  } finally {
    database.close();
  }
}
