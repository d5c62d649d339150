/** What operations on nemcon's own tables do, whatever database holds them. */

import type { AbortReason, TransactionId } from "../../protocols/index.ts";
import {
  isTooDeep,
  limits,
  ticketAnswer,
  TOO_DEEP,
  type ConsumerLane,
  type FailOperation,
  type FenceOperation,
  type ForgetOperation,
  type LeaseOperation,
  type MessageOperation,
  type OperationResult,
  type ParkedOperation,
  type SqlValue,
  type TableOperation,
  type TakeOperation,
  type TransactionKey,
} from "../../runtime/values/index.ts";
import { keyText, type BranchView, type KeyOf, type OwnTableName, type TableChange, type ValuesOf } from "./tables.ts";

/** A lock on a row, which may not exist yet. Many branches may share a row that they only read. */
export interface RowLock {
  readonly table: OwnTableName;
  readonly key: string;
  readonly mode: "share" | "own";
}

export interface RefusedOperation {
  readonly reason: AbortReason;
  readonly detail: string;
}

/** Runs operations of one branch: changes are added to the view, and locks are collected. */
export class TableWork {
  private readonly view: BranchView;
  readonly locks: RowLock[] = [];

  constructor(view: BranchView) {
    this.view = view;
  }

  run(operation: TableOperation): OperationResult | RefusedOperation {
    // Its holder works through the coordinator, which alone keeps track of it.
    if (operation.kind === "ticket") return ticketAnswer(false);
    const long = longName(operation);
    if (long !== null) return { reason: "LIMIT_EXCEEDED", detail: long };
    switch (operation.kind) {
      case "message": {
        const { topic, key, body, delayMs } = operation;
        const refused = refusedBody(operation);
        if (refused !== null) return refused;
        this.view.changes.push({ table: "messages", message: { topic, key, body, delayMs } });
        return DONE;
      }
      case "take":
        return this.take(operation);
      case "fail":
        return this.fail(operation);
      case "parked":
        return this.parked(operation);
      case "forget":
        return this.forget(operation);
      case "lease":
        return this.lease(operation);
      case "fence":
        return this.fence(operation);
      default:
        return operation satisfies never;
    }
  }

  /** What the key's transaction has done here; null: none has committed. The key is this branch's from now on, or shared. */
  keyed({ caller, key }: TransactionKey, mode: RowLock["mode"]): ValuesOf<"keys"> | null {
    return this.read("keys", { caller, key }, mode);
  }

  private take(operation: TakeOperation): OperationResult | RefusedOperation {
    const cursor = this.cursor(operation);
    if ("reason" in cursor) return cursor;
    const { topic, after, through } = operation;
    const last = this.view.last(topic);
    if (through < after || through > last) {
      const detail = `Messages of ${topic} up to ${through} can't be taken: the consumer has taken it up to ${after}, and its last message is ${last}.`;
      return { reason: "STATEMENT_REFUSED", detail };
    }
    this.put("cursors", laneKey(operation), { position: through, failures: 0 });
    return DONE;
  }

  private fail(operation: FailOperation): OperationResult | RefusedOperation {
    const cursor = this.cursor(operation);
    if ("reason" in cursor) return cursor;
    const { topic, consumer, position, reason, attempts } = operation;
    const failures = cursor.failures + 1;
    const isParked = failures >= attempts;
    if (isParked) {
      const message = this.view.message(topic, position);
      if (message === null)
        return { reason: "STATEMENT_REFUSED", detail: `${topic} has no message ${position} that could be parked.` };
      const { key, body, transaction, atMs } = message;
      this.put("parked", { topic, consumer, position }, { key, body, transaction, atMs, reason, again: 0 });
    }
    this.put(
      "cursors",
      laneKey(operation),
      isParked ? { position, failures: 0 } : { position: cursor.position, failures },
    );
    return rowOf({ failures: BigInt(failures), parked: isParked ? 1n : 0n });
  }

  private parked({ topic, consumer, position, state, reason }: ParkedOperation): OperationResult | RefusedOperation {
    const key = { topic, consumer, position };
    const known = this.read("parked", key, "own");
    if (known === null)
      return { reason: "CURSOR_MOVED", detail: `${consumer} has no parked message ${position} of ${topic} any more.` };
    if (state === "done") this.put("parked", key, null);
    else
      this.put("parked", key, {
        ...known,
        reason: state === "failed" ? reason : known.reason,
        again: state === "again" ? 1 : 0,
      });
    return DONE;
  }

