/**
 * Branches of the most frequent sort: submitted whole, with one UPDATE of one row by its rowid that changes no key of it, and
 * perhaps an idempotency key. They go
 * from their work to the redo without what other branches are made of (branch.ts, locks.ts), and are kept here until the
 * commit. Other branches meet their locks through `holdersOf`. Where something rare happens, such as a new schema, the
 * resource makes ordinary branches of them, from their redo.
 */

import type { TransactionId } from "../../../../protocols/index.ts";
import type { Table } from "../statements/schema.ts";
import { SequenceMap } from "../../../../runtime/packing/index.ts";
import { rowidKey } from "./keys.ts";
import type { HeldKey } from "./held.ts";
import type { Lock } from "./locks.ts";
import type { KeyMark } from "./redo.ts";
import type { Image, RowKey, RowUpdate } from "./rows.ts";
import { mayOverlap } from "./slices.ts";

export interface UpdateBranch extends RowUpdate {
  readonly transaction: TransactionId;
  readonly before: Image;
  readonly began: number;
  readonly redo: Buffer;
  /** The idempotency key that it uses up; null: it has none. */
  readonly used: KeyMark | null;
  isPrepared: boolean;
  /** As in SqliteBranch. */
  held: HeldKey | null;
}

export class UpdateBranches {
  private readonly byTransaction = new SequenceMap<TransactionId, UpdateBranch>();
  /** By table and `rowidKey`. */
  private readonly byRow = new Map<string, SequenceMap<number | bigint, UpdateBranch>>();
  /** By its idempotency key. A branch of another caller with the same text as key becomes an ordinary branch. */
  private readonly byKey = new SequenceMap<string, UpdateBranch>();

  get(transaction: TransactionId): UpdateBranch | undefined {
    return this.byTransaction.get(transaction);
  }

  all(): IterableIterator<UpdateBranch> {
    return this.byTransaction.values();
  }

  has(table: Table, key: RowKey, used: KeyMark | null): boolean {
    return this.byRow.get(table.id)?.has(rowidOf(key)) === true || (used !== null && this.byKey.has(used.key.key));
  }

  add(branch: UpdateBranch): void {
    this.byTransaction.set(branch.transaction, branch);
    this.rowsOf(branch.table).set(rowidOf(branch.key), branch);
    if (branch.used !== null) this.byKey.set(branch.used.key.key, branch);
  }

  /** Leaves none here. */
  takeAll(): UpdateBranch[] {
    const all = [...this.byTransaction.values()];
    this.byTransaction.clear();
    this.byRow.clear();
    this.byKey.clear();
    return all;
  }

  private rowsOf({ id }: Table): SequenceMap<number | bigint, UpdateBranch> {
    let rows = this.byRow.get(id);
    if (rows === undefined) this.byRow.set(id, (rows = new SequenceMap()));
    return rows;
  }

  /** @returns whether it was one of these */
  delete(transaction: TransactionId): boolean {
    const branch = this.byTransaction.get(transaction);
    if (branch === undefined) return false;
    this.byTransaction.delete(transaction);
    this.rowsOf(branch.table).delete(rowidOf(branch.key));
    if (branch.used !== null) this.byKey.delete(branch.used.key.key);
    return true;
  }

  /** Those in the way of a lock that another branch wants: each holds its row alone, and changes its table. */
  holdersOf({ resource, mode, slices }: Lock): readonly TransactionId[] {
    if (this.byTransaction.size === 0 || mode === "change") return NONE;
    const [kind, table = "", key = "", ...rest] = resource.split("\0");
    if (kind === "own" && table === "keys") return this.usersOf(key, rest.join("\0"));
    const rows = this.byRow.get(table);
    if (rows === undefined || (kind !== "table" && kind !== "row")) return NONE;
    if (kind === "table")
      return [...rows.values()]
        .filter((row) => mayOverlap(slices, [{ table: row.table, row }]))
        .map(({ transaction }) => transaction);
    const holder = key.startsWith("i") ? rows.get(rowidKey(BigInt(key.slice(1)))) : undefined;
    return holder === undefined ? NONE : [holder.transaction];
  }

  private usersOf(caller: string, key: string): readonly TransactionId[] {
    const user = this.byKey.get(key);
    return user?.used?.key.caller === caller ? [user.transaction] : NONE;
  }
}

function rowidOf(key: RowKey): number | bigint {
  return rowidKey(key[0] as bigint);
}

const NONE: readonly never[] = [];
