/**
 * Holds back the answer "committed" until all participants have committed their branches. An external database commits
 * a round trip after the decision, and an application that read its rows in between would see the old ones.
 * A participant says so with its ACK or, if that waits for its next write, with `applied` (protocols §A.15-2).
 */

import type { Answer, NodeId, TransactionId } from "../../protocols/index.ts";
import type { Engine, Scheduler } from "../../runtime/engine/index.ts";
import type { AnswerWhen } from "../../runtime/api/index.ts";
import { convoyIn } from "../convoys/outcomes.ts";
import type { ResourceKinds } from "../cluster/resource-kinds.ts";

export interface AppliedAnswersOptions {
  readonly engine: Pick<Engine, "live" | "isLive" | "outcomes">;
  readonly scheduler: Pick<Scheduler, "after">;
  readonly resources: ResourceKinds;
}

type OnAnswer = (answer: Answer) => void;

interface Held {
  readonly callers: { readonly answer: Answer & { readonly outcome: "committed" }; readonly onAnswer: OnAnswer }[];
  readonly timer: { cancel(): void };
}

/** A live transaction of which participants have said `applied`. */
interface Applying {
  readonly participants: NodeId[];
  /** What waits for its end. */
  readonly waiting: Set<() => void>;
}

/** The longest wait, in milliseconds: a participant that has died after its vote must not keep the outcome from callers. */
const APPLY_MS = 1_000;
export const UNAPPLIED = "a participant has not confirmed its commit yet, and a read there may still see the old rows";

export class AppliedAnswers {
  private readonly options: AppliedAnswersOptions;
  private readonly held = new Map<TransactionId, Held>();
  private readonly applying = new Map<TransactionId, Applying>();

  constructor(options: AppliedAnswersOptions) {
    this.options = options;
  }

  get size(): number {
    return this.held.size;
  }

  /**
   * Calls `onAnswer` once, now or later.
   *
   * @param id the transaction that the participants know: for a member of a convoy, the convoy
   * @param when undefined: `applied` if a participant has an external database
   * @param leftMs how much longer the caller waits
   */
  pass(id: TransactionId, answer: Answer, when: AnswerWhen | undefined, leftMs: number, onAnswer: OnAnswer): void {
    if (answer.outcome !== "committed" || !this.hasToWait(id, when)) return onAnswer(answer);
    const held = this.held.get(id) ?? {
      callers: [],
      timer: this.options.scheduler.after(Math.max(0, Math.min(APPLY_MS, leftMs)), () => this.release(id)),
    };
    held.callers.push({ answer, onAnswer });
    this.held.set(id, held);
  }

  /** As `pass`, for a retry: its transaction may have been in a convoy, or be from before a restart. */
  passAgain(id: TransactionId, answer: Answer, when: AnswerWhen | undefined, leftMs: number, onAnswer: OnAnswer): void {
    if (answer.outcome !== "committed") return onAnswer(answer);
    const { engine, resources } = this.options;
    const convoy = convoyIn(engine.outcomes.get(id)?.closed);
    const isDamaged = convoy !== null && engine.outcomes.get(convoy)?.closed.outcome === "heuristic";
    if (isDamaged) return onAnswer({ ...answer, heuristic: true });
    const mayBeExternal = engine.live(convoy ?? id)?.view.participants.some((each) => !resources.hasLinked(each));
    this.pass(convoy ?? id, answer, when ?? (mayBeExternal === true ? "applied" : undefined), leftMs, onAnswer);
  }

  noteApplied(id: TransactionId, participant: NodeId): void {
    if (!this.options.engine.isLive(id)) return;
    const applying = this.applying.get(id) ?? { participants: [], waiting: new Set() };
    this.applying.set(id, applying);
    if (!applying.participants.includes(participant)) applying.participants.push(participant);
    if (this.isApplied(id)) this.release(id);
  }

  /** Calls `run` now or, if a commit lacks nothing but ACKs, after them: who was told that it is applied must not see "committing". */
  whenSettled(id: TransactionId, run: () => void): void {
    const applying = this.applying.get(id);
    if (applying === undefined || !this.isApplied(id)) return run();
    const once = (): void => {
      timer.cancel();
      applying.waiting.delete(once);
      run();
    };
    const timer = this.options.scheduler.after(APPLY_MS, once);
    applying.waiting.add(once);
  }

  private isApplied(id: TransactionId): boolean {
    const applied = this.applying.get(id)?.participants;
    if (applied === undefined) return false;
    return this.options.engine.live(id)?.view.unacknowledged?.every((each) => applied.includes(each)) === true;
  }

  private hasToWait(id: TransactionId, when: AnswerWhen | undefined): boolean {
    const { engine, resources } = this.options;
    if (this.applying.size > 0 && this.isApplied(id)) return false;
    if (when !== undefined) return when === "applied" && engine.isLive(id);
    if (!resources.areAnyExternal) return false;
    return engine.live(id)?.view.participants.some((each) => resources.isExternal(each)) === true;
  }

  /** A committed transaction ends in the engine with its last acknowledgement. */
  changed(ids: readonly TransactionId[]): void {
    if (this.held.size === 0 && this.applying.size === 0) return;
    for (const id of ids) {
      const hasEnded = !this.options.engine.isLive(id);
      if (hasEnded || (this.held.has(id) && this.isApplied(id))) this.release(id);
      if (!hasEnded) continue;
      for (const run of this.applying.get(id)?.waiting ?? []) run();
      this.applying.delete(id);
    }
  }

  /** Answers all callers now. */
  releaseAll(): void {
    for (const id of this.held.keys()) this.release(id);
    for (const { waiting } of this.applying.values()) for (const run of waiting) run();
  }

  private release(id: TransactionId): void {
    const { engine } = this.options;
    const held = this.held.get(id);
    if (held === undefined) return;
    this.held.delete(id);
    held.timer.cancel();
    const news = engine.isLive(id)
      ? !this.isApplied(id) && { detail: UNAPPLIED }
      : engine.outcomes.recent(id)?.closed.outcome === "heuristic" && { heuristic: true };
    for (const { answer, onAnswer } of held.callers) onAnswer(news === false ? answer : { ...answer, ...news });
  }
}
