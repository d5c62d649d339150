/** `nemcon bench --tpcc`: transactions of many statements on SQLite, beside the plain driver and PostgreSQL. */

import assert from "node:assert/strict";
import type { BenchDatabases } from "../databases/connections.ts";
import { withServers } from "../databases/with-servers.ts";
import { beginIn, inTurns, runCount, runRounds, type RoundStep } from "../harness/rounds.ts";
import type { Benchmark } from "../harness/run.ts";
import { withStage, type Stage } from "../harness/stage.ts";
import type { TurnTaker } from "../load/turns.ts";
import { inconsistencies } from "./consistency.ts";
import { siteScript } from "./data.ts";
import { deploy, type TpccDeployment } from "./deployment.ts";
import { tpccReporter, type TpccMeasurement, type TpccResults } from "./figures.ts";
import type { TpccRequest, TpccTotals } from "./load.ts";
import { PAIRS, WAY_TITLES, type TpccPart, type TpccWay } from "./parts.ts";
import { SITES, TpccScale, WAREHOUSES } from "./scale.ts";

const TURN_MS = 2_000;
/** The transactions that compile a way's code, for each second of `warmUpSeconds`. */
const WARM: Readonly<Record<TpccWay, number>> = { plain: 750, functions: 750, statements: 250, postgres: 250 };

export const tpccBenchmark: Benchmark<TpccResults> = {
  parts: new Map(PAIRS.flat().map(({ part, way, terminals }) => [part, `${WAY_TITLES[way]}, ${terminals} terminals`])),
  profiledPart: (only) =>
    ["statements", "crowded", "functions", ...only].find((part) => only.has(part)) ?? "statements",
  measure: (run) => {
    const measureWith = (servers: BenchDatabases | null): Promise<TpccResults> =>
      withStage(run, "tpcc", (stage) => measure(stage, servers));
    const needsPostgres = PAIRS.flat().some(({ part, way }) => way === "postgres" && run.only.has(part));
    return needsPostgres ? withServers(run, measureWith) : measureWith(null);
  },
  ...tpccReporter,
};

async function measure(stage: Stage, servers: BenchDatabases | null): Promise<TpccResults> {
  const { only, seconds, warmUpSeconds } = stage;
  const { records: items, seed } = stage.workload;
  const scale = new TpccScale(items);
  const scripts = SITES.map((site) => siteScript(site, scale, seed));
  const pairs = PAIRS.map((pair) => pair.filter(({ part }) => only.has(part))).filter(({ length }) => length > 0);
  const deployments = new Map<TpccWay, TpccDeployment>();
  for (const way of new Set(pairs.flat().map((part) => part.way)))
    deployments.set(way, await deploy(stage, way, scripts, way === "postgres" ? servers : null));

  const begin = ({ client, target }: TpccDeployment, terminals: number): Promise<TurnTaker<TpccTotals>> =>
    beginIn(client, { ...target, terminals, items, seed } satisfies TpccRequest);
  const beginJudged = async (part: TpccPart, round: number): Promise<TurnTaker<TpccMeasurement>> => {
    const deployment = deployments.get(part.way) ?? assert.fail(`${part.way} is not started`);
    const { takeTurn, finish } = await begin(deployment, part.terminals);
    return {
      takeTurn,
      finish: async () => {
        const { told, ...totals } = await finish();
        const violations = await inconsistencies(deployment.read, scale, told);
        return { ...part, round, ...totals, perSecond: (1_000 * totals.committed) / totals.windowMs, violations };
      },
    };
  };
  const warmUp = Array.from(deployments, ([way, deployment]) => ({
    title: way,
    run: async () => [await runCount(await begin(deployment, WAREHOUSES), WAREHOUSES, WARM[way] * warmUpSeconds)],
  }));
  const steps = pairs.map((pair): RoundStep<TpccMeasurement> => {
    const plan = { seconds, turnMs: TURN_MS, concurrency: Math.max(...pair.map(({ terminals }) => terminals)) };
    return {
      title: pair.map(({ part }) => part).join(", "),
      run: (round) => inTurns(pair, (part) => beginJudged(part, round), { ...plan, round, warmUpMs: () => [0, 0] }),
    };
  });
  return {
    scale: { warehouses: WAREHOUSES, participants: SITES.length, items, customers: scale.customers },
    measurements: await runRounds(stage, steps, warmUp),
  };
}
