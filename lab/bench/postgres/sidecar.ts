/** The memory of a sidecar over PostgreSQL: after its start, and after submits by HTTP. */

import { setTimeout } from "node:timers/promises";
import { BenchCluster } from "../harness/cluster.ts";
import { beginIn, runCount, runRounds } from "../harness/rounds.ts";
import type { Stage } from "../harness/stage.ts";
import { processMiB } from "../processes/usage.ts";
import { atMost, type AnswerCheck, type FigureDraft } from "../report/figures.ts";
import type { TransferRequest } from "./load.ts";

export interface SidecarMeasurement extends AnswerCheck {
  readonly idleMiB: number;
  readonly loadedMiB: number;
}

/** For each second of a round: how many submits pass through the sidecar, and how long it is idle before, in milliseconds. */
const [SUBMITS, IDLE_MS] = [1_500, 2_500];

/** Each round has a process of its own. @param urls by participant; the first one is the sidecar */
export async function measureSidecar(
  stage: Stage,
  urls: Readonly<Record<string, string>>,
): Promise<SidecarMeasurement[]> {
  const { processes, load, seconds } = stage;
  const [own, ...others] = Object.entries(urls);
  if (own === undefined) return [];
  const cluster = await BenchCluster.start(stage, { name: "sidecar", databases: Object.fromEntries(others) });
  const run = async (round: number): Promise<SidecarMeasurement[]> => {
    const { pid, address } = await cluster.startSidecar(...own);
    await setTimeout(IDLE_MS * seconds);
    const idleMiB = processMiB(pid);
    await cluster.reach({}, Object.keys(urls));
    const request: TransferRequest = { way: "http", round, target: address, servers: [], services: {} };
    const { compared, violations } = await runCount(await beginIn<AnswerCheck>(load, request), 32, SUBMITS * seconds);
    const loadedMiB = processMiB(pid);
    await processes.dismiss([pid]);
    return [{ idleMiB, loadedMiB, compared, violations }];
  };
  return runRounds(stage, [{ title: "a sidecar", run }]);
}

export function sidecarFigures(measurements: readonly SidecarMeasurement[], seconds: number): FigureDraft[] {
  const figure = (name: string, key: "idleMiB" | "loadedMiB", target: number, when: string): FigureDraft => ({
    name,
    unit: "MiB",
    meaning: `resident memory of a sidecar ${when}`,
    goal: atMost(target),
    rounds: measurements.map((each) => each[key]),
  });
  const submits = Math.ceil(SUBMITS * seconds).toLocaleString("en-US");
  return [
    figure("sidecar-mib", "idleMiB", 100, "that has had no request"),
    figure("sidecar-mib-loaded", "loadedMiB", 150, `after ${submits} submits, 32 in flight`),
  ];
}
