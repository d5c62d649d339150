/** Paxos Commit and its faster variant (Gray, Lamport 2006; protocols §C). */

import { recovers } from "../explanations.ts";
import type { Protocol } from "../protocol.ts";
import { acceptor, fastAcceptor } from "./acceptor.ts";
import { coordinator, fastCoordinator } from "./coordinator.ts";
import { costs, fastCosts } from "./costs.ts";
import { participant } from "./participant.ts";

export const paxosCommit: Protocol = {
  coordinator,
  participant,
  acceptor,
  oneShot: true,
  readOnlyVotes: false,
  unsolicitedVotes: true,
  lastResource: false,
  needsSharedLog: false,
  acknowledgesCommits: true,
  electsParticipants: false,
  learnsFromAcceptors: false,
  turningPoints: ["decision"],
  unsafe: null,
  family: "Paxos Commit",
  costs,
  explanations: {
    none: "Its price is extra servers, the acceptors: a majority of them must store the votes before any commit.",
    "coordinator-loss": recovers("The acceptors keep the votes, so another coordinator can read them and decide"),
    partition: {
      blockedAtStruck:
        "Only the side with the acceptors can decide, after a timeout. The coordinator that is cut off can't even abort once it has asked for votes, since the acceptors may have them all.",
      blocked:
        "Only the side with the acceptors can decide, but that takes time, and did not unlock its rows clearly sooner.",
    },
    "machine-loss":
      "With a majority of acceptors another coordinator can decide, but can't unlock the rows of the lost database.",
    "acceptor-loss":
      "A decision needs a majority of the acceptors, so it takes three of them to tolerate the loss of one.",
    "acceptor-majority-loss": { blocked: "Nobody may decide without a majority of the acceptors." },
    "slow-disk":
      "The acceptors' writes decide a commit, but the coordinator's other writes can still delay its messages.",
  },
  legend:
    "Under Paxos Commit, the message 2a asks an acceptor to store a vote, and 2b confirms that. A coordinator takes over by 1a. With 1b an acceptor names the votes that it has, and promises to ignore earlier coordinators.",
};

export const fastPaxosCommit: Protocol = {
  ...paxosCommit,
  coordinator: fastCoordinator,
  acceptor: fastAcceptor,
  learnsFromAcceptors: true,
  variant: "faster variant",
  costs: fastCosts,
};
