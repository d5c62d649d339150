/**
 * Interactive transactions before their commit: their branches, the branches' tokens, and work under way. Nothing here
 * is durable: a restart ends them and makes their tokens invalid (protocols §0.3).
 */

import {
  assert,
  unlinked,
  type AbortReason,
  type Answer,
  type BranchPlan,
  type BranchToken,
  type Cause,
  type Message,
  type NodeId,
  type ProtocolName,
  type TransactionId,
} from "../../protocols/index.ts";
import type { Clock, Envelope, Scheduler } from "../../runtime/engine/index.ts";
import { NemconError, sqlDetailsIn } from "../../runtime/base/errors/index.ts";
import { hasHeading, withCaller, withHeading, type TransactionKey } from "../../runtime/base/values/index.ts";
import { Shares } from "../admission/shares.ts";
import { payloadAtHome } from "./keys/fingerprints.ts";

const CLOSING = withHeading({ kind: "closing" });

/** What `execute` returns. A failed statement that leaves the branch usable is thrown instead. */
export type ExecutedWork =
  | { readonly kind: "done"; readonly result: Uint8Array }
  /** The last work began the commit; `answer` is its outcome. */
  | { readonly kind: "ended"; readonly result: Uint8Array; readonly answer: Answer }
  | { readonly kind: "aborted"; readonly reason: AbortReason; readonly detail: string };

/** The result of work, with a failed statement as a value, not thrown. */
type Worked =
  | Exclude<ExecutedWork, { kind: "ended" }>
  | { readonly kind: "failed"; readonly reason: AbortReason; readonly detail: string };

interface Item {
  readonly number: number;
  readonly work: Uint8Array;
  readonly deadlineMs: number;
  /** Fires when the item is to be sent again. */
  timer: { cancel(): void };
  done(worked: Worked): void;
}

interface Branch {
  token: BranchToken | null;
  answered: number;
  /** Whether it has done any work. Statements that failed don't count: a branch without changes needs no key. */
  hasWorked: boolean;
  readonly waiting: Item[];
}

export interface OpenTransaction {
  readonly id: TransactionId;
  readonly protocol: ProtocolName;
  /** The commit's timeout if `commit` names none, in milliseconds; 0: the coordinator's default. */
  readonly timeoutMs: number;
  /** The participant whose last work begins the commit; null: only `commit` begins it. */
  readonly initiator: NodeId | null;
  /** When it began, in calendar milliseconds. */
  readonly sinceMs: number;
  /** Determines which transaction waits for the other's locks (runtime/engine/locks/start-order.ts). */
  readonly began: number;
  /** It does the work of an earlier transaction again. */
  readonly isRetry: boolean;
  readonly branches: Map<NodeId, Branch>;
  /** Its idempotency key; null: none. */
  readonly key: TransactionKey | null;
  /** The participant that holds the key; null: there is none. */
  readonly keyAt: NodeId | null;
  /** The name of the caller who began it; empty: none is known. */
  readonly caller: string;
  /** The client that keeps it open (client-presence.ts); empty: not known. */
  readonly client: string;
  /** The last work is running. No other work may start, since the commit would not include it. */
  isEnding: boolean;
  /** The participants whose votes have to wait for closing parts (protocols §A.23). */
  closingAt?: ReadonlySet<NodeId>;
  /** Whether its commit is answered only when reads show it. */
  isReadBack?: boolean;
  idle: { cancel(): void };
  /** Set once a service may work on a connection of its own, where no server sees its statements. */
  heartbeat?: { cancel(): void };
  /** The timer that aborts a transaction that stays open for too long. */
  readonly expiry: { cancel(): void };
  /** The time until `expiry` fires, in whole milliseconds; absent: it never does. */
  readonly leftMs?: () => number;
}

export interface OpeningOptions extends Pick<OpenTransaction, "timeoutMs" | "began"> {
  readonly isRetry?: boolean;
  readonly initiator?: NodeId | null;
  /** How long the transaction may stay open, in milliseconds; 0: no limit except the idle timeout. */
  readonly openMs?: number;
  readonly key?: TransactionKey | null;
  readonly keyAt?: NodeId | null;
  readonly client?: string;
  readonly caller?: string;
}

