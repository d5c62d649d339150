/**
 * The bytes of one packet on a link: its length, its form, and a frame or a protobuf message. Frames are packed here and
 * not by protobuf, whose 64-bit numbers and conversions cost more than all items of a small frame.
 */

import type * as proto from "../../../proto/gen/index.ts";
import type { JournalPosition } from "../../engine/index.ts";
import { Reader, Writer } from "../../base/packing/index.ts";
import { linkMessage } from "../grpc/index.ts";

/** All messages of a turn for one peer. */
export interface Frame {
  readonly version: number;
  /** The sender's last durable journal row. */
  readonly sequence: number;
  /** The latest start time of a transaction that the sender has heard of, in microseconds. */
  readonly latestBegin: number;
  /** How far the sender has seen the journals of others, where its own journal does not say so yet. */
  readonly heard: readonly JournalPosition[];
  /** The items, packed by codec.ts. */
  readonly rows: Uint8Array;
}

/** A packet begins with the number of bytes that follow, big endian. */
export const LENGTH_BYTES = 4;
/** The largest protobuf message. The largest valid hello has less than half of it. */
export const MESSAGE_BYTES = 64 * 1024;
/** No node knows more peers (`limits.peers`). */
const MOST_HEARD = 100_000;
const forms = { message: 0, frame: 1 } as const;

const out = new Writer();

export function framePacket({ version, sequence, latestBegin, heard, rows }: Frame): Buffer {
  begin(forms.frame).varint(version).varint(sequence).float64(latestBegin).varint(heard.length);
  for (const position of heard) out.text(position.node).varint(position.incarnation).varint(position.sequence);
  return finish(rows);
}

export function messagePacket(message: proto.LinkMessage): Buffer {
  begin(forms.message);
  return finish(linkMessage.serialize(message));
}

function begin(form: number): Writer {
  out.clear();
  for (let at = 0; at < LENGTH_BYTES; at += 1) out.byte(0);
  return out.byte(form);
}

function finish(body: Uint8Array): Buffer {
  const packet = out.bytes(body).take();
  packet.writeUInt32BE(packet.length - LENGTH_BYTES);
  return packet;
}

/** @param bytes a packet without its length @returns null if the bytes can't be read */
export function readPacket(bytes: Buffer): Frame | proto.LinkMessage__Output | null {
  const from = new Reader(bytes);
  try {
    const form = from.byte();
    if (form !== forms.frame && (form !== forms.message || bytes.length > MESSAGE_BYTES)) return null;
    const read = form === forms.frame ? readFrame(from) : linkMessage.deserialize(Buffer.from(from.bytes()));
    return from.done ? read : null;
  } catch {
    // protobuf has no class for its errors.
    return null;
  }
}

function readFrame(from: Reader): Frame {
  return {
    version: from.varint(),
    sequence: from.varint(),
    latestBegin: from.float64(),
    heard: from.list(() => ({ node: from.text(), incarnation: from.varint(), sequence: from.varint() }), MOST_HEARD),
    rows: from.bytes(),
  };
}
