/**
 * A key-value store that implements `Resource`: strict two-phase locking, with the engine's rules for lock waits and
 * conflicts. After a restart it takes the locks of prepared branches again from their redo data.
 */

import {
  isAlwaysKept,
  MessageOrder,
  readTableChanges,
  usedByMembers,
  usedKey,
  workOnTables,
  writeTableChanges,
  type BranchKey,
  type Release,
  type RowLock,
  type TableChange,
  type TablesDone,
} from "../../../participant/tables/index.ts";
import type { AbortReason, ResourceResult, TransactionId } from "../../../protocols/index.ts";
import {
  decideLockConflict,
  type Blocked,
  type LockHolder,
  type Resource,
  type ResourceAnswer,
  type ResourceCall,
} from "../../../runtime/engine/index.ts";
import { Reader, Writer } from "../../../runtime/base/packing/index.ts";
import { packResults, type OperationResult, type WorkHeading } from "../../../runtime/base/values/index.ts";
import type { Disk } from "./disk.ts";
import { changedTables, rowName, type SimulatedTables, storedTables, writtenRows } from "./tables.ts";
import {
  bytes,
  type SimulatedOperation,
  isTableOperation,
  mayChange,
  operations,
  packRedo,
  unpacked,
  unpackRedo,
} from "./work.ts";

interface Branch {
  readonly writes: Map<string, number>;
  readonly reads: Set<string>;
  /** By key that the branch read: the transaction that had written the value; null: the initial value. */
  readonly seen: Map<string, TransactionId | null>;
  readonly work: string[];
  /** What it changes in nemcon's own tables. */
  own: readonly TableChange[];
  /** Its idempotency key; null: it has none. */
  key: BranchKey | null;
  /** By row of nemcon's own tables: whether it is locked for changes, and not only for reading. */
  readonly rows: Map<string, boolean>;
  refuses: boolean;
  prepared: boolean;
  began: number;
  votedAtOnce: boolean;
  /** An older transaction took the locks of this one. */
  overtaken: boolean;
}

/** `dies`: the branch ends. */
type Conflict = Blocked | { readonly kind: "dies"; readonly reason: AbortReason; readonly detail: string };
/** The branch can go on. */
interface Failure {
  readonly kind: "failed";
  readonly reason: AbortReason;
  readonly detail: string;
}
/** The call of a branch that wants to do work. */
type Caller = Pick<ResourceCall, "transaction" | "began" | "mayWait"> & { readonly isAtOnce: boolean };

/** What the resource reports to judges. */
export interface ResourceHooks {
  /** A rule of locking is broken. */
  violated(what: string): void;
  /** A branch can commit. `seen`: by key that it read, the transaction that had written the value. */
  voted?(id: TransactionId, seen: ReadonlyMap<string, TransactionId | null>, readOnly: boolean): void;
  /** A branch has committed; these are the keys that it wrote. */
  applied?(id: TransactionId, keys: Iterable<string>): void;
  held?(id: TransactionId): void;
  /** Changes of nemcon's own tables are durable. */
  tablesChanged?(changes: readonly TableChange[]): void;
  /** A planted bug: reads take no lock. */
  readonly unlockedReads?: boolean;
  /** A planted bug: a read returns the value from before it waited for its lock. */
  readonly staleReads?: boolean;
}

export class FakeResource implements Resource {
  readonly sharesLog = true;
  /** Branches whose commit fails, as if someone had changed their rows from outside. */
  readonly damaged = new Set<TransactionId>();
  /** false: younger holders keep their locks, as on a database server, until somebody calls `giveWay`. */
  overtakes = true;
  protected readonly disk: Disk;
  private readonly hooks: ResourceHooks;
  protected readonly branches = new Map<TransactionId, Branch>();
  private released: TransactionId[] = [];
  /** Those of them that have committed. */
  private readonly committed = new Set<TransactionId>();
  private isFreed = false;
  protected readonly order = new MessageOrder();
  /** Held messages that have got their positions in this turn. */
  private placed: TableChange[] = [];
  /** For the bug `staleReads`, by `transaction key`: the value when the transaction first asked for it. */
  private readonly looked = new Map<string, number>();
  private readonly service: string;
  private readonly nowMs: () => number;
  /** How long the participant had run before this process, and when this process began. */
  private readonly before: { readonly ageMs: number; readonly sinceMs: number };

