/**
 * Runs a native statement on the socket of an idle connection, past the driver, and returns the server's packets. The
 * driver would convert the values, and drop what mysql2 reports of a result.
 */

import type { Duplex } from "node:stream";
import type { MariadbWire } from "../../../runtime/databases/drivers/index.ts";
import {
  framePackets,
  lengthEncodedAt,
  MYSQL_PAYLOAD_BYTES,
  mysqlCommands,
  nativeResult,
  PacketSplitter,
  STATUS_PLACE_IN_EOF,
  statusPlaceInOk,
  type MysqlPacketKind,
  type OperationResult,
} from "../../../runtime/base/values/index.ts";
import { resultsTooLarge, type ResultLimits } from "../../sql/results.ts";
import { ServerRefusal, type ServerStatement } from "../sql-common/server.ts";
import { failureOf } from "./failures.ts";

type Packet = readonly [kind: MysqlPacketKind, payload: Buffer];

const capabilityBits = { foundRows: 1n, deprecateEof: 24n, extendedTypes: 35n, cachedColumns: 36n } as const;
const markers = { ok: 0, eof: 0xfe, error: 0xff } as const;
const MORE_RESULTS = 8;
const PLAIN_EOF = Buffer.of(markers.eof, 0, 0, 0, 0);
/** No cursor, and one iteration. */
const EXECUTE_ONCE = Buffer.of(0, 1, 0, 0, 0);

/** It never settles if the socket closes. @throws ServerRefusal with the server's reply; Refusal */
export async function runNative(
  wire: MariadbWire,
  statement: ServerStatement,
  most: ResultLimits,
): Promise<OperationResult> {
  const exchange = new Exchange(wire.stream, wire.capabilities);
  const packets = await exchange.run(statement);
  if (packets.reduce((bytes, [, { length }]) => bytes + length, 0) > most.bytes) throw resultsTooLarge(most.bytes);
  const head = { foundRows: exchange.has("foundRows"), hasExtendedTypes: exchange.has("extendedTypes") };
  const reply = { head: { database: "mysql", ...head }, rows: packets } as const;
  const last = packets.at(-1);
  if (last?.[0] !== "error") return nativeResult(reply);
  const [, error] = last;
  const [errno, sqlState, message] = [error.readUInt16LE(1), error.toString("latin1", 4, 9), error.toString("utf8", 9)];
  const failure = failureOf({ errno, sqlState, message, sqlMessage: message, fatal: false }, statement);
  if (failure instanceof ServerRefusal) failure.nativeResult = nativeResult(reply, "error");
  throw failure;
}

class Exchange {
  private readonly socket: Duplex;
  private readonly capabilities: bigint;
  private readonly received: Buffer[] = [];
  private taken = 0;
  private onReceived: () => void = () => undefined;

  constructor(socket: Duplex, capabilities: bigint) {
    this.socket = socket;
    this.capabilities = capabilities;
  }

  has(capability: keyof typeof capabilityBits): boolean {
    return ((this.capabilities >> capabilityBits[capability]) & 1n) === 1n;
  }

  async run(statement: ServerStatement): Promise<Packet[]> {
    const { socket } = this;
    const [ofDriver, splitter] = [socket.listeners("data"), new PacketSplitter()];
    const receive = (chunk: Buffer): void => {
      for (const payload of splitter.add(chunk)) this.received.push(payload);
      this.onReceived();
    };
    socket.on("data", receive);
    for (const listener of ofDriver) socket.off("data", listener);
    try {
      return await this.exchange(statement);
    } finally {
      for (const listener of ofDriver) socket.on("data", listener);
      socket.off("data", receive);
    }
  }

  /** A prepared statement is closed at once, so that the session keeps nothing between two calls. */
  private async exchange({ native, text, values: [bound] }: ServerStatement): Promise<Packet[]> {
    this.send(native === "query" ? mysqlCommands.query : mysqlCommands.prepare, Buffer.from(text));
    if (native === "query") return this.readResults([]);
    const prepared = await this.next();
    if (prepared[0] === markers.error) return [["error", prepared]];
    const id = prepared.subarray(1, 5);
    const parameters = await this.readColumns(prepared.readUInt16LE(7));
    const columns = await this.readColumns(prepared.readUInt16LE(5));
    if (native === "execute") this.send(mysqlCommands.execute, id, EXECUTE_ONCE, bound as Uint8Array);
    const packets: Packet[] =
      native === "execute" ? await this.readResults(columns) : [["prepared", prepared], ...parameters, ...columns];
    this.send(mysqlCommands.close, id);
    return packets;
  }

  /** @param preparedColumns MariaDB leaves the columns out where they are those of the prepared statement */
  private async readResults(preparedColumns: readonly Packet[]): Promise<Packet[]> {
    const packets: Packet[] = [];
    for (let status = MORE_RESULTS; (status & MORE_RESULTS) !== 0;) {
      let payload = await this.next();
      if (payload[0] === markers.error) return [...packets, ["error", payload]];
      if (payload[0] === markers.ok) {
        packets.push(["ok", payload]);
        status = payload.readUInt16LE(statusPlaceInOk(payload));
        continue;
      }
      const { value: count, end } = lengthEncodedAt(payload, 0);
      const isCached = this.has("cachedColumns") && payload[end] === 0;
      if (isCached && !this.has("deprecateEof")) await this.next();
      packets.push(
        ["count", payload.subarray(0, end)],
        ...(isCached ? preparedColumns : await this.readColumns(count)),
      );
      // Only a row of 16 MiB could begin like an EOF packet, and `next` refuses those.
      for (payload = await this.next(); payload[0] !== markers.eof; payload = await this.next()) {
        if (payload[0] === markers.error) return [...packets, ["error", payload]];
        packets.push(["row", payload]);
      }
      const eof = this.has("deprecateEof") ? eofOf(payload) : payload;
      packets.push(["eof", eof]);
      status = eof.readUInt16LE(STATUS_PLACE_IN_EOF);
    }
    return packets;
  }

  private async readColumns(count: number): Promise<Packet[]> {
    if (count === 0) return [];
    const columns: Packet[] = [];
    while (columns.length < count) columns.push(["column", await this.next()]);
    return [...columns, ["eof", this.has("deprecateEof") ? PLAIN_EOF : await this.next()]];
  }

  private send(command: number, ...parts: readonly Uint8Array[]): void {
    this.socket.write(framePackets([Buffer.concat([Buffer.of(command), ...parts])], 0));
  }

  private async next(): Promise<Buffer> {
    while (this.taken === this.received.length) await new Promise<void>((resolve) => (this.onReceived = resolve));
    const payload = this.received[this.taken++] as Buffer;
    if (payload.length === MYSQL_PAYLOAD_BYTES) throw new Error("a row has more than 16 MiB");
    return payload;
  }
}

/** An EOF packet has the warnings before the status, and the OK packet that replaces it has them after. */
function eofOf(ok: Buffer): Buffer {
  const at = statusPlaceInOk(ok);
  return Buffer.concat([Buffer.of(markers.eof), ok.subarray(at + 2, at + 4), ok.subarray(at, at + 2)]);
}
