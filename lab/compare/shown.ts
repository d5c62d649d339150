/** Which transactions a report draws. */

import type { LockTimes } from "./lock-times.ts";
import type { JournalKind } from "./contenders.ts";
import type { ComparedRun } from "./run.ts";
import { durationText, kindOf, titleOf } from "./names.ts";

/** The events of so many commits of a protocol are kept in memory. */
const MOST_CALM = 1_000;
/** A fault's aim slows links down, and it begins no earlier than this after a run's start, in milliseconds. */
const UNTOUCHED_MS = 1_500;

/** The commits that no fault has touched, or an even sample of them, the quickest first. */
export function calmCommits(runs: readonly ComparedRun[]): string[] {
  const calm = runs.flatMap(({ answers, times: { beganMs, struckMs } }) =>
    answers.filter(
      ({ dueMs, tookMs }) => struckMs === null || dueMs + tookMs < Math.min(struckMs, beganMs + UNTOUCHED_MS),
    ),
  );
  const ids = calm
    .toSorted((a, b) => a.tookMs - b.tookMs)
    .flatMap(({ answered: { outcome } }) => (outcome.kind === "committed" ? [outcome.transaction] : []));
  return ids.filter((_, at) => at % Math.ceil(ids.length / MOST_CALM) === 0);
}

/** A fault under which all protocols held their locks for less gets no diagrams, in milliseconds. */
const WORTH_DRAWING_MS = 1_000;

interface Shown {
  readonly run: ComparedRun;
  readonly transaction: string;
  readonly caption: string;
  /** How long it held its locks; null: it is shown for another reason. */
  readonly heldMs: number | null;
}

export function shownOf(run: ComparedRun, journal: JournalKind = "local"): Shown[] {
  const { protocol, fault, violations, locks, round } = run;
  const title = titleOf({ protocol, acceptors: null, journal });
  const broken = violations.find(({ transaction }) => transaction !== null)?.transaction;
  if (typeof broken === "string") {
    const caption = `${title}: a transaction that changed one database and not the other`;
    return [{ run, transaction: broken, caption, heldMs: null }];
  }
  if (fault === "none") {
    const calm = round > 1 ? [] : calmCommits([run]);
    const typical = calm[Math.floor(calm.length / 2)];
    const caption = `${title}: a typical transaction`;
    return typical === undefined ? [] : [{ run, transaction: typical, caption, heldMs: null }];
  }
  const held = ({ fromMs, untilMs }: LockTimes): number => (untilMs ?? run.times.endedMs) - fromMs;
  // Work that was never prepared has only the id that PostgreSQL gave it, which no trace knows.
  const [longest] = locks
    .filter(({ transaction }) => !transaction.startsWith("xid "))
    .toSorted((a, b) => held(b) - held(a));
  if (longest === undefined) return [];
  const caption = `${title}: rows locked for ${durationText(held(longest))}`;
  return [{ run, transaction: longest.transaction, caption, heldMs: held(longest) }];
}

/**
 * Variants of a protocol look alike under a fault, so that one of them is enough. Where one protocol blocks, the others
 * are drawn too, to show how they got on.
 */
export function longestOfKind(all: readonly Shown[]): Shown[] {
  const isLikeness = (one: Shown, other: Shown): boolean =>
    one.run.fault === other.run.fault && kindOf(one.run.protocol) === kindOf(other.run.protocol);
  const blocking = new Set(all.filter(({ heldMs }) => (heldMs ?? 0) >= WORTH_DRAWING_MS).map(({ run }) => run.fault));
  const isLongest = (one: Shown): boolean =>
    !all.some((other) => isLikeness(one, other) && (other.heldMs ?? 0) > (one.heldMs ?? 0));
  return all.filter((one) => one.heldMs === null || (blocking.has(one.run.fault) && isLongest(one)));
}