  /**
   * @param service the name by which clients know the participant
   * @param nowMs the node's clock
   */
  constructor(disk: Disk, hooks: ResourceHooks, service = "", nowMs: () => number = () => 0) {
    this.disk = disk;
    this.hooks = hooks;
    this.service = service;
    this.nowMs = nowMs;
    this.before = { ageMs: disk.image.tables.ageMs, sinceMs: nowMs() };
    for (const { message, rank } of disk.image.tables.held) this.order.wasHeld(message, rank);
  }

  get lockCount(): number {
    return [...this.branches.values()].reduce(
      (sum, { writes, reads, rows }) => sum + writes.size + reads.size + rows.size,
      0,
    );
  }

  /** How long this participant has run, over all its starts. */
  protected get ageMs(): number {
    return this.before.ageMs + this.nowMs() - this.before.sinceMs;
  }

  /** Whether the branch holds locks on every key that its redo data writes. */
  holds(id: TransactionId, redo: Uint8Array): boolean {
    const branch = this.branches.get(id);
    return branch?.prepared === true && unpackRedo(redo).writes.every(([key]) => branch.writes.has(key));
  }

  execute(calls: readonly ResourceCall[]): (ResourceAnswer | null)[] {
    return calls.map((call) => this.run(call));
  }

  apply(calls: readonly ResourceCall[]): (ResourceResult | null)[] {
    // The same calls again: the journal has rolled back its write, as on a full disk.
    if (calls.some(({ transaction }) => this.released.includes(transaction))) {
      this.order.rolledBack();
      this.placed = [];
    }
    const results = calls.map(({ transaction, request }) => {
      this.released.push(transaction);
      const rank = this.order.end(transaction);
      return request.act === "commit" ? this.commit(transaction, rank) : null;
    });
    for (const release of this.order.releases()) this.release(release);
    return results;
  }

  private release({ topic, key, through }: Release): void {
    for (const each of this.disk.image.tables.held) {
      const { message, transaction, rank } = each;
      if (message.topic !== topic || message.key !== key || rank > through) continue;
      const change = { table: "messages", message } as const;
      const tables = this.tablesWith([change], transaction);
      const held = tables.held.filter((other) => other !== each);
      this.disk.image = { ...this.disk.image, tables: { ...tables, held } };
      this.placed.push(change);
    }
  }

  applied(): void {
    const changes = [...[...this.committed].flatMap((id) => this.branches.get(id)?.own ?? []), ...this.placed];
    this.committed.clear();
    this.placed = [];
    this.order.committed();
    for (const id of this.released) this.forget(id);
    this.released = [];
    if (changes.length > 0) this.hooks.tablesChanged?.(changes);
  }

  hasReleased(): boolean {
    const { isFreed } = this;
    this.isFreed = false;
    return isFreed;
  }

  private forget(id: TransactionId): void {
    if (this.branches.delete(id)) this.isFreed = true;
  }

  restored(): void {
    // Nothing here that adopt calls could contradict.
  }

  private run({ transaction: id, request, began, mayWait }: ResourceCall): ResourceAnswer | null {
    const caller = { transaction: id, began, mayWait, isAtOnce: request.act === "prepare" };
    switch (request.act) {
      case "adopt": {
        const { writes, reads, work, began, votedAtOnce, own = null, rows = [], rank = 0 } = unpackRedo(request.redo);
        const holders = [
          ...writes.flatMap(([key]) => this.holders(id, key, true)),
          ...rows.flatMap(([name, isOwn]) => this.rowHolders(id, name, isOwn)),
        ];
        if (holders.length > 0) this.hooks.violated(`${id} adopts what ${holders.join(", ")} holds`);
        this.branches.set(id, {
          ...newBranch(),
          writes: new Map(writes),
          reads: new Set(reads),
          work: [...work],
          own: own === null ? [] : readTableChanges(new Reader(Buffer.from(own, "base64"))),
          rows: new Map(rows),
          prepared: true,
          began,
          votedAtOnce,
        });
        this.order.voted(id, this.branch(id).own, rank);
        return null;
      }
      case "work": {
        const { item } = request;
        const done = this.work(caller, request.work);
        if (done instanceof Uint8Array) return { kind: "worked", item, ok: true, result: done };
        if (done.kind === "blocked") return done;
        const { reason, detail } = done;
        return { kind: "worked", item, ok: false, reason, detail, usable: done.kind === "failed" };
      }
      case "prepare":
        return this.prepare(caller, request.work, request.holds === true);
      default:
        throw new Error(`${request.act} is not executed`);
    }
  }

