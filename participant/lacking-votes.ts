/**
 * Migrates a journal of format 2 (protocols §A.20). Releases up to 0.24.0 sent some votes without a forced record, so after
 * a crash only their database knows those branches, and the engine would roll them back as orphans.
 */

import { setTimeout as delay } from "node:timers/promises";
import { ownerOf, recordsOfFound, sequenceEndOf, type TransactionId } from "../protocols/index.ts";
import { Outcomes, type Entry } from "../runtime/engine/index.ts";
import type { SqliteJournal } from "../runtime/journal/index.ts";
import { newBranch, packBranch } from "./resources/external/branch.ts";
import { isPart, transactionOf } from "./resources/external/parts.ts";
import { unavailable } from "./resources/external/resource.ts";

export interface LackingVotesOptions {
  readonly node: string;
  readonly journal: Pick<SqliteJournal, "entries" | "addLackingVotes">;
  /** Both list the ids of branches and of parts. */
  readonly database: { prepared(): Promise<string[]>; committed(): Promise<string[]> };
  readonly onWait: (message: string) => void;
}

const RETRY_MS = 1_000;
/** The redo of a branch that commits in two phases, and has no parts. */
const PLAIN_REDO = Uint8Array.of(0);

/** Gives each such branch the records of a found one. To be awaited before the journal is replayed. */
export async function findLackingVotes(options: LackingVotesOptions): Promise<void> {
  const { node, journal } = options;
  const listed = await listedBranches(options);
  const isKnown = knownIn(journal.entries());
  const redo = packBranch({ ...newBranch({ transaction: "", began: 0 }), phase: "voted" }, PLAIN_REDO);
  // Only presumed abort had such votes, so an id that names acceptors has none.
  const found = listed.filter((id) => sequenceEndOf(id) === id.length && !isKnown(id));
  journal.addLackingVotes(
    found.flatMap((transaction) =>
      recordsOfFound(node, transaction, redo).map((record) => ({
        kind: "record",
        transaction,
        protocol: "2pc",
        record,
      })),
    ),
  );
}

/** Waits until the database has listed its prepared and committed branches. */
async function listedBranches({ node, database, onWait }: LackingVotesOptions): Promise<TransactionId[]> {
  for (let told = ""; ; await delay(RETRY_MS))
    try {
      // In this order, a branch that somebody commits meanwhile is in one of the two.
      const [prepared, committed] = [await database.prepared(), await database.committed()];
      // The vote of a branch with parts was always forced.
      const withParts = new Set(prepared.filter(isPart).map(transactionOf));
      return [...new Set([...prepared.filter((id) => !withParts.has(id)), ...committed])].filter((id) => !isPart(id));
    } catch (error) {
      const message = `${node} starts when it has read the prepared transactions and marks of its database, since an earlier release has left votes only there (docs/operate/upgrading.md). ${unavailable(error)}`;
      if (message !== told) onWait((told = message));
    }
}

/** Whether the journal has the branch or its outcome, or its coordinator has closed the id. */
function knownIn(entries: Iterable<Entry>): (id: TransactionId) => boolean {
  const [ids, watermarks] = [new Set<TransactionId>(), new Outcomes()];
  for (const entry of entries)
    if (entry.kind === "record" || entry.kind === "closed") ids.add(entry.transaction);
    else if (entry.kind === "dropped") ids.delete(entry.transaction);
    else if (entry.kind === "watermark") watermarks.note(entry.coordinator, entry.below, entry.except, 0);
  return (id) => ids.has(id) || watermarks.isClosed(ownerOf(id), id);
}
