/**
 * Branches that suit a search index one by one may not suit it together, and no lock covers what an index keeps. A full-text
 * index that lacks rows counts down with each delete until it calls itself corrupt, and two entries may have one key. Any of
 * the prepared branches may commit, in any order, so the trial is of the worst case: all their entries go, and then all come.
 */

import type Database from "better-sqlite3";
import { isError } from "../../../../runtime/base/errors/index.ts";
import { codeOf } from "../statements/failure.ts";
import type { Schema, Table } from "../statements/schema.ts";
import { indexFailureOf, misfitOf, undoing } from "./apply.ts";
import { isUpdate, tableOf, writeImages } from "./images.ts";
import { changedAt, type Changes, noChanges, type RowChange } from "./redo.ts";
import type { Rows } from "./rows.ts";
import type { Indexing } from "../statements/virtual-tables.ts";

/**
 * @param prepared the changes of branches that have voted yes, and fit the file
 * @param voters those of branches that would vote yes, and that fit the file alone
 * @returns the voters that have to vote no, each with the index's error
 */
export function refusedTogether(
  db: Database.Database,
  rows: Rows,
  schema: Schema,
  prepared: readonly Changes[],
  voters: readonly Changes[],
): ReadonlyMap<Changes, string> {
  const failureOf = (others: readonly Changes[], tried: readonly Changes[]): string | null => {
    const indexes = new Set(tried.flatMap((changes) => indexesOf(schema, changes)));
    const branches = [
      ...others.filter((changes) => indexesOf(schema, changes).some((id) => indexes.has(id))),
      ...tried,
    ];
    return branches.length < 2 ? null : undoing(db, () => tryWorstCase(rows, schema, branches, indexes));
  };
  const refused = new Map<Changes, string>();
  if (failureOf(prepared, voters) === null) return refused;
  // A branch that another program has damaged waits for an operator, and must not stop all votes until then.
  const accepted = prepared.filter(
    (changes) => misfitOf(db, rows, schema, { changes, ignoresForeignKeys: true }) === null,
  );
  for (const voter of voters) {
    const failure = failureOf(accepted, [voter]);
    if (failure === null) accepted.push(voter);
    else refused.set(voter, failure);
  }
  return refused;
}

function indexesOf({ tables }: Schema, { signatures }: Changes): string[] {
  return [...signatures.keys()].flatMap((id) => [...(tables.get(id)?.indexing?.indexes ?? [])]);
}

/** @param indexes only the rows of their tables are tried */
function tryWorstCase(
  rows: Rows,
  schema: Schema,
  branches: readonly Changes[],
  indexes: ReadonlySet<string>,
): string | null {
  const changes = branches.flatMap((branch) => branch.rows);
  const indexed = changes.flatMap((change): RowChange[] => {
    const table = tableOf(schema, change);
    if (table.indexing === null || table.indexing.indexes.isDisjointFrom(indexes)) return [];
    return [reachesIndex(table, table.indexing, change) ? { ...change, isReplaced: true } : change];
  });
  try {
    writeImages(rows, schema, [{ ...noChanges, rows: indexed }]);
    return null;
  } catch (error) {
    if (!isError(error)) throw error;
    const failure = indexFailureOf(error);
    // A unique value that another program has taken from a prepared branch is found at that branch's commit.
    if (failure === null && !codeOf(error).startsWith("SQLITE_CONSTRAINT")) throw error;
    return failure;
  }
}

/** Whether the change fires a trigger of an index. */
function reachesIndex({ columns, stored }: Table, { unfollowed, triggers }: Indexing, change: RowChange): boolean {
  if (!isUpdate(change)) return true;
  const changed = changedAt(change.before, change.after);
  const updates = triggers.filter(({ event }) => event === "UPDATE");
  return columns.some(({ name }, at) => {
    const isFollowed = updates.some((trigger) => trigger.columns?.includes(name.toLowerCase()) ?? true);
    return changed.includes(stored.indexOf(at)) && (isFollowed || unfollowed.includes(at));
  });
}
