/** Takes a copy of a participant's database into service, and ends its prepared branches as they were decided. */

import type { TransactionId } from "../protocols/index.ts";
import { NemconError } from "../runtime/errors/index.ts";
import { restoreUnderNewName, type JournalCopy, type Renewal, type Renewed } from "../runtime/journal/index.ts";
import { isExternalJournal } from "./resources/external/journal-tables.ts";
import { openSqliteResource, skipWhatWasUsed } from "./resources/sqlite/index.ts";

export interface Restored extends Renewed {
  /** Branches that could not be committed because another program has changed their rows, with details. */
  readonly damaged: ReadonlyMap<TransactionId, string>;
}

/**
 * Changes the database in one transaction, so that a crash neither applies a branch twice nor loses one.
 *
 * @param commits the prepared branches to commit; all others are aborted
 * @param report makes the text about this restore that is kept in the database
 * @throws NemconError as `renewJournal` does
 */
export function restoreParticipant(
  copy: JournalCopy,
  renewal: Omit<Renewal, "role" | "report">,
  commits: ReadonlySet<TransactionId>,
  report: (restored: Restored) => string,
): Restored {
  const damaged = new Map<TransactionId, string>();
  const branches = copy.prepared.filter(({ transaction, redo }) => redo.length > 0 && commits.has(transaction));
  const renewedWith = {
    ...renewal,
    role: "participant",
    report: (renewed: Renewed) => report({ ...renewed, damaged }),
  } as const;
  const restoredMs = Math.max(Date.now(), renewal.before.sinceMs + 1);
  const renewed = restoreUnderNewName(copy, renewedWith, (database, renew) => {
    if (isExternalJournal(database))
      throw new NemconError(
        "USAGE",
        `${copy.file} is the journal of a participant with an external database, which can't be restored from a copy. docs/databases.md says what to do when such a journal is lost.`,
      );
    if (branches.length === 0) {
      database
        .transaction(() => {
          skipWhatWasUsed(database, restoredMs);
          renew();
        })
        .immediate();
      return;
    }
    const resource = openSqliteResource({
      file: copy.file,
      journalDatabase: database,
      // The triggers that refuse other programs' writes are created later, when the participant starts.
      outsideWrites: "detected",
      onOutsideWrite: (transaction, detail) => damaged.set(transaction, detail),
    });
    try {
      const call = { mayWait: false, began: 0 };
      resource.execute(
        branches.map(({ transaction, redo }) => ({ ...call, transaction, request: { act: "adopt", redo } })),
      );
      resource.guard.renew();
      database
        .transaction(() => {
          if (!resource.guard.valid())
            throw new NemconError("JOURNAL_LOCKED", `${copy.file}: another program changes its schema. Stop it first.`);
          skipWhatWasUsed(database, restoredMs);
          resource.apply(branches.map(({ transaction }) => ({ ...call, transaction, request: { act: "commit" } })));
          renew();
        })
        .immediate();
    } finally {
      resource.close();
    }
  });
  return { ...renewed, damaged };
}
