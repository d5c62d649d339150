/** What a server's metrics say about the last seconds: rates, and how long commits took. */

import type { MetricLine } from "./metrics.ts";

export interface Sample {
  readonly atMs: number;
  readonly lines: readonly MetricLine[];
}

/** @param labels only lines with these */
export function sumOf({ lines }: Sample, name: string, labels: Readonly<Record<string, string>> = {}): number {
  return lines
    .filter(
      (line) => line.name === name && Object.entries(labels).every(([label, text]) => line.labels[label] === text),
    )
    .reduce((sum, { value }) => sum + value, 0);
}

/** How much a counter grew a second between two samples; it begins at 0 again when the server starts. */
export function rateOf(from: Sample, to: Sample, name: string, labels?: Readonly<Record<string, string>>): number {
  const seconds = (to.atMs - from.atMs) / 1_000;
  return seconds <= 0 ? 0 : Math.max(0, sumOf(to, name, labels) - sumOf(from, name, labels)) / seconds;
}

/**
 * The bound below which a share of the commits between two samples stayed, in milliseconds.
 *
 * @returns null: nothing committed. Infinity: they took longer than the longest bound
 */
export function boundOf(from: Sample, to: Sample, share: number): number | null {
  const name = "nemcon_commit_duration_seconds_bucket";
  const counts = new Map<number, number>();
  const add = ({ lines }: Sample, sign: number): void => {
    for (const { name: each, labels, value } of lines)
      if (each === name) {
        const bound = labels["le"] === "+Inf" ? Number.POSITIVE_INFINITY : Number(labels["le"]) * 1_000;
        counts.set(bound, (counts.get(bound) ?? 0) + sign * value);
      }
  };
  add(to, 1);
  add(from, -1);
  const all = counts.get(Number.POSITIVE_INFINITY) ?? 0;
  if (all <= 0) return null;
  const bounds = [...counts].toSorted(([one], [other]) => one - other);
  return bounds.find(([, count]) => count >= share * all)?.[0] ?? null;
}
