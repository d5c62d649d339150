/**
 * Convoys: submits over the same SQL servers that would wait anyway run as one transaction, with one PREPARE and one
 * COMMIT in each database. Participants see only the convoy, under an id of its own.
 *
 * - If it commits, the outcomes of its members are in the same journal row as its decision. So after a crash either all
 *   of them are committed, or the convoy and its members are presumed aborted.
 * - Where acceptors decide, they and the journal have the members before the convoy begins (notices.ts).
 * - If it aborts, for whatever reason, each member runs alone under its own id. No member is aborted for another's sake.
 * - Requests with idempotency keys have convoys of their own. Participants store each key with its member's id and results,
 *   and refuse the convoy if one is used or held.
 * - Until then the members' ids are reserved in the engine, which answers no question about them.
 */

import {
  assert,
  endedConvoyRemark,
  parseTransactionId,
  protocols,
  withRemark,
  type AbortReason,
  type Answer,
  type BranchPlan,
  type Cause,
  type NodeId,
  type OutcomeRow,
  type ProtocolName,
  type TransactionId,
} from "../../protocols/index.ts";
import type { Clock, Engine, Scheduler, WriteHooks } from "../../runtime/engine/index.ts";
import type { ResourceKinds } from "../cluster/resource-kinds.ts";
import type { ConvoyNotices } from "./notices.ts";
import { memberOutcome, membersByOutcomes } from "./outcomes.ts";
import { branchOf, MEMBERS, resultsOf, worksOf, type MemberWork } from "./work.ts";

export interface ConvoySubmit {
  readonly transaction: TransactionId;
  readonly protocol: ProtocolName;
  readonly caller: string;
  readonly branches: readonly BranchPlan[];
  readonly hasKey: boolean;
  readonly timeoutMs: number;
  /** Starts the transaction by itself. @param decided to be called at its decision */
  runAlone(leftMs: number, decided: () => void): void;
  /** The transaction has committed in a convoy, and that is durable; or this coordinator can't tell any more. */
  ended(answer: Answer, convoy: TransactionId): void;
}

export interface StartedConvoy {
  readonly transaction: TransactionId;
  readonly protocol: ProtocolName;
  readonly caller: string;
  readonly branches: readonly BranchPlan[];
  readonly timeoutMs: number;
  /** Why it aborts before any participant hears of it; null: it does not. */
  readonly cancelled: Cause | null;
  readonly hooks: WriteHooks;
  readonly decided: (answer: Answer) => void;
}

export interface ConvoysOptions {
  /** How many transactions over the same databases may be under way without convoys; 0: there are no convoys. */
  readonly after: number;
  readonly engine: Pick<
    Engine,
    "reserve" | "endReservation" | "keepOutcome" | "operate" | "outcomes" | "hook" | "isLive"
  >;
  readonly notices: ConvoyNotices;
  readonly resources: ResourceKinds;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly newId: (protocol: ProtocolName) => TransactionId;
  readonly start: (convoy: StartedConvoy) => void;
}

interface Member extends MemberWork {
  readonly submit: ConvoySubmit;
  readonly deadlineMs: number;
}

/** The submits of one caller over the same databases and under the same protocol, either with keys or without. */
interface Route {
  readonly name: string;
  readonly protocol: ProtocolName;
  /** The name of its acceptors; "": it has none. */
  readonly group: string;
  readonly caller: string;
  readonly participants: readonly NodeId[];
  /** Convoys and single transactions that are not decided, and how many submits those are. */
  started: number;
  underWay: number;
  waiting: Member[];
  timer: { cancel(): void } | null;
  /** The size of a full convoy. An abort halves it, and it grows slowly with commits. */
  size: number;
  /** After a small convoy has aborted: how many submits run alone before the next try, and how many did the last time. */
  skipped: number;
  lastSkipped: number;
}

/** On a busy route, submits wait while so many convoys are under way: one can run while the other commits. */
const AT_ONCE = 2;
/** The longest wait for others, in milliseconds: a slow transaction must not hold up those behind it. */
const WAIT_MS = 50;
/** A submit with a shorter timeout has no time for two tries. */
const SHORTEST_TIMEOUT_MS = 2_000;
/** After so many committed members a convoy may have one more. */
const GROWTH = 8;
const SKIPPED = { least: 16, most: 4_096 } as const;
/** Reasons for an abort that a smaller convoy would have had, too. Convoys must not stay small after an outage. */
const OUTAGES = new Set<AbortReason>(["RESOURCE_FAILED", "PARTICIPANT_UNREACHABLE", "BRANCH_LOST", "DISK_FULL"]);
const NOT_NOTED: Cause = {
  reason: "RESOURCE_FAILED",
  detail: "the acceptors did not note its members",
  participant: null,
};
/** Idle routes are forgotten when there are more. */
const ROUTES = 1_024;

export class Convoys {
  /** For metrics: convoys by outcome, and their members. */
  readonly counts = { committed: 0, aborted: 0, members: 0 };
  private readonly options: ConvoysOptions;
  private readonly routes = new Map<string, Route>();
  /** By member: its convoy, until that is decided. */
  private readonly convoyOf = new Map<TransactionId, Pick<StartedConvoy, "transaction" | "protocol">>();
  /** By convoy: its members, until it has ended. */
  private readonly membersOf = new Map<TransactionId, readonly TransactionId[]>();
  private isClosed = false;

