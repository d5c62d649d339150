/** A comparison's headlines, computed again from its traces and its clients' history. Nothing of the product is imported. */

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseHTML } from "linkedom";
import { expect } from "vitest";

/** The files are read as any program would read them, without the types of the product. */
export type Parsed = ReturnType<typeof JSON.parse>;

const linesOf = (file: string) =>
  readFileSync(file, "utf8")
    .split("\n")
    .filter((line) => line.endsWith("}"))
    .map((line) => JSON.parse(line));
const ascending = (values: number[]) => values.toSorted((a, b) => a - b);
const rank = (values: number[], part: number) => ascending(values)[Math.ceil(part * values.length) - 1]!;

function spread(values: number[]) {
  const sorted = ascending(values);
  const middle = (sorted.length - 1) / 2;
  return {
    median: (sorted[Math.floor(middle)]! + sorted[Math.ceil(middle)]!) / 2,
    min: sorted[0]!,
    max: sorted.at(-1)!,
  };
}

/** A branch holds locks from its first answer or its vote, until its participant records the end. */
function locksIn(events: Parsed[]) {
  const participants = new Set(events.filter(({ role }) => role === "participant").map(({ node }) => node));
  const steps = events.filter(({ kind, node }) => kind === "step" && participants.has(node));
  return [...Map.groupBy(steps, ({ node, transaction }) => node + transaction).values()].flatMap((own) => {
    const first = own.findIndex(
      ({ records, sends }) => /prepare"/.test(JSON.stringify(records)) || sends.includes("worked"),
    );
    if (first === -1) return [];
    const last = own
      .slice(first)
      .find(({ records, outcome }) => outcome || /"(commit|abort)"/.test(JSON.stringify(records)));
    return [{ ...own[first], heldMs: last.atMs - own[first].atMs }];
  });
}

function runsIn(directory: string) {
  // PostgreSQL's locks are sampled at the server.
  const sampled = globSync(join(directory, "locks.jsonl"))
    .flatMap(linesOf)
    .map((lock) => ({ ...lock, atMs: lock.fromMs, heldMs: lock.untilMs - lock.fromMs }));
  const locks = sampled.length > 0 ? sampled : locksIn(globSync(join(directory, "*.trace")).flatMap(linesOf));
  return linesOf(join(directory, "history.jsonl")).map(({ protocol, fault, round, times, struck, answers }) => {
    const own = locks.filter(
      (lock) => lock.protocol === protocol && lock.atMs >= times.beganMs && lock.atMs < times.endedMs,
    );
    const longest = (isStruck: boolean) =>
      Math.max(0, ...own.filter(({ node }) => struck.includes(node) === isStruck).map(({ heldMs }) => heldMs));
    const waits = answers.map(({ tookMs }: Parsed) => tookMs);
    const figures: Record<string, number> = {
      lockedMs: Math.max(longest(true), longest(false)),
      ...(struck.length > 0 && { lockedAtStruckMs: longest(true), lockedAtOthersMs: longest(false) }),
      ...(times.struckMs !== null && { outageMs: times.healedMs - times.struckMs }),
      latencyP50Ms: rank(waits, 0.5),
      latencyP99Ms: rank(waits, 0.99),
      latencyMaxMs: rank(waits, 1),
    };
    return { protocol, fault, round, figures, outcomes: answers.map(({ outcome }: Parsed) => outcome) as string[] };
  });
}

const written = (ms: number) => (ms < 1_000 ? `${Math.round(ms)}\u00A0ms` : `${(ms / 1_000).toFixed(1)}\u00A0s`);

/** @param said the output of `--json`, for one cluster @param directory as given to `--directory` */
export function expectTrueHeadlines(said: Parsed, directory: string) {
  const recomputed = runsIn(join(directory, "cluster-1")).map((run, at) => ({
    ...run,
    verdict: said.runs[at].verdict,
  }));
  const groups = [...Map.groupBy(recomputed, ({ fault, protocol }) => fault + protocol).values()];
  const results = groups.map((all): Parsed => {
    const judged = all.filter(({ verdict }) => verdict !== "unknown");
    const runs = judged.length > 0 ? judged : all;
    const { protocol, fault, figures } = runs[0]!;
    const count = (kinds: RegExp) => runs.flatMap(({ outcomes }) => outcomes).filter((kind) => kinds.test(kind)).length;
    const spreads = Object.keys(figures).map((name) => [name, spread(runs.map((run) => run.figures[name]!))]);
    const counts = {
      committed: count(/committed/),
      aborted: count(/aborted|refused/),
      unknown: count(/unknown|forgotten/),
    };
    return { protocol, fault, ...counts, ...Object.fromEntries(spreads) };
  });
  expect(said.results).toMatchObject(results);

  const cells = parseHTML(readFileSync(said.report, "utf8")).document.querySelectorAll("#summary .matrix td");
  expect(cells).toHaveLength(results.length);
  for (const [
    at,
    { lockedMs, lockedAtStruckMs, lockedAtOthersMs, outageMs, latencyP50Ms, latencyP99Ms },
  ] of results.entries()) {
    const medians = [lockedMs, lockedAtStruckMs, lockedAtOthersMs, outageMs, latencyP50Ms, latencyP99Ms]
      .filter(Boolean)
      .map(({ median }) => written(median));
    expect(cells[at]!.textContent.replaceAll(/[\d.]+\sm?s – [\d.]+\sm?s/g, "").match(/[\d.]+\u00A0m?s/g)).toEqual(
      medians,
    );
  }
  for (const { fault, figure, better, worse } of said.findings) {
    const [low, high] = [better, worse].map(
      (name) => results.find((each) => each.fault === fault && each.protocol === name)[figure],
    );
    expect(low.max).toBeLessThan(high.min);
  }
}
