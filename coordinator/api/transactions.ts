/** TransactionService for callers in the coordinator's own process. It converts requests and outcomes, and keeps deadlines. */

import { ownerOf, type NodeId, type TransactionId } from "../../protocols/index.ts";
import type { Scheduler } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import {
  checkTicket,
  countOperations,
  limits,
  packWork,
  type BranchOperation,
  type OperationResult,
  type SqlOperation,
  timeOfKey,
  type TransactionKey,
} from "../../runtime/base/values/index.ts";
import type { TraceContext } from "../../runtime/base/telemetry/trace-context/index.ts";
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
} from "../../runtime/api/index.ts";
import { outcomeOf, resultsOf, unpacked, UNDECIDED } from "./outcome.ts";
import type { OnOutcome } from "../transactions/enlistment.ts";
import type { Sender } from "../transactions/calls.ts";
import type { Ending } from "../transactions/interactive-calls.ts";
import type { KeyedSubmission } from "../transactions/keys/keyed.ts";
import type { Receipts } from "./receipts.ts";
import { Gathering } from "../admission/gathering.ts";
import { Watchers } from "./watchers.ts";
import type { Coordinator } from "../coordinator.ts";
import { LONGEST_TIMER_MS } from "../../runtime/base/timers/index.ts";
import { withFingerprint } from "../transactions/keys/fingerprints.ts";

export interface LocalOptions {
  readonly scheduler: Pick<Scheduler, "after">;
  /** Whether this process is short of CPU time. Default: it never is. */
  readonly isBusy?: () => boolean;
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
  /** Whether the acceptors have never met a coordinator that may have given out this id. Default: they have. */
  readonly isStranger?: (transaction: string, caller: string) => Promise<boolean>;
  /** Whether this process holds most of the participants. Default: it does not. */
  readonly isBesideParticipants?: () => boolean;
  /** The nodes for which a caller speaks. Default: none. */
  readonly nodesOf?: (caller: string) => readonly string[];
  /** Waits until a lock is free at a participant that has a link, or the request's time is over. */
  readonly awaitLock: (node: NodeId, request: AwaitLockRequest, client: string) => Promise<void>;
  /** Waits there for a lock's next holder. */
  readonly lockHolder: (node: NodeId, request: LockHolderRequest, client: string) => Promise<LockHolding>;
}

/** Packed by the client, or still to be packed. */
type Operations = readonly BranchOperation[] | Uint8Array;

const NO_WORK = packWork([]);
const KEY_AHEAD_MS = 86_400_000;
const NOT_BEGUN = { transaction: "", protocol: "", idleTimeoutMs: 0, began: 0 };
const PAGE = 100;
const DEFAULT_READ_MS = 10_000;
/** The caller is answered this much before its deadline, if it has one. */
const DEADLINE_MARGIN_MS = 20;

export class LocalTransactions implements TransactionService {
  private readonly coordinator: Coordinator;
  private readonly options: LocalOptions;
  private readonly watchers: Watchers;
  private readonly begins: Gathering;
  private readonly commits: Gathering;
  /** null: no consumer gets messages here. */
  private readonly receipts: Receipts | null;
  /** Callers that wait. Each function gives one of them an answer at once, such as the outcome `unknown`. */
  private readonly waiting = new Set<() => void>();

  constructor(coordinator: Coordinator, options: LocalOptions, receipts: Receipts | null = null) {
    this.receipts = receipts;
    this.coordinator = coordinator;
    this.options = options;
    this.watchers = new Watchers((listener) => coordinator.queries.watch(listener));
    const { scheduler, isBusy = () => false } = options;
    const underway = (): number => coordinator.runner.underway + coordinator.applied.size + this.begins.size;
    this.begins = new Gathering({ scheduler, isBusy, underway });
    this.commits = new Gathering({ scheduler, isBusy, underway });
  }

