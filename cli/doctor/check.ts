/** The results of `nemcon doctor`, one line for each check. */

import { exit, NemconError, type ExitCode } from "../../runtime/base/errors/index.ts";

export interface Check {
  readonly name: string;
  readonly verdict: "ok" | "warning" | "failed";
  readonly detail: string;
  /** The exit code that this result asks for: `done` unless the check failed. */
  readonly exit: ExitCode;
  /** What it means for the user, as a line after all checks. */
  readonly conclusion?: string;
}

export function ok(name: string, detail: string): Check {
  return { name, verdict: "ok", detail, exit: exit.done };
}

/** A problem that doesn't keep anything from working. */
export function warning(name: string, detail: string): Check {
  return { name, verdict: "warning", detail, exit: exit.done };
}

export function failed(name: string, detail: string, code: ExitCode = exit.failed): Check {
  return { name, verdict: "failed", detail, exit: code };
}

/** A check that failed because something was thrown. */
export function failedBy(name: string, thrown: unknown): Check {
  const error = NemconError.from(thrown);
  return failed(name, `${error.reason}: ${error.message}`, error.exitCode);
}

/** The exit code for all checks: that of a damaged journal where there is one, otherwise that of the first failure. */
export function verdictOf(checks: readonly Check[]): ExitCode {
  const codes = checks.map((check) => check.exit).filter((code) => code !== exit.done);
  return codes.includes(exit.journalDamaged) ? exit.journalDamaged : (codes[0] ?? exit.done);
}
