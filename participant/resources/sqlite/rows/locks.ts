/** The lock table: in memory, rebuilt from the journal's redo after a restart. */

import { SequenceMap } from "../../../../runtime/base/packing/index.ts";
import type { TransactionId } from "../../../../protocols/index.ts";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import type { RowLock } from "../../../tables/index.ts";
import { mayOverlap, type Slice } from "./slices.ts";

/**
 * `read` and `change` are for tables (a scan against a change of any row), `share` and `own` for rows and
 * unique values. `free` is `own` of a value or row that goes away: whoever meets it must not take a
 * uniqueness error for the last word.
 */
export const modes = ["read", "change", "share", "own", "free"] as const;
export type Mode = (typeof modes)[number];

export interface Lock {
  /** Made by `tableLock`, `rowLock`, `valueLock`. */
  readonly resource: string;
  readonly mode: Mode;
  /** What a table lock covers; absent: the whole table. The redo has none, so a restart widens the lock. */
  readonly slices?: Slice[] | undefined;
  /** What the committed data has under a row's or a value's key, if that was read anyway (read-set.ts). */
  readonly found?: readonly SqlValue[] | null | undefined;
}

export interface Clash {
  readonly lock: Lock;
  readonly holders: readonly TransactionId[];
  /** If a change has met a search: the lock of that search. */
  readonly search?: Lock | undefined;
}

const WHOLE = "*";

export function tableLock(table: string, mode: "read" | "change", slices?: Slice[]): Lock {
  return { resource: `table\0${table}`, mode, slices };
}

export function rowLock(
  table: string,
  key: string,
  mode: "share" | "own" | "free",
  found?: Lock["found"],
): Mutable<Lock> {
  return { resource: `row\0${table}\0${key}`, mode, found };
}

/** @param key null: the whole index */
export function valueLock(
  table: string,
  index: string,
  key: string | null,
  mode: "share" | "own" | "free",
  found?: Lock["found"],
): Lock {
  return { resource: `value\0${table}\0${index}\0${key ?? WHOLE}`, mode, found };
}

/** A lock on a row of nemcon's own tables. */
export function ownTableLock({ table, key, mode }: RowLock): Lock {
  return { resource: `own\0${table}\0${key}`, mode };
}

/** The lock of the one transaction whose requests may run on the application's own connection (parts/). */
export const FILE_TURN: Lock = { resource: "own\0turn\0parts", mode: "own" };

export function hasFileTurn(locks: readonly Lock[]): boolean {
  return locks.some(({ resource }) => resource === FILE_TURN.resource);
}

/** What a lock is on. Without an index, the key is that of a row. Without a key, the lock is on the whole table. */
interface LockSubject {
  readonly table: string;
  readonly index: string | null;
  readonly key: string | null;
}

/** @returns null for nemcon's own tables, and for a whole index, which only a write locks */
export function subjectOf({ resource }: Lock): LockSubject | null {
  if (resource.startsWith("own")) return null;
  const start = resource.indexOf("\0") + 1;
  const end = resource.indexOf("\0", start);
  if (end === -1) return { table: resource.slice(start), index: null, key: null };
  const table = resource.slice(start, end);
  if (resource.startsWith("row")) return { table, index: null, key: resource.slice(end + 1) };
  const indexEnd = resource.indexOf("\0", end + 1);
  const key = resource.slice(indexEnd + 1);
  return key === WHOLE ? null : { table, index: resource.slice(end + 1, indexEnd), key };
}

/** The locks of a read that is followed by a write: nobody else can read so, or write, in between. */
export function forUpdate(locks: readonly Lock[]): Lock[] {
  return locks.flatMap((lock): Lock[] => {
    if (lock.mode === "share") return [{ ...lock, mode: "own" }];
    return lock.mode === "read" ? [lock, { ...lock, mode: "change" }] : [lock];
  });
}

/** PostgreSQL's words for the locks that exclude the same. */
const modeNames: Readonly<Record<Mode, string>> = {
  read: "share",
  change: "row exclusive",
  share: "share",
  own: "exclusive",
  free: "exclusive",
};

/** For people: "exclusive: the row 5 of accounts". */
export function lockText(lock: Lock): string {
  return `${modeNames[lock.mode]}: ${describeLock(lock)}`;
}

/** For people: "the part of orders that was searched by customer, day". It has no values, which may be another caller's. */
export function describeLock({ resource, slices = [] }: Lock): string {
  const searches = slices.filter((slice) => "conditions" in slice);
  const [first] = searches;
  if (first === undefined || first.conditions.length === 0) return describe(resource);
  const names = searches.flatMap(({ table, conditions }) =>
    conditions.map(({ column }) => table.columns[column]?.name ?? "rowid"),
  );
  return `the part of ${first.table.id} that was searched by ${[...new Set(names)].join(", ")}`;
}

