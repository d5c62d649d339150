/**
 * Lists the committed transactions that an older copy of the database lacks. The copy holds the journal row up to which
 * it has all commits, and a mark of each later commit that it has (../sql-common/continuity.ts).
 */

import { setTimeout as delay } from "node:timers/promises";
import type { TransactionId } from "../../../protocols/index.ts";
import type { Log } from "../../../runtime/base/telemetry/logs/index.ts";
import type { ReplayedRow, SqliteJournal } from "../../../runtime/journal/index.ts";
import { receiptsBefore } from "../../tables/index.ts";
import { unpackBranch } from "./branch.ts";
import type { Inheritance } from "./inheritance.ts";
import { transactionOf } from "./parts.ts";
import { redoOfDatabase } from "./resource.ts";
import { partsIn } from "./tickets.ts";

/** What an older copy of the database says of itself. */
export interface DatabaseCopy {
  /** It has all commits up to this row of the journal; null: it does not say. */
  readonly sequence: number | null;
  readonly marks: ReadonlySet<TransactionId>;
  /** The names of its prepared branches and parts, by their ids. */
  readonly prepared: ReadonlyMap<TransactionId, string>;
  /** The committed branches and parts that it lacks, of those that the journal's restored copy held prepared. */
  readonly inherited: readonly string[];
  /** true: a replay of the binary log has left out commits from before `sequence`, which can't be listed. */
  readonly hasReplayGap?: boolean;
}

export interface LostCommitsOptions {
  readonly journal: Pick<SqliteJournal, "rows" | "size">;
  /** Whether other journals have served the database before this one. */
  readonly isRestored: boolean;
  readonly log: Pick<Log, "error">;
}

interface Commit {
  readonly transaction: TransactionId;
  /** Its idempotency key, where this participant keeps it, and whose key that is. */
  readonly key?: string;
  readonly caller?: string;
  readonly convoy?: true;
  /** It has handled messages, which come again (lost-receipts.ts). */
  readonly batch?: true;
  /** The ids under which it was prepared. The log has them only where the copy has some: then those that it lacks. */
  readonly parts?: readonly string[];
}

/** How many transactions one line of the log names. */
const PER_LINE = 100;
const REPLAY_GAP =
  "A replay of the binary log has skipped commits, as after a dump that was taken while branches were prepared. Its errors XAER_NOTA name them (docs/use/databases.md#the-binary-log).";

/** Writes the list into the log. @returns its summary, in sentences */
export function logLostCommits({ journal, isRestored, log }: LostCommitsOptions, copy: DatabaseCopy): string {
  const { sequence, marks, prepared } = copy;
  const commits = votesAfter(journal.rows(), sequence ?? 0)
    .flatMap(commitOf)
    .toArray();
  const lost = commits.flatMap(({ parts = [], ...commit }): Commit[] => {
    const missing = parts.filter((id) => !marks.has(id) && !prepared.has(id));
    if (missing.length === 0) return [];
    return [missing.length === parts.length ? commit : { ...commit, parts: missing }];
  });
  const isUnsure = sequence === null && lost.length > 0;
  for (const [transaction, parts] of Map.groupBy(copy.inherited, transactionOf))
    lost.push({ transaction, ...(parts.join() !== transaction && { parts }) });
  for (let at = 0; at < lost.length; at += PER_LINE)
    log.error(
      { alarm: "lost-commits", lost: lost.slice(at, at + PER_LINE) },
      `The database lacks these committed transactions, ${at + 1} to ${Math.min(at + PER_LINE, lost.length)} of ${lost.length}. Their keys and messages stay, so a request with such a key is answered committed and does not run again (docs/operate/recovery.md).`,
    );
  const toCommit = [...new Set(commits.flatMap(({ parts = [] }) => parts))].flatMap((id) =>
    marks.has(id) ? [] : (prepared.get(id) ?? []),
  );
  if (toCommit.length > 0)
    log.error(
      { alarm: "lost-commits", prepared: toCommit },
      "These transactions have committed, and the database holds them as prepared. Commit them there before you accept it: afterwards they may be rolled back.",
    );
  const isCut = isBeyondJournal({ journal, isRestored }, copy);
  const { hasReplayGap = false } = copy;
  if (hasReplayGap) log.error({ alarm: "lost-commits" }, REPLAY_GAP);
  return [
    ...(hasReplayGap ? [REPLAY_GAP] : []),
    lost.length === 0
      ? `It lacks no ${hasReplayGap ? "other " : ""}committed transaction that the journal knows.`
      : `It lacks ${lost.length} committed transaction${lost.length === 1 ? "" : "s"}, listed in the participant's log.`,
    ...(isUnsure ? ["It may have some of them, since it does not say how old it is."] : []),
    ...(isCut ? ["There may be more: the journal does not reach back far enough."] : []),
  ].join(" ");
}