  private prepare(caller: Caller, work: Uint8Array | null, holds: boolean): ResourceAnswer {
    const { transaction: id } = caller;
    let result: Uint8Array = NOTHING;
    if (work !== null) {
      const done = this.work(caller, work);
      if (!(done instanceof Uint8Array)) {
        if (done.kind === "blocked") return done;
        this.forget(id);
        return { kind: "prepared", vote: "no", reason: done.reason, detail: done.detail };
      }
      result = done;
    }
    const branch = this.branch(id);
    if (branch.refuses || branch.overtaken) {
      const reason = branch.overtaken ? "CONFLICT" : "VOTED_NO";
      this.forget(id);
      return { kind: "prepared", vote: "no", reason, detail: "" };
    }
    const readOnly = branch.writes.size === 0 && branch.own.length === 0 && !holds && !isAlwaysKept(branch.key);
    this.hooks.voted?.(id, branch.seen, readOnly);
    if (readOnly) {
      this.forget(id);
      return { kind: "prepared", vote: "read-only", result };
    }
    branch.prepared = true;
    branch.votedAtOnce = work !== null;
    if (branch.key !== null) branch.own = [...branch.own, usedKey(id, branch.key, Math.floor(this.ageMs))];
    const { began, votedAtOnce, own, rows } = branch;
    const rank = this.order.nextRank(own);
    this.order.voted(id, own, rank);
    const redo = packRedo({
      writes: [...branch.writes],
      reads: [...branch.reads],
      work: branch.work,
      began,
      votedAtOnce,
      ...(own.length > 0 && { own: packedChanges(own) }),
      ...(rows.size > 0 && { rows: [...rows] }),
      ...(rank > 0 && { rank }),
    });
    return { kind: "prepared", vote: "yes", redo, result };
  }

  private commit(id: TransactionId, rank: number): ResourceResult {
    if (this.damaged.has(id)) {
      this.released = this.released.filter((each) => each !== id);
      return { kind: "applied", outcome: "damaged", detail: "a row has changed" };
    }
    const branch = this.branches.get(id);
    if (branch?.prepared !== true) {
      this.hooks.violated(`${id} commits without the locks of its prepare`);
      return { kind: "applied", outcome: "ok" };
    }
    const { writes, own, work } = branch;
    // A read-only branch has nothing to apply.
    if (writes.size === 0 && own.length === 0 && !work.some(mayChange)) return { kind: "applied", outcome: "ok" };
    const { values, writers, applied } = this.disk.image;
    this.committed.add(id);
    const written = [...writes.keys(), ...writtenRows(own)];
    this.hooks.applied?.(id, written);
    const held = own.flatMap((change) =>
      change.table === "messages" && this.order.holds(change.message, rank) ? change.message : [],
    );
    if (held.length > 0) this.hooks.held?.(id);
    const tables = this.tablesWith(
      own.filter((change) => change.table !== "messages" || !held.includes(change.message)),
      id,
    );
    const allHeld = [...tables.held, ...held.map((message) => ({ message, transaction: id, rank }))];
    this.disk.image = {
      values: new Map([...values, ...writes]),
      writers: new Map([...writers, ...written.map((key): [string, TransactionId] => [key, id])]),
      applied: work.some(mayChange) ? new Map(applied).set(id, [...(applied.get(id) ?? []), work.join("; ")]) : applied,
      tables: { ...tables, held: allHeld.toSorted((a, b) => a.rank - b.rank) },
    };
    return { kind: "applied", outcome: "ok" };
  }

  /** nemcon's own tables after a branch has committed. */
  protected tablesWith(own: readonly TableChange[], id: TransactionId): SimulatedTables {
    return changedTables(this.disk.image.tables, own, id, this.ageMs);
  }

