/**
 * How far relays have come in a stream. A position counts only within one lane of one source, so each of these has a
 * position. Knows no broker, so that the simulator can run it.
 */

import { digest, sourceText, type Source } from "./source.ts";

export interface LanePosition {
  /** Of the lane's last message in the stream. */
  readonly position: number;
  /** No message of the lane in the stream was committed later, in milliseconds since 1970. */
  readonly latestMs: number;
}

/** By `laneName`; the one that moved last is the last. */
export type LanePositions = ReadonlyMap<string, LanePosition>;

/** Which of the consumer's lanes a message is in. */
export interface Lane {
  readonly lane: number;
  readonly lanes: number;
}

export interface PositionedMessage {
  readonly position: number;
  readonly committedAt: Date;
  readonly wasParked: boolean;
}

/** Bounds the header. A lane whose position was dropped has only the server's window for duplicates. */
const MOST_POSITIONS = 100;

/** @param source as `sourceText` writes it */
export function laneName(source: string, { lane, lanes }: Lane): string {
  return `${digest(source, 8)}/${lane}/${lanes}`;
}

export function isInStream(positions: LanePositions, source: Source, lane: Lane, message: PositionedMessage): boolean {
  const reached = positions.get(laneName(sourceText(source), lane));
  // A later commit at an earlier position is of a restored database, or of a new one under the old name.
  if (reached === undefined || message.committedAt.getTime() > reached.latestMs) return false;
  // Parked messages are tried again in any order.
  return message.wasParked ? message.position === reached.position : message.position <= reached.position;
}

/** The positions once the message is in the stream. */
export function positionsWith(
  before: LanePositions,
  source: Source,
  lane: Lane,
  { position, committedAt }: PositionedMessage,
): LanePositions {
  const name = laneName(sourceText(source), lane);
  const latestMs = Math.max(committedAt.getTime(), before.get(name)?.latestMs ?? 0);
  const others = [...before].filter(([other]) => other !== name).slice(1 - MOST_POSITIONS);
  return new Map(others).set(name, { position, latestMs });
}
