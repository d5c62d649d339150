/** The ways of a case get equal time in alternating order, and a run reports what it has measured however it ends. */

import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import type { BenchCase, TurnDemand } from "../../../../lab/bench/harness/case.ts";
import { runCases, type BenchOptions } from "../../../../lab/bench/harness/run.ts";
import { sumOf } from "../../../../lab/bench/harness/tally.ts";
import { freshDirectory } from "../../../cli/nemcon.ts";
import { caseOf, wayOf } from "../measured.ts";

const COMMIT = { ...sumOf([]), committed: 1, windowMs: 10, latenciesMs: [10] };

async function run(cases: BenchCase[], options: Partial<BenchOptions> = {}) {
  const directory = freshDirectory();
  const defaults = { rounds: 2, seconds: 1, warmsUp: false, profile: false, workload: { records: 10, seed: 1 } };
  const signal = new AbortController().signal;
  const report = await runCases(cases, { ...defaults, directory, signal, progress: () => undefined, ...options });
  expect(readdirSync(directory)).toEqual([]);
  return report;
}

test("the ways take turns in alternating order, after a warm-up that is no part of the results", async () => {
  const taken: string[] = [];
  const noting = (name: string) => {
    const turn = async ({ durationMs }: TurnDemand) => (taken.push(`${name}${durationMs}`), COMMIT);
    return wayOf(name, { turn }, { warmUp: { inFlight: 1, commits: () => 1 } });
  };
  const cases = [caseOf("a", { baseline: noting("b"), subject: noting("s"), turnMs: 400 })];
  const { measurements } = await run(cases, { seconds: null, warmsUp: true });
  expect(taken.join(" ")).toBe("b1500 s1500 b400 s400 s400 b400 s400 b400 b400 s400");
  expect(measurements).toMatchObject(Array.from({ length: 4 }, () => ({ committed: 2, perSecond: 100 })));
});

test("a check that fails makes the run invalid", async () => {
  const subject = wayOf("subject", { check: async () => ["an order is lost"] });
  expect(await run([caseOf("a", { subject })])).toMatchObject({ verdict: "invalid", figures: [{ reached: null }] });
});

test("a case that lacks something is skipped by name, with what to install", async () => {
  const baseline = wayOf("baseline", {}, { needs: [() => null, () => "install Go"] });
  const { skipped, figures } = await run([caseOf("a", { baseline }), caseOf("b")]);
  expect({ skipped, figures }).toMatchObject({
    skipped: [{ name: "a", install: "install Go" }],
    figures: [{ name: "b" }],
  });
});

test("an error ends only its family, and is thrown if nothing was measured", async () => {
  const broken = caseOf("a-broken", { subject: wayOf("subject", { turn: () => Promise.reject(new Error("lost")) }) });
  const { cutShort, figures } = await run([broken, caseOf("a-later"), caseOf("b")]);
  expect({ cutShort, figures }).toMatchObject({ cutShort: expect.stringContaining("lost"), figures: [{ name: "b" }] });
  await expect(run([broken])).rejects.toThrow("lost");
});

test("a run that is stopped keeps its complete rounds, closes its stage, and begins nothing else", async () => {
  const stop = new AbortController();
  let [turns, isClosed] = [0, false];
  const turn = () => ((turns += 1) === 1 ? Promise.resolve(COMMIT) : new Promise<never>(() => stop.abort()));
  const start: BenchCase["subject"]["start"] = (stage) => {
    stage.atEnd(() => void (isClosed = true));
    return wayOf("subject", { turn }).start(stage);
  };
  const report = await run([caseOf("a", { subject: wayOf("subject", {}, { start }) }), caseOf("b")], {
    signal: stop.signal,
  });
  expect(report).toMatchObject({ cutShort: expect.stringContaining("Stopped"), figures: [{ name: "a", rounds: [1] }] });
  expect(isClosed).toBe(true);
});