  private forget({ topic, consumer }: ForgetOperation): OperationResult | RefusedOperation {
    const known = this.read("consumers", { topic, consumer }, "own");
    if (known === null) return { rowsAffected: 0, columns: [], rows: [] };
    this.put("consumers", { topic, consumer }, null);
    for (let lane = 0; lane < known.lanes; lane += 1) this.put("cursors", { topic, consumer, lane }, null);
    return DONE;
  }

  private cursor(operation: ConsumerLane & { readonly after: number }): ValuesOf<"cursors"> | RefusedOperation {
    const { topic, consumer, lane, lanes, after } = operation;
    if (lanes < 1 || lanes > limits.lanes || lane >= lanes) {
      const detail = `A consumer has 1 to ${limits.lanes} lanes, counted from 0: there is no lane ${lane} of ${lanes}.`;
      return { reason: "STATEMENT_REFUSED", detail };
    }
    const known = this.read("consumers", { topic, consumer }, "share");
    if (known === null) this.put("consumers", { topic, consumer }, { lanes });
    else if (known.lanes !== lanes)
      return {
        reason: "STATEMENT_REFUSED",
        detail: `The consumer ${consumer} of ${topic} has ${known.lanes} lanes, not ${lanes}.`,
      };
    const cursor = this.read("cursors", laneKey(operation), "own") ?? { position: 0, failures: 0 };
    if (cursor.position === after) return cursor;
    const where = lanes === 1 ? topic : `lane ${lane} of ${topic}`;
    return {
      reason: "CURSOR_MOVED",
      detail: `The consumer ${consumer} has taken ${where} up to ${cursor.position}, not ${after}.`,
    };
  }

  private lease({ lock, holder, keepMs, token }: LeaseOperation): OperationResult | RefusedOperation {
    if (lock === "" || holder === "" || keepMs > LONGEST_LEASE_MS)
      return {
        reason: "STATEMENT_REFUSED",
        detail: `A lease needs the names of a lock and a holder, and ends after ${LONGEST_LEASE_MS} ms at the latest.`,
      };
    const { ageMs } = this.view;
    const known = this.lock(lock, "own");
    const isOwn = known.holder === holder;
    const leftMs = known.granted + known.duration - ageMs;
    if (token > 0 && !(isOwn && known.token === token)) return lostLock(lock, token, known.token);
    if (token === 0 && !isOwn && leftMs > 0)
      return {
        reason: "LOCK_HELD",
        detail: `The lock ${lock} is held by ${known.holder} for ${Math.ceil(leftMs)} ms more, if it is not renewed.`,
      };
    if (keepMs === 0) {
      if (isOwn) this.put("locks", { lock }, { ...known, holder: "", duration: 0 });
      return rowOf({ token: BigInt(known.token) });
    }
    // Nobody has taken the lock since: a holder that renews it late has missed nothing.
    const isRenewed = token > 0 || (isOwn && leftMs > 0);
    if (!isRenewed) this.locks.push(tokenLock("", lock, "own"));
    const next = isRenewed ? known.token : known.token + 1;
    this.put("locks", { lock }, { token: next, holder, duration: keepMs, granted: Math.floor(ageMs) });
    return rowOf({ token: BigInt(next) });
  }

  private fence({ lock, at, token }: FenceOperation): OperationResult | RefusedOperation {
    if (at === "" || at === this.view.service) {
      // Not the lock's row: its holder renews it while transactions with a fence are open.
      this.locks.push(tokenLock("", lock, "share"));
      const known = this.lock(lock, null);
      const isLast = token === known.token && token > this.view.lastLostNumber;
      return isLast ? DONE : lostLock(lock, token, known.token);
    }
    const seen = this.read("fences", { at, lock }, "share")?.token ?? 0;
    if (token < seen || token === 0) return lostLock(lock, token, seen);
    if (token > seen) this.put("fences", { at, lock }, { token });
    return DONE;
  }