export interface OpenTransactionPorts {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  send(to: NodeId, envelopes: readonly Envelope[]): void;
  isUp(node: NodeId): boolean;
  /** Aborts this transaction. */
  abandon(open: OpenTransaction, cause: Cause): void;
  /** The cause of the abort, after a participant has ended its branch for this one. Absent: the participant's own. */
  causeAfter?(open: OpenTransaction, said: Cause): Cause;
}

export interface OpenTransactionTimes {
  readonly idleMs: number;
  /** Work without an answer is sent again after this time. */
  readonly resendMs: number;
}

/** The most calls of a transaction that wait at one participant. They run one by one: more would only use memory. */
const MOST_WAITING = 64;

const BEATS_PER_IDLE_TIME = 4;

const NO_PAYLOAD = new Uint8Array(0);

export class OpenTransactions {
  private readonly open = new Map<TransactionId, OpenTransaction>();
  /** How many are each caller's. */
  readonly shares = new Shares();
  private readonly ports: OpenTransactionPorts;
  private readonly times: OpenTransactionTimes;

  constructor(ports: OpenTransactionPorts, times: OpenTransactionTimes) {
    this.ports = ports;
    this.times = times;
  }

  get size(): number {
    return this.open.size;
  }

  begin(id: TransactionId, protocol: ProtocolName, options: OpeningOptions): OpenTransaction {
    const {
      timeoutMs,
      began,
      isRetry = false,
      initiator = null,
      openMs = 0,
      key = null,
      keyAt = null,
      client = "",
      caller = "",
    } = options;
    const { clock, scheduler } = this.ports;
    assert(!this.open.has(id), "an id is opened once");
    const expiresMs = clock.nowMs() + openMs;
    const open: OpenTransaction = {
      id,
      protocol,
      timeoutMs,
      initiator,
      sinceMs: clock.calendarMs(),
      began,
      isRetry,
      branches: new Map(),
      key,
      keyAt,
      client,
      caller,
      isEnding: false,
      idle: { cancel: () => undefined },
      ...(openMs > 0 && { leftMs: () => Math.max(1, Math.ceil(expiresMs - clock.nowMs())) }),
      expiry:
        openMs === 0
          ? { cancel: () => undefined }
          : scheduler.after(openMs, () => {
              const detail = `its client asked for no commit within its ${openMs} ms`;
              this.ports.abandon(open, { reason: "TIMEOUT", detail, participant: null });
            }),
    };
    this.open.set(id, open);
    this.shares.add(caller, 1);
    this.touch(open);
    return open;
  }

  get(id: TransactionId): OpenTransaction | undefined {
    return this.open.get(id);
  }

  private isOpen(open: OpenTransaction): boolean {
    return this.open.get(open.id) === open;
  }

  all(): IterableIterator<OpenTransaction> {
    return this.open.values();
  }

  /** Removes the transaction. Waiting calls are told that the transaction has aborted. */
  end(open: OpenTransaction, { reason, detail, participant }: Cause): void {
    assert(this.isOpen(open), "a transaction ends once");
    this.open.delete(open.id);
    this.shares.add(open.caller, -1);
    open.idle.cancel();
    open.heartbeat?.cancel();
    open.expiry.cancel();
    const isNamed = participant === null || detail.includes(participant);
    const why = isNamed ? detail : `${participant}: ${detail}`;
    for (const branch of open.branches.values()) {
      for (const item of branch.waiting.splice(0)) {
        item.timer.cancel();
        item.done({ kind: "aborted", reason, detail: why });
      }
    }
  }

  /** Cancels all timers when the process stops. Nothing is sent any more. */
  close(): void {
    for (const { idle, heartbeat, expiry, branches } of this.open.values()) {
      idle.cancel();
      heartbeat?.cancel();
      expiry.cancel();
      for (const { waiting } of branches.values()) for (const { timer } of waiting) timer.cancel();
    }
  }

  /** Whether any participant is still working for the transaction. */
  isBusy(open: OpenTransaction): boolean {
    return [...open.branches.values()].some((branch) => branch.waiting.length > 0);
  }

