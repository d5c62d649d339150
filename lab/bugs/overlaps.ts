/** Planted bugs of a record that is forced during the look: each breaks one rule of protocols §A.23. */

import type { Machine, ParticipantRecord, Step } from "../../protocols/index.ts";
import type { Bug } from "./bug.ts";

type Participant = Machine<unknown, ParticipantRecord>;
type ParticipantStep = Step<unknown, ParticipantRecord>;

/** Changes the step that forces the record ahead. */
function recordingAhead(change: (step: ParticipantStep) => ParticipantStep): (machine: Participant) => Participant {
  return (machine) => ({
    ...machine,
    step: (env, state, input) => {
      const step = machine.step(env, state, input);
      return input.kind === "resource" && "awaitsLook" in input.result ? change(step) : step;
    },
  });
}

const ofLooks = {
  protocol: "2pc",
  workload: "tickets",
  explored: { external: true, enlisted: true, votes: ["yes", "no"] },
} as const;

export const overlapBugs: readonly Bug[] = [
  {
    ...ofLooks,
    name: "yes-without-look",
    what: "a branch whose record is forced votes yes, whatever the look has found",
    machines: {
      participant: (machine) => ({
        ...machine,
        step: (env, state, input) => {
          const isLook = input.kind === "resource" && input.result.kind === "looked";
          return machine.step(env, state, isLook ? { ...input, result: { kind: "looked", failure: null } } : input);
        },
      }),
    },
    seenBy: ["whole work"],
  },
  {
    ...ofLooks,
    name: "yes-before-record",
    what: "the record of a branch with parts is not forced",
    machines: {
      participant: recordingAhead((step) => ({
        ...step,
        records: step.records?.map(({ record }) => ({ record, force: false })),
      })),
    },
    seenBy: ["commit validity"],
    foundBy: "explorer",
  },
  {
    ...ofLooks,
    name: "ordinary-record-ahead",
    what: "the record that is forced before the look is an ordinary one, so the branch votes yes after a restart",
    machines: {
      participant: recordingAhead((step) => ({
        ...step,
        records: step.records?.filter(({ record }) => record.kind === "prepare"),
      })),
    },
    seenBy: ["commit validity"],
    foundBy: "explorer",
  },
];
