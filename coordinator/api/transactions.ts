/** TransactionService for callers in the coordinator's own process. */

import type { Answer, NodeId, TransactionId } from "../../protocols/index.ts";
import type { Scheduler } from "../../runtime/engine/index.ts";
import { aborts, NemconError, reasonForAbort } from "../../runtime/errors/index.ts";
import {
  checkTicket,
  countOperations,
  limits,
  packWork,
  type BranchOperation,
  type OperationResult,
  type SqlOperation,
  ticketsIn,
  timeOfKey,
  type TransactionKey,
  withHeading,
} from "../../runtime/values/index.ts";
import type { TraceContext } from "../../runtime/trace-context/index.ts";
import {
  aborted,
  checkKeyHome,
  unknown,
  withResults,
  type AwaitLockRequest,
  type BeginRequest,
  type Begun,
  type BranchRequest,
  type Caller,
  type CommitRequest,
  type ExecuteRequest,
  type Executed,
  type JoinedTicket,
  type LeaveRequest,
  type ListRequest,
  type LockHolderRequest,
  type LockHolding,
  type TransactionOutcome,
  type Page,
  type SubmitRequest,
  type TransactionService,
  type TransactionStatus,
} from "../../service/index.ts";
import { outcomeOf, resultsOf, unpacked, UNDECIDED } from "./outcome.ts";
import type { OnOutcome } from "../transactions/enlistment.ts";
import { KeySearch } from "../transactions/key-search.ts";
import type { KeyedSubmission, UsedKey } from "../transactions/keyed.ts";
import type { ExecutedWork } from "../transactions/sessions.ts";
import { hasRun } from "../transactions/shared-branch.ts";
import type { GivenTicket } from "../transactions/tickets.ts";
import { Watchers } from "./watchers.ts";
import type { Coordinator } from "../coordinator.ts";

export interface LocalOptions {
  readonly scheduler: Pick<Scheduler, "after">;
  /** The largest number of operations in a branch. */
  readonly operationLimit: number;
  /** Reads committed data at a participant that has a link. */
  readonly query: (
    node: NodeId,
    participant: string,
    operation: SqlOperation,
    timeoutMs: number,
    client: string,
  ) => Promise<OperationResult>;
  /** Whether a caller may see the keys of others. Default: each may. */
  readonly mayRead?: (caller: string | null) => boolean;
  /** The nodes for which a caller speaks. Default: none. */
  readonly nodesOf?: (caller: string) => readonly string[];
  /** Waits until a lock is free at a participant that has a link, or the request's time is over. */
  readonly awaitLock: (node: NodeId, request: AwaitLockRequest, client: string) => Promise<void>;
  /** Waits there for a lock's next holder. */
  readonly lockHolder: (node: NodeId, request: LockHolderRequest, client: string) => Promise<LockHolding>;
}

interface KeyPlace {
  readonly key: TransactionKey;
  readonly participants: readonly NodeId[];
}

/** Packed by the client, or still to be packed. */
type Operations = readonly BranchOperation[] | Uint8Array;

const NO_WORK = packWork([]);
const KEY_AGAIN_MS = 100;
const KEY_AHEAD_MS = 86_400_000;
const PAGE = 100;
const DEFAULT_READ_MS = 10_000;
/** The caller is answered this much before its deadline, if it has one. */
const DEADLINE_MARGIN_MS = 20;
const LONGEST_TIMER_MS = 2 ** 31 - 1;

export class LocalTransactions implements TransactionService {
  private readonly coordinator: Coordinator;
  private readonly options: LocalOptions;
  private readonly watchers: Watchers;
  private readonly keySearch: KeySearch;
  /** Callers that wait. Each function gives one of them an answer at once, such as the outcome `unknown`. */
  private readonly waiting = new Set<() => void>();

