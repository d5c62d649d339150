/** Which transactions a report draws. */

import type { BranchTimes } from "./branch-times.ts";
import type { JournalKind } from "./contenders.ts";
import type { ComparedRun } from "./run.ts";
import { durationText, kindOf, titleOf } from "./summary.ts";

/** A transaction that committed before the fault: what a commit looks like, and what it costs. */
export function calmCommit({ answers, times: { struckMs } }: ComparedRun): string[] {
  const before = answers.filter(
    ({ answered, dueMs, tookMs }) =>
      answered.outcome.kind === "committed" && dueMs + tookMs < (struckMs ?? Number.POSITIVE_INFINITY),
  );
  const inOrder = before.toSorted((a, b) => a.tookMs - b.tookMs);
  const outcome = inOrder[Math.floor(inOrder.length / 2)]?.answered.outcome;
  return outcome?.kind === "committed" ? [outcome.transaction] : [];
}

/** A transaction that held its locks for less is not drawn, in milliseconds. */
const WORTH_DRAWING_MS = 1_000;

interface Shown {
  readonly run: ComparedRun;
  readonly transaction: string;
  readonly caption: string;
  /** How long it held its locks; null: it is shown for another reason. */
  readonly heldMs: number | null;
}

export function shownOf(run: ComparedRun, typical: string | undefined, journal: JournalKind = "local"): Shown[] {
  const { protocol, fault, violations, branches } = run;
  const title = titleOf({ protocol, acceptors: null, journal });
  const broken = violations.find(({ transaction }) => transaction !== null)?.transaction;
  if (typeof broken === "string") {
    const caption = `${title}: a transaction that changed one database and not the other`;
    return [{ run, transaction: broken, caption, heldMs: null }];
  }
  if (fault === "none")
    return typical === undefined
      ? []
      : [{ run, transaction: typical, caption: `${title}: a typical transaction`, heldMs: null }];
  const held = ({ preparedMs, endedMs }: BranchTimes): number => (endedMs ?? run.times.endedMs) - preparedMs;
  const [longest] = branches.toSorted((a, b) => held(b) - held(a));
  if (longest === undefined || held(longest) < WORTH_DRAWING_MS) return [];
  const caption = `${title}: rows locked for ${durationText(held(longest))}`;
  return [{ run, transaction: longest.transaction, caption, heldMs: held(longest) }];
}

/** Variants of a protocol look alike under a fault, so that one of them is enough. */
export function longestOfKind(all: readonly Shown[]): Shown[] {
  const isLikeness = (one: Shown, other: Shown): boolean =>
    one.run.fault === other.run.fault && kindOf(one.run.protocol) === kindOf(other.run.protocol);
  return all.filter(
    (one) =>
      one.heldMs === null || !all.some((other) => isLikeness(one, other) && (other.heldMs ?? 0) > (one.heldMs ?? 0)),
  );
}
