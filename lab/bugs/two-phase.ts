/** Planted bugs in two-phase commit, including those that the papers warn of (protocols §A.11). */

import type {
  CoordinatorRecord,
  Input,
  Machine,
  Message,
  NoStateReason,
  ParticipantRecord,
  Step,
  TransactionId,
} from "../../protocols/index.ts";
import { participantBy, presumedCommit, presumedNothing } from "../../protocols/two-phase/index.ts";
import type { State as CoordinatorState } from "../../protocols/two-phase/coordinator-state.ts";
import type { State as ParticipantState } from "../../protocols/two-phase/participant-state.ts";
import type { Entry } from "../../runtime/engine/index.ts";
import type { Bug } from "./bug.ts";
import { onSteps, unforced } from "./machines.ts";

type CoordinatorMachine = Machine<unknown, CoordinatorRecord>;
type ParticipantMachine = Machine<unknown, ParticipantRecord>;

const oneShotUnderPresumedCommit: ParticipantMachine = participantBy({ ...presumedCommit, oneShot: true });

export const twoPhaseBugs: readonly Bug[] = [
  {
    name: "m2-early-acknowledgement",
    what: "a participant acknowledges before its commit is forced",
    protocol: "2pc",
    ports: { lies: closedHere },
    writeAhead: true,
    seenBy: ["agreement", "whole work"],
  },
  {
    name: "m3-early-commit",
    what: "the coordinator sends COMMIT before its record is durable",
    protocol: "2pc",
    ports: { lies: (entries) => holds(entries, "commit") },
    writeAhead: true,
    seenBy: ["agreement"],
  },
  {
    name: "m4-early-vote",
    what: "a participant votes YES before its prepare is durable",
    protocol: "2pc",
    ports: { lies: (entries) => holds(entries, "prepare") },
    writeAhead: true,
    seenBy: ["agreement", "whole work"],
  },
  {
    name: "m10-commit-again",
    what: "a commit request is accepted again for a forgotten id",
    protocol: "2pc",
    machines: { coordinator: acceptingAgain },
    seenBy: ["agreement", "client truth"],
  },
  {
    name: "one-phase-unforced",
    what: "the one-phase record is not forced",
    protocol: "2pc",
    machines: { coordinator: (machine) => unforced(machine, "one-phase") },
    writeAhead: true,
    seenBy: ["agreement", "client truth"],
  },
  {
    name: "no-tombstone",
    what: "a tombstone is forgotten when ABORT finds nothing",
    protocol: "2pc",
    machines: {
      participant: answering("decision", ({ state }) => ({ state, ignored: "late-decision" })),
    },
    seenBy: ["refinement"],
  },
  {
    name: "no-fence",
    what: "the fence of RESOLVE_1P is not written",
    protocol: "2pc",
    machines: {
      participant: answering("resolve-one-phase", ({ sends = [] }) => ({ state: null, sends })),
    },
    seenBy: ["agreement"],
  },
  {
    name: "careless-watermark",
    what: "a watermark forgets ids that are open",
    protocol: "2pc",
    ports: { except: (): TransactionId[] => [] },
    seenBy: ["commit validity"],
  },
  {
    name: "reader-told",
    what: "a read-only voter is told COMMIT",
    protocol: "2pc",
    machines: {
      coordinator: (machine) =>
        onSteps(machine, (step) => {
          if (step.records?.some(({ record }) => record.kind === "commit") !== true) return step;
          const voters = (step.state as CoordinatorState).votes.map(({ from }) => from);
          const body: Message = { kind: "decision", decision: "commit" };
          return { ...step, sends: voters.map((to) => ({ to, body })) };
        }),
    },
    seenBy: ["no alarm"],
  },
  {
    name: "no-tokens",
    what: "tokens are not checked: work goes on after a restart",
    protocol: "2pc",
    machines: { participant: withoutTokens },
    seenBy: ["whole work"],
  },
  {
    name: "lost-locks",
    what: "a prepared branch does not take its locks again after a restart",
    protocol: "2pc",
    machines: {
      participant: (machine) => ({
        ...machine,
        restore: (env, id, records) => ({ ...machine.restore(env, id, records), effects: [] }),
      }),
    },
    seenBy: ["lock discipline"],
  },
  {
    name: "no-read-locks",
    what: "who reads takes no lock",
    protocol: "2pc",
    ports: { unlockedReads: true },
    seenBy: ["serializability"],
  },
  {
    name: "stale-reads",
    what: "who reads is told what was there before it waited for its lock",
    protocol: "2pc",
    ports: { staleReads: true },
    workload: "money",
    seenBy: ["money"],
  },
  {
    name: "wrong-presumption",
    what: "silence is taken for a commit",
    protocol: "2pc",
    machines: {
      coordinator: answering("inquire", (step) => ({
        ...step,
        sends: (step.sends ?? []).map(({ to }) => ({ to, body: { kind: "decision", decision: "commit" } })),
      })),
    },
    seenBy: ["agreement"],
  },
  {
    name: "gives-up",
    what: "a decision is sent again once, and then given up",
    protocol: "2pc",
    machines: {
      coordinator: (machine) =>
        onSteps(machine, (step) =>
          step.sends !== undefined && (step.state as CoordinatorState | null)?.attempt === 1
            ? { ...step, timers: [] }
            : step,
        ),
    },
    seenBy: ["termination"],
  },
  {
    name: "impatient-participant",
    what: "a participant in doubt aborts on its own when it has waited",
    protocol: "2pc",
    machines: {
      participant: (machine) => ({
        ...machine,
        step: (env, state, input) =>
          input.kind === "timeout" && input.timer === "decision" && (state as ParticipantState).phase === "prepared"
            ? machine.step(env, state, {
                kind: "message",
                from: (state as ParticipantState).coordinator,
                body: { kind: "decision", decision: "abort" },
                expired: false,
              })
            : machine.step(env, state, input),
      }),
    },
    seenBy: ["agreement"],
  },
  {
    name: "boots-alike",
    what: "the random number of a start is always the same: a copy of a journal looks like the journal",
    protocol: "2pc",
    ports: { boots: "alike" },
    faults: "power-cut",
    seenBy: ["agreement"],
  },
  {
    name: "m1-collecting-unforced",
    what: "presumed commit does not force `collecting`",
    protocol: "2pc-presumed-commit",
    machines: { coordinator: (machine) => unforced(machine, "collecting") },
    seenBy: ["agreement"],
  },
  {
    name: "m5-commit-unforced",
    what: "presumed commit does not force its commit",
    protocol: "2pc-presumed-commit",
    machines: {
      coordinator: (machine) =>
        onSteps(machine, (step) =>
          step.closed?.outcome.outcome === "committed" ? { ...step, closed: { ...step.closed, force: false } } : step,
        ),
    },
    writeAhead: true,
    seenBy: ["agreement", "client truth"],
  },
  {
    name: "m6-prepares-unasked",
    what: "a branch under presumed commit prepares unasked",
    protocol: "2pc-presumed-commit",
    machines: { participant: preparingUnasked },
    seenBy: ["agreement"],
  },
  {
    name: "m8-recordless-acknowledgement",
    what: "a branch under presumed commit acknowledges an abort without a record, and prepares afresh",
    protocol: "2pc-presumed-commit",
    machines: {
      as: { oneShot: true },
      coordinator: forgetful,
      participant: () =>
        answering<ParticipantRecord>("decision", ({ state, sends = [] }) => ({ state, sends }))(
          oneShotUnderPresumedCommit,
        ),
    },
    seenBy: ["agreement"],
  },
  {
    name: "m9-late-prepare",
    what: "a late PREPARE under presumed commit is taken for a first one",
    protocol: "2pc-presumed-commit",
    machines: {
      as: { oneShot: true },
      coordinator: forgetful,
      participant: () =>
        mistaking(oneShotUnderPresumedCommit, (absence, input) =>
          isMessage(input, "prepare") ? { kind: "fresh" } : absence,
        ),
    },
    seenBy: ["agreement"],
  },
  ...(["2pc-presumed-nothing", "2pc-presumed-commit"] as const).map((protocol): Bug => ({
    name: `m10-commit-again-${protocol.slice("2pc-".length)}`,
    what: "a commit request is accepted again for a forgotten id",
    protocol,
    machines: {
      as: { oneShot: true },
      coordinator: acceptingAgain,
      participant: () =>
        participantBy({ ...(protocol === "2pc-presumed-commit" ? presumedCommit : presumedNothing), oneShot: true }),
    },
    seenBy: ["agreement", "client truth"],
  })),
  {
    name: "late-yes-presumed",
    what: "a late YES under presumed commit is answered by the presumption",
    protocol: "2pc-presumed-commit",
    machines: {
      coordinator: (machine) => ({
        ...machine,
        stepWithoutState: (env, id, absence, input) =>
          machine.stepWithoutState(
            env,
            id,
            absence,
            input.kind === "message" && input.body.kind === "vote" && input.body.vote === "yes"
              ? { ...input, body: { kind: "inquire" } }
              : input,
          ),
      }),
      participant: preparingUnasked,
    },
    seenBy: ["agreement"],
  },
  {
    name: "ignorant-peer",
    what: "a peer that is asked and knows nothing says ABORT, whatever it has forgotten",
    protocol: "2pc",
    machines: {
      participant: (machine) =>
        mistaking(machine, (absence, input) =>
          isMessage(input, "decision-request") && absence.kind !== "fresh"
            ? { kind: "fresh", sinceStart: true }
            : absence,
        ),
    },
    seenBy: ["agreement"],
  },
];