/** For people: "the row 5 of accounts". */
export function describe(resource: string): string {
  const [kind, table = "", second = "", ...rest] = resource.split("\0");
  if (kind === "table") return `the table ${table}`;
  if (kind === "own") return `${ownNames[table] ?? table} ${[second, ...rest].filter((part) => part !== "").join(" ")}`;
  if (kind === "row") return `the row ${readable([second, ...rest].join("\0"))} of ${table}`;
  const key = rest.join("\0");
  return key === WHOLE
    ? `the unique index ${second} of ${table}`
    : `the value ${readable(key)} of ${table}'s unique key ${second}`;
}

/** For people: what a row of nemcon's own tables is. */
const ownNames: Readonly<Record<string, string>> = {
  keys: "the idempotency key",
  consumers: "the consumer",
  cursors: "the position of the consumer",
  parked: "the parked message",
  locks: "the lock",
  fences: "the token of the lock",
  turn: "the whole file, for",
};

function readable(key: string): string {
  const cut = key.length > 80 ? `${key.slice(0, 80)}…` : key;
  return cut.replaceAll(/(^|(?<!\\),)[irtb]/g, "$1");
}

/** None, one or several: most resources have one holder, a busy table has many. */
type Owners = TransactionId | Set<TransactionId> | null;

/** Who holds a resource: side by side (`read`, `share`), or by changing it. */
interface Hold {
  together: Owners;
  changing: Owners;
}

/** What one owner holds, in the order in which it was taken. */
interface Held {
  readonly locks: Mutable<Lock>[];
  /** Positions in `locks` by resource, once there are many. */
  index: Map<string, number[]> | null;
}

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] };

const isShared = (mode: Mode): boolean => mode === "read" || mode === "share";
/** Two changes of a row exclude each other, of a table do not. */
const isAlone = (mode: Mode): boolean => mode === "own" || mode === "free";
const rank: Readonly<Record<Mode, number>> = { read: 0, share: 0, change: 1, own: 1, free: 2 };

const FEW = 8;
/** A lock with more slices covers its whole table, which bounds the time of a comparison. */
export const MOST_SLICES = 4_096;

export class LockTable {
  private readonly holds = new Map<string, Hold>();
  private readonly held = new SequenceMap<TransactionId, Held>();
  private released = false;

  noteReleased(): void {
    this.released = true;
  }

  /** Whether locks were released since this was last asked. */
  hasReleased(): boolean {
    const { released } = this;
    this.released = false;
    return released;
  }

  /** Which of the wanted locks others hold. */
  clashes(owner: TransactionId, wanted: readonly Lock[]): readonly Clash[] {
    let found: Clash[] | null = null;
    for (const lock of wanted) {
      const holders = this.against(owner, lock);
      const [holder] = holders;
      if (holder === undefined) continue;
      const search = lock.mode === "change" ? this.opposing(holder, lock) : undefined;
      (found ??= []).push({ lock, holders, search });
    }
    if (found === null || found.length === 1) return found ?? NONE;
    // A row is looked at before it is changed: in the order in which each resource was first wanted.
    const places = new Map<string, number>();
    for (const { resource } of wanted) if (!places.has(resource)) places.set(resource, places.size);
    return found.sort((a, b) => (places.get(a.lock.resource) ?? 0) - (places.get(b.lock.resource) ?? 0));
  }

  private against(owner: TransactionId, lock: Lock): readonly TransactionId[] {
    const holders = this.againstHeld(owner, lock);
    const isWhole = lock.slices === undefined || holders.length === 0;
    return isWhole ? holders : holders.filter((holder) => mayOverlap(lock.slices, this.opposing(holder, lock)?.slices));
  }

  /** The holder's lock on the same table that excludes this one where they overlap. */
  private opposing(holder: TransactionId, { resource, mode }: Lock): Lock | undefined {
    const held = this.held.get(holder);
    return held && knownIn(held, resource, mode === "read" ? "change" : "read");
  }

  private againstHeld(owner: TransactionId, { resource, mode }: Lock): readonly TransactionId[] {
    const hold = this.holds.get(resource);
    if (hold === undefined) return NONE;
    if (isShared(mode)) return others(hold.changing, owner);
    const reading = others(hold.together, owner);
    if (!isAlone(mode)) return reading;
    const changing = others(hold.changing, owner);
    if (reading.length === 0 || changing.length === 0) return reading.length === 0 ? changing : reading;
    return [...new Set([...reading, ...changing])];
  }

  /** Takes all of the locks, or none where others hold one in the way. @returns those; empty: the locks are taken */
  take(owner: TransactionId, locks: readonly Lock[]): readonly Clash[] {
    const clashes = this.clashes(owner, locks);
    if (clashes.length === 0) this.takeAnyway(owner, locks);
    return clashes;
  }

