/**
 * Every message on a NATS subject carries the positions of all relays (positions.ts) in a header.
 *
 * The relay reads the header `Nemcon-Marks` of the subject's last message, which records the delivered position for
 * each of the last 100 sources or lanes. A new database under an old participant name reuses positions, so before it
 * skips a message, the relay looks for it in the stream, or else decides by its commit time.
 */

import type { StoredMsg } from "@nats-io/jetstream";
import { headers, type MsgHdrs } from "@nats-io/transport-node";
import { laneName, type Lane, type LanePosition, type LanePositions } from "./positions.ts";
import { sourceText, type Source } from "./source.ts";

const POSITIONS_HEADER = "Nemcon-Marks";
/** The only header that relays up to version 0.3 write and read. */
const POSITION = "Nemcon-Position";
const ONLY_LANE: Lane = { lane: 0, lanes: 1 };

/** The headers of the source's message at a position. */
export function headersOf(
  positions: LanePositions,
  source: Source,
  position: number,
): { readonly head: MsgHdrs; readonly sizeBytes: number } {
  const head = headers();
  head.set(
    POSITIONS_HEADER,
    [...positions].map(([each, reached]) => `${each} ${reached.position} ${reached.latestMs}`).join(","),
  );
  head.set(POSITION, String(positions.get(laneName(sourceText(source), ONLY_LANE))?.position ?? position));
  return { head, sizeBytes: head.get(POSITIONS_HEADER).length };
}

/** @returns null: no relay has written the message */
export function positionsOf(last: StoredMsg): LanePositions | null {
  const text = last.header.get(POSITIONS_HEADER);
  if (text === "") return onlyPositionOf(last);
  const positions = text.split(",").map((each): [string, LanePosition] => {
    const [name = "", position, latestMs] = each.split(" ");
    return [name, { position: Number(position), latestMs: Number(latestMs) }];
  });
  return positions.every(([, reached]) => reached.position > 0 && reached.latestMs >= 0) ? new Map(positions) : null;
}

/** Of a message that has only a position: it counts for the source of its event. */
function onlyPositionOf(last: StoredMsg): LanePositions | null {
  const position = Number(last.header.get(POSITION));
  try {
    const { source, time } = last.json<{ readonly source: string; readonly time: string }>();
    // The event may have been parked or delayed, and be older than those before it.
    const latestMs = Math.max(Date.parse(time), last.time.getTime());
    return position > 0 && latestMs > 0 ? new Map([[laneName(source, ONLY_LANE), { position, latestMs }]]) : null;
  } catch {
    return null;
  }
}