/** Whether the copy may lack commits that the journal does not have. */
export function isBeyondJournal(
  { journal, isRestored }: Omit<LostCommitsOptions, "log">,
  { sequence }: DatabaseCopy,
): boolean {
  return journal.size.firstSequence > (sequence ?? 0) + 1 || (isRestored && sequence === null);
}

/** The engine records a commit at most so long after the database has confirmed it, in milliseconds. */
const RECORDED_MS = 100;
/** How many rows before a commit its vote is looked for at first. */
const FIRST_LOOK_BACK = 256;

/** Makes `confirmedAfter` of ../sql-common/continuity.ts. */
export function confirmedCommitsIn(journal: LostCommitsOptions["journal"]): (after: number) => Promise<string[]> {
  let hasServed = false;
  return async (after) => {
    if (hasServed) await delay(RECORDED_MS);
    hasServed = true;
    for (let back = FIRST_LOOK_BACK; ; back *= 16) {
      const { ids, lacksVotes } = confirmedAfter(journal.rows(after - back), after);
      if (!lacksVotes || after - back < journal.size.firstSequence) return ids;
    }
  };
}

function confirmedAfter(rows: Iterable<ReplayedRow>, after: number): { ids: string[]; lacksVotes: boolean } {
  /** null: the branch is known to be lost, or an operator's word has ended it and not the database's. */
  const redos = new Map<TransactionId, Uint8Array | null>();
  const found = { ids: [] as string[], lacksVotes: false };
  for (const { sequence, entries } of rows)
    for (const entry of entries)
      if (entry.kind === "record") {
        const { transaction, record } = entry;
        if (record.kind === "prepare" || record.kind === "paxos-prepare") redos.set(transaction, record.redo);
        if (record.kind === "heuristic" || record.kind === "damaged") redos.set(transaction, null);
      } else if (entry.kind === "closed") {
        const redo = redos.get(entry.transaction);
        redos.set(entry.transaction, null);
        if (sequence <= after || entry.outcome.outcome !== "committed" || redo === null) continue;
        if (redo === undefined) found.lacksVotes = true;
        else found.ids.push(...preparedIdsOf(entry.transaction, redo));
      }
  return found;
}

/** The ids under which the database has a branch and its parts. @param redo of its vote */
export function preparedIdsOf(transaction: TransactionId, redo: Uint8Array): string[] {
  if (redo.length === 0) return [];
  const { branch, databaseRedo } = unpackBranch(transaction, redo);
  return branch.isInDatabase ? idsIn(transaction, redoOfDatabase(databaseRedo)) : [];
}

/** The ids under which an SQL server has the branches that a restore expects there. */
export function expectedIdsIn({ branches, expected }: Inheritance): string[] {
  return branches.flatMap(({ transaction, redo }) =>
    expected?.transactions.includes(transaction) === true ? idsIn(transaction, Buffer.from(redo, "base64")) : [],
  );
}

function idsIn(transaction: TransactionId, ofParts: Uint8Array): string[] {
  return ofParts.length === 0 ? [transaction] : partsIn(transaction, ofParts);
}

interface Vote {
  readonly transaction: TransactionId;
  readonly redo: Uint8Array;
}

/** The branches whose commit the journal has recorded after this row. */
export function* votesAfter(rows: Iterable<ReplayedRow>, after: number): Generator<Vote> {
  const redos = new Map<TransactionId, Uint8Array | null>();
  const end = (transaction: TransactionId, isListed: boolean): Vote[] => {
    const redo = redos.get(transaction) ?? null;
    redos.delete(transaction);
    return isListed && redo !== null ? [{ transaction, redo }] : [];
  };
  for (const { sequence, entries } of rows)
    for (const entry of entries)
      if (entry.kind === "closed")
        yield* end(entry.transaction, entry.outcome.outcome === "committed" && sequence > after);
      else if (entry.kind === "record") {
        const { transaction, record } = entry;
        if (record.kind === "prepare" || record.kind === "paxos-prepare") redos.set(transaction, record.redo);
        if (record.kind === "heuristic" && record.did === "commit") yield* end(transaction, sequence > after);
      }
}

/** @returns nothing for a branch without a part in the database */
function commitOf({ transaction, redo }: Vote): Commit[] {
  const { isInDatabase, isConvoy, changes } = unpackBranch(transaction, redo).branch;
  if (!isInDatabase) return [];
  const parts = preparedIdsOf(transaction, redo);
  // Each key of a convoy names its member.
  const keyed = changes.flatMap((change): Commit[] => {
    if (change.table !== "keys" || change.values === null) return [];
    const { key, caller } = change.key;
    return [
      { transaction: isConvoy ? change.values.transaction : transaction, key, ...(caller !== "" && { caller }), parts },
    ];
  });
  const isBatch = receiptsBefore(changes).length > 0;
  return keyed.length > 0
    ? keyed
    : [{ transaction, ...(isConvoy && { convoy: true }), ...(isBatch && { batch: true }), parts }];
}
