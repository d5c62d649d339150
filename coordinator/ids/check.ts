/**
 * Tells an id that a coordinator may have given out from one that was cut or mistyped. Under presumed abort, both would
 * read as aborted (docs/internals/formats.md#the-check-of-an-id).
 *
 * Only every 37th sequence number is used. 37 is a prime above the base, so each change of one character, and each swap of
 * neighbours, leads to a number that is left out. An id with a group has the next number, so that it fails without its group.
 */

import { parseTransactionId, transactionId, type NodeId, type TransactionId } from "../../protocols/index.ts";
import type { IncarnationStart, Outcomes } from "../../runtime/engine/index.ts";

export const CHECKED_STEP = 37;

const FIRST_DIGIT = 36 ** 7;
/** Releases up to 0.24.0 began below 2^40, and used every number. */
const CHECKED_FROM = 15 * FIRST_DIGIT;
const STARTS = 5 * FIRST_DIGIT;
/** An incarnation that comes this far goes on with every number, so that its ids keep their length. */
const CHECKED_BELOW = 32 * FIRST_DIGIT;
/** More numbers than an incarnation uses from one transaction with an outcome row to the next. */
const REACH = 2 ** 30;
/** Release 55c67ae began each incarnation at 1, and is taken to have stayed below this number. */
const REACH_FROM_ONE = 36 ** 5;

/** The distance from this sequence number to the next one in use. */
export function stepAt(sequence: number): number {
  return sequence >= CHECKED_FROM && sequence < CHECKED_BELOW ? CHECKED_STEP : 1;
}

/**
 * A copy of a journal may run the same incarnation, and so may another cluster: a random first number keeps their ids apart.
 * It differs from the one that 0.24.0 would take in two digits, so that no single slip leads from one to the other.
 */
export function firstSequenceOf({ boot }: Pick<IncarnationStart, "boot">): number {
  return CHECKED_FROM + ((firstOfEarlierRelease(boot) + FIRST_DIGIT / 2) % STARTS);
}

function firstOfEarlierRelease(boot: number): number {
  return 1 + boot * 2 ** 8;
}

/** How far the next number that passes the check is from this one, for an id without a group. */
export function distanceToChecked(coordinator: NodeId, incarnation: number, sequence: number): number {
  let rest = 0;
  for (const character of transactionId(coordinator, incarnation, sequence))
    if (character !== ".") rest = (rest * 36 + valueOf(character)) % CHECKED_STEP;
  return (CHECKED_STEP - rest) % CHECKED_STEP;
}

function valueOf(character: string): number {
  return /[0-9a-z]/.test(character) ? Number.parseInt(character, 36) : character.charCodeAt(0);
}

export interface Giver {
  readonly node: NodeId;
  /** The tag of its journal, or 1. */
  readonly firstIncarnation: number;
  /** Of its latest incarnations, the earliest first. */
  readonly starts: readonly IncarnationStart[];
  readonly ids: { wasGiven(id: TransactionId): boolean };
  readonly outcomes: Pick<Outcomes, "lastBefore">;
}

/** `doubtful`: it may be mistyped, or else is another coordinator's, or lies where all numbers are used. */
export function verdictOnId(id: TransactionId, giver: Giver): "sound" | "doubtful" | "wrong" {
  const fields = parseTransactionId(id);
  if (fields === null) return "wrong";
  const { coordinator, incarnation, sequence, group } = fields;
  const isOwn = coordinator === giver.node;
  if (isOwn && incarnation < giver.firstIncarnation) return "wrong";
  if (stepAt(sequence) === 1) {
    if (!isOwn || sequence >= CHECKED_BELOW) return "doubtful";
    // A transaction of an earlier release has no record if it was open at the upgrade, or is forgotten.
    if (giver.starts.every((each) => each.incarnation <= incarnation)) return "wrong";
    const start = giver.starts.find((each) => each.incarnation === incarnation);
    if (start !== undefined && isWithin(sequence, firstOfEarlierRelease(start.boot), REACH)) return "sound";
    if (sequence > REACH_FROM_ONE) return "wrong";
    const last = lastUsedBy(giver, incarnation);
    if (last === 0) return "doubtful";
    return last <= REACH_FROM_ONE || last === Infinity ? "sound" : "wrong";
  }
  const passesFor = (name: NodeId): boolean =>
    distanceToChecked(name, incarnation, group === "" ? sequence : sequence - 1) === 0;
  if (!passesFor(coordinator)) return "wrong";
  const isReached = hasReached(giver, incarnation, sequence);
  if (isOwn && isReached === false) return "wrong";
  // Only another cluster, or a newer copy of this journal, has given out an id of a later incarnation.
  if (isOwn) return giver.starts.some((each) => each.incarnation >= incarnation) ? "sound" : "doubtful";
  // The check misses some slips in a name, such as a lost letter, and no coordinator knows all others.
  return isReached === true && passesFor(giver.node) ? "doubtful" : "sound";
}

/** Whether one of the giver's incarnations may have come to this number; null: its start is not known. */
function hasReached(giver: Giver, incarnation: number, sequence: number): boolean | null {
  const start = giver.starts.find((each) => each.incarnation === incarnation);
  if (start === undefined) return null;
  if (start === giver.starts.at(-1)) return giver.ids.wasGiven(transactionId(giver.node, incarnation, sequence));
  const first = firstSequenceOf(start);
  return sequence >= first && sequence < Math.max(first, lastUsedBy(giver, incarnation)) + REACH;
}

/** The highest number of an earlier incarnation with an outcome; 0: none has one; infinity: all are forgotten. */
function lastUsedBy({ node, outcomes }: Giver, incarnation: number): number {
  const last = parseTransactionId(outcomes.lastBefore(transactionId(node, incarnation + 1, 0)));
  if (last?.coordinator !== node || last.incarnation < incarnation) return 0;
  return last.incarnation > incarnation ? Infinity : last.sequence;
}

/** What an acceptor knows of a coordinator. */
export interface Acquaintance {
  /** The latest that it has met. */
  readonly incarnation: number;
  /** Where the coordinator's ids ended at its last report; "": it has sent none. */
  readonly idsEnd: TransactionId;
}

/** Whether the id's coordinator may have given it out. The acceptors themselves refuse the ids that it has closed. */
export function mayHaveGiven(id: TransactionId, known: Acquaintance): boolean {
  const [fields, end] = [parseTransactionId(id), parseTransactionId(known.idsEnd)];
  if (fields === null || known.incarnation === 0) return true;
  if (fields.incarnation > known.incarnation) return false;
  return fields.incarnation !== end?.incarnation || fields.sequence < end.sequence + REACH;
}

function isWithin(sequence: number, first: number, reach: number): boolean {
  return sequence >= first && sequence - first < reach;
}
