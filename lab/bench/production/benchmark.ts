/** `nemcon bench --shop --production`: the README's code on the production set-up, beside the fair limit. */

import type { BenchDatabases } from "../databases/connections.ts";
import { withServers } from "../databases/with-servers.ts";
import { runRounds } from "../harness/rounds.ts";
import type { Benchmark } from "../harness/run.ts";
import { withStage, type Stage } from "../harness/stage.ts";
import type { ShopDeployment } from "../shop/deployment.ts";
import { compareInTurns, warmUpStep } from "../shop/steps.ts";
import { deployProduction } from "./deployment.ts";
import { productionReporter, type ProductionResults } from "./figures.ts";
import { roundTripMs, SlowNetwork } from "./network.ts";
import { PRODUCTION_WAYS, productionSituations, type ProductionSituationName } from "./situations.ts";

/** One for each service, and one for the journals. */
const SERVERS = 3;
/** Of the usual warm-up. A server handles orders in groups, so its code is compiled only after some thousand of them. */
const WARM_UP_TIMES = 3;

export const productionBenchmark: Benchmark<ProductionResults> = {
  parts: new Map(Object.entries(productionSituations).map(([name, { title }]) => [name, title])),
  profiledPart: ([first = "random"]) => first,
  measure: (run) => {
    const network = new SlowNetwork();
    const work = (servers: BenchDatabases) => withStage(run, "shop", (stage) => measure(stage, servers, network));
    return withServers(run, work, SERVERS).finally(() => network.close());
  },
  ...productionReporter,
};

async function measure(stage: Stage, servers: BenchDatabases, network: SlowNetwork): Promise<ProductionResults> {
  const [url = ""] = servers.servers;
  const directMs = await roundTripMs(await servers.open(url));
  const addedRoundTripMs = (await roundTripMs(await servers.open(await network.through(url)))) - directMs;

  const names = (Object.keys(productionSituations) as ProductionSituationName[]).filter((name) => stage.only.has(name));
  const ways = stage.profiles === null ? PRODUCTION_WAYS : (["readme"] as const);
  const byNetwork = new Map<boolean, ShopDeployment[]>();
  for (const hasNetwork of new Set(names.map((name) => productionSituations[name].hasNetwork))) {
    const deployed = ways.map((way) => deployProduction(stage, servers, way, hasNetwork ? network : null));
    byNetwork.set(hasNetwork, await Promise.all(deployed));
  }
  const warmUp = [...byNetwork.values()]
    .flat()
    .map((deployment) => warmUpStep(deployment, ["random"], WARM_UP_TIMES * Math.min(1, stage.warmUpSeconds)));
  const steps = names.map((name) => {
    const situation = productionSituations[name];
    const deployments = byNetwork.get(situation.hasNetwork) ?? [];
    const run = async (round: number) => {
      const measured = await compareInTurns(deployments, situation, round, stage.seconds);
      return measured.map((totals) => ({ situation: name, round, ...totals }));
    };
    return { title: situation.title, run };
  });
  return { addedRoundTripMs, measurements: await runRounds(stage, steps, warmUp) };
}
