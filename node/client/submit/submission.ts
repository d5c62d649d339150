/** One submit, from the call until it is answered or abandoned. */

import type { NemconError } from "../../../runtime/base/errors/index.ts";
import { WheelTimer } from "../../../runtime/base/timers/index.ts";
import type { KnownOutcome } from "../../../runtime/api/index.ts";
import type { Deadline } from "../deadline.ts";
import type { SuppliedId } from "./ids.ts";
import type { Work } from "./work.ts";

/** The result of one try of a submit. */
export type SubmissionResult =
  | { readonly kind: "outcome"; readonly outcome: KnownOutcome }
  /** The coordinator refused the submit, or it was never sent: nothing was begun. */
  | { readonly kind: "refused"; readonly error: NemconError }
  /** transaction null: the submit was never sent. */
  | { readonly kind: "unknown"; readonly transaction: string | null; readonly detail: string };

/** Callbacks for the end of a submission. */
export interface SubmissionEvents {
  /** The deadline has passed, and the submission is settled as unknown. */
  passed(submission: Submission): void;
  /** The caller's signal aborted after the submit got its id. The answer, or the deadline, still settles it. */
  cancelled(transaction: string): void;
  /** The submission has ended, for any reason. */
  settled(submission: Submission): void;
}

interface Promised {
  resolve(answer: SubmissionResult): void;
  reject(reason: unknown): void;
}

/** The share of its timeout that a submission must still have when it is first sent. */
const SENT_WITH = 1 / 2;

/** A submission is its own deadline timer, so that waiting allocates no further object. */
export class Submission extends WheelTimer {
  readonly tag: number;
  readonly work: Work;
  readonly deadline: Deadline;
  /** When the same work was first submitted, on the client's clock; 0: now. */
  readonly sinceMs: number;
  /** The submission is not sent for the first time if less time is left, in milliseconds. */
  readonly leastMs: number;
  id: string | null;
  /** Its id, if another submit may have it after a refusal; null: the id is the caller's, or an abort has named it. */
  reusableId: SuppliedId | null = null;
  /** Whether the coordinator may have begun the transaction. From then on only its id can tell the outcome. */
  begun = false;
  /** How often the outcome was asked for again on an open stream. */
  asks = 0;
  isSettled = false;
  /** Whether other coordinators are being asked for the outcome, since its own can't be reached. */
  isAskedElsewhere = false;
  private readonly events: SubmissionEvents;
  private readonly promised: Promised;
  private readonly stop: () => void;

  constructor(
    { tag, work, deadline, sinceMs }: Pick<Submission, "tag" | "work" | "deadline" | "sinceMs">,
    events: SubmissionEvents,
    promised: Promised,
  ) {
    super();
    this.tag = tag;
    this.work = work;
    this.id = work.transaction;
    this.deadline = deadline;
    this.sinceMs = sinceMs;
    this.leastMs = deadline.leftMs * SENT_WITH;
    this.events = events;
    this.promised = promised;
    this.stop = deadline.arm(this, (reason) => this.cancel(reason));
  }

  /** Milliseconds since the same work was first submitted; 0: this is the first time. */
  get ageMs(): number {
    return this.sinceMs === 0 ? 0 : Math.ceil(this.deadline.time.nowMs() - this.sinceMs);
  }

  /** How long the submission has waited, in milliseconds. */
  get waitedMs(): number {
    return this.leastMs / SENT_WITH - this.deadline.leftMs;
  }

  /** The deadline has passed. */
  fire(): void {
    this.settle(this.unknown(`no answer within ${Math.round(this.deadline.timeoutMs)} ms`));
    this.events.passed(this);
  }

  settle(answer: SubmissionResult): void {
    this.finish();
    this.promised.resolve(answer);
  }

  unknown(detail: string): SubmissionResult {
    return { kind: "unknown", transaction: this.id, detail };
  }

  /** The caller's signal aborted. A submission with an id waits for the coordinator's answer, or for the deadline. */
  private cancel(reason: unknown): void {
    if (this.isSettled) return;
    if (this.id !== null) {
      // The abort may arrive after a refusal, and would then end the next transaction with this id.
      this.reusableId = null;
      this.events.cancelled(this.id);
      return;
    }
    this.finish();
    this.promised.reject(reason);
  }

  private finish(): void {
    this.isSettled = true;
    this.stop();
    this.events.settled(this);
  }
}
