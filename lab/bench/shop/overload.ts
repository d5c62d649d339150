/** Overload: buyers that wait show the capacity, and then orders arrive at multiples of it. */

import { setTimeout as pause } from "node:timers/promises";
import { spreadOf } from "../../index.ts";
import { processMiB } from "../processes/usage.ts";
import type { ShopDemand } from "./buyers.ts";
import type { ShopDeployment } from "./deployment.ts";
import type { PlainRequests } from "./load.ts";
import { measureOnce, type MemoryTrend, type ShopMeasurement } from "./measurement.ts";
import { DEFAULT_TIMEOUT_MS, type ShopSituation } from "./situations.ts";

type Phase = Omit<ShopMeasurement, "situation" | "round">;

/** The load with which plain requests under overload are compared. */
export const LIGHT_LOAD = 0.5;
const LONGEST_LIGHT_MS = 30_000;
const SHORTEST_TIMEOUT_MS = 2_000;
const MEMORY_SAMPLES = 40;

/** @param capacityMs how long the capacity is measured each time @param durationMs how long each overload lasts */
export async function measureOverload(
  deployment: ShopDeployment,
  situation: ShopSituation,
  capacityMs: number,
  durationMs: number,
): Promise<Phase[]> {
  // At twice the capacity, a queue in order of arrival serves only late orders after two timeouts.
  const timeoutMs = Math.min(DEFAULT_TIMEOUT_MS, Math.max(SHORTEST_TIMEOUT_MS, durationMs / 4));
  const phases: Phase[] = [];
  const measureCapacity = async (): Promise<number> => {
    const phase = await withPlainRequests(deployment, {
      situation,
      durationMs: capacityMs,
      timeoutMs: DEFAULT_TIMEOUT_MS,
    });
    phases.push(phase);
    return phase.perSecond;
  };
  const offer = (arrivalsPerSecond: number, forMs: number): Promise<Phase> =>
    withPlainRequests(deployment, { situation, durationMs: forMs, timeoutMs, arrivalsPerSecond });

  const isGateway = situation.callers.includes("gateway");
  let before = await measureCapacity();
  if (!isGateway) {
    const phase = await offer(LIGHT_LOAD * before, Math.min(durationMs, LONGEST_LIGHT_MS));
    phases.push({ ...phase, load: LIGHT_LOAD, capacityPerSecond: before });
  }
  for (const load of isGateway ? [4] : [2, 4]) {
    const [phase, memory] = await Promise.all([offer(load * before, durationMs), watchMemory(deployment, durationMs)]);
    // The machine's speed drifts, so goodput is compared with the capacity on both sides of it.
    const after = await measureCapacity();
    phases.push({ ...phase, load, capacityPerSecond: (before + after) / 2, memory });
    before = after;
  }
  return phases;
}

/** Plain requests also run while the capacity is measured, since they take some of it. */
async function withPlainRequests(deployment: ShopDeployment, demand: ShopDemand): Promise<Phase> {
  const requests: PlainRequests = { origins: deployment.origins, durationMs: demand.durationMs };
  const [totals, plainP99Ms] = await Promise.all([
    measureOnce(deployment, demand),
    deployment.load.call<number>("plain", requests),
  ]);
  return { ...totals, plainP99Ms };
}

/** Compares the second quarter of the time with the last. In the first, queues and heaps grow to their working size. */
function watchMemory({ services, cluster }: ShopDeployment, durationMs: number): Promise<MemoryTrend[]> {
  const watch = async ({ name, pid }: { readonly name: string; readonly pid: number }): Promise<MemoryTrend> => {
    const samples: number[] = [];
    while (samples.length < MEMORY_SAMPLES) {
      // The timer must not keep a run alive that was interrupted.
      await pause(durationMs / MEMORY_SAMPLES, null, { ref: false });
      samples.push(processMiB(pid));
    }
    const quarter = MEMORY_SAMPLES / 4;
    const medianFrom = (from: number): number => spreadOf(samples.slice(from, from + quarter))?.median ?? Number.NaN;
    return { process: name, earlyMiB: medianFrom(quarter), lateMiB: medianFrom(3 * quarter) };
  };
  return Promise.all([...services.values(), ...(cluster?.servers ?? [])].map(watch));
}
