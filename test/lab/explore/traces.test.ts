/** Runs of explored machines are traces like any other: the judges of real processes' traces read them, and agree. */

import { describe, expect, test } from "vitest";
import { bugs, plantedModel } from "../../../lab/bugs/plant.ts";
import { exploreMachines } from "../../../lab/explore/machines/index.ts";
import { modelOf, noFaults, type Model } from "../../../lab/explore/machines/model.ts";
import { MachineSystem } from "../../../lab/explore/machines/system.ts";
import { judgeTrace, randomFor } from "../../../lab/index.ts";
import { protocols, type ProtocolName } from "../../../protocols/index.ts";
import { mergeTraces } from "../../../protocols/trace/index.ts";
import { byTier, firstSeed, inSoak, sampled } from "../../support/counts.ts";

const WALKS = byTier({ quick: 20, ci: 20, soak: 1_000 });
const STEPS = 60;
const names = Object.keys(protocols) as ProtocolName[];

const walked: readonly (readonly [title: string, protocol: ProtocolName, changes: Partial<Model>])[] = [
  ...names.filter((name) => protocols[name].unsafe === null).map((name) => [name, name, {}] as const),
  ["2pc with a last resource", "2pc", { isExternal: true, votes: ["yes", "last"] }],
];

describe.each(walked)("random ways through %s", (_title, protocol, changes) => {
  test("keep every rule of a trace", () => {
    const faults = { ...noFaults, crashes: 2, losses: 2, duplicates: 2, timers: 4, suspicions: 1 };
    const system = new MachineSystem(modelOf(protocol, { ...changes, faults }));
    const starts = [...system.initial()];
    for (let seed = firstSeed; seed < firstSeed + WALKS; seed += 1) {
      const random = randomFor(seed);
      const first = random.pick(starts);
      const run = [{ label: "initial", state: first }];
      while (run.length <= STEPS) {
        const ways: (typeof run)[number][] = [];
        system.successors(run.at(-1)?.state ?? first, (label, state) => ways.push({ label, state }));
        if (ways.length === 0) break;
        run.push(random.pick(ways));
      }
      const { violations, events } = judgeTrace(mergeTraces([system.events(run)]));
      expect(violations, `seed ${seed}:\n${run.map(({ label }) => label).join("\n")}`).toEqual([]);
      expect(events).toBeGreaterThan(0);
    }
  });
});

describe("a counterexample of the explorer's", () => {
  /** These are found only among more than 100,000 states. */
  const deep = ["elected-unforced", "star-ignored"];
  const explored = bugs.filter((bug) => bug.explored !== undefined && (inSoak || !deep.includes(bug.name)));
  test.each(sampled(explored, 5))("$name is a trace, in which whoever disagrees is seen", async (bug) => {
    const { violations } = await exploreMachines(plantedModel(bug), { untilBroken: true });
    const [broken] = violations;
    expect(broken?.events.length).toBeGreaterThan(0);
    const judged = judgeTrace(mergeTraces([broken?.events ?? []]));
    expect(judged.transactions).toBe(1);
    // Alarms are not in traces, nor is what a client would be told that nobody in the run has asked.
    if (broken?.rule === "agreement") expect(judged.violations.map(({ rule }) => rule)).toContain("agreement");
  });
});
