/** `nemcon bench --shop`: enlisted services with small pools, under hot rows, deadlocks and too many buyers. */

import assert from "node:assert/strict";
import type { BenchDatabases } from "../databases/connections.ts";
import { withServers } from "../databases/with-servers.ts";
import { runRounds, type RoundStep } from "../harness/rounds.ts";
import type { Benchmark } from "../harness/run.ts";
import { withStage, type Stage } from "../harness/stage.ts";
import { deploy, type ShopDeployment } from "./deployment.ts";
import { shopChecks, shopFigures, type ShopResults } from "./figures.ts";
import { measureOnce, type ShopMeasurement, type ShopTotals } from "./measurement.ts";
import { measureOverload } from "./overload.ts";
import { DEFAULT_TIMEOUT_MS, situations, type ShopSituationName, type ShopWay } from "./situations.ts";
import { compareInTurns, warmUpStep } from "./steps.ts";
import { shopOutline } from "./tables.ts";

/** @param overloadSeconds how long each overload lasts */
export function shopBenchmark(overloadSeconds: number): Benchmark<ShopResults> {
  return {
    parts: new Map(Object.entries(situations).map(([name, { title }]) => [name, title])),
    profiledPart: ([first = "random"]) => first,
    measure: (run) =>
      withServers(run, (servers) => withStage(run, "shop", (stage) => measure(stage, servers, overloadSeconds))),
    checks: shopChecks,
    figures: shopFigures,
    outline: shopOutline,
  };
}

async function measure(stage: Stage, servers: BenchDatabases, overloadSeconds: number): Promise<ShopResults> {
  const names = (Object.keys(situations) as ShopSituationName[]).filter((name) => stage.only.has(name));
  const waysOf = (name: ShopSituationName): readonly ShopWay[] =>
    stage.profiles === null ? situations[name].ways : ["enlisted"];
  const deployments = await Promise.all(
    Array.from(new Set(names.flatMap(waysOf)), (way) => deploy(stage, servers, way)),
  );
  const deploymentOf = (way: ShopWay): ShopDeployment =>
    deployments.find((each) => each.way === way) ?? assert.fail(`no way ${way}`);

  const warmUp = deployments.map((deployment) => {
    const measured = names.filter((name) => waysOf(name).includes(deployment.way));
    return warmUpStep(deployment, measured, Math.min(1, stage.warmUpSeconds));
  });
  const run = async (name: ShopSituationName, round: number): Promise<ShopTotals[]> => {
    const situation = situations[name];
    if (situation.kind === "steady")
      return compareInTurns(waysOf(name).map(deploymentOf), situation, round, stage.seconds);
    const enlisted = deploymentOf("enlisted");
    if (situation.kind === "overload")
      return measureOverload(enlisted, situation, stage.seconds * 1_000, overloadSeconds * 1_000);
    return [await measureOnce(enlisted, { situation, durationMs: 0, timeoutMs: DEFAULT_TIMEOUT_MS })];
  };
  const steps = names.map((situation): RoundStep<ShopMeasurement> => ({
    title: situations[situation].title,
    run: async (round) => (await run(situation, round)).map((totals) => ({ situation, round, ...totals })),
  }));
  return { overloadSeconds, measurements: await runRounds(stage, steps, warmUp) };
}
