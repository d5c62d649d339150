/** The cases `takeover-…`: the active process of the production set-up is killed while orders are under way. */

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { databaseNeeds } from "../databases/servers.ts";
import { inBothSizes, loadOf, type RunningWay, type TurnDemand, type Way } from "../harness/case.ts";
import type { Stage } from "../harness/stage.ts";
import { sumOf, type TurnTally } from "../harness/tally.ts";
import { startProduction } from "./set-up.ts";

const ONE_ORDER: TurnDemand = { ...loadOf(1), durationMs: 0 };
const COMMITS_BEFORE_KILL = 200;
/** How long a buyer waits after an order that has not committed. */
const AGAIN_MS = 25;
const GIVE_UP_MS = 120_000;

/** Each turn is one kill. Its only latency runs from the kill to the first commit of an order that began after it. */
async function start(stage: Stage, name: "standby" | "restart"): Promise<RunningWay> {
  const { pair, turn, check } = await startProduction(stage, { name, isManual: false, hasNetwork: false });
  assert.ok(pair !== null);
  let { active, standby } = pair;
  if (name === "restart") await stage.processes.dismiss([standby.pid]);
  const kill = async (): Promise<void> => {
    await stage.processes.kill([active.pid]);
    if (name === "restart") active = await pair.restart(active);
  };
  return {
    processes: [],
    turn: async (demand) => {
      const tally = await buyAround(turn, demand, kill);
      if (name === "standby") [active, standby] = [standby, await pair.restart(active)];
      return tally;
    },
    check: (told) => check(told, ONE_ORDER),
  };
}

/** Each buyer orders until an order that began after the kill has committed. */
async function buyAround(
  order: RunningWay["turn"],
  { inFlight, size }: TurnDemand,
  kill: () => Promise<void>,
): Promise<TurnTally> {
  const tallies: TurnTally[] = [];
  const killed = Promise.withResolvers<void>();
  let [commits, killedMs] = [0, Infinity];
  const buyer = async (): Promise<number> => {
    for (const endMs = performance.now() + GIVE_UP_MS; ;) {
      const beganMs = performance.now();
      const tally = await order(ONE_ORDER);
      tallies.push(tally);
      assert.ok(performance.now() < endMs, `orders do not commit: ${JSON.stringify(tally.reasons)}`);
      if (tally.committed === 0) await pause(AGAIN_MS);
      else if (beganMs > killedMs) return performance.now() - killedMs;
      else if ((commits += 1) === size * COMMITS_BEFORE_KILL) {
        killedMs = performance.now();
        killed.resolve(kill());
      }
    }
  };
  const [timesMs] = await Promise.all([Promise.all(Array.from({ length: inFlight }, buyer)), killed.promise]);
  const resumedMs = Math.min(...timesMs);
  return { ...sumOf(tallies), windowMs: resumedMs, latenciesMs: [resumedMs] };
}

function wayOf(name: "standby" | "restart", title: string): Way {
  return { name, title, needs: databaseNeeds.postgres, start: (stage) => start(stage, name) };
}

export const takeoverCases = inBothSizes(
  {
    name: "takeover-standby",
    title: "from kill -9 to the next commit, 8 in flight",
    load: loadOf(8),
    subject: wayOf("standby", "a takeover by the standby"),
    baseline: wayOf("restart", "a single process that is started again at once"),
    compares: "p50",
  },
  "after ten times the orders",
);