  constructor(options: ConvoysOptions) {
    this.options = options;
  }

  /** Whether a submit over these participants may be given to `submit`. */
  serves(participants: readonly NodeId[]): boolean {
    const { after, resources } = this.options;
    return after > 0 && participants.length > 1 && participants.every((each) => resources.takesConvoys(each));
  }

  submit(submit: ConvoySubmit): void {
    const { engine, clock, scheduler } = this.options;
    const route = this.routeOf(submit);
    const mayWait = route.skipped === 0 && submit.timeoutMs >= SHORTEST_TIMEOUT_MS;
    const works = mayWait ? worksOf(submit) : null;
    if (works === null || !engine.reserve(submit.transaction)) {
      route.skipped = Math.max(0, route.skipped - 1);
      return this.runAlone(route, submit, submit.timeoutMs);
    }
    route.waiting.push({
      submit,
      transaction: submit.transaction,
      works,
      deadlineMs: clock.nowMs() + submit.timeoutMs,
    });
    if (route.waiting.length >= Math.floor(route.size)) this.depart(route);
    // Not at once: more submits may have come in the same message.
    else if (route.waiting.length === 1) scheduler.soon(() => this.departIfFree(route));
  }

  /** Makes a transaction run alone, so that it can be aborted. If its convoy is decided already, it is too late. */
  separate(member: TransactionId): void {
    const convoy = this.convoyOf.get(member);
    if (convoy !== undefined) this.options.engine.operate(convoy.transaction, convoy.protocol, "cancel", "", null);
    for (const route of this.routes.values()) {
      const at = route.waiting.findIndex(({ submit }) => submit.transaction === member);
      if (at >= 0) this.runEach(route, route.waiting.splice(at, 1));
    }
  }

  close(): void {
    this.isClosed = true;
    this.options.notices.close();
    for (const { timer } of this.routes.values()) timer?.cancel();
  }

  private routeOf({ transaction, protocol, caller, branches, hasKey }: ConvoySubmit): Route {
    const participants = branches.map(({ participant }) => participant).toSorted();
    const group = parseTransactionId(transaction)?.group ?? "";
    const name = `${participants.join()} ${protocol} ${group} ${hasKey} ${caller}`;
    let route = this.routes.get(name);
    if (route !== undefined) return route;
    if (this.routes.size >= ROUTES)
      for (const other of this.routes.values())
        if (other.underWay + other.waiting.length === 0) this.routes.delete(other.name);
    const size = MEMBERS.most;
    route = {
      name,
      protocol,
      group,
      caller,
      participants,
      started: 0,
      underWay: 0,
      waiting: [],
      timer: null,
      size,
      skipped: 0,
      lastSkipped: 0,
    };
    this.routes.set(name, route);
    return route;
  }

  private runAlone(route: Route, submit: ConvoySubmit, leftMs: number): void {
    route.underWay += 1;
    route.started += 1;
    submit.runAlone(Math.max(1, Math.floor(leftMs)), () => this.decided(route, 1));
  }

  /** @param members how many transactions were decided */
  private decided(route: Route, members: number): void {
    route.underWay -= members;
    route.started -= 1;
    this.departIfFree(route);
  }

  private departIfFree(route: Route): void {
    if (route.waiting.length === 0 || this.isClosed) return;
    if (route.started < AT_ONCE || !this.isBusy(route, route.waiting)) this.depart(route);
    else route.timer ??= this.options.scheduler.after(WAIT_MS, () => this.depart(route));
  }

  private isBusy({ underWay }: Route, waiting: readonly Member[]): boolean {
    return underWay + waiting.length > this.options.after;
  }

  private depart(route: Route): void {
    const { engine, notices, newId } = this.options;
    const { protocol, group, waiting: members } = route;
    route.timer?.cancel();
    [route.timer, route.waiting] = [null, []];
    if (members.length < MEMBERS.least || !this.isBusy(route, members)) return this.runEach(route, members);
    const acceptors = protocols[protocol].acceptor === null ? [] : notices.acceptorsOf(group);
    if (acceptors === null) return this.runEach(route, members);
    route.underWay += members.length;
    route.started += 1;
    const convoy = { transaction: newId(protocol), protocol };
    const ids = members.map(({ transaction }) => transaction);
    for (const { transaction, submit } of members) {
      // Participants check the rights of the convoy's caller alone.
      assert(submit.caller === route.caller, "the members of a convoy have one caller");
      assert(!this.convoyOf.has(transaction), "a transaction is a member of one convoy at most");
      this.convoyOf.set(transaction, convoy);
    }
    this.membersOf.set(convoy.transaction, ids);
    if (acceptors.length === 0) return this.start(convoy.transaction, route, members, null);
    engine.reserve(convoy.transaction);
    notices.send({ ...convoy, members: ids, acceptors }, (isNoted) =>
      this.start(convoy.transaction, route, members, isNoted ? null : NOT_NOTED),
    );
  }

