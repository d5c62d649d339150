/** Reads trace files as one merged trace, event by event: they may be larger than the memory. */

import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { open } from "node:fs/promises";
import { StringDecoder } from "node:string_decoder";
import { ConsistentCut, eventOf, inOrder, type TraceEvent } from "../../protocols/trace/index.ts";
import { isError } from "../base/errors/index.ts";

/** Larger than any event: those of the largest transactions contain the names of all participants. */
const LONGEST_EVENT_BYTES = 256 * 1024;
const CHUNK_BYTES = 1024 * 1024;
/** How far from its end a file is searched, and how many lines of a kind `recentLines` gives at most. */
const RECENT = { bytes: 8 * 1024 * 1024, lines: 500 } as const;

/** A file that can't be read as a trace. */
export class TraceFault extends Error {
  readonly file: string;

  constructor(file: string, message: string, cause?: unknown) {
    super(message, { cause });
    this.file = file;
  }
}

interface TraceFile {
  readonly file: string;
  /** What a running process appends later is left out, so that every iteration gives the same events. */
  readonly sizeBytes: number;
  /** null: the file has no event. */
  readonly last: TraceEvent | null;
}

/** The events of several files in the order of `mergeTraces`. Can be iterated several times. */
export class TraceFiles implements Iterable<TraceEvent> {
  private readonly files: readonly TraceFile[];
  /** How many events the last iteration left out (`ConsistentCut`). */
  leftOut = 0;

  /** @throws TraceFault where a file can't be read, or does not end with an event */
  constructor(files: readonly string[]) {
    this.files = files.map(opened);
  }

  /** The files without an event. */
  get empty(): readonly string[] {
    return this.files.filter(({ last }) => last === null).map(({ file }) => file);
  }

  *[Symbol.iterator](): Generator<TraceEvent, void> {
    const cut = new ConsistentCut(this.files.flatMap(({ last }) => last ?? []));
    this.leftOut = 0;
    for (const event of merged(this.files.map(eventsOf)))
      if (cut.includes(event)) yield event;
      else this.leftOut += 1;
  }
}

function* merged(sources: readonly Generator<TraceEvent, void>[]): Generator<TraceEvent, void> {
  const heads = sources.flatMap((source) => {
    const { value } = source.next();
    return value === undefined ? [] : [{ event: value, source }];
  });
  try {
    for (;;) {
      let first = heads[0];
      if (first === undefined) return;
      for (const head of heads) if (inOrder(head.event, first.event) < 0) first = head;
      yield first.event;
      const { value } = first.source.next();
      if (value === undefined) heads.splice(heads.indexOf(first), 1);
      else first.event = value;
    }
  } finally {
    // Closes the files if the caller has seen enough.
    for (const source of sources) source.return();
  }
}

function opened(file: string): TraceFile {
  return withFile(file, (handle) => {
    const sizeBytes = fstatSync(handle).size;
    return { file, sizeBytes, last: lastEventIn(handle, sizeBytes).event };
  });
}

/**
 * Finds the last event of a file. A last line without a line feed was cut off by a crash.
 *
 * @returns also where the last complete line ends
 */
export function lastEventIn(
  handle: number,
  sizeBytes: number,
): { readonly event: TraceEvent | null; readonly endBytes: number } {
  const tail = Buffer.alloc(Math.min(sizeBytes, LONGEST_EVENT_BYTES));
  readSync(handle, tail, 0, tail.length, sizeBytes - tail.length);
  const end = tail.lastIndexOf("\n") + 1;
  const begin = end < 2 ? 0 : tail.lastIndexOf("\n", end - 2) + 1;
  const line = tail.toString("utf8", begin, end).trimEnd();
  return { event: line === "" ? null : eventOf(line, null), endBytes: sizeBytes - tail.length + end };
}

/** The latest Lamport timestamp near a file's end. A replica that was fenced during a pause appends older ones. */
export function latestLamportIn(handle: number, sizeBytes: number): number {
  const tail = Buffer.alloc(Math.min(sizeBytes, RECENT.bytes));
  readSync(handle, tail, 0, tail.length, sizeBytes - tail.length);
  const stamps = tail.toString("latin1").matchAll(/^\{"lamport":(\d+)/gm);
  return stamps.reduce((latest, [, lamport]) => Math.max(latest, Number(lamport)), 0);
}

/** The lines near a file's end that are of a transaction or of a start; none if the transaction has none. */
export async function recentLines(file: string, transaction: string): Promise<string[]> {
  const handle = await open(file, "r").catch(() => null);
  if (handle === null) return [];
  try {
    const { size } = await handle.stat();
    const position = Math.max(0, size - RECENT.bytes);
    const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(size - position), { position });
    // Its first and its last line may be cut.
    const tail = buffer.subarray(position === 0 ? 0 : buffer.indexOf("\n") + 1, bytesRead);
    const own = linesWith(tail, `"transaction":${JSON.stringify(transaction)}`);
    return own.length === 0 ? [] : [...linesWith(tail, '"kind":"start"'), ...own];
  } finally {
    await handle.close();
  }
}

function linesWith(text: Buffer, wanted: string): string[] {
  const lines: string[] = [];
  for (let at = text.indexOf(wanted); at !== -1 && lines.length < RECENT.lines;) {
    const end = text.indexOf("\n", at);
    if (end === -1) break;
    lines.push(text.toString("utf8", text.lastIndexOf("\n", at) + 1, end));
    at = text.indexOf(wanted, end);
  }
  return lines;
}

function* eventsOf({ file, sizeBytes }: TraceFile): Generator<TraceEvent, void> {
  let [number, lamport] = [0, 0];
  for (const line of linesOf(file, sizeBytes)) {
    number += 1;
    if (line === "") continue;
    const event = faultIn(file, () => eventOf(line, number));
    if (event.lamport < lamport)
      throw new TraceFault(
        file,
        `line ${number} is older than the line before it. Give the trace of each server as a file of its own`,
      );
    ({ lamport } = event);
    yield event;
  }
}

/** The complete lines. A last one without a line feed was cut off by a crash, and is left out. */
function* linesOf(file: string, sizeBytes: number): Generator<string, void> {
  const handle = faultIn(file, () => openSync(file, "r"));
  try {
    const chunk = Buffer.alloc(Math.min(CHUNK_BYTES, sizeBytes));
    const decoder = new StringDecoder("utf8");
    let rest = "";
    for (let at = 0; at < sizeBytes;) {
      const length = readSync(handle, chunk, 0, Math.min(chunk.length, sizeBytes - at), at);
      if (length === 0) return;
      at += length;
      const lines = (rest + decoder.write(chunk.subarray(0, length))).split("\n");
      rest = lines.pop() ?? "";
      yield* lines;
    }
  } finally {
    closeSync(handle);
  }
}

function withFile<T>(file: string, use: (handle: number) => T): T {
  return faultIn(file, () => {
    const handle = openSync(file, "r");
    try {
      return use(handle);
    } finally {
      closeSync(handle);
    }
  });
}

function faultIn<T>(file: string, run: () => T): T {
  try {
    return run();
  } catch (cause) {
    throw new TraceFault(file, isError(cause) ? cause.message : String(cause), cause);
  }
}
