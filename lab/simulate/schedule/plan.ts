import type { NodeId, ProtocolName, TransactionId } from "../../../protocols/index.ts";

/** By participant: the items of work, as text (work.ts). */
export type SimulatedWork = Readonly<Record<NodeId, readonly string[]>>;

/** Everything that a client wanted of one transaction. The judges compare it with what happened. */
export interface SchedulePlan {
  readonly id: TransactionId;
  readonly protocol: ProtocolName;
  /** The acceptors of its group when it began; empty: its protocol has none. */
  readonly acceptors: readonly NodeId[];
  /**
   * "at once": the operations are sent in the request to prepare. "item by item": they are sent before the commit, and
   * checked by branch tokens.
   */
  readonly mode: "at once" | "item by item";
  /** How long its commit may take, in milliseconds; 0: the coordinator's default. */
  readonly timeoutMs: number;
  /** When its first run began, as the coordinator said; 0: this is the first run. */
  readonly since: number;
  /** The client sent all of it in one request, and gets its results with the outcome. */
  readonly isSubmitted: boolean;
  readonly work: ReadonlyMap<NodeId, readonly string[]>;
  /** Its idempotency key; absent or null: it has none. */
  readonly key?: string | null;
}

/** A request with an idempotency key, as a client has sent it once. */
export interface SentRequest {
  readonly key: string;
  readonly work: SimulatedWork;
  readonly at: NodeId;
  readonly sentMs: number;
}
