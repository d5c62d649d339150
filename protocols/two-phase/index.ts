/** Two-phase commit, with one of three presumptions. */

import type { Protocol } from "../protocol.ts";
import { coordinatorBy } from "./coordinator.ts";
import { costsBy } from "./costs.ts";
import { participantBy } from "./participant.ts";
import type { Presumption } from "./presumption.ts";

export { participantBy };
export { presumedAbort, presumedCommit, presumedNothing } from "./presumption.ts";

export function twoPhaseBy(presumption: Presumption): Protocol {
  return {
    coordinator: coordinatorBy(presumption),
    participant: participantBy(presumption),
    acceptor: null,
    oneShot: presumption.oneShot,
    readOnlyVotes: true,
    unsolicitedVotes: presumption.unsolicited,
    lastResource: !presumption.needsSharedLog,
    needsSharedLog: presumption.needsSharedLog,
    acknowledgesCommits: presumption.acknowledged.commit,
    electsParticipants: false,
    learnsFromAcceptors: false,
    turningPoints: ["decision"],
    unsafe: null,
    family: "two-phase commit",
    costs: costsBy(presumption),
    explanations: {
      none: "The coordinator collects the votes, and stores the decision on its own disk only.",
      "coordinator-loss": {
        blocked: "Only the coordinator may decide, so a participant that has voted yes waits until it is back.",
      },
      "coordinator-crash":
        "Only the coordinator may decide, and after its restart it finds its decisions in its journal.",
      partition: {
        blockedAtOthers:
          "Only the coordinator may decide, and it aborts once it gives up on a missing vote. The struck participant is on its side of the cut and hears that, while the others wait until the cut heals.",
        blocked:
          "Only the coordinator may decide. While it waits for votes from beyond the cut, the struck participant on its own side waits too.",
      },
      "machine-loss": "Only the lost coordinator may decide, and no protocol can unlock the rows of the lost database.",
    },
  };
}
