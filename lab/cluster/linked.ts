/**
 * Waits until each coordinator can reach each participant. A cluster whose processes listen is not ready before that.
 */

import { setTimeout as pause } from "node:timers/promises";
import { ParticipantStub } from "../../runtime/net/grpc/index.ts";
import type { DevLayout } from "./layout.ts";

const ANSWER_MS = 2_000;
const PAUSE_MS = 25;
/** After this time the wait ends anyway: the first request that needs a missing link reports it. */
const BOUND_MS = 10_000;

export async function linked({ coordinators, participants }: DevLayout, signal: AbortSignal): Promise<void> {
  const names = participants.map(({ name }) => name);
  await Promise.all(coordinators.map(({ address }) => untilLinked(address, names, BOUND_MS, signal)));
}

/** Waits until a coordinator can reach these participants, for `boundMs` at most. */
export async function untilLinked(
  coordinator: string,
  participants: readonly string[],
  boundMs: number,
  signal: AbortSignal | null = null,
): Promise<void> {
  const endMs = performance.now() + boundMs;
  const isOver = (): boolean => signal?.aborted === true || performance.now() > endMs;
  const stub = new ParticipantStub(coordinator);
  for (const name of participants) while (!isOver() && !(await reaches(stub, name))) await pause(PAUSE_MS);
  stub.close();
}

function reaches(stub: InstanceType<typeof ParticipantStub>, participant: string): Promise<boolean> {
  return new Promise((resolve) => {
    stub.ListBranches({ participant }, { deadline: Date.now() + ANSWER_MS }, (error) => resolve(error === null));
  });
}
