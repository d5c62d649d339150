/**
 * Opens and closes parts. An open part has the file's turn in the lock table, and nothing in the file. Its rows become the
 * changes of an ordinary branch, so the vote, the commit and recovery do not know parts.
 */

import { randomUUID } from "node:crypto";
import type Database from "better-sqlite3";
import { assert, type TransactionId } from "../../../../protocols/index.ts";
import type { ResourceCall } from "../../../../runtime/engine/index.ts";
import type { PartAct } from "../../../../runtime/base/values/index.ts";
import { withBusyTimeout, WriteLock } from "../../../../runtime/databases/write-turns/index.ts";
import { Refusal, refused } from "../../../sql/refusal.ts";
import { checkComputed, checkOldEntries } from "../parts/computed.ts";
import { FLUSH_INDEXES } from "../parts/indexes.ts";
import { directIndexWrite, overwritten, parseCapturedRows, writeCountOf, type ReadOut } from "../parts/read-out.ts";
import { checkCounts } from "../parts/replaced-rows.ts";
import { scriptOf } from "../parts/script.ts";
import type { HiddenTriggers } from "../prepare/hidden-triggers.ts";
import { obstacleOf, type Obstacle } from "../prepare/verdict.ts";
import { applyChecked } from "../rows/apply.ts";
import { pinRowidsOf, type SqliteBranch } from "../rows/branch.ts";
import { Miscount } from "../rows/images.ts";
import { FILE_TURN, tableLock } from "../rows/locks.ts";
import type { FileWatch } from "./file-watch.ts";
import type { OpenBranches } from "./open.ts";
import type { WorkSession } from "./session.ts";
import { BRIEF_BUSY_MS } from "../write-turns/write-turns.ts";

/** "later": other programs get a gap first. */
type PartOutcome = "done" | "later" | Obstacle;

export interface PartCallsPorts {
  readonly journal: Database.Database;
  /** Lets the journal's connection write images. */
  readonly hidden: HiddenTriggers;
  readonly open: OpenBranches;
  readonly file: FileWatch;
  readonly session: WorkSession;
}

export class PartCalls {
  private readonly ports: PartCallsPorts;
  private readonly lock: WriteLock;

  constructor(ports: PartCallsPorts) {
    this.ports = ports;
    this.lock = new WriteLock(ports.journal);
  }

  /** Runs within the turn's snapshot. @throws Refusal, and SQLite's errors */
  run(call: ResourceCall, branch: SqliteBranch, act: PartAct): PartOutcome {
    const { open, session } = this.ports;
    if (open.fileTurn.capture === null) throw refused("This participant takes no parts.");
    // Until that row is gone, every writer would count as a part.
    if (session.committed.prepare("SELECT 1 FROM main.nemcon_part_open").get() !== undefined) {
      open.guards?.invalidate();
      throw refused("A request has committed its part's transaction, so its writes have committed alone.");
    }
    return act.kind === "open" ? this.open(call, branch, act) : this.close(call.transaction, branch, act.rows);
  }

  private open(
    { transaction, began }: ResourceCall,
    branch: SqliteBranch,
    { onOpened, blocksCommit = false }: Extract<PartAct, { readonly kind: "open" }>,
  ): PartOutcome {
    const { fileTurn, lockTable, branches, turns } = this.ports.open;
    const { capture } = fileTurn;
    assert(capture !== null, "a part is opened after its triggers are installed");
    if (capture.refusal !== null) throw refused(capture.refusal);
    const earlierPart = fileTurn.of(transaction);
    // To wait here for the transaction's other request would hold up the call that closes it.
    if (earlierPart?.request) return "done";
    const reads = capture.tables.map(({ id }) => tableLock(id, "read"));
    const obstacle = obstacleOf(lockTable.take(transaction, [FILE_TURN, ...reads]));
    if (obstacle !== null) return obstacle;
    assert(fileTurn.part === earlierPart, "a file has one transaction with parts at a time");
    branch.began = began;
    branches.set(transaction, branch);
    // A request may read and store any rowid.
    pinRowidsOf(branch);
    if (earlierPart === null && turns.postponesPart(transaction)) return "later";
    const request = { id: randomUUID(), capture, earlier: branch.changes };
    fileTurn.part = { transaction, capture, writeCount: null, endedMs: 0, ...earlierPart, request };
    // Only a broken deferred key makes a COMMIT fail. To turn keys on would cascade where a plain request does not.
    const needsKeys = !(blocksCommit && branch.ignoresForeignKeys);
    onOpened(scriptOf(capture, request.id, branch.changes, needsKeys));
    return "done";
  }

