/** Three-phase commit with a coordinator, with two termination protocols: E3PC, which is safe, and the plain one. */

import { recovers } from "../explanations.ts";
import type { Protocol } from "../protocol.ts";
import { coordinatorOf } from "./coordinator.ts";
import { costs } from "./costs.ts";
import { participantOf } from "./participant.ts";
import { plain } from "./plain.ts";
import { quorum } from "./quorum.ts";

export const threePhase: Protocol = {
  coordinator: coordinatorOf(quorum),
  participant: participantOf(quorum),
  acceptor: null,
  oneShot: false,
  readOnlyVotes: false,
  unsolicitedVotes: true,
  lastResource: false,
  needsSharedLog: false,
  acknowledgesCommits: true,
  electsParticipants: true,
  learnsFromAcceptors: false,
  turningPoints: ["precommit", "decision"],
  unsafe: null,
  family: "three-phase commit",
  costs,
  explanations: {
    none: "Its price is an extra round, which tells the participants that all have voted yes.",
    "coordinator-loss": recovers(
      "After a timeout the participants can decide: alone before their vote, and by an election after it",
    ),
    partition: {
      blocked:
        "A coordinator that lacks votes can abort by itself. Otherwise only a majority of a transaction's servers can decide, and the rest wait.",
    },
    "machine-loss":
      "The others can decide only if they are a majority, and can't unlock the rows of the lost database.",
    "slow-link": "Rows stay locked while the votes, the extra round and the decision travel.",
  },
};

const MAY_DISAGREE = "Participants decide after a timeout, even without a majority, so they may disagree.";

export const plainThreePhase: Protocol = {
  ...threePhase,
  coordinator: coordinatorOf(plain),
  participant: participantOf(plain),
  turningPoints: ["precommit"],
  unsafe: "atomicity breaks when a slow node is taken for a dead one",
  variant: "as first published",
  explanations: { ...threePhase.explanations, partition: MAY_DISAGREE, "machine-loss": MAY_DISAGREE },
};
