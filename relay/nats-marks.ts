/**
 * How far relays have come on a NATS subject. A position counts only within one lane of one source, so each of these has
 * a mark, and every message carries the marks of all in a header.
 */

import type { StoredMsg } from "@nats-io/jetstream";
import { headers, type MsgHdrs } from "@nats-io/transport-node";
import type { ReceivedMessage } from "../client/index.ts";
import { digest, sourceText } from "./event.ts";
import type { Lane, Source } from "./target.ts";

interface Mark {
  /** Of the lane's last message in the stream. */
  readonly position: number;
  /** No message of the lane in the stream was committed later, in milliseconds since 1970. */
  readonly latestMs: number;
}

/** By source and lane; the one that moved last is the last. */
export type Marks = ReadonlyMap<string, Mark>;

const MARKS = "Nemcon-Marks";
/** The only header that relays up to version 0.3 write and read. */
const POSITION = "Nemcon-Position";
/** Bounds the header. A lane whose mark was dropped has only the server's window for duplicates. */
const MOST_MARKS = 100;
const ONLY_LANE: Lane = { lane: 0, lanes: 1 };

export function isInStream(marks: Marks, source: Source, lane: Lane, message: ReceivedMessage): boolean {
  const mark = marks.get(nameOf(sourceText(source), lane));
  // A later commit at an earlier position is of a new database under the old name.
  if (mark === undefined || message.committedAt.getTime() > mark.latestMs) return false;
  // Parked messages are tried again in any order.
  return message.wasParked ? message.position === mark.position : message.position <= mark.position;
}

/** The marks once the message is in the stream, and its headers. */
export function marksWith(
  before: Marks,
  source: Source,
  lane: Lane,
  { position, committedAt }: ReceivedMessage,
): { readonly marks: Marks; readonly head: MsgHdrs; readonly sizeBytes: number } {
  const name = nameOf(sourceText(source), lane);
  const latestMs = Math.max(committedAt.getTime(), before.get(name)?.latestMs ?? 0);
  const others = [...before].filter(([other]) => other !== name).slice(1 - MOST_MARKS);
  const marks = new Map(others).set(name, { position, latestMs });
  const head = headers();
  head.set(MARKS, [...marks].map(([each, mark]) => `${each} ${mark.position} ${mark.latestMs}`).join(","));
  head.set(POSITION, String(marks.get(nameOf(sourceText(source), ONLY_LANE))?.position ?? position));
  return { marks, head, sizeBytes: head.get(MARKS).length };
}

/** @returns null: no relay has written the message */
export function marksOf(last: StoredMsg): Marks | null {
  const text = last.header.get(MARKS);
  if (text === "") return onlyMarkOf(last);
  const marks = text.split(",").map((each): [string, Mark] => {
    const [name = "", position, latestMs] = each.split(" ");
    return [name, { position: Number(position), latestMs: Number(latestMs) }];
  });
  return marks.every(([, mark]) => mark.position > 0 && mark.latestMs >= 0) ? new Map(marks) : null;
}

/** Of a message that has only a position: it counts for the source of its event. */
function onlyMarkOf(last: StoredMsg): Marks | null {
  const position = Number(last.header.get(POSITION));
  try {
    const { source, time } = last.json<{ readonly source: string; readonly time: string }>();
    // The event may have been parked or delayed, and be older than those before it.
    const latestMs = Math.max(Date.parse(time), last.time.getTime());
    return position > 0 && latestMs > 0 ? new Map([[nameOf(source, ONLY_LANE), { position, latestMs }]]) : null;
  } catch {
    return null;
  }
}

function nameOf(source: string, { lane, lanes }: Lane): string {
  return `${digest(source, 8)}/${lane}/${lanes}`;
}