  private close(transaction: TransactionId, branch: SqliteBranch, text: string): PartOutcome {
    const { open, session } = this.ports;
    const part = open.fileTurn.of(transaction);
    if (!part?.request) throw refused("No part of this transaction is open here.");
    const { earlier } = part.request;
    if (earlier.rows !== branch.changes.rows && earlier.rows.length + branch.changes.rows.length > 0)
      throw refused("Statements have changed the branch while a request ran in it. Let them run one after the other.");
    const read = parseCapturedRows(text, part.request, session.committed);
    const { changes } = read;
    const obstacle = obstacleOf(open.lockTable.take(transaction, read.locks));
    if (obstacle !== null) return obstacle;
    for (const [name, highValue] of changes.highValues)
      if (
        highValue !== earlier.highValues.get(name) &&
        open.reservedBy(transaction, name) > (session.committed.sequence(name) ?? 0n)
      )
        throw new Refusal("CONFLICT", `Another transaction has drawn ids of ${name}. Begin again.`);
    if (changes.rows.length + read.indexTotals.size + read.counts.size > 0) this.tryOut(transaction, branch, read);
    if (branch.overtaken !== null) throw new Refusal("CONFLICT", branch.overtaken);
    branch.changes = changes;
    branch.made = changes;
    branch.brokenKey = null;
    // The vote compares the rows and the count of writes once more if any program has committed since this look.
    branch.seenAt = open.checkedAt;
    open.highest.take(transaction, changes);
    part.request = null;
    part.writeCount = read.writeCount;
    part.endedMs = performance.now();
    if (read.writeCount !== writeCountOf(session.committed)) throw overwritten();
    return "done";
  }

  /** Applies the rows as the commit will, and rolls them back. That finds broken deferred keys, lost writes, and other computed values. */
  private tryOut(
    transaction: TransactionId,
    { ignoresForeignKeys }: SqliteBranch,
    { changes, writeCount, indexTotals, counts, touched }: ReadOut,
  ): void {
    const { journal, hidden, open, file, session } = this.ports;
    session.rollback();
    session.endSnapshot();
    try {
      if (!hidden.valid()) {
        open.turns.hold?.release();
        withBusyTimeout(journal, BRIEF_BUSY_MS, () => hidden.renew());
      }
      open.turns.beginAtOnce(this.lock);
      const { schema, rows } = file.refreshSchema();
      if (!hidden.valid() || file.changeSincePart(transaction) !== null || writeCount !== writeCountOf(rows))
        throw overwritten();
      checkOldEntries(touched, rows);
      const misfit = applyChecked(journal, rows, schema, { changes, ignoresForeignKeys });
      if (misfit !== null) throw new Refusal("CONSTRAINT", misfit.detail);
      checkCounts(counts, rows);
      checkComputed(touched, rows);
      for (const [index, totals] of indexTotals) {
        journal.exec(FLUSH_INDEXES.join(";"));
        if (rows.prepare(index.totals).get()?.[0] !== totals) throw directIndexWrite(index);
      }
    } catch (error) {
      // The rows are another program's word, and nothing has been promised yet.
      throw error instanceof Miscount ? refused(`The request's rows do not fit the file: ${error.message}.`) : error;
    } finally {
      if (journal.inTransaction) journal.exec("ROLLBACK");
      session.read();
      file.lookOutside();
    }
  }
}