  /** To be called before the server stops: who still waits is told by which id to ask. */
  answerWaiting(): void {
    for (const answerNow of this.waiting) answerNow();
    this.coordinator.interactiveCalls.keys.stopAsking();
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
    const {
      protocol,
      openTimeoutMs: openMs,
      key,
      keyAt = "",
      defaultKeyAt = "",
      fingerprint = "",
      tickets: invited,
      lookUp,
      ...rest
    } = request;
    const sender = this.senderOf(caller);
    const home = keyAt === "" && defaultKeyAt !== "" ? { keyAt: defaultKeyAt, isDefaultHome: true } : { keyAt };
    checkKeyHome(key, home.keyAt);
    const ownKey = withFingerprint(key === "" ? null : keyOf({ caller: sender.identity }, key), fingerprint);
    if (ownKey !== null && home.keyAt === "")
      throw new NemconError(
        "INVALID_REQUEST",
        "An idempotency key needs keyAt here, since a repeat may change other participants. Name the participant that is to store the key.",
      );
    if (ownKey !== null && lookUp === true) {
      const used = await this.coordinator.interactiveCalls.keys.lookUp(ownKey, home.keyAt, sender);
      return { ...NOT_BEGUN, used: used && outcomeIn(used), keyAt };
    }
    // Any other begin is answered from memory.
    const group = ownKey !== null || (invited?.length ?? 0) > 0 ? this.begins.join() : null;
    if (group !== null) await group;
    const call = { ...rest, openMs, key: ownKey, ...home, traceContext: caller.traceContext };
    const opened = await this.coordinator.interactiveCalls.begin(sender, protocol, call, invited);
    const hint = this.options.isBesideParticipants?.() === true && { isBesideParticipants: true };
    if (opened.kind === "key") return { ...NOT_BEGUN, used: outcomeIn(opened), ...hint };
    const { id: transaction, idleMs: idleTimeoutMs, began, tickets, awaitingClosing = [] } = opened;
    const begun = {
      transaction,
      protocol: opened.protocol,
      idleTimeoutMs,
      began,
      used: null,
      ...(keyAt && { keyAt }),
      ...hint,
    };
    if (tickets === null) return begun;
    if ("kind" in tickets) return { ...begun, used: outcomeIn(tickets) };
    return { ...begun, tickets, ...(awaitingClosing.length > 0 && { awaitingClosing }) };
  }

  async execute(caller: Caller, request: ExecuteRequest): Promise<Executed> {
    const { transaction, participant } = request;
    const pack = (operations: Operations): Uint8Array => this.workOf({ participant, operations });
    const executed = await this.coordinator.interactiveCalls.execute(
      this.senderOf(caller),
      { ...request, pack },
      (working) => this.within(Number.POSITIVE_INFINITY, working),
    );
    if (executed === null) return { results: [], outcome: unknown(transaction, UNDECIDED) };
    switch (executed.kind) {
      case "done": {
        const results = resultsOf(participant, executed.result);
        const keeping = this.receipts?.noteWork(transaction, participant, request.operations) ?? null;
        if (keeping === null) return { results, outcome: null };
        await keeping;
        if (this.coordinator.openTransactions.get(transaction) !== undefined) return { results, outcome: null };
        return { results: [], outcome: await this.abort(caller, transaction) };
      }
      case "key":
        return { results: [], outcome: outcomeIn(executed) };
      case "ended": {
        const outcome = unpacked(outcomeOf(transaction, executed.answer));
        return { results: outcome.kind === "aborted" ? [] : resultsOf(participant, executed.result), outcome };
      }
      case "aborted": {
        const hasFailed = request.operations.some((each) => each.kind === "ticket" && each.act === "fail");
        const blamed = hasFailed && executed.reason === "NOT_JOINED" ? participant : null;
        return { results: [], outcome: aborted(transaction, executed.reason, executed.detail, blamed) };
      }
      default:
        return executed satisfies never;
    }
  }

  async join(caller: Caller, ticket: string, requestId = ""): Promise<JoinedTicket> {
    return this.coordinator.interactiveCalls.parties.join(this.senderOf(caller), ticket, requestId);
  }

  async leave(caller: Caller, request: LeaveRequest): Promise<TransactionOutcome | null> {
    const left = await this.coordinator.interactiveCalls.parties.leave(this.senderOf(caller), request);
    return left?.kind === "aborted" ? aborted(checkTicket(request.ticket), left.reason, left.detail) : null;
  }

  async commit(caller: Caller, request: CommitRequest): Promise<TransactionOutcome> {
    const { interactiveCalls } = this.coordinator;
    const sender = this.senderOf(caller);
    interactiveCalls.parties.checkOwner(sender, request.transaction);
    const group = this.commits.join();
    if (group !== null && (await this.within(Number.POSITIVE_INFINITY, group)) === null)
      return unknown(request.transaction, UNDECIDED);
    const keeping = this.receipts?.beforeCommit(request.transaction) ?? null;
    if (keeping !== null) await keeping;
    const ending = await interactiveCalls.commit(sender, request, (committing) =>
      this.within(caller.leftMs, committing),
    );
    if (ending === null) return unknown(request.transaction, UNDECIDED);
    return outcomeIn(ending);
  }

