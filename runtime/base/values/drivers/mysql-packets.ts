/** The framing of the MySQL protocol, for both ends of a native statement. */

export const mysqlCommands = { quit: 1, query: 3, ping: 14, prepare: 22, execute: 23, close: 25 } as const;

/** A payload of this length is continued in the next packet. nemcon's limits on messages and results are far below it. */
export const MYSQL_PAYLOAD_BYTES = 0xff_ff_ff;

/** @param first the sequence number of the first packet */
export function framePackets(payloads: readonly Uint8Array[], first: number): Buffer {
  return Buffer.concat(
    payloads.flatMap((payload, at) => {
      const header = Buffer.of(0, 0, 0, (first + at) % 256);
      header.writeUIntLE(payload.length, 0, 3);
      return [header, payload];
    }),
  );
}

export class PacketSplitter {
  /** They are joined only when a packet is whole: a large one comes in hundreds of chunks under TLS. */
  private chunks: Buffer[] = [];
  private missingBytes = 0;

  /** @returns the payloads that are complete with these bytes */
  add(chunk: Buffer): Buffer[] {
    this.chunks.push(chunk);
    this.missingBytes -= chunk.length;
    if (this.missingBytes > 0) return [];
    const payloads: Buffer[] = [];
    let rest = Buffer.concat(this.chunks);
    while (rest.length >= 4) {
      const end = 4 + rest.readUIntLE(0, 3);
      this.missingBytes = end - rest.length;
      if (this.missingBytes > 0) break;
      payloads.push(rest.subarray(4, end));
      rest = rest.subarray(end);
    }
    this.chunks = [rest];
    return payloads;
  }
}

/** Reads a length-encoded integer. Above 53 bits only its `end` is exact. */
export function lengthEncodedAt(payload: Buffer, at: number): { readonly value: number; readonly end: number } {
  const first = payload.readUInt8(at);
  if (first < 0xfc) return { value: first, end: at + 1 };
  if (first === 0xfe) return { value: Number(payload.readBigUInt64LE(at + 1)), end: at + 9 };
  const bytes = first === 0xfc ? 2 : 3;
  return { value: payload.readUIntLE(at + 1, bytes), end: at + 1 + bytes };
}

/** The place of the status flags in an OK packet: after the affected rows and the insert id, and before the warnings. */
export function statusPlaceInOk(payload: Buffer): number {
  return lengthEncodedAt(payload, lengthEncodedAt(payload, 1).end).end;
}

export const STATUS_PLACE_IN_EOF = 3;
