/** Interactive transactions in virtual time, with scripted participants and with stubs for the rest of a coordinator. */

import { setImmediate } from "node:timers/promises";
import { vi } from "vitest";
import type { AppliedAnswers } from "../../../../coordinator/transactions/applied-answers.ts";
import type { BeginCall, Sender, WorkCall } from "../../../../coordinator/transactions/calls.ts";
import type { OnOutcome } from "../../../../coordinator/transactions/enlistment.ts";
import { InteractiveCalls } from "../../../../coordinator/transactions/interactive-calls.ts";
import { InteractiveTransactions } from "../../../../coordinator/transactions/interactive.ts";
import type { KeyedSubmits } from "../../../../coordinator/transactions/keyed.ts";
import type { RunnerOptions, TransactionRunner } from "../../../../coordinator/transactions/runner.ts";
import { Sessions, type ExecutedWork, type Session } from "../../../../coordinator/transactions/sessions.ts";
import { Timeline } from "../../../../lab/simulate/world/timeline.ts";
import { unlinked, type AbortReason, type Answer, type Cause } from "../../../../protocols/index.ts";
import type { Envelope } from "../../../../runtime/engine/index.ts";
import { NemconError, type Reason } from "../../../../runtime/errors/index.ts";
import {
  packResults,
  packWork,
  ticketAnswer,
  ticketOperation,
  ticketsIn,
  unpackWork,
  type BranchOperation,
  type BranchWork,
  type SqlOperation,
} from "../../../../runtime/values/index.ts";

export const WAITING = "still waiting";
export const KEY = { caller: "ann", key: "k" };
export const TOKEN = { incarnation: 1, number: 1 };
export const RESULT = packResults([{ rowsAffected: 3, columns: [], rows: [] }]);
export const COMMITTED = { outcome: "committed", results: new Map(), heuristic: false } as const satisfies Answer;
export const [VOTE_MS, IDLE_MS, RESEND_MS, START_TIME, UNDERWAY] = [5_000, 60_000, 500, 900, 7];

/** What a promise has come to once nothing is left to run. */
export const settled = <T>(promise: Promise<T>): Promise<T | typeof WAITING> =>
  Promise.race([promise, setImmediate<typeof WAITING>(WAITING)]);

export const sender = (identity: string, more: Partial<Sender> = {}): Sender => ({
  identity,
  askedBy: null,
  nodes: [],
  leftMs: 4_000,
  ...more,
});

export const sql = (statement: string, more: Partial<SqlOperation> = {}): SqlOperation => ({
  kind: "sql",
  statement,
  parameters: [],
  expectRows: null,
  ...more,
});

export const aborted = (reason: AbortReason): Answer => ({
  outcome: "aborted",
  reason,
  detail: "why",
  participant: null,
});

/** A stub's implementation that refuses the call. */
export const refusing = (reason: Reason) => (): never => {
  throw new NemconError(reason, "refused");
};

interface Sent extends BranchWork {
  readonly to: string;
  readonly envelope: Envelope;
}

/** null: the participant says nothing. */
type Reply = Uint8Array | { readonly reason: AbortReason; readonly usable: boolean; readonly detail?: string } | null;

/** The node of the service `a` is `a@1`. */
const nodeOf = (name: string): string => (name === "" || name.includes("@") ? name : `${name}@1`);
const serviceOf = (node: string): string => node.replace("@1", "");
const stub = () => vi.fn<(...all: unknown[]) => unknown>();

export class Stage {
  readonly timeline = new Timeline();
  readonly sent: Sent[] = [];
  readonly abandoned: Cause[] = [];
  readonly down = new Set<string>();
  /** The outcome of every commit; null: it does not come. */
  outcome: Answer | null = COMMITTED;
  joinsInSql = false;
  reply = ({ operations }: Sent): Reply =>
    operations[0]?.kind === "ticket" ? packResults([ticketAnswer(this.joinsInSql)]) : RESULT;

  readonly sessions: Sessions = new Sessions(
    {
      clock: { nowMs: () => this.timeline.nowMs, calendarMs: () => this.timeline.nowMs },
      scheduler: { soon: (run) => this.timeline.after(0, run), after: (ms, run) => this.timeline.after(ms, run) },
      send: (to, envelopes) => envelopes.forEach((envelope) => this.deliver(to, envelope)),
      isUp: (node) => !this.down.has(node),
      abandon: (session, cause) => this.runner.abandon(session, cause),
    },
    { idleMs: IDLE_MS, resendMs: RESEND_MS },
  );