  constructor(coordinator: Coordinator, options: LocalOptions) {
    this.coordinator = coordinator;
    this.options = options;
    this.watchers = new Watchers((listener) => coordinator.queries.watch(listener));
    this.keySearch = new KeySearch(coordinator.keyed, options.scheduler);
  }

  /** To be called before the server stops: who still waits is told by which id to ask. */
  answerWaiting(): void {
    for (const answerNow of this.waiting) answerNow();
  }

  async submit(caller: Caller, request: SubmitRequest): Promise<TransactionOutcome> {
    const begin = (onOutcome: OnOutcome) => this.start(request, caller, onOutcome, caller.traceContext);
    const outcome = await this.outcomeWithin(caller, begin, request.branches.length);
    return withResults(outcome, (results) => results, request.branches);
  }

  /**
   * Submits with a callback instead of a promise, and with packed results.
   *
   * @param caller its `leftMs` is how long it waits for an answer; a transaction that would take longer is refused
   * @param traceContext the caller's trace context
   * @returns the transaction, or the request if it has a key: it may be tried as one transaction after the other
   */
  start(
    request: SubmitRequest<Operations>,
    { identity, leftMs: patienceMs }: Pick<Caller, "identity" | "leftMs">,
    onOutcome: OnOutcome,
    traceContext: TraceContext | undefined,
  ): TransactionId | KeyedSubmission {
    const { transaction: id, protocol, timeoutMs, ageMs, key, answerWhen } = request;
    const branches = request.branches.map((branch) => ({
      participant: branch.participant,
      work: () => this.workOf(branch, key !== ""),
    }));
    const { submits } = this.coordinator;
    const caller = identity ?? "";
    const traceparent = traceContext?.traceparent;
    const tracestate = traceContext?.tracestate;
    if (key === "")
      return submits.submit(
        { id, protocol, timeoutMs, ageMs, answerWhen, caller, patienceMs, branches, traceparent, tracestate },
        onOutcome,
      );
    // Written out, since V8 copies an object slowly if the copy gets another field.
    const call = {
      id,
      protocol,
      timeoutMs,
      ageMs,
      answerWhen,
      caller,
      patienceMs,
      branches,
      traceparent,
      tracestate,
      key: keyOf({ caller }, key),
    };
    return submits.submitWithKey(call, onOutcome);
  }

  async begin(caller: Caller, request: BeginRequest): Promise<Begun> {
    const { sessions, interactive, engine } = this.coordinator;
    const { tickets: participants = [] } = request;
    if (participants.length > limits.ticketsPerTransaction)
      throw new NemconError(
        "TOO_MANY_OPERATIONS",
        `The begin asks for ${participants.length} tickets, and a transaction may have ${limits.ticketsPerTransaction}.`,
      );
    const begun = await this.open(caller, request);
    const session = sessions.get(begun.transaction);
    if (participants.length === 0 || session === undefined) return begun;
    const before = this.keyIn(session.id, ...participants);
    const nodes = participants.map((participant) => engine.services.nodeOf(participant));
    const given = await interactive.tickets.giveAll(session, nodes, request.timeoutMs);
    if (given.kind !== "aborted") return { ...begun, tickets: ticketsIn(given.result) };
    return {
      ...begun,
      used: await this.earlierCommitOr(caller, before, aborted(session.id, given.reason, given.detail)),
    };
  }

