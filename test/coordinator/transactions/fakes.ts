/** Stand-ins for what surrounds one part of a coordinator: time that a test moves, and an engine's memory as maps. */

import type { Answer, NodeId, OutcomeRow, ProtocolName, PublicState, TransactionId } from "../../../protocols/index.ts";
import type { Clock, Scheduler } from "../../../runtime/engine/index.ts";
import { NemconError } from "../../../runtime/errors/index.ts";

/** An object with only the members that a test needs. */
export function fake<Whole>(members: NoInfer<{ readonly [Member in keyof Whole]?: unknown }>): Whole {
  return members as Whole;
}

export const COMMITTED = { outcome: "committed", results: new Map(), heuristic: false } as const satisfies Answer;
export const ABORTED = { outcome: "aborted", reason: "CONSTRAINT", detail: "no", participant: null } as const;

export function row(outcome: OutcomeRow["outcome"], more: Partial<OutcomeRow> = {}): OutcomeRow {
  const reason = outcome === "aborted" ? "CONSTRAINT" : null;
  return { outcome, reason, detail: "", result: null, participants: ["P1", "P2"], until: "retention", ...more };
}

/** @returns null: nothing was refused */
export function refusalOf(run: () => unknown): NemconError | null {
  try {
    run();
    return null;
  } catch (thrown) {
    if (thrown instanceof NemconError) return thrown;
    throw thrown;
  }
}

export class ManualTime implements Clock, Scheduler {
  private atMs = 1_000;
  private readonly timers = new Set<{ readonly dueMs: number; readonly fire: () => void }>();

  get timerCount(): number {
    return this.timers.size;
  }

  nowMs(): number {
    return this.atMs;
  }

  calendarMs(): number {
    return 1_000_000 + this.atMs;
  }

  soon(turn: () => void): void {
    this.after(0, turn);
  }

  after(delayMs: number, fire: () => void): { cancel(): void } {
    const timer = { dueMs: this.atMs + delayMs, fire };
    this.timers.add(timer);
    return { cancel: () => void this.timers.delete(timer) };
  }

  /** Moves the time, and then fires what is due. */
  pass(ms = 0): void {
    this.atMs += ms;
    for (const timer of this.timers) {
      if (timer.dueMs > this.atMs) continue;
      this.timers.delete(timer);
      timer.fire();
    }
  }
}

interface View {
  readonly state: PublicState;
  readonly participants: readonly NodeId[];
  readonly unacknowledged?: readonly NodeId[];
  readonly waitingFor?: string;
}

interface Kept {
  readonly protocol: ProtocolName;
  readonly closed: OutcomeRow;
  readonly atMs: number;
}

/** The open transactions, outcomes and convoy notes of an engine. */
export class EngineMemory {
  readonly views = new Map<TransactionId, View>();
  readonly kept = new Map<TransactionId, Kept>();
  readonly convoys = new Map<TransactionId, { readonly entry: { readonly members: readonly TransactionId[] } }>();
  /** The members of an engine that read and write this memory. */
  readonly engine = {
    isLive: (id: TransactionId) => this.views.has(id),
    liveIds: () => [...this.views.keys()],
    live: (id: TransactionId) => {
      const view = this.views.get(id);
      return view && { protocol: "2pc", view, sinceMs: 5 };
    },
    outcomes: {
      get: (id: TransactionId) => this.kept.get(id),
      recent: (id: TransactionId) => this.kept.get(id),
      entries: () => this.kept.entries(),
      newest: () => [...this.kept.keys()].toReversed(),
      convoys: this.convoys,
    },
    keepOutcome: (id: TransactionId, protocol: ProtocolName, closed: OutcomeRow, atMs: number) =>
      void this.kept.set(id, { protocol, closed, atMs }),
    keepConvoy: (id: TransactionId, members: readonly TransactionId[]) =>
      void (members.length === 0 ? this.convoys.delete(id) : this.convoys.set(id, { entry: { members } })),
  };

  open(id: TransactionId, state: PublicState, more: Partial<View> = {}): void {
    this.views.set(id, { state, participants: ["P1", "P2"], ...more });
  }

  end(id: TransactionId, closed: OutcomeRow): void {
    this.views.delete(id);
    this.kept.set(id, { protocol: "2pc", closed, atMs: 9 });
  }
}