  /** @param mode null: the row is not locked */
  private lock(lock: string, mode: RowLock["mode"] | null): ValuesOf<"locks"> {
    const known = mode === null ? this.view.get("locks", { lock }) : this.read("locks", { lock }, mode);
    const { lastLostNumber } = this.view;
    // What a restored copy says of a lock may be long past.
    if (known !== null && known.token > lastLostNumber) return known;
    return { token: lastLostNumber, holder: "", duration: 0, granted: 0 };
  }

  private read<T extends OwnTableName>(table: T, key: KeyOf<T>, mode: RowLock["mode"]): ValuesOf<T> | null {
    this.locks.push({ table, key: keyText(key), mode });
    return this.view.get(table, key);
  }

  /** @param values null: the row goes away */
  private put<T extends OwnTableName>(table: T, key: KeyOf<T>, values: ValuesOf<T> | null): void {
    this.locks.push({ table, key: keyText(key), mode: "own" });
    // The compiler does not relate the three types of one table to each other here.
    this.view.changes.push({ table, key, values } as unknown as TableChange);
  }
}

/** What keeps two transactions from using one idempotency key at the same time. */
export function lockOfKey({ caller, key }: TransactionKey): RowLock {
  return { table: "keys", key: keyText({ caller, key }), mode: "own" };
}

/** The row that a branch leaves for its idempotency key when it commits. */
export function usedKey(
  transaction: TransactionId,
  { caller, key, payload, results, value }: TransactionKey & Pick<ValuesOf<"keys">, "payload" | "results" | "value">,
  age: number,
): TableChange {
  return { table: "keys", key: { caller, key }, values: { transaction, payload, results, value, age } };
}

/** The answer to "what did the transaction with this key do here?". */
export function recalled(used: ValuesOf<"keys"> | null): OperationResult {
  if (used === null) return { rowsAffected: 0, columns: [], rows: [] };
  const { transaction, payload, results, value } = used;
  return rowOf({ transaction, payload, results, value });
}

/** What is wrong with the operation's names, for people; null: nothing. */
function longName(operation: Exclude<TableOperation, { kind: "ticket" }>): string | null {
  const names =
    operation.kind === "lease" || operation.kind === "fence"
      ? [operation.lock]
      : [operation.topic, operation.kind === "message" ? operation.key : operation.consumer];
  const long = names.find((name) => name.length > limits.nameLength);
  if (long === undefined) return null;
  return `The name ${long.slice(0, 20)}… has ${long.length} characters, and it may have at most ${limits.nameLength}.`;
}

/** Why no transaction can send this message; null: one can. */
export function refusedMessage(message: MessageOperation): RefusedOperation | null {
  const long = longName(message);
  return long === null ? refusedBody(message) : { reason: "LIMIT_EXCEEDED", detail: long };
}

/** Consumers read the body as JSON, however it came here. */
function refusedBody({ topic, body }: MessageOperation): RefusedOperation | null {
  if (isTooDeep(body)) return { reason: "LIMIT_EXCEEDED", detail: `A message for ${topic}: ${TOO_DEEP}.` };
  try {
    JSON.parse(body);
    return null;
  } catch {
    return { reason: "STATEMENT_FAILED", detail: `The body of a message for ${topic} is not JSON.` };
  }
}

const DONE: OperationResult = { rowsAffected: 1, columns: [], rows: [] };

/** A day. A lock is to be free again soon after its holder has died. */
const LONGEST_LEASE_MS = 86_400_000;

/** Locks the token of a lock: against other holders, not against renewals. */
function tokenLock(at: string, lock: string, mode: RowLock["mode"]): RowLock {
  return { table: "fences", key: keyText({ at, lock }), mode };
}

function lostLock(lock: string, token: number, seen: number): RefusedOperation {
  const detail =
    token < seen
      ? `The lock ${lock} has had another holder since: its token is ${seen}, and this one's is ${token}.`
      : `The lock ${lock} is not held with the token ${token} here. If another participant keeps it, name that one.`;
  return { reason: "LOCK_LOST", detail };
}

function laneKey({ topic, consumer, lane }: ConsumerLane): KeyOf<"cursors"> {
  return { topic, consumer, lane };
}

function rowOf(values: Readonly<Record<string, SqlValue>>): OperationResult {
  return { rowsAffected: 1, columns: Object.keys(values), rows: [Object.values(values)] };
}
