/** The warm-up of a shop's deployment, and the comparison of several deployments in one situation. */

import { inTurns, type RoundStep } from "../harness/rounds.ts";
import type { TurnTaker } from "../load/turns.ts";
import type { ShopDeployment } from "./deployment.ts";
import { measureOnce, ShopTurns, type ShopTotals } from "./measurement.ts";
import { DEFAULT_TIMEOUT_MS, situations, type ShopSituation, type ShopSituationName } from "./situations.ts";

/** A turn must be several times as long as an order that waits behind 31 others. */
const TURN_MS = 1_500;
/** How many orders compile the code of a way. Further callers find most of it compiled. */
const WARM = { first: 1_500, further: 500 } as const;

/** One caller after the other orders on random rows, where nothing collapses. @param share of the usual number of orders */
export function warmUpStep(
  deployment: ShopDeployment,
  names: readonly ShopSituationName[],
  share: number,
): RoundStep<never> {
  const callers = [...new Set(names.flatMap((name) => situations[name].callers))];
  const loads: ShopSituation[] = callers.map((caller) => ({ ...situations.random, callers: [caller] }));
  if (names.includes("flow")) loads.push(situations.flow);
  const run = async (): Promise<never[]> => {
    for (const [at, situation] of loads.entries()) {
      let left = share * (at === 0 ? WARM.first : WARM.further);
      while (left > 0) {
        const { committed, reasons, violations } = await measureOnce(deployment, {
          situation,
          durationMs: TURN_MS,
          timeoutMs: DEFAULT_TIMEOUT_MS,
        });
        if (committed === 0 || violations.length > 0)
          throw new Error(`the warm-up failed: ${JSON.stringify({ reasons, violations })}`);
        left -= committed;
      }
    }
    return [];
  };
  return { title: deployment.way, run };
}

export function compareInTurns(
  deployments: readonly ShopDeployment[],
  situation: ShopSituation,
  round: number,
  seconds: number,
): Promise<ShopTotals[]> {
  const begin = (deployment: ShopDeployment): Promise<TurnTaker<ShopTotals>> => {
    const turns = new ShopTurns(deployment);
    return Promise.resolve({
      takeTurn: ({ measureMs }) => turns.add({ situation, durationMs: measureMs, timeoutMs: DEFAULT_TIMEOUT_MS }),
      finish: () => turns.finish(),
    });
  };
  return inTurns(deployments, begin, {
    round,
    seconds,
    turnMs: TURN_MS,
    concurrency: situation.inFlight,
    warmUpMs: () => [0, 0],
  });
}
