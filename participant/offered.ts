/** What a process that embeds a participant gets of its core. A member that is not named here is no API. */

import type { Participant } from "./participant.ts";

/** The calls between the parts of a server are named too, since released types have them. */
type Wiring =
  | "engine"
  | "votes"
  | "open"
  | "admit"
  | "onUp"
  | "onDown"
  | "onEnvelopes"
  | "onWatermark"
  | "onRetirement"
  | "onBranchesRequest";

export type OfferedParticipant = Pick<Participant, "branches" | "prepared" | "drain" | "close" | Wiring>;
