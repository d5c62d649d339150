/**
 * Checks the results that clients are told: they must be those of their work. A client that sends all its work in one
 * request must get the result of every read.
 */

import type { Answer, NodeId, TransactionId } from "../../../protocols/index.ts";
import type { SchedulePlan } from "../schedule/plan.ts";
import type { AnswerTo, Probe } from "../world/probe.ts";
import { isResultOf, text, withServicesWork } from "../world/work.ts";
import type { World } from "../world/world.ts";

const NOTHING = new Uint8Array(0);

export class ResultsRules implements Probe {
  private readonly world: World;
  private readonly report: (what: string) => void;
  /** Whether something failed that may have lost a result. */
  private readonly isExcused: (id: TransactionId) => boolean;
  private readonly plans = new Map<TransactionId, SchedulePlan>();
  private readonly begunMs = new Map<TransactionId, number>();

  constructor(world: World, report: (what: string) => void, isExcused: (id: TransactionId) => boolean) {
    this.world = world;
    this.report = report;
    this.isExcused = isExcused;
  }

  begun(plan: SchedulePlan): void {
    this.plans.set(plan.id, plan);
    this.begunMs.set(plan.id, this.world.timeline.nowMs);
  }

  worked(id: TransactionId, node: NodeId, result: Uint8Array, item: string): void {
    if (!isResultOf(item, result)) this.report(`${node} ${id}: "${item}" is told to have given "${text(result)}"`);
  }

  answered(id: TransactionId, answer: Answer, to: AnswerTo): void {
    const plan = this.plans.get(id);
    if (plan === undefined || answer.outcome !== "committed") return;
    const { results } = answer;
    // With acceptors, a later ballot may decide at any time, and acceptors don't store results.
    const isKept = plan.acceptors.length === 0 && !this.isExcused(id) && this.isInTime(plan);
    const isWhole = plan.isSubmitted && to === "begin" && isKept;
    for (const [node, planned] of plan.work) {
      const items = withServicesWork(planned);
      const result = results.get(node) ?? NOTHING;
      const all = items.join("; ");
      // For work that was sent item by item, only the last item's result comes with the outcome.
      const isRight = isResultOf(all, result) || (!isWhole && result.length === 0);
      if (!isRight && (isWhole || !items.some((item) => isResultOf(item, result))))
        this.report(`${node} ${id}: "${all}" is told to have given "${text(result)}"`);
    }
  }

  /**
   * Whether the commit was within its time limit. After that, acceptors are asked for missing votes, and they don't
   * store results.
   */
  private isInTime({ id, timeoutMs }: SchedulePlan): boolean {
    const { timeline, options } = this.world;
    const tookMs = timeline.nowMs - (this.begunMs.get(id) ?? 0);
    return tookMs * this.world.coordinatorOf(id).rate < (timeoutMs || options.times.voteMs);
  }
}
