/** The trace of a server: a file of events, one JSON document per line (docs/internals/formats.md). */

import { closeSync, fstatSync, ftruncateSync, openSync, readFileSync, writeSync } from "node:fs";

import type { NodeId } from "../../protocols/index.ts";
import { traceLine, type TraceEvent } from "../../protocols/trace/index.ts";
import { Tracer } from "../engine/index.ts";
import { isError, NemconError } from "../base/errors/index.ts";
import type { Log } from "../base/telemetry/logs/index.ts";
import { systemClock } from "./system.ts";
import { lastEventIn, latestLamportIn, recentLines } from "./trace-files.ts";

export interface Tracing {
  readonly tracer: Tracer;
  /** The lines of a transaction, and those of the node's starts, as far as they are near the file's end. */
  linesOf(transaction: string): Promise<string[]>;
  close(): void;
}

export interface TracedNode {
  readonly node: NodeId;
  readonly role: string;
  readonly host: string;
  readonly incarnation: number;
  /** The last row of the node's journal at its start. */
  readonly sequence: number;
}

/** How often the file is looked for that turns the trace on, in milliseconds. */
const LOOK_MS = 50;
/** The remark with which a trace goes on that was turned off. */
export const TRACED_AGAIN = "traced from here on";

/**
 * Opens a trace file and appends to it.
 *
 * @param path "": no trace is written; `{node}` in it stands for the node's name
 * @param whileFile events are written only while this file exists, and only those of the transactions in it, a line each; if
 *   it is empty, all. Default: always all
 * @throws NemconError DIRECTORY_UNWRITABLE if the file can't be opened
 */
export function openTracing(path: string, node: TracedNode, log: Log, whileFile?: string): Tracing | null {
  if (path === "") return null;
  const file = path.replaceAll("{node}", node.node);
  const { handle: own, after } = opened(file);
  let handle: number | null = own;
  let timer: NodeJS.Timeout | null = null;
  const close = (): void => {
    if (timer !== null) clearInterval(timer);
    if (handle !== null) closeSync(handle);
    handle = null;
  };
  // Written synchronously, so that the trace of a killed process has all messages that it sent.
  const write = (event: TraceEvent): void => {
    if (handle === null) return;
    try {
      writeSync(handle, traceLine(event));
    } catch (trouble) {
      log.warn(
        `Tracing has stopped: ${file} can't be written (${isError(trouble) ? trouble.message : String(trouble)}).`,
      );
      close();
    }
  };
  const tracer = new Tracer({ ...node, after, clock: systemClock, write });
  if (whileFile !== undefined) {
    let last: string | null = null;
    const look = (): void => {
      const now = textOf(whileFile);
      if (now === last) return;
      last = now;
      const transactions = now?.split("\n").filter((id) => id !== "") ?? [];
      tracer.select(now === "" ? null : new Set(transactions), TRACED_AGAIN);
    };
    tracer.select(new Set(), TRACED_AGAIN);
    look();
    timer = setInterval(look, LOOK_MS).unref();
  }
  return { tracer, linesOf: (transaction) => recentLines(file, transaction), close };
}

/** null: there is no such file. */
function textOf(file: string): string | null {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return null;
  }
}

/** Removes an incomplete last line, left by a crash. @returns also the latest Lamport timestamp */
function opened(file: string): { readonly handle: number; readonly after: number } {
  try {
    const handle = openSync(file, "a+");
    const { size } = fstatSync(handle);
    const { event, endBytes } = lastEventIn(handle, size);
    // The former holder of a shared journal may still be appending.
    if (endBytes < size) ftruncateSync(handle, endBytes);
    return { handle, after: Math.max(event?.lamport ?? 0, latestLamportIn(handle, endBytes)) };
  } catch (cause) {
    const what = isError(cause) ? cause.message : String(cause);
    throw new NemconError("DIRECTORY_UNWRITABLE", `The trace can't be written to ${file}: ${what}.`, { cause });
  }
}