  /**
   * Sends work to a branch, in order; the first work opens the branch.
   *
   * @param caller under whose name it runs
   * @throws NemconError OVERLOADED if too many calls wait for it already; later OPERATION_FAILED
   */
  execute(
    open: OpenTransaction,
    participant: NodeId,
    work: Uint8Array,
    timeoutMs: number,
    caller = open.caller,
  ): Promise<ExecutedWork> {
    const { promise, resolve, reject } = Promise.withResolvers<ExecutedWork>();
    const done = (worked: Worked): void => {
      if (worked.kind !== "failed") return resolve(worked);
      const { reason: abortReason, detail } = worked;
      const details = { abortReason, participant, ...sqlDetailsIn(detail) };
      reject(new NemconError("OPERATION_FAILED", `${participant}: ${detail}`, { details }));
    };
    this.work(open, participant, work, timeoutMs, done, caller);
    return promise;
  }

  /** Sends work to a branch like `execute`, with a callback that is called once. @throws NemconError OVERLOADED */
  work(
    open: OpenTransaction,
    participant: NodeId,
    work: Uint8Array,
    timeoutMs: number,
    done: (worked: Worked) => void,
    caller = open.caller,
  ): void {
    assert(this.isOpen(open), "only an open transaction takes work");
    this.touch(open);
    let branch = open.branches.get(participant);
    if (branch === undefined) {
      branch = { token: null, answered: 0, hasWorked: false, waiting: [] };
      open.branches.set(participant, branch);
    }
    const { waiting, answered } = branch;
    if (waiting.length >= MOST_WAITING)
      throw new NemconError(
        "OVERLOADED",
        `${waiting.length} calls of ${open.id} wait for ${participant} already. This one was not begun; wait for their answers.`,
        { retryAfterMs: this.times.resendMs },
      );
    const deadlineMs = this.ports.clock.nowMs() + timeoutMs;
    const number = answered + waiting.length + 1;
    waiting.push({
      number,
      work: this.withHeadings(open, participant, work, caller),
      deadlineMs,
      timer: { cancel: () => undefined },
      done,
    });
    if (waiting.length === 1) this.sendFirst(open, participant);
  }

  /**
   * Puts the caller in front of work, and at its home the idempotency key until the branch has done some: from then on it
   * has the key.
   */
  withHeadings(open: OpenTransaction, participant: NodeId, work: Uint8Array, caller = open.caller): Uint8Array {
    const { key, keyAt, branches } = open;
    if (hasHeading(work)) return work;
    if (key === null || keyAt !== participant || branches.get(participant)?.hasWorked === true)
      return withCaller(caller, work);
    return withCaller(caller, withHeading({ kind: "key", ...key, payload: payloadAtHome(key) }, work));
  }

  /** Handles a participant's answer to work. */
  answer(from: NodeId, id: TransactionId, body: Message & { kind: "worked" | "work-failed" }): void {
    const open = this.open.get(id);
    const branch = open?.branches.get(from);
    const item = branch?.waiting[0];
    if (open === undefined || branch === undefined || item === undefined || item.number !== body.item) return;
    if (branch.token !== null && body.kind === "worked" && !same(branch.token, body.token)) return;
    if (body.kind === "work-failed" && !body.usable) {
      const cause = { reason: body.reason, detail: body.detail, participant: from };
      this.ports.abandon(open, this.ports.causeAfter?.(open, cause) ?? cause);
      return;
    }
    assert(item.number === branch.answered + 1, "work is answered in its order");
    branch.token ??= body.token;
    branch.answered = item.number;
    branch.hasWorked ||= body.kind === "worked";
    branch.waiting.shift();
    item.timer.cancel();
    this.touch(open);
    if (branch.waiting.length > 0) this.sendFirst(open, from);
    if (body.kind === "worked") item.done({ kind: "done", result: body.result });
    else item.done({ kind: "failed", reason: body.reason, detail: body.detail });
  }

  /** A participant has a link again: work that it may have missed is sent again. */
  reconnected(node: NodeId): void {
    for (const open of this.open.values()) {
      if ((open.branches.get(node)?.waiting.length ?? 0) > 0) this.sendItem(open, node);
    }
  }