  private async open(
    caller: Caller,
    { protocol, openTimeoutMs, key, keyAt = "", ...request }: BeginRequest,
  ): Promise<Begun> {
    const { engine, interactive } = this.coordinator;
    const { identity, traceContext } = caller;
    checkKeyHome(key, keyAt);
    const ownKey = key === "" ? null : keyOf({ caller: identity ?? "" }, key);
    // A client that repeats a request gets the first outcome before it does anything.
    if (ownKey !== null && keyAt === "") {
      const linked = this.coordinator.linkedParticipants().map((node) => engine.services.serviceOf(node));
      const used = await this.keySearch.find(ownKey, linked);
      if (used !== null) return notBegun(await this.committedWith(caller, used));
    }
    const options = { openMs: openTimeoutMs, key: ownKey, keyAt, traceContext, caller: identity ?? "" };
    const begun = interactive.begin(protocol, { ...request, ...options });
    const { id, idleMs, began } = begun;
    const used = ownKey === null || keyAt === "" ? null : await this.takeKey(caller, id, ownKey, keyAt);
    if (used !== null) return notBegun(await this.committedWith(caller, used));
    return {
      transaction: id,
      protocol: begun.protocol,
      idleTimeoutMs: idleMs,
      began,
      used: null,
      ...(keyAt && { keyAt }),
    };
  }

  /**
   * Locks the key at its home for a new transaction, so that no other run with it begins meanwhile.
   *
   * @returns what an earlier transaction has left under the key; then this one has aborted
   * @throws NemconError if it is not known now whether the key was used
   */
  private async takeKey(caller: Caller, id: TransactionId, key: TransactionKey, home: NodeId): Promise<UsedKey | null> {
    const { sessions, interactive } = this.coordinator;
    const timeoutMs = Math.max(1, Math.floor(Math.min(caller.leftMs, DEFAULT_READ_MS)));
    const taken = await interactive.execute(id, home, NO_WORK, timeoutMs).catch((thrown: unknown) => {
      if (sessions.get(id) !== undefined) interactive.abort(id, () => undefined);
      throw thrown;
    });
    if (taken.kind !== "aborted") return null;
    const used = await this.recall(caller, key, [home]);
    // After a refusal that lasts, such as KEY_EXPIRED, the transaction's first call gets that outcome.
    if (used !== null || (aborts[taken.reason]?.retryable === false && taken.reason !== "KEY_USED")) return used;
    const message = `${home} could not give the key "${key.key}" to a new transaction: ${taken.detail}`;
    throw new NemconError(reasonForAbort(taken.reason, "OPERATION_FAILED"), message, { retryAfterMs: KEY_AGAIN_MS });
  }

  async execute(caller: Caller, request: ExecuteRequest): Promise<Executed> {
    const { transaction, participant } = request;
    const ticket = this.ticketOf(caller, request);
    if (ticket === null) this.checkOwner(caller, transaction, participant);
    // What an earlier transaction with the key has returned is for the caller who has the key.
    const before = ticket === null ? this.keyIn(transaction, participant) : null;
    const { promise: hurried, resolve } = Promise.withResolvers<null>();
    const answerNow = (): void => resolve(null);
    this.waiting.add(answerNow);
    const working = this.workInTurn(request, ticket);
    const executed = await Promise.race([working, hurried]).finally(() => this.waiting.delete(answerNow));
    if (executed === null) return { results: [], outcome: unknown(transaction, UNDECIDED) };
    switch (executed.kind) {
      case "done":
        return { results: resultsOf(participant, executed.result), outcome: null };
      case "ended": {
        const outcome = unpacked(outcomeOf(transaction, executed.answer));
        if (outcome.kind === "aborted")
          return { results: [], outcome: await this.earlierCommitOr(caller, before, outcome) };
        return { results: resultsOf(participant, executed.result), outcome };
      }
      case "aborted": {
        const hasFailed = request.operations.some((each) => each.kind === "ticket" && each.act === "fail");
        const blamed = hasFailed && executed.reason === "NOT_JOINED" ? participant : null;
        const outcome = aborted(transaction, executed.reason, executed.detail, blamed);
        return { results: [], outcome: await this.earlierCommitOr(caller, before, outcome) };
      }
      default:
        return executed satisfies never;
    }
  }

