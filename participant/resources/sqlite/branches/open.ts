/** The branches that have not ended, with their locks. */

import { assert, type TransactionId } from "../../../../protocols/index.ts";
import type { LockHolder } from "../../../../runtime/engine/index.ts";
import { SequenceMap } from "../../../../runtime/base/packing/index.ts";
import type { TransactionKey } from "../../../../runtime/base/values/index.ts";
import { keyIn } from "../../../tables/index.ts";
import { FileTurn } from "../parts/turn.ts";
import type { Others } from "../prepare/attempt.ts";
import { newBranch, type SqliteBranch } from "../rows/branch.ts";
import type { Guards } from "../outside/guards.ts";
import { HighestInserts } from "../rows/highest.ts";
import { type Lock, LockTable } from "../rows/locks.ts";
import type { RowChange } from "../rows/redo.ts";
import { rowKeyText } from "../rows/rows.ts";
import type { Schema } from "../statements/schema.ts";
import { WriteTurns } from "../write-turns/write-turns.ts";

export class OpenBranches implements Others {
  /** null: writes from outside are only detected. */
  readonly guards: Guards | null;
  readonly turns: WriteTurns;
  readonly branches = new SequenceMap<TransactionId, SqliteBranch>();
  readonly lockTable = new LockTable();
  readonly fileTurn = new FileTurn();
  readonly highest = new HighestInserts();
  /** The count of other programs' writes at which branches were last compared with the file. */
  checkedAt: number | null = null;

  constructor(file: string, guards: Guards | null) {
    this.turns = new WriteTurns(file, () => this.all.find(({ phase }) => phase === "prepared")?.transaction);
    this.turns.hasPart = (transaction) => this.fileTurn.of(transaction) !== null;
    this.guards = guards;
  }

  holder(transaction: TransactionId): LockHolder {
    const { phase, began, votedAtOnce } = this.branches.get(transaction) ?? newBranch();
    return { transaction, began, phase: phase === "active" ? "working" : votedAtOnce ? "voted-at-once" : "voted" };
  }

  /**
   * A branch that has not voted loses its work and its locks. Whatever is asked of it next is refused with this detail.
   * It has not ended, so a call that waits for the file's lock keeps its place.
   */
  overtake(transaction: TransactionId, detail: string): void {
    const branch = this.branches.get(transaction) ?? newBranch();
    assert(branch.phase === "active", "a branch that has voted keeps its work and its locks");
    this.release(transaction);
    this.turns.noteSpent(transaction);
    // The same object, since one of its calls may be running.
    this.branches.set(transaction, Object.assign(branch, newBranch(), { overtaken: detail }));
  }

  reservedBy(self: TransactionId, table: string): bigint {
    let reserved = -1n;
    for (const [transaction, { changes }] of this.branches) {
      const highValue = changes.highValues.get(table) ?? reserved;
      if (transaction !== self && highValue > reserved) reserved = highValue;
    }
    return reserved;
  }

  highestInsert(self: TransactionId, table: string): bigint | null {
    return this.highest.besides(self, table);
  }

  /** Whether the branch has the lock of each row that it changes. After a migration a key may be spelled otherwise. */
  coversRows(transaction: TransactionId, { changes, isFollowing }: SqliteBranch, { tables }: Schema): boolean {
    const isLocked = ({ table: id, key }: RowChange): boolean => {
      const table = tables.get(id);
      return table !== undefined && this.lockTable.ownsRow(transaction, id, rowKeyText(table, key));
    };
    return isFollowing || changes.rows.every(isLocked);
  }

  branchIn(phases: readonly SqliteBranch["phase"][], transaction: TransactionId): SqliteBranch {
    const branch = this.branches.get(transaction);
    assert(
      branch !== undefined && phases.includes(branch.phase),
      "only a branch that has voted is confirmed or commits",
    );
    return branch;
  }

  forget(transaction: TransactionId): void {
    this.turns.noteEnd(transaction);
    this.release(transaction);
  }

  private release(transaction: TransactionId): void {
    if (this.fileTurn.of(transaction) !== null) this.fileTurn.part = null;
    this.guards?.release(this.branches.get(transaction));
    this.branches.delete(transaction);
    this.lockTable.release(transaction);
    this.highest.release(transaction);
  }

  keyOf(transaction: TransactionId): TransactionKey | null {
    const branch = this.branches.get(transaction);
    return branch === undefined ? null : (branch.key ?? keyIn(branch.own));
  }

  locks(transaction: TransactionId): readonly Lock[] {
    return this.lockTable.of(transaction);
  }

  get all(): readonly {
    readonly transaction: TransactionId;
    readonly phase: SqliteBranch["phase"];
    readonly rows: number;
  }[] {
    const branches = Array.from(this.branches, ([transaction, { phase, changes }]) => ({
      transaction,
      phase,
      rows: changes.rows.length,
    }));
    return branches.toSorted((a, b) => (a.transaction < b.transaction ? -1 : 1));
  }
}
