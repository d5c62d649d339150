/** Ends the command: prints its error, chooses the exit code, and flushes the output first. */

import { CommanderError } from "commander";
import type { TransactionAborted } from "../node/client/index.ts";
import { exit, NemconError, type ExitCode } from "../runtime/base/errors/index.ts";
import { priorityPrefix } from "../runtime/base/text/index.ts";
import type { Output } from "./output.ts";

/** Whether --json is given. Checked before the arguments are parsed, so that errors in them are printed as JSON too. */
export function wantsJson(args: readonly string[]): boolean {
  const end = args.indexOf("--");
  return (end < 0 ? args : args.slice(0, end)).includes("--json");
}

/** Prints an error and returns its exit code. */
export function report(thrown: unknown, output: Output): ExitCode {
  if (thrown instanceof CommanderError && thrown.exitCode === 0) return exit.done;
  const error = isAbort(thrown) ? errorOfAbort(thrown) : NemconError.from(thrown);
  if (output.json) {
    const { reason, message, retryAfterMs, details } = error;
    const more = { ...(retryAfterMs === null ? {} : { retryAfterMs }), ...details };
    output.document({ error: { reason, message, ...more } });
  } else {
    output.note(
      `${output.noteStyle("red", "nemcon:")} ${output.noteStyle("bold", error.reason)}: ${error.message}`.replaceAll(
        /^/gm,
        priorityPrefix("error"),
      ),
    );
    if (error.reason === "INTERNAL" && error.cause instanceof Error) output.note(error.cause.stack ?? "");
  }
  return error.exitCode;
}

/** By its name: most commands do not load the client library. */
function isAbort(thrown: unknown): thrown is TransactionAborted {
  return thrown instanceof Error && thrown.name === "TransactionAborted";
}

function errorOfAbort({ message, outcome }: TransactionAborted): NemconError {
  return new NemconError("OPERATION_FAILED", message, { details: { abortReason: outcome.reason } });
}

function drained(stream: NodeJS.WriteStream): Promise<void> {
  return new Promise((resolve) => {
    stream.write("", () => resolve());
  });
}

/** Ends the process once stdout and stderr are flushed, even if sockets or timers are still open. */
export async function leave(code: number): Promise<never> {
  await Promise.all([drained(process.stdout), drained(process.stderr)]);
  process.exit(code);
}