  private workInTurn(request: ExecuteRequest, holder: GivenTicket | null): Promise<ExecutedWork> {
    const { sessions, interactive, engine } = this.coordinator;
    const first = request.operations[0];
    const session = first?.kind === "sql" && first.native && sessions.get(request.transaction);
    if (!session) return this.work(request, holder);
    const node = engine.services.nodeOf(request.participant);
    return interactive.tickets.inTurn(session, node, holder, first.statement, () => this.work(request, holder));
  }

  /** @param holder the ticket under which it is sent; null: none */
  private async work(request: ExecuteRequest, holder: GivenTicket | null): Promise<ExecutedWork> {
    const { transaction, participant, timeoutMs, last } = request;
    const { sessions, interactive, engine } = this.coordinator;
    const { tickets } = interactive;
    const session = sessions.get(transaction);
    const node = engine.services.nodeOf(participant);
    const operations = session?.isRetry === true ? request.operations.map(withOptionalLock) : request.operations;
    const ticket = operations.find((operation) => operation.kind === "ticket");
    if (ticket !== undefined && (last || operations.length > 1))
      throw new NemconError("INVALID_REQUEST", "Ask for a ticket in a call of its own, which is not the last work.");
    const giver = holder?.holder ?? session?.caller ?? "";
    const note = (): ExecutedWork | null =>
      session === undefined ? null : tickets.noteWork(session, node, holder, operations);
    // The last work begins the commit, so it can't be judged afterwards.
    const refused = last ? note() : null;
    if (refused !== null) return refused;
    const executed = await (ticket === undefined || session === undefined
      ? interactive.execute(transaction, participant, this.workOf({ participant, operations }), timeoutMs, last, giver)
      : ticket.act === "fail"
        ? tickets.fail(session, { participant: node, giver }, ticket.failure)
        : tickets.give(session, node, timeoutMs, giver));
    if (holder !== null && executed.kind === "done") holder.hasWorked = true;
    return (executed.kind === "done" && !last && hasRun(operations, executed.result) ? note() : null) ?? executed;
  }

  /** The ticket under which work is sent; null: none, or the transaction is over. @throws NemconError */
  private ticketOf(
    caller: Caller,
    { transaction, participant, ticket = "", last }: ExecuteRequest,
  ): GivenTicket | null {
    const { sessions, interactive } = this.coordinator;
    const session = ticket === "" ? undefined : sessions.get(transaction);
    if (session === undefined) return null;
    if (last)
      throw new NemconError("INVALID_REQUEST", `Only the caller who began ${transaction} can begin its commit.`);
    const held = interactive.tickets.held(session, ticket);
    if (this.isCaller(caller, held.holder, participant)) return held;
    throw new NemconError("CALLER_REFUSED", "Another caller has joined with this ticket: only that caller can use it.");
  }

  async join({ identity }: Caller, text: string): Promise<JoinedTicket> {
    const { checks, interactive, engine } = this.coordinator;
    checks.mine(checkTicket(text));
    const { session, ticket } = interactive.tickets.join(text, identity ?? "");
    return { transaction: session.id, participant: engine.services.serviceOf(ticket.participant) };
  }

  async leave(
    caller: Caller,
    { ticket: text, failed, unused, spare }: LeaveRequest,
  ): Promise<TransactionOutcome | null> {
    const { checks, interactive, sessions, queries } = this.coordinator;
    const transaction = checkTicket(text);
    checks.mine(transaction);
    if (sessions.get(transaction) === undefined) {
      const { state, reason, detail } = await queries.status(transaction);
      if (state === "aborted" || state === "aborting") return aborted(transaction, reason || "CANCELLED", detail);
    }
    const { session, ticket } = interactive.tickets.find(text);
    const isReturned = unused === true && failed === "";
    if (isReturned) this.checkOwner(caller, transaction);
    else if (ticket.state !== "given" && !this.isCaller(caller, ticket.holder, ""))
      throw new NemconError(
        "CALLER_REFUSED",
        "Another caller has joined with this ticket: only that caller can leave.",
      );
    const left = await (isReturned
      ? interactive.tickets.takeBack(session, ticket, spare)
      : interactive.tickets.leave(session, ticket, failed));
    return left?.kind === "aborted" ? aborted(transaction, left.reason, left.detail) : null;
  }

