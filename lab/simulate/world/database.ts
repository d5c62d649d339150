/**
 * A simulated database server behind the shipped `ExternalResource`. It answers late and in any order between branches,
 * loses requests and answers, and keeps its prepared branches when the participant crashes.
 */

import type { BranchEnding, ExternalDatabase } from "../../../participant/resources/external/resource.ts";
import type { Decision, ResourceResult, TransactionId } from "../../../protocols/index.ts";
import type { Random, ResourceCall, Scheduler } from "../../../runtime/engine/index.ts";
import type { FakeResource } from "./resource.ts";

export interface DatabaseSetting {
  /** Holds the data and the locks. */
  readonly store: FakeResource;
  readonly random: Random;
  readonly lockWaitMs: number;
  readonly canPrepare: boolean;
  /** Whether the connection ends now, so that a request or an answer is lost. */
  readonly loses: () => boolean;
}

/** The longest time that a request or an answer takes, in milliseconds. */
const LATENCY_MS = 6;
const LOCK_RETRY_MS = 10;
const CANNOT_PREPARE: ResourceResult = { kind: "prepared", vote: "no", reason: "CANNOT_PREPARE", detail: "" };

export class SimulatedDatabase {
  private readonly setting: DatabaseSetting;
  /** Branches that end with their connection. */
  private readonly open = new Set<TransactionId>();
  private readonly prepared = new Set<TransactionId>();
  private readonly cancelled = new Set<TransactionId>();
  /** Committed branches, until the participant lets the database forget them. */
  readonly marks = new Set<TransactionId>();

  constructor(setting: DatabaseSetting) {
    this.setting = setting;
  }

  /** A new process of the participant connects, and the connections of the earlier one end. */
  connect(scheduler: Pick<Scheduler, "after">): ExternalDatabase {
    for (const transaction of this.open) this.end(transaction, "abort");
    return {
      execute: (call) =>
        this.request(scheduler, call.transaction, (answer) => this.execute(scheduler, call, 0, answer)),
      cancel: (transaction) => void this.cancelled.add(transaction),
      end: (transaction, decision) =>
        this.request(scheduler, transaction, (answer) => answer(this.end(transaction, decision))),
      prepared: () => this.request(scheduler, "", (answer) => answer([...this.prepared])),
      forget: (needed) => {
        const kept = needed();
        for (const transaction of this.marks) if (!kept.has(transaction)) this.marks.delete(transaction);
        return Promise.resolve();
      },
    };
  }

  private request<Answer>(
    scheduler: Pick<Scheduler, "after">,
    transaction: TransactionId,
    run: (answer: (answer: Answer) => void) => void,
  ): Promise<Answer> {
    const { random, loses } = this.setting;
    return new Promise((resolve, reject) => {
      const travel = (arrive: () => void): void =>
        void scheduler.after(random.next() * LATENCY_MS, () => {
          if (!loses()) return arrive();
          if (this.open.has(transaction)) this.end(transaction, "abort");
          reject(new Error("the connection has ended"));
        });
      travel(() => run((answer) => travel(() => resolve(answer))));
    });
  }

  private execute(
    scheduler: Pick<Scheduler, "after">,
    call: ResourceCall,
    waitedMs: number,
    answer: (result: ResourceResult) => void,
  ): void {
    const { transaction, request } = call;
    const { store, lockWaitMs, canPrepare } = this.setting;
    if (this.prepared.has(transaction)) throw new Error(`${transaction} is prepared, and gets more work`);
    this.open.add(transaction);
    const [result] = store.execute([{ ...call, mayWait: waitedMs < lockWaitMs && !this.cancelled.has(transaction) }]);
    if (result?.kind !== "worked" && result?.kind !== "prepared") {
      scheduler.after(LOCK_RETRY_MS, () => this.execute(scheduler, call, waitedMs + LOCK_RETRY_MS, answer));
      return;
    }
    const isYes = result.kind === "prepared" && result.vote === "yes";
    if (isYes && !canPrepare && request.act === "prepare" && request.isOnePhase !== true)
      return answer(request.mayBeLast === true ? { ...result, isLast: true } : CANNOT_PREPARE);
    if (request.act === "prepare" && !(isYes && request.isOnePhase === true)) {
      this.open.delete(transaction);
      if (isYes) this.prepared.add(transaction);
    }
    answer(result);
  }

  private end(transaction: TransactionId, decision: Decision): BranchEnding {
    const { store } = this.setting;
    this.cancelled.delete(transaction);
    if (this.open.delete(transaction) || this.prepared.delete(transaction)) {
      store.apply([{ transaction, request: { act: decision }, began: 0, mayWait: false }]);
      store.applied();
      if (decision === "commit") this.marks.add(transaction);
    }
    return { did: this.marks.has(transaction) ? "commit" : "abort" };
  }
}
