/** Restores a copy of a participant's database, and ends its prepared branches as they were decided. */

import { basename } from "node:path";
import type Database from "better-sqlite3";
import type { TransactionId } from "../protocols/index.ts";
import type { Entry } from "../runtime/engine/index.ts";
import { NemconError } from "../runtime/base/errors/index.ts";
import {
  isEmpty,
  journalFile,
  readOnly,
  restoreUnderNewName,
  type JournalCopy,
  type PreparedBranch,
  type Renewal,
  type Renewed,
} from "../runtime/journal/index.ts";
import { hasOutbox, settleOutbox } from "./outbox/restores.ts";
import { NO_INHERITANCE, readInheritance, type Inheritance } from "./resources/external/inheritance.ts";
import { isExternalJournal } from "./resources/external/journal-tables.ts";
import { restoreJournalTables } from "./resources/external/restore.ts";
import { openSqliteResource } from "./resources/sqlite/index.ts";
import { skipWhatWasUsed } from "./tables/sqlite/tables.ts";
import {
  countWaiting,
  hasMessages,
  positionsIn,
  proveReceipts,
  releaseHeld,
  settleWaiting,
  type RestoredCopy,
  type TopicPosition,
  type WaitingChoice,
  type WaitingMessages,
} from "./tables/sqlite/waiting.ts";

export interface Restored extends Renewed {
  /** Branches that could not be committed because another program has changed their rows, with details. */
  readonly damaged: ReadonlyMap<TransactionId, string>;
  readonly waiting?: readonly WaitingMessages[];
  /** How far the copy has come in topics; absent: it knows none. */
  readonly positions?: readonly TopicPosition[];
  /** What the next start does with the rows of the participant's outbox; absent: it has none. */
  readonly outbox?: WaitingChoice;
  /** For the report, under this key; absent: the database is embedded. */
  readonly inheritance?: Inheritance;
}

/** Whether a participant's copy is only a journal, and its data is in a server or an application. */
export function hasExternalDatabase({ file }: Pick<JournalCopy, "file">): boolean {
  if (isEmpty(file)) return basename(file) === journalFile("");
  return readOnly({ file, own: false }, isExternalJournal);
}

/** What a restore reports of a copy's messages. */
export type RestoredMessages = Pick<Restored, "waiting" | "positions" | "outbox">;

/** The messages that a restore of this copy may repeat, or will park. It changes nothing. */
export function previewWaiting({ file, meta }: JournalCopy, choice: WaitingChoice): RestoredMessages {
  if (meta === null) return {};
  const home = hasExternalDatabase({ file }) ? "" : (meta.succession?.service ?? meta.node);
  const copy = { home, lastLost: Number.MAX_SAFE_INTEGER };
  return readOnly({ file, own: false }, (database) => waitingIn(database, choice, copy, positionsIn(database)));
}

function waitingIn(
  database: Database.Database,
  choice: WaitingChoice,
  copy: RestoredCopy,
  positions: readonly TopicPosition[],
): RestoredMessages {
  const waiting = countWaiting(database, choice, copy);
  return {
    ...(waiting.length > 0 && { waiting }),
    ...(positions.length > 0 && { positions }),
    ...(hasOutbox(database) && { outbox: choice }),
  };
}

/** The entry by which the new journal tells a later restore of another node that this branch has committed. */
function commitOf({ transaction, vote }: PreparedBranch, atMs: number): Entry[] {
  if (vote === undefined) return [];
  const { protocol, participants } = vote;
  const outcome = { outcome: "committed", reason: null, detail: "", result: null, until: "closed" } as const;
  return [{ kind: "closed", transaction, protocol, outcome: { ...outcome, participants }, atMs }];
}

/**
 * Changes the database in one transaction, so that a crash neither applies a branch twice nor loses one.
 *
 * @param commits the prepared branches to commit; all others are aborted
 * @param report makes the text about this restore that is kept in the database
 * @param undecided the prepared branches whose decision no node knows
 * @throws NemconError as `renewJournal` does
 */
export function restoreParticipant(
  copy: JournalCopy,
  renewal: Omit<Renewal, "role" | "report">,
  commits: ReadonlySet<TransactionId>,
  report: (restored: Restored) => string,
  undecided: ReadonlySet<TransactionId> = new Set(),
  waitingChoice: WaitingChoice = "park",
): Restored {
  let found: RestoredMessages = {};
  const damaged = new Map<TransactionId, string>();
  const branches = copy.prepared.filter(({ transaction, redo }) => redo.length > 0 && commits.has(transaction));
  let external: Pick<Restored, "inheritance"> = {};
  const renewedWith = {
    ...renewal,
    role: "participant",
    report: (renewed: Renewed) => report({ ...renewed, damaged, ...found, ...external }),
  } as const;
  const restoredMs = Math.max(Date.now(), renewal.before.sinceMs + 1);
  const { meta, file } = copy;
  const isExternal = hasExternalDatabase(copy);
  const isOwn = meta?.cluster === renewal.cluster && (meta.succession?.service ?? meta.node) === renewal.node;
  const earlier = isExternal && isOwn ? readInheritance(file) : NO_INHERITANCE;
  const final = [...copy.final];
  const renewed = restoreUnderNewName({ ...copy, final }, renewedWith, (database, renewJournal) => {
    // The topics' own positions are about to jump.
    const ofTopics = positionsIn(database).filter(({ consumer }) => consumer === undefined);
    const isWhole = !isExternal && isOwn && hasMessages(database);
    const renew = (lastLost: number): void => {
      const restored = { home: isExternal ? "" : renewal.node, lastLost };
      releaseHeld(database);
      const handled = positionsIn(database).filter(({ consumer }) => consumer !== undefined);
      found = waitingIn(database, waitingChoice, restored, [...ofTopics, ...handled]);
      settleWaiting(database, waitingChoice, restored);
      proveReceipts(database, isWhole);
      settleOutbox(database, waitingChoice);
      renewJournal();
    };
    if (isExternal || branches.length === 0) {
      database
        .transaction(() => {
          const lastLost = skipWhatWasUsed(database, restoredMs);
          const { journals = [] } = renewal.before;
          const restore = { copy, isOwn, earlier, journals, commits, undecided };
          if (isExternal) external = { inheritance: { ...restoreJournalTables(database, restore), restoredMs } };
          renew(lastLost);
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
          const lastLost = skipWhatWasUsed(database, restoredMs);
          resource.apply(branches.map(({ transaction }) => ({ ...call, transaction, request: { act: "commit" } })));
          // An operator's decision is no outcome, and could contradict a node that comes back.
          const decided = branches.filter(
            ({ transaction }) => !damaged.has(transaction) && !undecided.has(transaction),
          );
          final.push(...decided.flatMap((branch) => commitOf(branch, restoredMs)));
          renew(lastLost);
        })
        .immediate();
    } finally {
      resource.close();
    }
  });
  return { ...renewed, damaged, ...found };
}
