/**
 * Whether interactive transactions should begin at a coordinator. Beside its participants it needs no network for their
 * tickets, votes and decisions. Each answer to a begin renews the hint, so it follows a takeover.
 */

import type { Begun } from "../../../runtime/api/index.ts";
import type { Time } from "../time.ts";

/** A lost machine refuses nothing. After this silence the other coordinators get their turns again. */
const SILENT_MS = 500;

export class CoordinatorPreference {
  private readonly time: Pick<Time, "nowMs">;
  private isBesideParticipants = false;
  /** When the first begin since the last answer was sent; null: none was. */
  private askedMs: number | null = null;

  constructor(time: Pick<Time, "nowMs">) {
    this.time = time;
  }

  get isPreferred(): boolean {
    return this.isBesideParticipants && (this.askedMs === null || this.time.nowMs() - this.askedMs < SILENT_MS);
  }

  /** A refusal ends the preference, so that its retry can reach another coordinator. */
  async learnFrom(answer: Promise<Begun>): Promise<Begun> {
    this.askedMs ??= this.time.nowMs();
    let begun: Begun | undefined;
    try {
      begun = await answer;
      return begun;
    } finally {
      this.isBesideParticipants = begun?.isBesideParticipants === true;
      this.askedMs = null;
    }
  }
}