  /** @param detail what its client is told. Default: that it has aborted itself */
  abort(caller: Caller, transaction: string, detail?: string): Promise<TransactionOutcome> {
    return this.outcomeWithin(caller, (onOutcome) => {
      this.coordinator.interactive.abort(transaction, onOutcome, detail);
      return transaction;
    });
  }

  async get({ identity = null }: Caller, transaction: string): Promise<TransactionStatus> {
    const { queries } = this.coordinator;
    const owner = ownerOf(transaction);
    // An id's check misses some slips in its name, and the ids of other clusters. A ballot would abort such an id.
    if (queries.needsBallot(transaction) && (await this.options.isStranger?.(transaction, identity ?? "")) === true)
      throw new NemconError(
        "NOT_MINE",
        `No acceptor has met a coordinator ${owner} that has given out ${transaction}, so that id may be mistyped, or of another cluster. Copy the id again, or ask ${owner}.`,
      );
    const status = await queries.status(transaction);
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

  private senderOf(caller: Caller): Sender {
    const { identity, askedBy = null } = caller;
    const nodes = (askedBy !== null && identity && this.options.nodesOf?.(identity)) || [];
    return new CallerAsSender(caller, askedBy, nodes);
  }

  /**
   * The outcome, or `unknown` if the caller's time is over first, or the server stops.
   *
   * @param branches as in `outcomeOf`
   */
  private async outcomeWithin(
    caller: Caller,
    begin: (onOutcome: OnOutcome) => TransactionId | KeyedSubmission,
    branches = 0,
  ): Promise<TransactionOutcome> {
    const { promise, resolve } = Promise.withResolvers<TransactionOutcome>();
    const begun = begin((answer, transaction) => resolve(unpacked(outcomeOf(transaction, answer, branches))));
    const outcome = await this.within(caller.leftMs, promise);
    return outcome ?? unknown(typeof begun === "string" ? begun : begun.transaction, UNDECIDED);
  }

  /** @returns null if the caller's time is over first, or the server stops */
  private within<T>(leftMs: number, waiting: Promise<T>): Promise<T | null> {
    const { promise: hurried, resolve } = Promise.withResolvers<null>();
    const answerNow = (): void => resolve(null);
    const waitMs = leftMs - DEADLINE_MARGIN_MS;
    const timer = waitMs < LONGEST_TIMER_MS ? this.options.scheduler.after(Math.max(0, waitMs), answerNow) : null;
    this.waiting.add(answerNow);
    return Promise.race([waiting, hurried]).finally(() => {
      timer?.cancel();
      this.waiting.delete(answerNow);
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
        `The branch of ${participant} has ${count} operations, and it may have at most ${most}. Split the transaction, or combine statements.`,
      );
    const work = operations instanceof Uint8Array ? operations : packWork(operations);
    // The work of a branch must fit into one message between nodes.
    if (work.length <= limits.messageBytes) return work;
    throw new NemconError(
      "MESSAGE_TOO_LARGE",
      `The branch of ${participant} has ${work.length} bytes, and it may have at most ${limits.messageBytes}. Split the transaction.`,
    );
  }
}

/** A class, since V8 is slow to make objects with getters of their own. */
class CallerAsSender implements Sender {
  readonly identity: string;
  readonly askedBy: string | null;
  readonly nodes: readonly string[];
  private readonly caller: Caller;

  constructor(caller: Caller, askedBy: string | null, nodes: readonly string[]) {
    this.caller = caller;
    this.identity = caller.identity ?? "";
    this.askedBy = askedBy;
    this.nodes = nodes;
  }

  get leftMs(): number {
    return this.caller.leftMs;
  }
}

/** @throws NemconError INVALID_REQUEST */
function keyOf({ caller }: Pick<TransactionKey, "caller">, key: string): TransactionKey {
  if (key.length > limits.keyLength)
    throw new NemconError(
      "INVALID_REQUEST",
      `The idempotency key has ${key.length} characters, and it may have at most ${limits.keyLength}. Send a hash of it.`,
    );
  const [missing] = /\b(?:undefined|null)$|^undefined\b|\[object Object\]/.exec(key) ?? [];
  if (missing !== undefined)
    throw new NemconError(
      "INVALID_REQUEST",
      `The idempotency key has "${missing}" in place of an id, so different requests would share it. Check the value from which it is made.`,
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

function outcomeIn(ending: Ending): TransactionOutcome {
  const outcome = unpacked(outcomeOf(ending.transaction, ending.answer));
  const returned = ending.kind === "key" ? ending.value : "";
  return returned === "" || outcome.kind !== "committed" ? outcome : { ...outcome, returned };
}
