/** Charts of a comparison as SVG: a row for each protocol, all on the same scale. Their colours are those of the page. */

import type { ComparedRun } from "./run.ts";
import { escaped } from "../../protocols/trace/index.ts";
import { titleOf, type Contender } from "./names.ts";

/** Time that a step of a curve covers, in milliseconds. */
const BIN_MS = 500;
const WIDTH = 440;
/** The height of a curve, and of the line above it with the protocol's name. */
const CURVE = 26;
const NAME = 26;
/** The room between a name's baseline and the highest point of its curve, which the letters' descenders need. */
const NAME_GAP = 8;
const ROW = CURVE + NAME;
/** The height of the line with the word "fault", and of the axis. */
const HEAD = 14;
const AXIS = 20;
const TICKS_AT_MOST = 8;

type ChartedRun = ComparedRun & Contender;

/** How many branches held locks at the end of each step of time. */
export function locksChart(runs: readonly ChartedRun[], colours: readonly string[]): string {
  const axis = new TimeAxis(runs);
  const curves = runs.map(({ locks, times: { beganMs } }) => {
    const changes = axis.zeros;
    for (const { fromMs, untilMs } of locks) {
      axis.add(changes, fromMs - beganMs, 1);
      if (untilMs !== null) axis.add(changes, untilMs - beganMs, -1);
    }
    let count = 0;
    return changes.map((change) => (count += change));
  });
  return drawn(runs, axis, curves, colours);
}

/** Commits a second, by the moment at which the client knew of the commit. */
export function commitsChart(runs: readonly ChartedRun[], colours: readonly string[]): string {
  const axis = new TimeAxis(runs);
  const curves = runs.map(({ answers, times: { beganMs } }) => {
    const commits = axis.zeros;
    for (const { answered, dueMs, tookMs } of answers)
      if (answered.outcome.kind === "committed") axis.add(commits, dueMs + tookMs - beganMs, 1_000 / BIN_MS);
    return commits;
  });
  return drawn(runs, axis, curves, colours);
}

/** From the beginning of each run until the last of them has nothing more to show. They may have run one after the other. */
class TimeAxis {
  private readonly bins: number;

  constructor(runs: readonly ComparedRun[]) {
    let longestMs = 0;
    for (const { times, locks, answers } of runs) {
      const note = (atMs: number): void => void (longestMs = Math.max(longestMs, atMs - times.beganMs));
      note(times.stoppedMs);
      for (const { untilMs } of locks) note(untilMs ?? times.endedMs);
      for (const { dueMs, tookMs } of answers) note(dueMs + tookMs);
    }
    this.bins = Math.floor(longestMs / BIN_MS) + 1;
  }

  get seconds(): number {
    return (this.bins * BIN_MS) / 1_000;
  }

  /** A value for each step of time. */
  get zeros(): number[] {
    return Array.from({ length: this.bins }, () => 0);
  }

  /** @param atMs since the run began */
  add(values: number[], atMs: number, value: number): void {
    const bin = Math.floor(atMs / BIN_MS);
    values[bin] = (values[bin] ?? 0) + value;
  }

  xOf(seconds: number): number {
    return Math.round((seconds / this.seconds) * WIDTH);
  }
}

function drawn(
  runs: readonly ChartedRun[],
  axis: TimeAxis,
  curves: readonly (readonly number[])[],
  colours: readonly string[],
): string {
  const most = Math.max(1, ...curves.flat());
  const bottom = HEAD + runs.length * ROW;
  const rows = runs.map((run, index) => {
    const base = HEAD + (index + 1) * ROW;
    const values = curves[index] ?? [];
    const heights = values.map((value) => base - Math.round((value / most) * CURVE));
    const steps = heights.map((height, bin) =>
      height === (heights[bin - 1] ?? base) ? "" : `H${axis.xOf((bin * BIN_MS) / 1_000)}V${height}`,
    );
    return [
      `<text y="${base - CURVE - NAME_GAP}">${escaped(titleOf(run))}, at most ${Math.round(Math.max(...values))}</text>`,
      `<path style="--curve:${colours[index]}" d="M0 ${base}${steps.join("")}H${WIDTH}V${base}z"/>`,
    ].join("");
  });
  const size = `viewBox="0 0 ${WIDTH} ${bottom + AXIS}"`;
  return `<svg class="chart" ${size} role="img">${faultBands(runs, axis)}${rows.join("")}${ticks(axis, bottom)}</svg>`;
}

/** Behind each curve, when its fault lasted. */
function faultBands(runs: readonly ComparedRun[], axis: TimeAxis): string {
  return runs
    .map(({ times: { beganMs, struckMs, healedMs } }, index) => {
      if (struckMs === null || healedMs === null) return "";
      const [from, to] = [struckMs, healedMs].map((atMs) => axis.xOf((atMs - beganMs) / 1_000)) as [number, number];
      const top = index === 0 ? 0 : HEAD + index * ROW;
      const height = HEAD + (index + 1) * ROW - top;
      const word = index === 0 ? `<text x="${from + 4}" y="11">fault</text>` : "";
      return `<rect class="outage" x="${from}" y="${top}" width="${to - from}" height="${height}"/>${word}`;
    })
    .join("");
}

function ticks(axis: TimeAxis, bottom: number): string {
  const step = [1, 2, 5, 10, 20, 50, 100, 200, 500].find((each) => axis.seconds / each <= TICKS_AT_MOST) ?? 1_000;
  const count = Math.ceil(axis.seconds / step);
  return Array.from({ length: count }, (_, index) => {
    const seconds = index * step;
    return `<text x="${axis.xOf(seconds)}" y="${bottom + 14}">${seconds}${index === 0 ? " s" : ""}</text>`;
  }).join("");
}