  private start(convoy: TransactionId, route: Route, members: readonly Member[], cancelled: Cause | null): void {
    const { clock, notices, start } = this.options;
    const { protocol, caller, participants } = route;
    const leftMs = Math.min(...members.map(({ deadlineMs }) => deadlineMs)) - clock.nowMs();
    start({
      transaction: convoy,
      protocol,
      caller,
      branches: cancelled === null ? participants.map((participant) => branchOf(participant, caller, members)) : [],
      // The other half is for the members by themselves.
      timeoutMs: Math.max(1, Math.floor(leftMs / 2)),
      cancelled,
      hooks: this.hooksOf(convoy, route, members),
      decided: (answer) => {
        for (const { transaction } of members) this.convoyOf.delete(transaction);
        if (answer.outcome === "committed") this.committed(convoy, route, members, answer.results);
        else if (answer.outcome === "aborted") this.aborted(route, members, answer);
        else this.lost(convoy, members, answer);
        notices.decided(convoy, answer);
        this.decided(route, members.length);
      },
    });
  }

  private runEach(route: Route, members: readonly Member[]): void {
    const nowMs = this.options.clock.nowMs();
    for (const { submit, deadlineMs } of members) this.runAlone(route, submit, deadlineMs - nowMs);
  }

  private hooksOf(convoy: TransactionId, route: Route, members: readonly Member[]): WriteHooks {
    let isKept = false;
    return {
      committing: () => {
        if (!isKept) this.keepOutcomes(convoy, route, members);
        isKept = true;
      },
      closing: (outcome) => this.closing(convoy, outcome, outcome.outcome === "aborted"),
    };
  }

  /** To be called after the replay: the convoys of an earlier process may still commit, or be recovered from the acceptors. */
  restored(): void {
    const { engine } = this.options;
    for (const [convoy, members] of membersByOutcomes(engine))
      if (!engine.outcomes.convoys.has(convoy)) this.membersOf.set(convoy, members);
    for (const convoy of [...engine.outcomes.convoys.keys(), ...this.membersOf.keys()])
      engine.hook(convoy, { closing: (outcome) => this.closing(convoy, outcome, false) });
  }

  private closing(convoy: TransactionId, outcome: OutcomeRow, runsAgain: boolean): OutcomeRow {
    const { length } = this.relativesOf(convoy).members;
    // An operator who repairs data has to know the members. Otherwise they would only take space.
    const remark = outcome.outcome === "heuristic" ? this.describe(convoy) : endedConvoyRemark(length, runsAgain);
    this.membersOf.delete(convoy);
    return withRemark(outcome, remark);
  }

  /** The undecided convoy of a member, and the members of a convoy that has not ended. */
  relativesOf(id: TransactionId): {
    readonly convoy: TransactionId | null;
    readonly members: readonly TransactionId[];
  } {
    const members = this.membersOf.get(id) ?? this.options.engine.outcomes.convoys.get(id)?.entry.members ?? [];
    return { convoy: this.convoyOf.get(id)?.transaction ?? null, members };
  }

  /** The members of a convoy that has not ended, as text for people; "": the id is of no such convoy. */
  describe(id: TransactionId): string {
    const { members } = this.relativesOf(id);
    return members.length === 0 ? "" : `a convoy of ${members.join(", ")}`;
  }

  private keepOutcomes(convoy: TransactionId, { protocol, participants }: Route, members: readonly Member[]): void {
    const { engine, clock } = this.options;
    const row = memberOutcome(convoy, participants);
    const atMs = clock.calendarMs();
    for (const { submit } of members) engine.keepOutcome(submit.transaction, protocol, row, atMs);
  }

  private committed(
    convoy: TransactionId,
    route: Route,
    members: readonly Member[],
    packed: ReadonlyMap<NodeId, Uint8Array>,
  ): void {
    this.counts.committed += 1;
    this.counts.members += members.length;
    route.size = Math.min(MEMBERS.most, route.size + members.length / GROWTH);
    route.lastSkipped = Math.floor(route.lastSkipped / 2);
    const results = resultsOf(members, packed);
    for (const [at, { submit }] of members.entries())
      submit.ended({ outcome: "committed", results: results[at] ?? new Map(), heuristic: false }, convoy);
  }

  /** A later process of this coordinator has closed the ids. The convoy may have committed, so no member runs again. */
  private lost(convoy: TransactionId, members: readonly Member[], answer: Answer): void {
    this.membersOf.delete(convoy);
    for (const { submit, transaction } of members) {
      this.options.engine.endReservation(transaction);
      submit.ended(answer, convoy);
    }
  }

  private aborted(route: Route, members: readonly Member[], { reason }: Cause): void {
    this.counts.aborted += 1;
    if (OUTAGES.has(reason)) return this.runEach(route, members);
    if (route.size < 2 * MEMBERS.least)
      route.skipped = route.lastSkipped = Math.min(SKIPPED.most, Math.max(SKIPPED.least, 2 * route.lastSkipped));
    route.size = Math.max(MEMBERS.least, Math.min(route.size, members.length) / 2);
    this.runEach(route, members);
  }
}
