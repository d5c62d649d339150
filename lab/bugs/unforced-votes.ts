/** Planted bugs of votes that are durable in the database alone: each breaks one rule of protocols §A.20. */

import type { Bug } from "./bug.ts";

/** This workload runs over external databases, and most of its transactions just before a fault. */
const ofVotes = { protocol: "2pc", workload: "convoys" } as const;

export const unforcedVoteBugs: readonly Bug[] = [
  {
    ...ofVotes,
    name: "listed-branch-rolled-back",
    what: "after a crash a participant takes no branch from its database, and rolls back those that its journal lacks",
    ports: {
      changeVotes: (votes) => {
        const found = votes.found.bind(votes);
        votes.found = () => found([]);
      },
    },
    seenBy: ["whole work"],
  },
  {
    ...ofVotes,
    name: "acts-before-reading",
    what: "after a crash a participant answers for an id before it has read its database",
    ports: { changeVotes: (votes) => void (votes.screen = (_from, envelopes) => envelopes) },
    seenBy: ["no alarm", "agreement"],
  },
];