  /** Does the work. @returns the values read; or why the work was not done, and then only locks have changed */
  private work(caller: Caller, packed: Uint8Array): Uint8Array | Conflict | Failure {
    const { transaction: id } = caller;
    const { heading, work } = unpacked(packed);
    const list = operations(work);
    const branch = this.branch(id);
    if (branch.overtaken) return CONFLICT;
    branch.began = caller.began;
    if (this.hooks.staleReads === true) this.look(id, branch, list);
    const own =
      heading.kind === "none" && !list.some(isTableOperation) ? null : this.onOwnTables(caller, branch, heading, list);
    if (own !== null && own.kind !== "done") return own;
    for (const operation of list) {
      if (operation.kind === "error") return { kind: "failed", reason: "STATEMENT_FAILED", detail: "failed" };
      if (operation.kind === "die") return { ...CONFLICT, detail: "dies" };
      const conflict = this.conflict(caller, operation);
      if (conflict !== null) return conflict;
    }
    const read: string[] = [];
    /** By operation, as a convoy returns them. */
    const each: OperationResult[] = list.map(() => ({ rowsAffected: 1, columns: [], rows: [] }));
    for (const [at, operation] of list.entries()) {
      if (operation.kind === "no") branch.refuses = true;
      if (operation.kind === "add" || operation.kind === "read") this.see(branch, operation.key);
      if (operation.kind === "add") branch.writes.set(operation.key, this.value(branch, operation.key) + operation.by);
      if (operation.kind === "read") {
        if (this.hooks.unlockedReads !== true) branch.reads.add(operation.key);
        const stale = branch.writes.has(operation.key) ? undefined : this.looked.get(`${id} ${operation.key}`);
        const value = stale ?? this.value(branch, operation.key);
        read.push(`${operation.key}=${value}`);
        each[at] = { rowsAffected: 1, columns: [operation.key], rows: [[value]] };
      }
      if (operation.kind === "lease") read.push(`${operation.lock}=${String(own?.results[at]?.rows[0]?.[0])}`);
    }
    if (work !== "") branch.work.push(work);
    // Like real results, those of packed work are never empty.
    if (heading.kind === "key") read.push("done");
    const results = heading.kind === "recall" ? resultsOf(own) : heading.kind === "convoy" ? each : null;
    const result = results === null ? bytes(read.join(" ")) : packResults(results);
    if (own !== null) this.take(branch, own, result);
    if (heading.kind === "convoy") branch.own = usedByMembers(heading.keys ?? [], result, Math.floor(this.ageMs));
    return result;
  }

  /** Runs the operations on nemcon's own tables. They change only when `take` is called. */
  private onOwnTables(
    caller: Caller,
    { own: changes, key }: Branch,
    heading: WorkHeading,
    list: readonly SimulatedOperation[],
  ): TablesDone | Conflict {
    const tables = storedTables(this.disk.image.tables, this.ageMs, this.service);
    const asWork = { heading, operations: list.map((each) => (isTableOperation(each) ? each : STATEMENT)) };
    const obstacleTo = (locks: readonly RowLock[]): TransactionId[] | null => {
      const by = locks.flatMap(({ table, key: row, mode }) =>
        this.rowHolders(caller.transaction, rowName(table, row), mode === "own"),
      );
      return by.length === 0 ? null : [...new Set(by)];
    };
    const done = workOnTables(tables, { changes, key }, asWork, { obstacleTo, whyFull: () => null });
    if (done.kind === "done") return done;
    if (done.kind === "refused") return { ...done, kind: "dies" };
    const conflict = heading.kind === "convoy" ? CONFLICT : this.meet(caller, done.by);
    if (conflict === null) return this.onOwnTables(caller, this.branch(caller.transaction), heading, list);
    if (conflict.kind === "blocked" || !done.isKey) return conflict;
    return { kind: "dies", reason: "KEY_IN_PROGRESS", detail: `${done.by.join(", ")} has the key` };
  }

