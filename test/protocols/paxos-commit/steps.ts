/** What the tests of Paxos Commit's machines share: the members, their messages, and a node that steps through events. */

import { expect } from "vitest";
import {
  BALLOT_ZERO,
  protocols,
  type Ballot,
  type BallotValue,
  type Descriptor,
  type Env,
  type Input,
  type LogRecord,
  type Machine,
  type Membership,
  type Message,
  type NoStateReason,
  type Proposal,
  type Step,
  type Timer,
  type TimerStep,
  type VoteDetail,
} from "../../../protocols/index.ts";
import { envOf } from "../../../lab/simulate/setting.ts";
import { at, descriptor, fresh, id, line, message, none, resource, work, type Event } from "../two-phase/lines.ts";

export const group = { version: 1, acceptors: ["A1", "A2", "A3"] };
export const membership: Membership = { coordinator: "C", participants: ["P", "Q"], group };
export const otherMembers: Membership = { ...membership, participants: ["P", "R"] };
export const lost: NoStateReason = { kind: "lost" };
export const foreign: NoStateReason = { kind: "foreign" };
export const forgotten: NoStateReason = { kind: "forgotten" };
export const times = { voteMs: 100, acknowledgementMs: 10, decisionMs: 40, retryCapMs: 1_000, idleMs: 5_000 };

/** The node crashes, and is restored from the records that it has written. */
export const restart = "restart";
export type Events = readonly (Event | typeof restart)[];
export type Row = readonly [rule: string, events: Events, does: string];

function nodeOf(protocol: "paxos-commit" | "paxos-commit-fast", role: string, self: string) {
  const machine = (protocols[protocol] as unknown as Record<string, Machine<unknown, LogRecord>>)[role];
  if (machine === undefined) throw new Error(`${protocol} has no ${role}`);

  /** The last step. Links follow the suspicions, and an ignored input must leave the state as it was. */
  const step = (events: Events, known: Partial<Env> = {}): Step<unknown, LogRecord> => {
    const unlinked = new Set<string>();
    const isLinked = (node: string): boolean => !unlinked.has(node);
    const env = envOf(self, { times, group: () => group, coordinators: () => ["C2", "C", "C3"], isLinked, ...known });
    const records: LogRecord[] = [];
    let last: Step<unknown, LogRecord> = { state: null };
    for (const event of events) {
      const { state } = last;
      if (event === restart) last = machine.restore(env, id, records);
      else if ("absence" in event) last = machine.stepWithoutState(env, id, event.absence, event.input);
      else {
        if (event.kind === "suspicion") unlinked[event.suspected ? "add" : "delete"](event.node);
        last = machine.step(env, state, event);
      }
      if (last.ignored !== undefined) expect(last).toEqual({ state, ignored: last.ignored });
      records.push(...(last.records ?? []).map(({ record }) => record));
    }
    return last;
  };
  return {
    step,
    does: (events: Events, known?: Partial<Env>) => line(machine, step(events, known)),
    view: (events: Events, known?: Partial<Env>) => machine.view(step(events, known).state),
    bodies: (events: Events, known?: Partial<Env>) => (step(events, known).sends ?? []).map(({ body }) => body),
    answers: (events: Events, known?: Partial<Env>) =>
      (step(events, known).effects ?? []).flatMap((effect) => (effect.kind === "reply" ? [effect.answer] : [])),
  };
}

export const acceptor = nodeOf("paxos-commit", "acceptor", "A1");
export const fastAcceptor = nodeOf("paxos-commit-fast", "acceptor", "A1");
export const branch = nodeOf("paxos-commit", "participant", "P");
export const leader = nodeOf("paxos-commit", "coordinator", "C");
export const fastLeader = nodeOf("paxos-commit-fast", "coordinator", "C");
/** A coordinator that did not give out the id. */
export const otherLeader = nodeOf("paxos-commit", "coordinator", "C2");