  /** What an earlier transaction has left under the key. @throws NemconError if that is not known in time, or before the server stops */
  private recall({ leftMs }: Caller, key: TransactionKey, participants: readonly NodeId[]): Promise<UsedKey | null> {
    const { promise: stopped, reject } = Promise.withResolvers<never>();
    const answerNow = (): void =>
      reject(new NemconError("SHUTTING_DOWN", `It was not known whether the key "${key.key}" was used.`));
    this.waiting.add(answerNow);
    const recalled = this.coordinator.keyed.recall(key, participants, Math.min(leftMs, DEFAULT_READ_MS));
    return Promise.race([recalled, stopped]).finally(() => this.waiting.delete(answerNow));
  }

  /**
   * Participants take the work of an open transaction for that of the caller who began it: nobody else may add any. A
   * participant passes on what its callers ask, and says who they are: then they count, and not the participant, which may
   * have begun the transaction for its own application.
   *
   * @throws NemconError CALLER_REFUSED
   */
  private checkOwner(caller: Caller, transaction: TransactionId, participant = ""): void {
    const owner = this.coordinator.runner.callerOf(transaction);
    if (owner === null || this.isCaller(caller, owner, participant)) return;
    throw new NemconError(
      "CALLER_REFUSED",
      `${transaction} was begun by another caller: only that caller can go on with it.`,
    );
  }

  /** Whether the caller has this name, or is the participant and passes on what one with this name asks. */
  private isCaller({ identity, askedBy }: Caller, name: string, participant: string): boolean {
    const { services } = this.coordinator.engine;
    if (name !== (askedBy ?? identity ?? "")) return false;
    if (name === (identity ?? "")) return true;
    const nodes = (identity && this.options.nodesOf?.(identity)) || [];
    return nodes.some((node) => services.nodeOf(node) === services.nodeOf(participant));
  }

  /** The idempotency key of an open transaction, and the participants that may know it; null: it has none. */
  private keyIn(transaction: TransactionId, ...more: readonly NodeId[]): KeyPlace | null {
    const { sessions, engine } = this.coordinator;
    const session = sessions.get(transaction);
    if (session === undefined || session.key === null) return null;
    if (session.keyAt !== null) return { key: session.key, participants: engine.services.names([session.keyAt]) };
    const participants = engine.services.names([...session.branches.keys()]);
    return { key: session.key, participants: [...new Set([...participants, ...more])] };
  }

  /**
   * If an earlier transaction with the same key has committed, its outcome counts, and not the abort of this one. A
   * conflict is tried again anyway, and is asked about then.
   */
  private async earlierCommitOr(
    caller: Caller,
    before: KeyPlace | null,
    outcome: TransactionOutcome,
  ): Promise<TransactionOutcome> {
    if (before === null || outcome.kind !== "aborted" || outcome.reason === "CONFLICT") return outcome;
    try {
      const used = await this.recall(caller, before.key, before.participants);
      return used === null ? outcome : await this.committedWith(caller, used);
    } catch (thrown) {
      if (!NemconError.is(thrown)) throw thrown;
      return aborted(outcome.transaction, "KEY_IN_PROGRESS", thrown.message);
    }
  }

  /** The outcome of an earlier transaction with the key. One participant knows it, and others may not have committed yet. */
  private async committedWith(
    { leftMs }: Caller,
    { transaction, results, value }: UsedKey,
  ): Promise<TransactionOutcome> {
    const committed = { outcome: "committed", results, heuristic: false } as const;
    const answer = await new Promise<Answer>((resolve) =>
      this.coordinator.applied.passAgain(transaction, committed, undefined, leftMs / 2, resolve),
    );
    const outcome = unpacked(outcomeOf(transaction, answer));
    return value === "" || outcome.kind !== "committed" ? outcome : { ...outcome, returned: value };
  }

