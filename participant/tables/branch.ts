/** What one call of a branch does to nemcon's own tables: first its idempotency key, then its operations. */

import {
  packResults,
  timeOfKey,
  unpackResults,
  type BranchOperation,
  type MemberKey,
  type OperationResult,
  type PartAct,
  type SqlOperation,
  type TransactionKey,
  type WorkHeading,
} from "../../runtime/base/values/index.ts";
import { recalled, TableWork, usedKey } from "./operations.ts";
import type { RefusedOperation, RowLock } from "./locked-rows.ts";
import { BranchView, keyText, type StoredTables, type TableChange } from "./tables.ts";

/** A statement of an operation that the participant's owner has defined. */
export interface DefinedStatement extends SqlOperation {
  /** Whether another statement follows: the last one gives the operation's result. */
  readonly isPart?: true;
  /** What callers are told if it changes another number of rows than it should. Default: the two numbers. */
  readonly otherwise?: string;
}

/** An operation that the participant's owner wrote as a function. */
export interface FunctionOperation {
  readonly kind: "function";
  /** With the participant's name. */
  readonly name: string;
  /** @param execute runs a statement in the branch */
  readonly run: (execute: (statement: SqlOperation) => OperationResult) => OperationResult;
}

/** What reads or writes the application's tables. */
export type DatabaseOperation = SqlOperation | FunctionOperation;

/** Work in which statements and functions have taken the place of calls. */
export interface ResolvedWork {
  readonly heading: WorkHeading;
  readonly operations: readonly (BranchOperation | FunctionOperation)[];
  /** In place of operations: a request on the application's own connection begins or ends. */
  readonly part?: PartAct;
}

/** An idempotency key, and what is stored with it. */
export interface BranchKey extends TransactionKey {
  /** A hash of the whole request; empty: the transaction is interactive. */
  readonly payload: Uint8Array;
  /** What the branch's operations returned. */
  readonly results: Uint8Array;
  /** What a client's function returned, as JSON; empty: nothing. */
  readonly value: string;
}

/** What a branch has done to these tables so far. */
export interface TablesSoFar {
  readonly changes: readonly TableChange[];
  /** The idempotency key that it uses up if it commits; null: it has none. */
  readonly key: BranchKey | null;
}

/** What a call does to these tables. */
export interface TablesDone extends TablesSoFar {
  readonly kind: "done";
  readonly locks: readonly RowLock[];
  /** By operation; null: it is a statement, whose result comes from elsewhere. */
  readonly results: readonly (OperationResult | null)[];
}

export type TablesOutcome<Obstacle> =
  | TablesDone
  | ({ readonly kind: "refused" } & RefusedOperation)
  /** Other branches hold locks that it needs. `isKey`: another transaction with its idempotency key does. */
  | { readonly kind: "locked"; readonly by: Obstacle; readonly isKey: boolean };

/** What branches that have not ended will store if they commit. */
export interface UndecidedChanges {
  /** Of the branch that is at work. */
  readonly before: readonly TableChange[];
  readonly others: () => Iterable<readonly TableChange[]>;
}

/** What the resource knows besides the tables. */
export interface TablesPorts<Obstacle> {
  /** What other branches hold of these locks; null: nothing. */
  readonly obstacleTo: (locks: readonly RowLock[]) => Obstacle | null;
  /** Why there is no room for what the call would store, as text for people; null: there is. */
  readonly whyFull: () => string | null;
  /** Whether the database answers operations on tickets. Default: false. */
  readonly hasTickets?: boolean;
  /** Whether the work's key may be one that a restore has taken from these tables. Default: false. */
  readonly mayLackKey?: boolean;
}

export function workOnTables<Obstacle>(
  stored: StoredTables,
  before: TablesSoFar,
  { heading, operations }: ResolvedWork,
  { obstacleTo, whyFull, hasTickets = false, mayLackKey = false }: TablesPorts<Obstacle>,
): TablesOutcome<Obstacle> {
  const view = new BranchView(stored, before.changes);
  const work = new TableWork(view);
  const results: (OperationResult | null)[] = [];
  const doubtOf: DoubtOf = (unknown) =>
    whyExpired(unknown, stored.keysDeletedTo) ?? (mayLackKey ? lost(unknown) : null);
  const key = keyOf(heading, before.key, work, doubtOf);
  if (heading.kind === "recall") {
    const used = work.keyed(heading, "share");
    results.push(used === null && doubtOf(heading.key) !== null ? EXPIRED : recalled(used));
  }
  const keyHolder = obstacleTo(work.locks);
  if (keyHolder !== null) return { kind: "locked", by: keyHolder, isKey: true };
  if ("reason" in key) return { kind: "refused", ...key };
  const full = whyFull();
  if (full !== null) return { kind: "refused", reason: "STORE_FULL", detail: full };
  for (const operation of operations) {
    if ("isPart" in operation) continue;
    // Calls are resolved by now.
    const isOnTables = operation.kind !== "sql" && operation.kind !== "function" && operation.kind !== "call";
    const result = isOnTables && !(hasTickets && operation.kind === "ticket") ? work.run(operation) : null;
    if (result !== null && "reason" in result) {
      const by = obstacleTo(work.locks);
      return by === null ? { kind: "refused", ...result } : { kind: "locked", by, isKey: false };
    }
    results.push(result);
  }
  const by = obstacleTo(work.locks);
  if (by !== null) return { kind: "locked", by, isKey: false };
  // What is stored under a key is read at one moment, and may change right after that.
  const locks = heading.kind === "recall" ? [] : work.locks;
  return { kind: "done", locks, changes: view.changes, results, key: key.used };
}

