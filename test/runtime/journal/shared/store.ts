/** The simulator's store without latency or random faults, so that a test can say exactly what happens when. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { randomFor } from "../../../../lab/random.ts";
import { Timeline } from "../../../../lab/simulate/world/timeline.ts";
import { TakeoverJudges } from "../../../../lab/takeovers/judges.ts";
import { SimulatedProcess } from "../../../../lab/takeovers/process.ts";
import { LEASE_MS, type TakeoverScene } from "../../../../lab/takeovers/scene.ts";
import { SimulatedLogs, SimulatedStoreConnection } from "../../../../lab/takeovers/store.ts";
import { NO_ROW, type HolderDetails, type LogRow } from "../../../../runtime/journal/shared/log.ts";

export const DETAILS = { role: "participant", node: "a", address: "", zone: "", state: "active" } as const;

export function simulatedStore() {
  const timeline = Object.assign(new Timeline(), { nowMs: 100_000, promises: 1, settle: () => nextTurn() });
  const scene: TakeoverScene = {
    timeline,
    judges: new TakeoverJudges(() => timeline.nowMs),
    random: Object.assign(randomFor(1), { next: () => 0 }),
    copying: {},
    fate: () => "answered",
    count: () => undefined,
    note: () => undefined,
  };
  const logs = new SimulatedLogs(scene);
  const runFor = async (leases: number, isDone?: () => boolean): Promise<boolean> => {
    await nextTurn();
    return isDone?.() === true || timeline.run(timeline.nowMs + leases * LEASE_MS, isDone);
  };
  /** @returns how many leases it has taken */
  const until = async (isDone: () => boolean): Promise<number> => {
    const startMs = timeline.nowMs;
    if (!(await runFor(15, isDone))) throw new Error(`This never holds: ${String(isDone)}`);
    return (timeline.nowMs - startMs) / LEASE_MS;
  };
  return {
    logs,
    timeline,
    runFor,
    until,
    /** Lets time pass until the promise has settled. */
    finish: async <Value>(promise: Promise<Value>): Promise<Value> => {
      let isSettled = false;
      void Promise.allSettled([promise]).then(() => (isSettled = true));
      await until(() => isSettled);
      return promise;
    },
    connect: () => {
      const process = new SimulatedProcess(scene, "process");
      return { process, store: new SimulatedStoreConnection(logs, process) };
    },
    /** Appends an empty row like the last one, as a holder without a session. */
    append: (name: string, more: Partial<LogRow & HolderDetails> = {}): void => {
      const last = logs.read(name, 0).at(-1) ?? { ...DETAILS, ...NO_ROW };
      logs.append(name, { ...last, sequence: last.sequence + 1, body: Buffer.alloc(0), ...more }, last.holder);
    },
  };
}