  async commit(caller: Caller, { transaction, timeoutMs, value }: CommitRequest): Promise<TransactionOutcome> {
    this.checkOwner(caller, transaction);
    const before = this.keyIn(transaction);
    if (value !== "") await this.store(transaction, value, timeoutMs);
    const outcome = await this.outcomeWithin(caller, (onOutcome) => {
      this.coordinator.interactive.commit(transaction, timeoutMs, onOutcome);
      return transaction;
    });
    return this.earlierCommitOr(caller, before, outcome);
  }

  /** @param detail what its client is told. Default: that it has aborted itself */
  abort(caller: Caller, transaction: string, detail?: string): Promise<TransactionOutcome> {
    return this.outcomeWithin(caller, (onOutcome) => {
      this.coordinator.interactive.abort(transaction, onOutcome, detail);
      return transaction;
    });
  }

  async get({ identity = null }: Caller, transaction: string): Promise<TransactionStatus> {
    const status = await this.coordinator.queries.status(transaction);
    const { key: _key, caller = null, ...others } = status;
    return caller === identity || this.options.mayRead?.(identity) !== false ? status : others;
  }

  async list(_caller: Caller, { state, pageSize, pageToken }: ListRequest): Promise<Page> {
    const page = this.coordinator.queries.list(
      state,
      pageSize === 0 ? PAGE : Math.min(pageSize, limits.itemsPerPage),
      pageToken,
    );
    return this.coordinator.engine.durability.answer(page);
  }

  watch({ signal }: Caller, transaction: string): AsyncIterable<TransactionStatus> {
    return this.watchers.watch(transaction, this.coordinator.queries.openNow(), signal);
  }

  /** @throws NemconError UNKNOWN_PARTICIPANT */
  async query({ identity, leftMs }: Caller, participant: string, operation: SqlOperation): Promise<OperationResult> {
    const timeoutMs = Number.isFinite(leftMs) ? Math.max(1, Math.floor(leftMs)) : DEFAULT_READ_MS;
    const node = this.coordinator.checks.nodeOf(participant);
    return this.options.query(node, participant, operation, timeoutMs, identity ?? "");
  }

  /** @throws NemconError UNKNOWN_PARTICIPANT */
  async awaitLock({ identity, leftMs }: Caller, request: AwaitLockRequest): Promise<void> {
    const timeoutMs = Math.max(1, Math.floor(Math.min(request.timeoutMs, leftMs - DEADLINE_MARGIN_MS)));
    const node = this.coordinator.checks.nodeOf(request.participant);
    await this.options.awaitLock(node, { ...request, timeoutMs }, identity ?? "");
  }

  /** @throws NemconError UNKNOWN_PARTICIPANT */
  async lockHolder({ identity, leftMs }: Caller, request: LockHolderRequest): Promise<LockHolding> {
    const timeoutMs = Math.max(0, Math.floor(Math.min(request.timeoutMs, leftMs - DEADLINE_MARGIN_MS)));
    const node = this.coordinator.checks.nodeOf(request.participant);
    return this.options.lockHolder(node, { ...request, timeoutMs }, identity ?? "");
  }

  /** Stores a value with the transaction's idempotency key, wherever that is held. */
  private async store(transaction: TransactionId, value: string, timeoutMs: number): Promise<void> {
    const { sessions, interactive } = this.coordinator;
    const session = sessions.get(transaction);
    if (session === undefined || session.key === null) return;
    if (value.length > limits.keyValueLength)
      throw new NemconError(
        "MESSAGE_TOO_LARGE",
        `What is stored with the idempotency key has ${value.length} characters, and it may have ${limits.keyValueLength}. Store a reference to it.`,
      );
    const work = withHeading({ kind: "value", value });
    // Where it fails, the transaction has aborted, and the commit says why.
    const holders = session.keyAt === null ? [...session.branches.keys()] : [session.keyAt];
    await Promise.allSettled(
      holders.map((participant) => interactive.execute(transaction, participant, work, timeoutMs)),
    );
  }

