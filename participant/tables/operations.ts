/** What operations on nemcon's own tables do, whatever database holds them. */

import type { TransactionId } from "../../protocols/index.ts";
import {
  idIn,
  isTooDeep,
  limits,
  MESSAGE_ID,
  ticketAnswer,
  TOO_DEEP,
  type FenceOperation,
  type LeaseOperation,
  type MessageOperation,
  type OperationResult,
  type TableOperation,
  type TransactionKey,
} from "../../runtime/base/values/index.ts";
import { ConsumerWork } from "./consumers.ts";
import { DONE, LockedRows, rowOf, type RefusedOperation, type RowLock } from "./locked-rows.ts";
import { ReceiptWork } from "./receipts.ts";
import { keyText, type TableChange, type ValuesOf } from "./tables.ts";

/** Runs operations of one branch. */
export class TableWork extends LockedRows {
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
        return new ConsumerWork(this).take(operation);
      case "fail":
        return new ConsumerWork(this).fail(operation);
      case "parked":
        return new ConsumerWork(this).parked(operation);
      case "forget":
        return new ConsumerWork(this).forget(operation);
      case "rewind":
        return new ConsumerWork(this).rewind(operation);
      case "receipt":
        return new ReceiptWork(this, operation).run();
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
    // A caller may have got its name between a request and its retry, as when TLS is turned on.
    return (
      this.read("keys", { caller, key }, mode) ??
      (caller === "" ? null : this.read("keys", { caller: "", key }, "share"))
    );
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
    const id = idIn(JSON.parse(body));
    if (id === undefined || (typeof id === "string" && id !== "")) return null;
    const detail = `The field ${MESSAGE_ID} of a message for ${topic} must be a text that no other message has, such as a UUID.`;
    return { reason: "STATEMENT_FAILED", detail };
  } catch {
    return { reason: "STATEMENT_FAILED", detail: `The body of a message for ${topic} is not JSON.` };
  }
}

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