/** A coordinator as in many textbooks, which keeps nothing about an abort. */
function forgetful(machine: CoordinatorMachine): CoordinatorMachine {
  return mistaking(machine, (absence, input) =>
    isMessage(input, "inquire") && absence.kind === "closed" && absence.closed.outcome === "aborted"
      ? { kind: "lost" }
      : absence,
  );
}

function acceptingAgain(machine: CoordinatorMachine): CoordinatorMachine {
  return mistaking(machine, (absence, input) => (input.kind === "start" ? { kind: "fresh" } : absence));
}

/** A machine that takes another reason for having no state. */
function mistaking<R>(
  machine: Machine<unknown, R>,
  taken: (absence: NoStateReason, input: Input) => NoStateReason,
): Machine<unknown, R> {
  return {
    ...machine,
    stepWithoutState: (env, id, absence, input) => machine.stepWithoutState(env, id, taken(absence, input), input),
  };
}

/** Changes how a machine without a state answers one kind of message. */
function answering<R>(kind: Message["kind"], change: (step: Step<unknown, R>) => Step<unknown, R>) {
  return (machine: Machine<unknown, R>): Machine<unknown, R> => ({
    ...machine,
    stepWithoutState: (env, id, absence, input) => {
      const step = machine.stepWithoutState(env, id, absence, input);
      return isMessage(input, kind) ? change(step) : step;
    },
  });
}

