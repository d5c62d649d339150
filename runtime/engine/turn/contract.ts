/** What the engine relies on in each step of a state machine. A step that breaks it stops the process before it acts. */

import { AssertionError, type LogRecord, type Step, type TimerStep } from "../../../protocols/index.ts";
import type { Instance } from "../instance.ts";

export function checkStep(instance: Instance, step: Step<unknown, LogRecord>): void {
  const breach = breachOf(instance, step);
  if (breach !== null) throw new AssertionError(`${instance.id}: ${breach}`);
}

/**
 * null: the step is right. This runs for every input, so it makes no text and reads only the fields that a rule needs:
 * steps have several shapes, in which a field takes longer to find.
 */
function breachOf(instance: Instance, step: Step<unknown, LogRecord>): string | null {
  if (step.ignored !== undefined) {
    const isEmpty = (step.records ?? step.closed ?? step.sends ?? step.timers ?? step.effects) === undefined;
    return isEmpty && step.state === instance.state ? null : `an input was ignored (${step.ignored}) and had an effect`;
  }
  if (instance.ended) return "a step after the transaction's end";
  if (step.state !== null && step.closed !== undefined) return "an outcome row although the transaction goes on";
  if (step.timers !== undefined)
    for (const timer of step.timers) if (!isValid(timer)) return "a timer without a valid time";
  return null;
}

function isValid(timer: TimerStep): boolean {
  return !("set" in timer) || (timer.minMs >= 0 && timer.minMs <= timer.maxMs && timer.maxMs < Infinity);
}
