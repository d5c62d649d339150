/** Runs the loads of all protocols on a cluster: to warm it up, or under one fault. */

import { setTimeout as pause } from "node:timers/promises";
import { connect } from "../../node/client/index.ts";
import type { ProtocolName } from "../../protocols/index.ts";
import type { ComparedCluster } from "./cluster.ts";
import { momentOf, type ComparedFaultName } from "./faults.ts";
import { FixedRateLoad } from "./fixed-rate-load.ts";
import { injectFault, type Struck } from "./inject.ts";
import type { LoadJudge, ProtocolLoad } from "./loads/load.ts";
import { strikesOf } from "./mix.ts";
import type { CompareOptions } from "./plan.ts";
import type { SeenRun } from "./run.ts";
import { CLIENT_MS } from "./timeouts.ts";

export interface Experiment {
  readonly cluster: ComparedCluster;
  readonly loads: readonly ProtocolLoad[];
  readonly options: CompareOptions;
  readonly signal: AbortSignal;
}

interface RunningLoad {
  readonly protocol: ProtocolName;
  readonly judge: LoadJudge;
  readonly load: FixedRateLoad;
  readonly close: () => void;
}

export const WARM_UP_MS = 4_000;
const WARM_UP_STEP_MS = 200;
/** How long the load runs before a fault, and after it. */
export const CALM_MS = 1_500;
/** How long branches may take to end after a fault, beyond the participants' longest timeout. */
const SETTLE_MS = 15_000;

/**
 * Servers that have just started compile their code, and are many times slower than later. If they are too slow for the load
 * even then, the comparison ends: it would show only that.
 *
 * @returns what databases lack or have too much afterwards, by protocol
 */
export async function warmUp(
  experiment: Experiment,
  halt: (why: string) => void,
): Promise<ReadonlyMap<ProtocolName, readonly string[]>> {
  const { options, signal } = experiment;
  const running = start(experiment);
  const isBehind = (): boolean => running.some(({ load }) => load.isBehind);
  // A process that can't even begin the transactions in time falls behind further and further.
  const isHopeless = (): boolean => running.some(({ load }) => load.backlogMs > WARM_UP_MS / 2);
  // Services have code to compile too.
  const longestMs = (options.isEnlisted ? 5 : 2) * WARM_UP_MS;
  try {
    for (let ranMs = 0; ranMs < (isBehind() ? longestMs : WARM_UP_MS) && !isHopeless(); ranMs += WARM_UP_STEP_MS)
      await pause(WARM_UP_STEP_MS, undefined, { signal });
    if (isBehind())
      halt(
        `Stopped, since this machine is too slow for ${options.perSecond} transactions a second under each protocol. Choose a lower --rate.`,
      );
    await finish(experiment, running);
    const violations = new Map<ProtocolName, readonly string[]>();
    for (const { protocol, judge } of running) violations.set(protocol, (await judge.verdict()).violations);
    return violations;
  } finally {
    for (const each of running) each.close();
  }
}

/** Runs all protocols at once under one fault. */
export async function measureFault(experiment: Experiment, fault: ComparedFaultName): Promise<SeenRun[]> {
  const { cluster, loads, options, signal } = experiment;
  const { perSecond } = options;
  const protocols = loads.map(({ protocol }) => protocol);
  const beganMs = Date.now();
  const running = start(experiment);
  const strikes: Struck[] = [];
  let healedMs: number | null = null;
  try {
    await pause(fault === "none" ? options.outageMs + 2 * CALM_MS : CALM_MS, undefined, { signal });
    for (const planned of strikesOf(fault, options)) {
      const struck = await injectFault(planned.fault, cluster, protocols, { ...options, loads, signal });
      strikes.push(struck);
      await pause(planned.outageMs, undefined, { signal });
      await struck.heal();
      healedMs = Date.now();
      await pause(CALM_MS, undefined, { signal });
    }
    const stoppedMs = Date.now();
    await finish(experiment, running);
    const common = {
      fault,
      perSecond,
      moment: momentOf(fault, options.moment),
      times: { beganMs, struckMs: strikes[0]?.atMs ?? null, healedMs, stoppedMs, endedMs: Date.now() },
      isolated: [...new Set(strikes.flatMap(({ isolated }) => isolated))],
    };
    const seen: SeenRun[] = [];
    for (const { protocol, judge, load } of running) {
      const { answers, latestMs } = load;
      const isMissed = strikes.some(({ missed }) => missed.includes(protocol));
      seen.push({ ...common, protocol, answers, latestMs, isMissed, databases: await judge.verdict() });
    }
    return seen;
  } finally {
    for (const each of running) each.close();
  }
}

function start({ cluster, loads, options: { perSecond } }: Experiment): RunningLoad[] {
  const addresses = cluster.layout.coordinators.map(({ address }) => address);
  // All read the databases before the first load begins: meanwhile this process can do nothing else.
  const ready = loads.map((workload) => ({ workload, judge: workload.begin() }));
  return ready.map(({ workload, judge }) => {
    const { protocol } = workload;
    const client = connect(addresses, { protocol, defaultTimeoutMs: CLIENT_MS });
    const load = new FixedRateLoad({ client, workload, judge, perSecond, timeoutMs: CLIENT_MS });
    const close = (): void => {
      load.close();
      client.close();
    };
    return { protocol, judge, load, close };
  });
}

/** Waits for the last answers, and until the last commits have reached the databases, which are read next. */
async function finish({ cluster, options, signal }: Experiment, running: readonly RunningLoad[]): Promise<void> {
  signal.throwIfAborted();
  const { idleMs, retryCapMs, voteMs, decisionMs } = options.timeouts.participant.times;
  const boundMs = SETTLE_MS + Math.max(idleMs, retryCapMs, voteMs + decisionMs);
  const stopped = Promise.withResolvers<never>();
  const stop = (): void => stopped.reject(signal.reason);
  signal.addEventListener("abort", stop);
  try {
    await Promise.race([Promise.all(running.map(({ load }) => load.stop())), stopped.promise]);
    await Promise.race([cluster.untilUnlocked(boundMs), stopped.promise]);
  } finally {
    signal.removeEventListener("abort", stop);
  }
}
