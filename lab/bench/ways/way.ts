/** The interface for the different ways to send transactions. */

import type * as proto from "../../../proto/gen/index.ts";
import type { OneShot } from "../../index.ts";

/** The outcome that a client was told. */
export type WayAnswer = "committed" | "aborted" | "unknown";

/** Called once, after `submit` has returned. `why`: the reason if the transaction did not commit, or else its `detail`. */
export type Tell = (told: WayAnswer, why: string) => void;

export interface Way<Job = OneShot> {
  /** Whether its connection has ended, and it does not make another one. Default: false. */
  isLost?(): boolean;
  submit(job: Job, tell: Tell): void;
}

export function tellOutcome({ kind, reason }: proto.Outcome__Output, tell: Tell): void {
  if (kind === "OUTCOME_KIND_COMMITTED") tell("committed", "");
  else if (kind === "OUTCOME_KIND_ABORTED") tell("aborted", reason);
  else tell("unknown", kind);
}