  /** Takes locks that others may hold already: prepared branches keep theirs when a change of the schema adds some. */
  takeAnyway(owner: TransactionId, locks: readonly Lock[]): void {
    if (locks.length === 0) return;
    let held = this.held.get(owner);
    if (held === undefined) this.held.set(owner, (held = { locks: [], index: null }));
    for (const lock of locks) {
      const { resource, mode } = lock;
      if (!note(held, lock)) continue;
      const hold = this.holds.get(resource);
      if (hold === undefined)
        this.holds.set(
          resource,
          isShared(mode) ? { together: owner, changing: null } : { together: null, changing: owner },
        );
      else if (isShared(mode)) hold.together = including(hold.together, owner);
      else hold.changing = including(hold.changing, owner);
    }
  }

  release(owner: TransactionId): void {
    const held = this.held.get(owner);
    if (held === undefined) return;
    this.held.delete(owner);
    this.released = true;
    for (const { resource } of held.locks) {
      const hold = this.holds.get(resource);
      if (hold === undefined) continue;
      hold.together = without(hold.together, owner);
      hold.changing = without(hold.changing, owner);
      if (hold.together === null && hold.changing === null) this.holds.delete(resource);
    }
  }

  /** Whether the owner has the lock for changing the row. */
  ownsRow(owner: TransactionId, table: string, key: string): boolean {
    const owners = this.holds.get(rowLock(table, key, "own").resource)?.changing;
    return owners === owner || (owners instanceof Set && owners.has(owner));
  }

  /** A row or value once, in the strongest mode; a table that is both read and changed, twice. */
  of(owner: TransactionId): readonly Lock[] {
    return this.held.get(owner)?.locks ?? NONE;
  }

  /** Others that hold a lock of this mode on the table, or (`free`) on a row or unique value of it. */
  othersOn(owner: TransactionId, table: string, mode: "change" | "free"): readonly TransactionId[] {
    if (mode === "change") return this.against(owner, tableLock(table, "read"));
    const found: TransactionId[] = [];
    for (const [holder, { locks }] of this.held)
      if (holder !== owner && locks.some((lock) => lock.mode === "free" && lock.resource.split("\0")[1] === table))
        found.push(holder);
    return found;
  }
}

const NONE: readonly never[] = [];

/** @returns false where that much was held before */
function note(held: Held, { resource, mode, slices }: Lock): boolean {
  const { locks } = held;
  if (held.index === null && locks.length > FEW) {
    held.index = new Map();
    for (const [at, lock] of locks.entries()) indexed(held.index, lock.resource, at);
  }
  const known = knownIn(held, resource, mode);
  if (known === undefined) {
    if (held.index !== null) indexed(held.index, resource, locks.length);
    locks.push({ resource, mode, slices: slices?.slice() });
    return true;
  }
  known.slices = joined(known.slices, slices);
  if (rank[mode] <= rank[known.mode]) return false;
  known.mode = mode;
  return true;
}

/** @param held grows, unless it becomes one search for the whole table */
function joined(held: Slice[] | undefined, more: readonly Slice[] | undefined): Slice[] | undefined {
  if (held === undefined || more === undefined) return undefined;
  return held.push(...more) > MOST_SLICES ? more.map(({ table }) => ({ table, conditions: [] })) : held;
}

function knownIn({ locks, index }: Held, resource: string, mode: Mode): Mutable<Lock> | undefined {
  if (index === null) return locks.find((known) => isSame(known, resource, mode));
  const at = index.get(resource)?.find((place) => isSame(locks[place], resource, mode));
  return at === undefined ? undefined : locks[at];
}

/** A table that is both read and changed has two locks, every other resource one. */
function isSame(known: Lock | undefined, resource: string, mode: Mode): boolean {
  if (known?.resource !== resource) return false;
  return known.mode === mode || (isShared(known.mode) ? known.mode !== "read" : known.mode !== "change");
}

function indexed(index: Map<string, number[]>, resource: string, at: number): void {
  const places = index.get(resource);
  if (places === undefined) index.set(resource, [at]);
  else places.push(at);
}

function others(owners: Owners, owner: TransactionId): readonly TransactionId[] {
  if (owners === null || owners === owner) return NONE;
  if (typeof owners === "string") return [owners];
  return owners.size === 1 && owners.has(owner) ? NONE : [...owners].filter((each) => each !== owner);
}

function including(owners: Owners, owner: TransactionId): Owners {
  if (owners === null || owners === owner) return owner;
  return typeof owners === "string" ? new Set([owners, owner]) : owners.add(owner);
}

function without(owners: Owners, owner: TransactionId): Owners {
  if (owners === owner) return null;
  if (owners === null || typeof owners === "string") return owners;
  owners.delete(owner);
  return owners.size === 0 ? null : owners;
}