  /** A participant is down: transactions that wait for its work abort. */
  lost(node: NodeId): void {
    for (const open of this.open.values())
      if ((open.branches.get(node)?.waiting.length ?? 0) > 0) this.ports.abandon(open, unlinked([node]));
  }

  /** The branches of the transaction, as the commit uses them (protocols §0.1 W5). */
  plans(open: OpenTransaction): BranchPlan[] {
    assert(this.isOpen(open), "only an open transaction begins its commit or its abort");
    return [...open.branches].map(([participant, { token, answered }]) => ({
      participant,
      token,
      workCount: answered,
      work: open.closingAt?.has(participant) === true ? CLOSING : null,
    }));
  }

  /** Starts the idle timeout anew. */
  touch(open: OpenTransaction): void {
    // A ticket may be given just after its transaction has ended, and a timer would then end that again.
    if (!this.isOpen(open)) return;
    open.idle.cancel();
    open.idle = this.ports.scheduler.after(this.times.idleMs, () => {
      if (this.isBusy(open)) this.touch(open);
      else {
        const detail = `no work for ${this.times.idleMs} ms`;
        this.ports.abandon(open, { reason: "IDLE_TIMEOUT", detail, participant: null });
      }
    });
  }

  /** Leaves it to the transaction's own deadline to end it, if it has one. Its branches get copies without work. */
  keepAlive(open: OpenTransaction): void {
    if (open.heartbeat !== undefined || !this.open.has(open.id) || (open.leftMs?.() ?? 0) <= this.times.idleMs) return;
    const { id: transaction, protocol, began } = open;
    const beat = (): void => {
      this.touch(open);
      for (const [to, { token, answered: item, waiting }] of open.branches) {
        const body = { kind: "work", token, item, work: NO_PAYLOAD } as const;
        if (token !== null && waiting.length === 0)
          this.ports.send(to, [{ transaction, protocol, timeoutMs: this.times.resendMs, began, body }]);
      }
      open.heartbeat = this.ports.scheduler.after(this.times.idleMs / BEATS_PER_IDLE_TIME, beat);
    };
    open.heartbeat = this.ports.scheduler.after(this.times.idleMs / BEATS_PER_IDLE_TIME, beat);
  }

  private sendFirst(open: OpenTransaction, to: NodeId): void {
    const item = this.sendItem(open, to);
    if (item !== undefined) this.watch(open, to, item);
  }

  private sendItem(open: OpenTransaction, to: NodeId): Item | undefined {
    const branch = open.branches.get(to);
    const item = branch?.waiting[0];
    if (branch === undefined || item === undefined) return undefined;
    const { id: transaction, protocol, began } = open;
    const timeoutMs = Math.max(1, Math.round(item.deadlineMs - this.ports.clock.nowMs()));
    this.ports.send(to, [
      {
        transaction,
        protocol,
        timeoutMs,
        began,
        body: { kind: "work", token: branch.token, item: item.number, work: item.work },
      },
    ]);
    return item;
  }

  /** Sends an item again until it is answered. At its deadline the transaction aborts: the work may have run or not. */
  private watch(open: OpenTransaction, to: NodeId, item: Item): void {
    const leftMs = item.deadlineMs - this.ports.clock.nowMs();
    item.timer = this.ports.scheduler.after(Math.max(1, Math.min(this.times.resendMs, leftMs)), () => {
      const current = this.isOpen(open) && open.branches.get(to)?.waiting[0] === item;
      if (!current) return;
      if (this.ports.clock.nowMs() >= item.deadlineMs) {
        this.ports.abandon(open, this.silence(to));
        return;
      }
      this.sendFirst(open, to);
    });
  }

  private silence(node: NodeId): Cause {
    if (!this.ports.isUp(node)) return unlinked([node]);
    return { reason: "TIMEOUT", detail: `${node} did not answer work in time`, participant: null };
  }
}

function same(a: BranchToken, b: BranchToken): boolean {
  return a.incarnation === b.incarnation && a.number === b.number;
}