  /**
   * The outcome, or `unknown` if the caller's time is over first, or the server stops.
   *
   * @param branches as in `outcomeOf`
   */
  private outcomeWithin(
    caller: Caller,
    begin: (onOutcome: OnOutcome) => TransactionId | KeyedSubmission,
    branches = 0,
  ): Promise<TransactionOutcome> {
    const { scheduler } = this.options;
    return new Promise((resolve) => {
      let isTold = false;
      let timer: { cancel(): void } | null = null;
      const answerNow = (): void => resolve(unknown(typeof begun === "string" ? begun : begun.transaction, UNDECIDED));
      const begun = begin((answer, transaction) => {
        isTold = true;
        timer?.cancel();
        this.waiting.delete(answerNow);
        resolve(unpacked(outcomeOf(transaction, answer, branches)));
      });
      if (isTold) return;
      this.waiting.add(answerNow);
      const waitMs = caller.leftMs - DEADLINE_MARGIN_MS;
      if (waitMs < LONGEST_TIMER_MS) timer = scheduler.after(Math.max(0, waitMs), answerNow);
    });
  }

  /**
   * @param mayBeEmpty it may only hold an idempotency key
   * @throws NemconError INVALID_REQUEST, TOO_MANY_OPERATIONS, MESSAGE_TOO_LARGE
   */
  private workOf(branch: BranchRequest<Operations>, mayBeEmpty = false): Uint8Array {
    const { participant, operations } = branch;
    const count = operations instanceof Uint8Array ? countOperations(operations) : operations.length;
    const most = this.options.operationLimit;
    if (count === 0 && mayBeEmpty && (!(operations instanceof Uint8Array) || NO_WORK.equals(operations)))
      return NO_WORK;
    if (count === 0) throw new NemconError("INVALID_REQUEST", `The branch of ${participant} has no operations.`);
    if (count > most)
      throw new NemconError(
        "TOO_MANY_OPERATIONS",
        `The branch of ${participant} has ${count} operations, and it may have ${most}. Split the transaction, or combine statements.`,
      );
    const work = operations instanceof Uint8Array ? operations : packWork(operations);
    // The work of a branch must fit into one message between nodes.
    if (work.length <= limits.messageBytes) return work;
    throw new NemconError(
      "MESSAGE_TOO_LARGE",
      `The branch of ${participant} has ${work.length} bytes, and it may have ${limits.messageBytes}. Split the transaction.`,
    );
  }
}

/** @throws NemconError INVALID_REQUEST */
function keyOf({ caller }: Pick<TransactionKey, "caller">, key: string): TransactionKey {
  if (key.length > limits.keyLength)
    throw new NemconError(
      "INVALID_REQUEST",
      `The idempotency key has ${key.length} characters, and it may have ${limits.keyLength}. Send a hash of it.`,
    );
  // A participant keeps such a key until the time that it names.
  const madeMs = timeOfKey(key) ?? 0;
  if (madeMs > Date.now() + KEY_AHEAD_MS)
    throw new NemconError(
      "INVALID_REQUEST",
      `The idempotency key says that it was made more than a day from now. Correct the clock of the client, or that of the coordinator.`,
    );
  return { caller, key };
}

function notBegun(used: TransactionOutcome): Begun {
  return { transaction: "", protocol: "", idleTimeoutMs: 0, began: 0, used };
}

/** In a retry, libraries before 0.3.0 ask for a lock with every statement, and do not say that they can do without. */
function withOptionalLock(operation: BranchOperation): BranchOperation {
  return operation.kind === "sql" && operation.forUpdate === true ? { isLockOptional: true, ...operation } : operation;
}
