/**
 * The workloads of the demonstration, the system tests and the benchmarks: a stream of transactions, and a judge that
 * compares the answers with the databases.
 */

import type { Client, SqlStatement, Outcome } from "../../node/client/index.ts";

/** A participant's database. */
export interface Bank {
  readonly name: string;
  readonly file: string;
}

/** A stream of transactions. The same options and databases give the same stream on every machine. */
export interface Workload {
  readonly name: string;
  readonly seed: number;
  /**
   * Creates missing tables and rows. Called before the participants start, since schema changes don't go through them.
   */
  prepare(banks: readonly Bank[]): void;
  /**
   * Starts a run. It reads the databases while no transaction is running, and gives new transactions higher numbers
   * than those that the databases hold.
   */
  begin(banks: readonly Bank[]): Judge;
  /**
   * Draws the next transaction, which must be started at once: the judge assumes that transactions begin in the order
   * in which they are drawn.
   */
  next(): Job;
}

/** Compares what clients were told with what the databases hold. */
export interface Judge {
  /** Takes an answer. An `unknown` outcome may be reported a second time once it is known. */
  hear(answered: Answered): void;
  /** Compares the answers with the databases. Called when no transaction is running any more. */
  verdict(): Verdict;
}

/** One transaction to run. Its number is unique in all databases. */
export type Job = OneShot | Interactive;

interface Numbered {
  readonly type: string;
  readonly number: number;
  /** @throws NemconError where the transaction was refused, or its outcome could not be asked for */
  run(client: Client, timeoutMs: number): Promise<Answered>;
}

/** A transaction whose operations are all known before it is sent. */
export interface OneShot extends Numbered {
  /** One branch for each participant. */
  readonly branches: readonly JobBranch[];
  /** Makes the judge's input, for callers that send the branches themselves instead of calling `run`. */
  answered(outcome: Answered["outcome"]): Answered;
}

/** A transaction that has to read before it knows what to write. */
export interface Interactive extends Numbered {
  readonly branches: null;
}

export interface JobBranch {
  readonly participant: string;
  readonly operations: readonly SqlStatement[];
}

/**
 * The transaction was refused, or abandoned before the client asked for the commit: none of its changes may ever
 * appear.
 */
export interface Refused {
  readonly kind: "refused";
  readonly reason: string;
}

/** The outcome of one transaction, as its client was told. */
export interface Answered {
  readonly type: string;
  readonly number: number;
  readonly outcome: Outcome | Refused;
  /**
   * By bank: the delta that its ledger must hold for this transaction. Empty where the judge can compute it from the
   * number.
   */
  readonly deltas: ReadonlyMap<string, number>;
}

/** The result of comparing the databases with what clients were told. */
export interface Verdict {
  readonly valid: boolean;
  /** How many answers were compared. */
  readonly compared: number;
  /** A sentence for people: what was compared with what, and which errors this can't find. */
  readonly basis: string;
  /** Sums that only this workload has, by name. */
  readonly figures: Readonly<Record<string, number>>;
  /** Sentences for people; only the first few violations. */
  readonly violations: readonly string[];
}
