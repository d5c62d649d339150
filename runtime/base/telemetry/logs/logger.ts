/** The log: JSON lines on stderr, written by pino. Stdout is only for the command's result. */

import { pino, stdTimeFunctions, type DestinationStream, type Logger } from "pino";
import { isError, NemconError } from "../../errors/index.ts";
import { priorityPrefix } from "../../text/index.ts";
import { Lines } from "./lines.ts";

export type Log = Logger;

const STDERR = 2;
const LEVEL = /^\{"level":"(\w+)"/;

export interface LogOptions {
  /** The lowest level that is written. */
  readonly level: string;
  /** Fields of every line: role, node. */
  readonly bindings: Readonly<Record<string, string>>;
  /** The target of the lines; absent: stderr. */
  readonly stream?: DestinationStream;
}

export interface OpenLog {
  /** Parts of a server use `log.child({ component: "journal" })`. */
  readonly log: Log;
  /** Writes the waiting lines before it returns. To be called when the process is about to end. */
  readonly flush: () => void;
}

function errorFields(error: unknown): unknown {
  if (!isError(error)) return error;
  const fields = { type: error.name, message: error.message, stack: error.stack };
  // Alerts and searches use the reason.
  return NemconError.is(error) ? { ...fields, reason: error.reason, ...error.details } : fields;
}

/** All logs share these, since a process may start any number of nodes. */
let stderrLines: Lines | undefined;

function openStderr(): Lines {
  const lines = new Lines(STDERR);
  process.on("exit", () => lines.flush());
  return lines;
}

/**
 * Opens the log of the process. Lines are written asynchronously, so that a slow reader of stderr never delays a turn.
 * Waiting lines are written at exit, except after SIGKILL or if nobody reads them.
 */
export function openLog({ level, bindings, stream }: LogOptions): OpenLog {
  const lines = (stderrLines ??= openStderr());
  const options = {
    level,
    base: { pid: process.pid, ...bindings },
    timestamp: stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
    serializers: { err: errorFields, error: errorFields },
  };
  const withPriority = { write: (line: string) => lines.write(priorityPrefix(LEVEL.exec(line)?.[1] ?? "") + line) };
  const log = pino(options, stream ?? (priorityPrefix("info") === "" ? lines : withPriority));
  return { log, flush: () => lines.flush() };
}

/** A log that writes nothing, for tests and for nodes inside another program. */
export function silentLog(): Log {
  return pino({ level: "silent" });
}
