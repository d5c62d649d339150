/** Visits every state that a system can reach, breadth first, so that the first counterexample is a shortest one. */

import { setImmediate } from "node:timers/promises";
import { collisionProbability, Fingerprint } from "./fingerprint.ts";
import { Frontier } from "./frontier.ts";
import { LARGEST_SIZE, Seen } from "./seen.ts";
import type { TraceEvent } from "../../protocols/trace/index.ts";
import type { Picture, System } from "./system.ts";

/** One state on the way to a violation, and the name of the transition that led there. The first label is "initial". */
export interface TraceStep {
  readonly label: string;
  readonly state: Picture;
}

export interface BrokenRule {
  readonly rule: string;
  /** For an invariant: how many states violate it. For a step invariant: how many transitions. */
  readonly count: number;
  /** A shortest way to a violation of this rule. */
  readonly trace: readonly TraceStep[];
  /** The same steps as events in the format of real processes; empty: the system has no such events. */
  readonly events: readonly TraceEvent[];
}

/** How far the search has come. */
export interface Reach {
  readonly distinct: number;
  /** The number of initial states and of all transitions that were followed. */
  readonly generated: number;
  /** How many levels of the search hold a state. The initial states are the first level. */
  readonly depth: number;
}

export interface Exploration extends Reach {
  /** Whether every reachable state was visited. If not, `stopped` says why. */
  readonly complete: boolean;
  readonly stopped: null | "states" | "seconds" | "signal" | "broken";
  readonly violations: readonly BrokenRule[];
  /**
   * The highest probability that two states had the same fingerprint, so that a part of the system was not explored.
   */
  readonly collisionProbability: number;
}

export interface ExplorationBudget {
  /** The search ends after the state whose successors bring the number of states to this. */
  readonly states?: number;
  readonly seconds?: number;
  /** Ends the search after the first state that breaks a rule, or has a successor that does. */
  readonly untilBroken?: boolean;
  readonly signal?: AbortSignal;
}

interface Reached<S> {
  readonly label: string;
  readonly state: S;
}

interface Found<S> {
  count: number;
  /** The state that violates the invariant, or from which the violating transition leads. */
  readonly at: number;
  readonly last: Reached<S> | null;
}

/** How often the search lets other code run, so that signals are handled and progress is shown. In milliseconds. */
const BREATHE_EVERY_MS = 100;
const LOOK_AT_CLOCK_EVERY = 256;

class Search<S> {
  readonly seen = new Seen();
  readonly frontier = new Frontier();
  generated = 0;
  /** The level that is being explored, and the number of the first state after it. */
  level = 1;
  levelEnd = 0;
  explored = 0;
  private readonly system: System<S>;
  private readonly fingerprint = new Fingerprint();
  private readonly invariants: (readonly [string, (state: S) => boolean])[];
  private readonly stepInvariants: (readonly [string, (before: S, after: S) => boolean])[];
  private readonly found = new Map<string, Found<S>>();

  constructor(system: System<S>) {
    this.system = system;
    this.invariants = Object.entries(system.invariants);
    this.stepInvariants = Object.entries(system.stepInvariants);
  }

  start(): void {
    for (const state of this.system.initial()) this.reach(state, null);
    this.levelEnd = this.seen.size;
  }

  /** Explores one more state. @returns false if there is none */
  advance(): boolean {
    const bytes = this.frontier.take();
    if (bytes === null) return false;
    if (this.explored === this.levelEnd) {
      this.level += 1;
      this.levelEnd = this.seen.size;
    }
    const number = this.explored;
    this.explored += 1;
    const state = this.system.unpack(bytes);
    this.system.successors(state, (label, successor) => {
      for (const [rule, holds] of this.stepInvariants)
        if (!holds(state, successor)) this.note(rule, number, { label, state: successor });
      this.reach(successor, number);
    });
    return true;
  }

