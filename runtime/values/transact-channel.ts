/** How a client's `transact` and `nemcon/orm` work together. Neither imports the other. */

import { channel } from "node:diagnostics_channel";
import type { RerunOption } from "./repeated-call.ts";

export interface TransactRun {
  isOver: boolean;
}

/** Its message is the run, or null for a call with a ticket, which joins by itself. */
export const transactChannel = channel("nemcon:transact");

/** Runs `work` in the context that `enlist` derives from `run`. In a process without `enlist` it only calls `work`. */
export function announced<T>(run: TransactRun | null, work: () => T): T {
  return transactChannel.runStores(run, work);
}

export interface TransactDeadline {
  readonly timeoutMs: number;
  readonly leftMs: number;
  readonly signal: AbortSignal | null;
}

/** What a transaction waits for before its first attempt, within its timeout. */
interface BeforeBegin {
  enter(deadline: TransactDeadline): Promise<void>;
}

const ADMISSION = Symbol.for("nemcon.admission");

/** Anything but a plain object is passed on unchanged, since a copy would lose its getters or the client's warning. */
export function withAdmission<Options extends object>(
  options: Options | undefined,
  admission: BeforeBegin,
  rerun: RerunOption = {},
): Options {
  const isPlain = options === undefined || Object.getPrototypeOf(options) === Object.prototype;
  return isPlain ? ({ ...options, ...rerun, [ADMISSION]: admission } as Options) : options;
}

export function admissionIn(options: object): BeforeBegin | undefined {
  return (options as { readonly [ADMISSION]?: BeforeBegin })[ADMISSION];
}
