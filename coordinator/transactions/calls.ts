/** What callers ask of a coordinator's core. */

import type { AbortReason, NodeId, TransactionId } from "../../protocols/index.ts";
import type { BranchOperation, RequestOrigin, TransactionKey } from "../../runtime/base/values/index.ts";
import type { TraceContext } from "../../runtime/base/telemetry/trace-context/index.ts";
import type { AnswerWhen, ExecuteRequest } from "../../runtime/api/index.ts";

export interface SubmitCall {
  /** The name of the caller, which its work carries; empty, or absent: none is known. */
  readonly caller?: string;
  /** An id that this coordinator gave out: its first use starts the transaction, others are retries. null: a new id. */
  readonly id: TransactionId | null;
  readonly protocol: string;
  /** Milliseconds; 0: the coordinator's default. */
  readonly timeoutMs: number;
  /** How long the caller waits for an answer, in milliseconds. A transaction that would take longer is refused. */
  readonly patienceMs: number;
  /** For a retry: milliseconds since the first attempt at the same work was submitted; 0: this is the first. */
  readonly ageMs?: number;
  readonly answerWhen?: AnswerWhen | undefined;
  /** `work` is called only after the request was admitted. @throws what is wrong with the work */
  readonly branches: readonly { readonly participant: NodeId; readonly work: () => Uint8Array }[];
  /** The caller's trace context, as in the W3C's headers; absent: none. */
  readonly traceparent?: string | undefined;
  readonly tracestate?: string | undefined;
}

export interface BeginCall {
  /** The name of the caller: nobody else may add work, or commit. Empty: none is known. */
  readonly caller?: string;
  /** The commit's timeout if `commit` names none, in milliseconds; 0: the coordinator's default. */
  readonly timeoutMs?: number;
  /** The participant whose last work begins the commit; "": only `commit` begins it. */
  readonly initiator?: string;
  /** For a retry: when the first attempt at the same work began, as returned by `begin`; 0: this is the first. */
  readonly since?: number;
  /** How long the transaction may stay open, in milliseconds; 0: no limit except the idle timeout. */
  readonly openMs?: number;
  /** Its idempotency key; null: none. */
  readonly key?: TransactionKey | null;
  /** The participant that holds the key; "": each one that it changes does. */
  readonly keyAt?: NodeId;
  /** Whether a service has chosen `keyAt`, and not its program. A held key or a home that is down is then an abort. */
  readonly isDefaultHome?: boolean;
  /** The participants at which all calls share one database session (sharing.ts). */
  readonly shared?: readonly string[];
  /** The client that keeps it open (client-presence.ts); empty: not known. */
  readonly client?: string;
  readonly origin?: RequestOrigin | null;
  /** The caller's trace context; absent: none. */
  readonly traceContext?: TraceContext | undefined;
}

/** Who sends a call in an interactive transaction. */
export interface Sender {
  /** Its name; empty: none is known. */
  readonly identity: string;
  /** The caller whose request it passes on; null: it asks for itself. */
  readonly askedBy: string | null;
  /** The nodes for which it speaks when it passes a request on. */
  readonly nodes: readonly string[];
  /** How long it still waits for an answer, in milliseconds. It shrinks, so each step reads it anew. */
  readonly leftMs: number;
}

export interface WorkCall extends ExecuteRequest {
  /** @throws what is wrong with the work */
  readonly pack: (operations: readonly BranchOperation[]) => Uint8Array;
}

/** What a branch has returned that only reads, or why there is nothing. */
export type ReadResult =
  | { readonly kind: "done"; readonly result: Uint8Array }
  | { readonly reason: AbortReason; readonly detail: string };
