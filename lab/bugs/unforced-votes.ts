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
    machines: {
      participant: (machine) => ({
        ...machine,
        stepWithoutState: (env, id, absence, input) =>
          machine.stepWithoutState(input.kind === "scanned" ? env : { ...env, scan: undefined }, id, absence, input),
      }),
    },
    seenBy: ["no alarm", "agreement"],
    explored: { external: true, votes: ["yes"] },
  },
  {
    ...ofVotes,
    name: "refused-prepare-runs-later",
    what: "a participant refuses a PREPARE while its database is away, and runs a copy when the database is back",
    machines: {
      participant: (machine) => ({
        ...machine,
        step: (env, state, input) =>
          machine.step(env, input.kind === "scanned" ? { ...(state as object), refusal: null } : state, input),
      }),
    },
    seenBy: ["refinement"],
    foundBy: "explorer",
    explored: { external: true, votes: ["yes"] },
  },
];
