/** What a participant itself keeps of a branch whose statements run in an external database, and its form in the journal. */

import type { ResourceResult, TransactionId } from "../../../protocols/index.ts";
import type { BeginRecord, Later, LockHolder, ResourceCall } from "../../../runtime/engine/index.ts";
import { NemconError, newerFormatText } from "../../../runtime/base/errors/index.ts";
import { Reader, Writer } from "../../../runtime/base/packing/index.ts";
import type { CallOperation, MemberKey, TicketOperation } from "../../../runtime/base/values/index.ts";
import {
  readTableChanges,
  writeTableChanges,
  type BranchKey,
  type DefinedStatement,
  type NewMessage,
  type RowLock,
  type TableChange,
  type TablesDone,
} from "../../tables/index.ts";
import type { BranchFailure } from "./resource.ts";

export type ExternalOperation = DefinedStatement | CallOperation | TicketOperation;

/** A call with the operations that are meant for the database. */
export interface DatabaseCall extends ResourceCall {
  readonly operations: readonly ExternalOperation[];
  /** For a prepare: a part's PREPARE may still be under way, so the vote waits for it. */
  readonly isClosing?: true;
  /** For a convoy: how many of the operations are each member's. */
  readonly convoy?: readonly number[] | undefined;
  /** How many changes to nemcon's own tables the branch has before this call, and with it. */
  readonly ownChanges?: { readonly before: number; readonly after: number };
}

export interface RunningCall extends Pick<DatabaseCall, "operations" | "convoy"> {
  readonly done: TablesDone;
  readonly memberKeys: readonly MemberKey[];
  /** The database's answer, while the vote waits for the hashes of keys. */
  readonly answer?: Extract<ResourceResult, { readonly result: Uint8Array }> | null;
}

/** A request to the database that a call may have to wait for. */
export interface Asked<Value> {
  /** null: it is under way. */
  answer: { readonly value: Value } | BranchFailure | null;
  isAwaited: boolean;
}

export interface ExternalBranch extends BeginRecord {
  phase: LockHolder["phase"];
  /** Its changes to nemcon's own tables, its idempotency key, and its locks there by `TABLE KEY`. */
  changes: readonly TableChange[];
  key: BranchKey | null;
  readonly locks: Map<string, RowLock["mode"]>;
  /** Whether the database has a part of it. */
  isInDatabase: boolean;
  isConvoy: boolean;
  /** Whether its database has given tickets for it. */
  hasTickets: boolean;
  /** The call that the database is working on. */
  running: RunningCall | null;
  /** Whether an earlier journal has held one of its keys; null: the database was not asked. */
  wasKeyHeld: Asked<boolean> | null;
  /** The hashes of its keys; null: it has none. */
  hashes: { readonly written: Asked<unknown>; readonly withdraw: () => void } | null;
  /** The older transaction that has taken its locks. */
  readonly lostTo: TransactionId | null;
  /** Rises with each yes vote of this participant; 0: it has not voted. */
  vote: number;
  /** The database's answer to its commit; null: it was not asked to commit. */
  commit: ResourceResult | Later | null;
}

export function newBranch({ transaction, began }: BeginRecord): ExternalBranch {
  return {
    transaction,
    began,
    phase: "working",
    changes: [],
    key: null,
    locks: new Map(),
    isInDatabase: false,
    isConvoy: false,
    hasTickets: false,
    running: null,
    wasKeyHeld: null,
    hashes: null,
    lostTo: null,
    vote: 0,
    commit: null,
  };
}

/** Whether the journal has no keys, messages or locks of it. */
export function isOnlyInDatabase({ changes, locks }: ExternalBranch): boolean {
  return changes.length === 0 && locks.size === 0;
}

export function isInTheWay({ locks: held }: ExternalBranch, wanted: readonly RowLock[]): boolean {
  return wanted.some(({ table, key, mode }) => {
    const other = held.get(`${table} ${key}`);
    return other === "own" || (other === "share" && mode === "own");
  });
}

/**
 * Whether the messages of `first` have to get their positions before those of `second`, whatever their keys. The database
 * frees a branch's rows before the participant hears of the commit, so a later transaction on the same rows can be
 * confirmed earlier.
 */
export function precedes(first: ExternalBranch, second: ExternalBranch): boolean {
  if (first.vote >= second.vote || first.commit === null) return false;
  const topics = new Set(messagesOf(first).map(({ topic }) => topic));
  return messagesOf(second).some(({ topic }) => topics.has(topic));
}

function messagesOf({ changes }: ExternalBranch): NewMessage[] {
  return changes.flatMap((change) => (change.table === "messages" ? change.message : []));
}

/** Version 1 begins with a length. Later ones begin with these bytes, which no length has, and then their version. */
const VERSIONED = [0x80, 0x00] as const;
/** Version 2 has the same fields. It is written only with tickets, whose parts an earlier release would not commit. */
const VERSION = 2;

/** @param databaseRedo null: the database has no part of the branch */
export function packBranch(
  { began, phase, vote, isConvoy, hasTickets, locks, changes }: ExternalBranch,
  databaseRedo: Uint8Array | null,
): Buffer {
  const out = new Writer(64);
  if (hasTickets) out.byte(VERSIONED[0]).byte(VERSIONED[1]).varint(VERSION);
  out
    .bytes(databaseRedo ?? new Uint8Array(0))
    .varint(began)
    .byte(phase === "voted" ? 0 : 1)
    .varint(vote)
    .byte(isConvoy ? 1 : 0)
    .varint(locks.size);
  for (const [name, mode] of locks) out.text(name).byte(mode === "own" ? 1 : 0);
  writeTableChanges(out, changes);
  return out.take();
}

/** @throws UnreadableBytes; NemconError JOURNAL_FORMAT */
export function unpackBranch(
  transaction: TransactionId,
  redo: Uint8Array,
): { branch: ExternalBranch; databaseRedo: Uint8Array } {
  const isVersioned = VERSIONED.every((byte, at) => redo[at] === byte);
  const from = new Reader(isVersioned ? redo.subarray(VERSIONED.length) : redo);
  const version = isVersioned ? from.varint() : 1;
  if (version > VERSION)
    throw new NemconError("JOURNAL_FORMAT", newerFormatText("A prepared branch in the journal", version, VERSION));
  const databaseRedo = from.bytes();
  const branch = newBranch({ transaction, began: from.varint() });
  branch.isInDatabase = databaseRedo.length > 0;
  branch.hasTickets = isVersioned;
  branch.phase = from.byte() === 0 ? "voted" : "voted-at-once";
  branch.vote = from.varint();
  branch.isConvoy = from.byte() === 1;
  for (let left = from.varint(); left > 0; left -= 1)
    branch.locks.set(from.text(), from.byte() === 1 ? "own" : "share");
  branch.changes = readTableChanges(from);
  return { branch, databaseRedo };
}
