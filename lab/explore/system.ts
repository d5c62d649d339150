/**
 * The interface of everything that can be explored: a transition system, which may be a specification or real state
 * machines.
 */

import type { TraceEvent } from "../../protocols/trace/index.ts";

/** Describes a state for people, by names of the system's choice: `{ r1: "prepared", TM: "init" }`. */
export type Picture = Readonly<Record<string, string>>;

/**
 * A transition system. A state may be of any type. The explorer keeps its packed bytes only until the state is
 * explored, and after that only a fingerprint of 16 bytes. Two states are equal if and only if their packed bytes are
 * equal.
 */
export interface System<S> {
  initial(): Iterable<S>;
  /**
   * Calls `next` for each transition. The explorer does not use the successor after `next` returns, so that the system
   * may reuse its memory. Labels should be readable. A constant label costs less than one that is built for each
   * transition.
   */
  successors(state: S, next: (label: string, successor: S) => void): void;
  /** The result is valid until the next call of `pack`. */
  pack(state: S): Uint8Array;
  /** The bytes may change after the state has been explored. */
  unpack(bytes: Uint8Array): S;
  /**
   * Chooses one state to stand for all those that differ only by a permutation of equal things. This is correct only if
   * initial states, transitions and rules treat these things alike. The labels of a trace then belong to one such run.
   */
  canonical?(state: S): S;
  /** What must hold in every reachable state, by name. */
  readonly invariants: Readonly<Record<string, (state: S) => boolean>>;
  /** What must hold for every transition, by name; usually that a specification allows it. */
  readonly stepInvariants: Readonly<Record<string, (before: S, after: S) => boolean>>;
  picture(state: S): Picture;
  /**
   * Turns a run into events in the format of real processes (protocols/trace/event.ts). Absent: the system has no such events.
   */
  events?(run: readonly { readonly label: string; readonly state: S }[]): readonly TraceEvent[];
}
