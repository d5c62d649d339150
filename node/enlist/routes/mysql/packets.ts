/** The packets that the service's driver gets from nemcon itself, or that differ from those of the participant. */

import { lengthEncodedAt } from "../../../../runtime/base/values/index.ts";

/** The server's greeting, as mysql2 has read it. */
export interface MysqlGreeting {
  readonly serverVersion: string;
  readonly capabilityFlags: number;
  readonly characterSet: number;
  readonly mariadbExtendedCapabilityFlags?: number;
}

export const statusFlags = {
  inTransaction: 1,
  autocommit: 2,
  noBackslashEscapes: 0x200,
  readOnly: 0x2000,
  ansiQuotes: 0x8000,
} as const;

/** Compression, TLS, zstd, query attributes and multi-factor authentication. */
const NOT_OFFERED = (1 << 5) | (1 << 11) | (1 << 26) | (1 << 27) | (1 << 28);
const EXTENDED_TYPES = 8;
const UNKNOWN_ERROR = 1105;

/** Its connection id is 0, so that no KILL of the service can hit a real session. */
export function greetingPacket(greeting: MysqlGreeting, status: number): Buffer {
  const [fixed, flags] = [Buffer.alloc(44), greeting.capabilityFlags & ~NOT_OFFERED];
  fixed.writeUInt16LE(flags & 0xff_ff, 13);
  fixed.writeUInt8(greeting.characterSet, 15);
  fixed.writeUInt16LE(status, 16);
  fixed.writeUInt16LE(flags >>> 16, 18);
  // The length of the scramble, which is all zeros.
  fixed.writeUInt8(21, 20);
  fixed.writeUInt32LE((greeting.mariadbExtendedCapabilityFlags ?? 0) & EXTENDED_TYPES, 27);
  const [version, plugin] = [Buffer.from(`${greeting.serverVersion}\0`), Buffer.from("mysql_native_password\0")];
  return Buffer.concat([Buffer.of(10), version, fixed, plugin]);
}

export function asksForExtendedTypes(login: Buffer): boolean {
  return (login.readUInt32LE(28) & EXTENDED_TYPES) !== 0;
}

export function okPacket(status: number): Buffer {
  return Buffer.of(0, 0, 0, status & 0xff, status >>> 8, 0, 0);
}

export function errorPacket(message: string): Buffer {
  return Buffer.concat([Buffer.of(0xff, UNKNOWN_ERROR & 0xff, UNKNOWN_ERROR >>> 8), Buffer.from(`#HY000${message}`)]);
}

/** Removes MariaDB's extended type from a column definition, or adds an empty one. It follows six names. */
export function convertedColumn(column: Buffer, hasExtendedType: boolean): Buffer {
  const after = (from: number): number => {
    const { value, end } = lengthEncodedAt(column, from);
    return end + value;
  };
  let at = 0;
  for (let name = 0; name < 6; name += 1) at = after(at);
  const rest = hasExtendedType ? [column.subarray(after(at))] : [Buffer.of(0), column.subarray(at)];
  return Buffer.concat([column.subarray(0, at), ...rest]);
}