  readonly runner = {
    underway: UNDERWAY,
    enlistments: new Set<string>(),
    convoys: { separate: stub() },
    checkServing: stub(),
    checkNeeds: stub(),
    answerRetry: stub(),
    named: (_id: string, onOutcome: OnOutcome) => onOutcome,
    timeOf: (ms: number) => ms || VOTE_MS,
    callerOf: (id: string) => this.sessions.get(id)?.caller ?? null,
    abandon: (session: Session, cause: Cause, onOutcome?: OnOutcome): void => {
      this.abandoned.push(cause);
      this.sessions.end(session, cause);
      onOutcome?.({ outcome: "aborted", ...cause }, session.id);
    },
    start: vi.fn<(request: unknown, onAnswer: (answer: Answer) => void) => void>((_, onAnswer) => {
      if (this.outcome !== null) onAnswer(this.outcome);
    }),
    startSession: vi.fn<(session: Session, ms: number, onOutcome: OnOutcome) => void>((session, _, onOutcome) => {
      this.sessions.end(session, { reason: "CANCELLED", detail: "", participant: null });
      if (this.outcome !== null) onOutcome(this.outcome, session.id);
    }),
  };

  readonly checks = {
    mine: stub(),
    here: stub(),
    branches: stub(),
    notRetired: stub(),
    confirmed: stub(),
    retry: stub(),
  };
  readonly admission = {
    checkSpare: stub(),
    checkBegin: stub(),
    checkRate: stub(),
    check: stub(),
    checkSize: stub(),
    begin: stub(),
    enter: stub().mockReturnValue("permit"),
    leave: stub(),
  };
  readonly queries = { changed: stub(), status: stub().mockResolvedValue({ state: "committed" }) };
  readonly recent = { begun: stub() };
  readonly spans = { begun: stub() };
  readonly checkInitiator = stub();
  readonly operate = stub();
  readonly keyed = {
    ask: vi.fn<KeyedSubmits["ask"]>(async () => ({ used: null, unused: [], missing: null })),
    recall: vi.fn<KeyedSubmits["recall"]>(async () => null),
  };
  readonly passAgain = vi.fn<AppliedAnswers["passAgain"]>((_id, answer, _when, _ms, onAnswer) => onAnswer(answer));
  readonly interactive: InteractiveTransactions;
  readonly calls: InteractiveCalls;

  constructor() {
    const { sessions, checks, admission, queries, recent, spans, keyed } = this;
    const services = { nodeOf, serviceOf, names: (nodes: readonly string[]) => nodes.map(serviceOf) };
    let count = 0;
    const options = {
      sessions,
      checks,
      admission,
      queries,
      recent,
      spans,
      times: { voteMs: VOTE_MS, idleMs: IDLE_MS },
      engine: { services, startClock: { next: () => START_TIME }, operate: this.operate },
      ids: { next: () => `c.0001.${String((count += 1)).padStart(8, "0")}` },
      protocolSelector: {
        named: (name: string) => name,
        checkInitiator: this.checkInitiator,
        groupNameFor: () => "",
        forLookup: () => "2pc",
      },
      downNodes: { isDown: (node: string) => this.down.has(node), causeOf: unlinked },
    } as unknown as RunnerOptions;
    const runner = this.runner as unknown as TransactionRunner;
    this.interactive = new InteractiveTransactions(options, runner);
    this.calls = new InteractiveCalls({
      ...options,
      interactive: this.interactive,
      runner,
      services,
      keyed,
      applied: { passAgain: this.passAgain },
      scheduler: this.timeline,
      linkedParticipants: () => ["a@1", "b@1"],
    });
  }

  /** Begins a transaction of ann. */
  begin(call: BeginCall = {}, protocol = "2pc"): Session {
    return this.sessions.get(this.interactive.begin(protocol, { caller: "ann", ...call }).id) as Session;
  }

  /** Sends one operation, by default to `a` and as ann. */
  work({ id }: Pick<Session, "id">, operation: BranchOperation, more: Partial<WorkCall> = {}, by = sender("ann")) {
    const call = { transaction: id, participant: "a", operations: [operation], timeoutMs: 0, last: false };
    return settled(this.calls.execute(by, { ...call, pack: packWork, ...more }));
  }

  commit({ id }: Pick<Session, "id">, { timeoutMs = 0, value = "" } = {}, by = sender("ann")) {
    return settled(this.calls.commit(by, { transaction: id, timeoutMs, value }));
  }

  async ticket(session: Session, participant = "a"): Promise<string> {
    const given = (await this.work(session, ticketOperation(), { participant })) as ExecutedWork & { kind: "done" };
    return ticketsIn(given.result).join();
  }

  /** A ticket with which this caller has joined. */
  async joined(session: Session, holder = "bob", participant = "a"): Promise<string> {
    const ticket = await this.ticket(session, participant);
    this.calls.parties.join(sender(holder), ticket);
    return ticket;
  }

  private deliver(to: string, envelope: Envelope): void {
    const { transaction, body } = envelope;
    if (body.kind !== "work") throw new Error(`${body.kind} was sent`);
    const sent = { to, envelope, ...unpackWork(body.work) };
    this.sent.push(sent);
    const reply = this.reply(sent);
    if (reply === null) return;
    const about = { token: TOKEN, item: body.item };
    queueMicrotask(() =>
      this.sessions.answer(
        to,
        transaction,
        reply instanceof Uint8Array
          ? { kind: "worked", ...about, result: reply }
          : { kind: "work-failed", ...about, detail: "why", ...reply },
      ),
    );
  }
}