export const by = (node: string, counter = 1): Ballot => ({ counter, node, incarnation: 1 });
export const down = (node: string): Input => ({ kind: "suspicion", node, suspected: true });
export const up = (node: string): Input => ({ kind: "suspicion", node, suspected: false });
export const ask: Input = { kind: "ask", reply: 3 };
export const watermark: Input = { kind: "closed" };
export const pending = (from: string): Input => message(from, { kind: "pending" });
export const nack = (from: string, ballot: Ballot): Input => message(from, { kind: "nack", ballot });
export const over = (from: string, decision: "commit" | "abort" | null = null): Input =>
  message(from, { kind: "forgotten", decision });

/** A timer whose wait is drawn from half to one and a half times `waitMs`. */
export const around = (set: Timer, waitMs: number): TimerStep => ({ set, minMs: waitMs / 2, maxMs: waitMs * 1.5 });

export const rows = new Uint8Array([7, 8]);
export const rowsOf = (participant: string, result: Uint8Array = rows): VoteDetail => ({
  participant,
  result,
  reason: null,
  detail: "",
});
export const refusalOf = (participant: string): VoteDetail => ({
  participant,
  result: none,
  reason: "CONFLICT",
  detail: "row 1 is locked",
});

type Values = Readonly<Record<string, BallotValue>>;
export const valuesOf = (values: Values): Proposal[] =>
  Object.entries(values).map(([participant, value]) => ({ participant, value }));
export const bothPrepared: Values = { P: "prepared", Q: "prepared" };

type Fields<Kind> = Partial<Extract<Message, { kind: Kind }>>;

export const phase2a = (from: string, values: Values, fields: Fields<"phase-2a"> = {}): Input =>
  message(from, {
    kind: "phase-2a",
    ballot: BALLOT_ZERO,
    membership,
    proposals: valuesOf(values),
    words: [],
    begins: false,
    ...fields,
  });
export const accepted = (from: string, values = bothPrepared, fields: Fields<"phase-2b"> = {}): Input =>
  message(from, {
    kind: "phase-2b",
    ballot: BALLOT_ZERO,
    membership,
    accepted: valuesOf(values),
    words: [],
    ...fields,
  });
export const promise = (from: string, fields: Fields<"phase-1b"> = {}): Input =>
  message(from, { kind: "phase-1b", ballot: by("C"), membership, casts: [], star: null, words: [], ...fields });
export const request = (from: string, of: Membership | null = membership): Input =>
  message(from, { kind: "outcome-request", membership: of });

// What a leader meets.
export const start = (plan: Partial<Descriptor> = {}, reply: number | null = 1): Extract<Input, { kind: "start" }> => ({
  kind: "start",
  descriptor: { ...descriptor(["P", "Q"], "paxos-commit"), group, ...plan },
  reply,
  cancelled: null,
});
export const voting: Events = [at(fresh, start())];
export const beginning: Events = [at(fresh, start({ initiator: "P" }))];
export const promising: Events = [...voting, { kind: "timeout", timer: "vote" }];
export const proposing: Events = [...promising, promise("A1"), promise("A2")];
export const committing: Events = [...voting, accepted("A1"), accepted("A2")];
export const aborting: Events = [
  ...voting,
  ...["A1", "A2"].map((from) => accepted(from, { Q: "aborted" }, { words: [refusalOf("Q")] })),
];
/** The line of a step that begins a ballot. */
export const newBallot = "phase-1a→A1, phase-1a→A2, phase-1a→A3, timer ballot ⇒ preparing";

// What a branch meets.
export const prepare = (fields: Fields<"paxos-prepare"> = {}): Input =>
  message("C", { kind: "paxos-prepare", membership, token: null, workCount: 0, work, ...fields });
export const lastWork = (fields: Fields<"paxos-last-work"> = {}): Input =>
  message("C", { kind: "paxos-last-work", membership, token: null, workCount: 0, work, ...fields });
export const redo = new Uint8Array([5]);
export const canWithRows = resource({ kind: "prepared", vote: "yes", redo, result: rows });
export const preparing: Events = [at(fresh, prepare())];
export const prepared: Events = [...preparing, canWithRows];
