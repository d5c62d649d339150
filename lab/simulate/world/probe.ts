/** The events of a simulated cluster, for traces and judges. Methods that are absent cost nothing. */

import type {
  Alarm,
  Answer,
  IgnoredMessage,
  LogRecord,
  NodeId,
  Step,
  TransactionId,
} from "../../../protocols/index.ts";
import type { Entry, Envelope } from "../../../runtime/engine/index.ts";
import type { DiskRow } from "./disk.ts";
import type { SchedulePlan, SentRequest } from "../schedule/plan.ts";

/**
 * What a client had asked when it was told an outcome. `begin`: it had begun or committed the transaction. `retry`: it
 * had sent the same request again. `status`: it had asked for the outcome. `elsewhere`: it had asked another
 * coordinator than the transaction's own.
 */
export type AnswerTo = "begin" | "retry" | "status" | "elsewhere";

export interface Probe {
  begun?(plan: SchedulePlan): void;
  sent?(from: NodeId, to: NodeId, envelope: Envelope, number: number): void;
  delivered?(from: NodeId, to: NodeId, envelope: Envelope, number: number): void;
  lost?(from: NodeId, to: NodeId, envelope: Envelope, number: number, why: string): void;
  stepped?(node: NodeId, id: TransactionId, step: Step<unknown, LogRecord>): void;
  ignored?(node: NodeId, id: TransactionId, why: IgnoredMessage): void;
  wrote?(node: NodeId, row: DiskRow, force: boolean): void;
  /** A coordinator tells another node that all its ids below `below` are closed, except these ids and ranges. */
  closed?(node: NodeId, below: TransactionId, except: readonly string[]): void;
  appended?(node: NodeId, entries: readonly Entry[]): void;
  /**
   * A branch has voted yes or read-only. `seen`: by key that it read, the transaction that had written the value; null:
   * the initial value.
   */
  read?(node: NodeId, id: TransactionId, seen: ReadonlyMap<string, TransactionId | null>, readOnly: boolean): void;
  /** A branch has committed; these are the keys that it wrote. */
  applied?(node: NodeId, id: TransactionId, keys: readonly string[]): void;
  /** A message of a committed branch waits for an earlier branch with its key. */
  held?(node: NodeId, id: TransactionId): void;
  /** A client has sent a statement and waits for the answer. */
  asked?(id: TransactionId): void;
  /** The client has the answer to a statement. @param isTaken whether the statement was executed, even if it failed */
  heard?(id: TransactionId, isTaken: boolean): void;
  /** A client was told the result of an item of its work. */
  worked?(id: TransactionId, participant: NodeId, result: Uint8Array, item: string): void;
  /** A client's item of work was refused, and the client gives the transaction up. */
  refused?(id: TransactionId): void;
  answered?(id: TransactionId, answer: Answer, to: AnswerTo): void;
  /** A request with an idempotency key is answered. @param transaction whose outcome the answer is */
  answeredKeyed?(request: SentRequest, answer: Answer, transaction: TransactionId): void;
  /** A participant has told a coordinator that it has no open branch with any of these ids (ranges.ts). */
  saidOver?(node: NodeId, coordinator: NodeId, ranges: readonly string[]): void;
  alarm?(node: NodeId, id: TransactionId, alarm: Alarm, detail: string): void;
  /** A node has noticed that its link with another one has begun. `unlinked`: that it has ended. */
  linked?(node: NodeId, other: NodeId): void;
  unlinked?(node: NodeId, other: NodeId): void;
  crashed?(node: NodeId): void;
  started?(node: NodeId): void;
  /** A node has replayed its journal after a start, and has received no message yet. */
  restored?(node: NodeId): void;
  violated?(rule: string, what: string): void;
  note?(text: string): void;
}