/** Each branch prepares as soon as its first item of work is done. */
function preparingUnasked(machine: ParticipantMachine): ParticipantMachine {
  return {
    ...machine,
    step: (env, state, input) => {
      const step = machine.step(env, state, input);
      const isDone = input.kind === "resource" && input.result.kind === "worked" && input.result.ok;
      if (!isDone || step.state === null || step.ignored !== undefined) return step;
      return {
        ...step,
        state: { ...(step.state as ParticipantState), phase: "preparing" },
        timers: [{ cancel: "idle" }],
        effects: [{ kind: "resource", request: { act: "prepare", work: null } }],
      };
    },
  };
}

function closedHere(entries: readonly Entry[]): boolean {
  return entries.some(
    (entry) => entry.kind === "closed" && entry.outcome.outcome === "committed" && entry.outcome.until === "closed",
  );
}

function holds(entries: readonly Entry[], kind: string): boolean {
  return entries.some((entry) => entry.kind === "record" && entry.record.kind === kind);
}

function isMessage(input: Input, kind: Message["kind"]): boolean {
  return input.kind === "message" && input.body.kind === kind;
}

/** Every incarnation gives out the same token, and continues a branch wherever the coordinator believes it to be. */
function withoutTokens(machine: ParticipantMachine): ParticipantMachine {
  return {
    ...machine,
    init: (env, id) => machine.init({ ...env, incarnation: 1 }, id),
    step: (env, state, input) => machine.step({ ...env, incarnation: 1 }, state, input),
    stepWithoutState: (env, id, absence, input) => {
      const first = { ...env, incarnation: 1 };
      if (input.kind !== "message" || input.body.kind !== "work" || absence.kind !== "fresh")
        return machine.stepWithoutState(first, id, absence, input);
      const { item } = input.body;
      const begun = machine.stepWithoutState(first, id, absence, {
        ...input,
        body: { ...input.body, token: null, item: 1 },
      });
      return {
        ...begun,
        state: { ...(begun.state as ParticipantState), items: item - 1, pendingItem: item },
        effects: [{ kind: "resource", request: { act: "work", item, work: input.body.work } }],
      };
    },
  };
}