/** Why a key that is not stored may have been used all the same; null: it was not. */
type DoubtOf = (key: string) => string | null;

/** The idempotency key that the branch has from now on; or why it can't have it. */
function keyOf(
  heading: WorkHeading,
  before: BranchKey | null,
  work: TableWork,
  doubtOf: DoubtOf,
): { readonly used: BranchKey | null } | RefusedOperation {
  if (heading.kind === "convoy") return refusedMember(heading.keys ?? [], work, doubtOf) ?? { used: before };
  if (heading.kind === "value" && before !== null) return { used: { ...before, value: heading.value } };
  if (heading.kind !== "key" || before !== null) return { used: before };
  const { caller, key, payload } = heading;
  const used = work.keyed(heading, "own");
  const detail = used === null ? doubtOf(key) : null;
  if (detail !== null) return { reason: "KEY_EXPIRED", detail };
  if (used === null) return { used: { caller, key, payload, results: NOTHING, value: "" } };
  const isOther = payload.length > 0 && Buffer.compare(payload, used.payload) !== 0;
  return isOther
    ? { reason: "KEY_REUSED", detail: `${used.transaction} has used the key "${key}" for another request.` }
    : { reason: "KEY_USED", detail: `${used.transaction} has used the key "${key}".` };
}

/** Locks the keys of a convoy's members. @returns why one of them can't be used; null: all can */
function refusedMember(keys: readonly MemberKey[], work: TableWork, doubtOf: DoubtOf): RefusedOperation | null {
  if (new Set(keys.map(({ caller, key }) => keyText({ caller, key }))).size < keys.length)
    return { reason: "KEY_IN_PROGRESS", detail: "Two members of the convoy have the same key." };
  for (const { caller, key, payload } of keys) {
    const own = keyOf({ kind: "key", caller, key, payload }, null, work, doubtOf);
    if ("reason" in own) return own;
  }
  return null;
}

/** The rows that a convoy leaves for its members' keys. @param results of all members, packed */
export function usedByMembers(keys: readonly MemberKey[], results: Uint8Array, age: number): TableChange[] {
  const left = keys.length === 0 ? [] : [...unpackResults(results)];
  return keys.map((member) =>
    usedKey(
      member.transaction,
      { ...member, results: packResults(left.splice(0, member.resultCount)), value: "" },
      age,
    ),
  );
}

/** Whether work with this heading stores an idempotency key. */
export function storesKeys(heading: WorkHeading): boolean {
  return heading.kind === "key" || (heading.kind === "convoy" && heading.keys !== undefined);
}

/** An older transaction may have used the key, and its row may be deleted. */
function whyExpired(key: string, deletedTo: number): string | null {
  const madeMs = timeOfKey(key);
  if (madeMs === null || madeMs > deletedTo) return null;
  return `The key "${key}" was made at ${new Date(madeMs).toISOString()}, and keys of that time are no longer kept.`;
}

function lost(key: string): string {
  return `The key "${key}" was in use before the participant's journal was restored, and its request may have been carried out. Look at the data, and send the request with a new key if it was not.`;
}

/**
 * Whether the key is stored even if the branch changes nothing: so it is for whole requests, at each of their
 * participants. Then one that does not know the key proves that the request has not committed (coordinator/transactions/keys/keyed.ts).
 */
export function isAlwaysKept(key: BranchKey | null): boolean {
  return key !== null && key.payload.length > 0;
}

const NOTHING = new Uint8Array(0);
/** Of a key that is no longer kept nobody can say that it was not used. */
const EXPIRED: OperationResult = { rowsAffected: 0, columns: ["expired"], rows: [[1n]] };

/** Puts the statements' results where the others leave room. */
export function inOrder(
  own: readonly (OperationResult | null)[],
  statements: readonly OperationResult[],
): readonly OperationResult[] {
  const results: OperationResult[] = [];
  let next = 0;
  for (const result of own) {
    const known = result ?? statements[next];
    if (result === null) next += 1;
    if (known !== undefined) results.push(known);
  }
  return results;
}
