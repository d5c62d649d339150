/**
 * The report by which a coordinator tells other nodes which ids are closed, so that they can delete tombstones and
 * outcome rows (protocols §0.3). Long transactions, and ids that a client holds without using them, are exceptions in
 * the report, so they do not keep other rows.
 */

import {
  LAST_GROUP,
  parseTransactionId,
  transactionId,
  type NodeId,
  type TransactionId,
} from "../../protocols/index.ts";
import { IdRanges, rangeOf, rangeText, type IdRange, type Watermark } from "../../runtime/engine/index.ts";

export interface ClosedIdsReport {
  /** All ids below this one are closed, except those in `except`. */
  readonly below: TransactionId;
  /** Ids, or ranges of ids, that are not closed. */
  readonly except: readonly string[];
}

/** The largest number of exceptions. If there are more, the closest ones are joined to ranges. */
const EXCEPTIONS = 256;

/**
 * @param end the first id that was not given out
 * @param open transactions that have not ended
 * @param unused ids that clients may still use for the first time
 */
export function watermarkOf(
  end: TransactionId,
  open: readonly TransactionId[],
  unused: readonly IdRange[],
): ClosedIdsReport {
  const { ranges } = IdRanges.of([...open.map((id) => ({ first: id, last: id })), ...unused]);
  return { below: end, except: joined(ranges).map(rangeText) };
}

/** Whether the report closes all ids from `from` up to, but not including, `before`. */
export function closesAll({ below, except }: ClosedIdsReport, from: TransactionId, before: TransactionId): boolean {
  if (from >= before) return true;
  return before <= below && except.map(rangeOf).every(({ first, last }) => last < from || first >= before);
}

/** The last sequence number of an incarnation: eight digits in base 36. */
const LAST_SEQUENCE = 36 ** 8 - 1;

/**
 * The ids of earlier incarnations that may not be closed. With acceptors, a coordinator writes no records of its
 * transactions, so after a restart it may not know of one that is decided but not finished. Only its own last report in
 * the journal tells which ids are closed.
 *
 * @param known that last report
 */
export function unknownAfter(self: NodeId, incarnation: number, known: Watermark | undefined): readonly IdRange[] {
  const first = known?.below ?? transactionId(self, 1, 0);
  const last = transactionId(self, incarnation - 1, LAST_SEQUENCE, LAST_GROUP);
  return [...(known?.except.ranges ?? []), ...(first <= last ? [{ first, last }] : [])];
}

/** Joins the ranges with the smallest gaps. The ids in those gaps then count as open, which only keeps rows longer. */
function joined(ranges: readonly IdRange[]): readonly IdRange[] {
  if (ranges.length <= EXCEPTIONS) return ranges;
  const gaps = ranges
    .slice(1)
    .map(({ first }, index) => ({ index, width: distance(ranges[index]?.last ?? "", first) }));
  const cuts = gaps
    .toSorted((a, b) => b.width - a.width)
    .slice(0, EXCEPTIONS - 1)
    .map(({ index }) => index + 1)
    .toSorted((a, b) => a - b);
  return [0, ...cuts].map((from, place) => ({
    first: ranges[from]?.first ?? "",
    last: ranges[(cuts[place] ?? ranges.length) - 1]?.last ?? "",
  }));
}

function distance(from: TransactionId, to: TransactionId): number {
  const [a, b] = [parseTransactionId(from), parseTransactionId(to)];
  if (a === null || b === null || a.incarnation !== b.incarnation) return Infinity;
  return b.sequence - a.sequence;
}
