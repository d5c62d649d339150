/**
 * How far relays have come in a stream. A position counts only within one lane of one source, so each of these has a
 * mark. Knows no broker, so that the simulator can run it.
 */

import { digest, sourceText, type Source } from "./source.ts";

export interface Mark {
  /** Of the lane's last message in the stream. */
  readonly position: number;
  /** No message of the lane in the stream was committed later, in milliseconds since 1970. */
  readonly latestMs: number;
}

/** By `markName`; the one that moved last is the last. */
export type Marks = ReadonlyMap<string, Mark>;

/** Which of the consumer's lanes a message is in. */
export interface Lane {
  readonly lane: number;
  readonly lanes: number;
}

export interface MarkedMessage {
  readonly position: number;
  readonly committedAt: Date;
  readonly wasParked: boolean;
}

/** Bounds the header. A lane whose mark was dropped has only the server's window for duplicates. */
const MOST_MARKS = 100;

/** @param source as `sourceText` writes it */
export function markName(source: string, { lane, lanes }: Lane): string {
  return `${digest(source, 8)}/${lane}/${lanes}`;
}

export function isInStream(marks: Marks, source: Source, lane: Lane, message: MarkedMessage): boolean {
  const mark = marks.get(markName(sourceText(source), lane));
  // A later commit at an earlier position is of a restored database, or of a new one under the old name.
  if (mark === undefined || message.committedAt.getTime() > mark.latestMs) return false;
  // Parked messages are tried again in any order.
  return message.wasParked ? message.position === mark.position : message.position <= mark.position;
}

/** The marks once the message is in the stream. */
export function marksWith(before: Marks, source: Source, lane: Lane, { position, committedAt }: MarkedMessage): Marks {
  const name = markName(sourceText(source), lane);
  const latestMs = Math.max(committedAt.getTime(), before.get(name)?.latestMs ?? 0);
  const others = [...before].filter(([other]) => other !== name).slice(1 - MOST_MARKS);
  return new Map(others).set(name, { position, latestMs });
}