  private take(branch: Branch, { locks, changes, key }: TablesDone, results: Uint8Array): void {
    for (const { table, key: row, mode } of locks) {
      const name = rowName(table, row);
      if (!branch.rows.has(name)) branch.seen.set(name, this.disk.image.writers.get(name) ?? null);
      branch.rows.set(name, mode === "own" || branch.rows.get(name) === true);
    }
    branch.own = changes;
    branch.key = key === null || key.payload.length === 0 ? key : { ...key, results };
  }

  private look(id: TransactionId, branch: Branch, list: readonly SimulatedOperation[]): void {
    for (const operation of list) {
      if (operation.kind !== "read" || this.looked.has(`${id} ${operation.key}`)) continue;
      this.looked.set(`${id} ${operation.key}`, this.value(branch, operation.key));
    }
  }

  /** @returns the lock conflict of an operation; null: there is none, or the holders have given way */
  private conflict(caller: Caller, operation: SimulatedOperation): Conflict | null {
    if (operation.kind !== "add" && operation.kind !== "read") return null;
    if (operation.kind === "read" && this.hooks.unlockedReads === true) return null;
    const by = this.holders(caller.transaction, operation.key, operation.kind === "add");
    return by.length === 0 ? null : this.meet(caller, by);
  }

  /** @returns what becomes of a call that needs locks of others; null: they have given way */
  private meet(caller: Caller, by: readonly TransactionId[]): Conflict | null {
    const encounter = decideLockConflict(
      caller,
      caller.isAtOnce,
      by.map((holder) => this.holder(holder)),
    );
    if (encounter === "holders-give-way" && this.overtakes) {
      for (const holder of by) this.giveWay(holder);
      return null;
    }
    if (!caller.mayWait || encounter === "conflict") return CONFLICT;
    return { kind: "blocked", by, isBrief: encounter === "wait-briefly" };
  }

  private holder(transaction: TransactionId): LockHolder {
    const { began, prepared, votedAtOnce } = this.branch(transaction);
    return { transaction, began, phase: !prepared ? "working" : votedAtOnce ? "voted-at-once" : "voted" };
  }

  giveWay(id: TransactionId): void {
    this.forget(id);
    this.branch(id).overtaken = true;
  }

  private holders(id: TransactionId, key: string, exclusive: boolean): TransactionId[] {
    return [...this.branches]
      .filter(([other, branch]) => other !== id && (branch.writes.has(key) || (exclusive && branch.reads.has(key))))
      .map(([other]) => other);
  }

  /** Who holds a lock on a row of nemcon's own tables that is in the way. */
  private rowHolders(id: TransactionId, name: string, isOwn: boolean): TransactionId[] {
    return [...this.branches]
      .filter(([other, { rows }]) => other !== id && (isOwn ? rows.has(name) : rows.get(name) === true))
      .map(([other]) => other);
  }

  /** Only the first read of a key counts: from then on the branch's lock keeps the value. */
  private see({ writes, seen }: Branch, key: string): void {
    if (!writes.has(key) && !seen.has(key)) seen.set(key, this.disk.image.writers.get(key) ?? null);
  }

  private value(branch: Branch, key: string): number {
    return branch.writes.get(key) ?? this.disk.image.values.get(key) ?? 0;
  }

  private branch(id: TransactionId): Branch {
    const known = this.branches.get(id);
    if (known !== undefined) return known;
    const branch = newBranch();
    this.branches.set(id, branch);
    return branch;
  }
}

function newBranch(): Branch {
  return {
    writes: new Map(),
    reads: new Set(),
    seen: new Map(),
    work: [],
    own: [],
    key: null,
    rows: new Map(),
    refuses: false,
    prepared: false,
    began: 0,
    votedAtOnce: false,
    overtaken: false,
  };
}

const NOTHING = new Uint8Array(0);
const CONFLICT = { kind: "dies", reason: "CONFLICT", detail: "others hold its locks" } as const;
/** Stands for an operation that is not on nemcon's own tables. */
const STATEMENT = { kind: "sql", statement: "", parameters: [], expectRows: null } as const;

function resultsOf(own: TablesDone | null): OperationResult[] {
  return (own?.results ?? []).filter((result) => result !== null);
}

function packedChanges(changes: readonly TableChange[]): string {
  const out = new Writer(64);
  writeTableChanges(out, changes);
  return out.take().toString("base64");
}
