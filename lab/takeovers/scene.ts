/** What the parts of a simulated run share. */

import type { ReplicaPorts } from "../../runtime/journal/shared/index.ts";
import type { SeededRandom } from "../index.ts";
import type { Timeline } from "../simulate/world/timeline.ts";
import type { TakeoverJudges } from "./judges.ts";

export const LEASE_MS = 600;

/**
 * What becomes of a request to the store or to a database.
 * - slow: it or its answer takes up to two leases.
 * - lost, unanswered: the connection breaks before, or after, it is carried out.
 * - late: the connection breaks, and it is carried out up to three leases later.
 */
export type RequestFate = "answered" | "slow" | "lost" | "unanswered" | "late";

export interface TakeoverScene {
  readonly timeline: Timeline;
  readonly random: SeededRandom;
  readonly judges: TakeoverJudges;
  readonly copying: NonNullable<ReplicaPorts["copying"]>;
  /** Draws the fate of the next request. */
  fate(): RequestFate;
  /** Counts a fault, or something that faults are meant to bring about. */
  count(what: string): void;
  /** Adds a line to the story that people read. */
  note(text: string): void;
}