  reachSoFar(): Reach {
    const depth = this.seen.size > this.levelEnd ? this.level + 1 : this.level;
    return { distinct: this.seen.size, generated: this.generated, depth };
  }

  get isBroken(): boolean {
    return this.found.size > 0;
  }

  violations(): BrokenRule[] {
    const { system } = this;
    return [...this.found].map(([rule, { count, at, last }]) => {
      const run = [...this.runTo(at), ...(last === null ? [] : [last])];
      const trace = run.map(({ label, state }) => ({ label, state: system.picture(state) }));
      return { rule, count, trace, events: system.events?.(run) ?? [] };
    });
  }

  private reach(state: S, parent: number | null): void {
    this.generated += 1;
    const packed = this.identify(state);
    if (!this.seen.add(this.fingerprint.words, parent)) return;
    this.frontier.put(packed);
    for (const [rule, holds] of this.invariants) if (!holds(state)) this.note(rule, this.seen.size - 1, null);
  }

  private identify(state: S): Uint8Array {
    const { system } = this;
    const packed = system.pack(system.canonical === undefined ? state : system.canonical(state));
    this.fingerprint.of(packed);
    return packed;
  }

  private note(rule: string, at: number, last: Reached<S> | null): void {
    const found = this.found.get(rule);
    if (found !== undefined) found.count += 1;
    else {
      this.found.set(rule, { count: 1, at, last: last === null ? null : { ...last, state: this.kept(last.state) } });
    }
  }

  /**
   * Finds the states on the way to state `end`. Only their fingerprints were kept, so the search walks again from the
   * initial state, each time to the successor with the next fingerprint.
   */
  private runTo(end: number): Reached<S>[] {
    const { system, seen, fingerprint } = this;
    const run: Reached<S>[] = [];
    let state: S | null = null;
    for (const number of seen.pathTo(end)) {
      let packed: Uint8Array | null = null;
      const look = (label: string, candidate: S): void => {
        if (packed !== null) return;
        this.identify(candidate);
        if (!seen.is(number, fingerprint.words)) return;
        packed = system.pack(candidate).slice();
        run.push({ label, state: this.kept(candidate) });
      };
      if (state === null) for (const initial of system.initial()) look("initial", initial);
      else system.successors(state, look);
      if (packed === null) throw new Error("A system gave other successors when it was asked again.");
      state = system.unpack(packed);
    }
    return run;
  }

  /** @returns a copy of the state, since the system may reuse its memory */
  private kept(state: S): S {
    return this.system.unpack(this.system.pack(state).slice());
  }
}

/**
 * Explores until every state was visited or a budget is used up. Violations end the search only with `untilBroken`.
 *
 * @param progress called about ten times a second
 */
export async function explore<S>(
  system: System<S>,
  budget: ExplorationBudget = {},
  progress: (reach: Reach) => void = () => undefined,
): Promise<Exploration> {
  const { states = LARGEST_SIZE, seconds = Number.POSITIVE_INFINITY, untilBroken = false, signal } = budget;
  const search = new Search(system);
  const started = performance.now();
  let breathed = started;
  let stopped: Exploration["stopped"] = null;
  search.start();
  while (stopped === null && search.advance()) {
    if (search.seen.size >= states) stopped = "states";
    if (untilBroken && search.isBroken) stopped = "broken";
    if (search.explored % LOOK_AT_CLOCK_EVERY !== 0) continue;
    const now = performance.now();
    if (now - started >= seconds * 1000) stopped = "seconds";
    if (now - breathed < BREATHE_EVERY_MS) continue;
    progress(search.reachSoFar());
    await setImmediate();
    breathed = performance.now();
    if (signal?.aborted === true) stopped = "signal";
  }
  const reach = search.reachSoFar();
  const complete = search.explored === search.seen.size;
  return {
    ...reach,
    complete,
    stopped: complete ? null : stopped,
    violations: search.violations(),
    collisionProbability: collisionProbability(reach.distinct),
  };
}
