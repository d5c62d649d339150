/**
 * What a connection of mysql2 takes for its socket. Each command becomes a statement of a loan, and the server's packets
 * come back. So the driver itself formats and parses everything, under whatever options it has.
 */

import { Duplex } from "node:stream";

import { factsOf, mysql, type Dialect } from "../../../../runtime/databases/sql/index.ts";
import {
  framePackets,
  MYSQL_PAYLOAD_BYTES,
  mysqlCommands,
  PacketSplitter,
  STATUS_PLACE_IN_EOF,
  statusPlaceInOk,
  type MysqlPacketKind,
  type NativeCommand,
} from "../../../../runtime/base/values/index.ts";
import type { BranchSession, ReplyOf } from "../branch/session.ts";
import { currentContext, within } from "../../core/context.ts";
import type { Loan, StatementMeaning } from "../../core/ports.ts";
import { mysqlMeaningOf, refused } from "./meaning.ts";
import {
  asksForExtendedTypes,
  convertedColumn,
  errorPacket,
  greetingPacket,
  okPacket,
  statusFlags,
  type MysqlGreeting,
} from "./packets.ts";

const OTHER_COMMANDS: Readonly<Record<number, string>> = { 17: "changeUser", 31: "reset" };
const OF_TRANSACTION = statusFlags.inTransaction | statusFlags.readOnly;
/** After the command, the statement's id, its flags and the count of iterations. */
const PLACE_OF_VALUES = 10;

export class LoanSocket extends Duplex {
  /** Until then the driver sets up its session, which the pool's sample has shown to be like the participant's. */
  isConnected = false;
  private readonly loan: Loan;
  /** The driver's callbacks run in the context of the request that has borrowed the connection. */
  private readonly context = currentContext();
  private readonly splitter = new PacketSplitter();
  /** The texts of prepared statements, by their ids. */
  private readonly prepared: string[] = [""];
  private readonly dialect: Dialect;
  private status: number;
  /** null: the driver has not logged in. */
  private wantsExtendedTypes: boolean | null = null;
  private isNextReadOnly = false;
  /** In MySQL, a BEGIN within a read-only transaction begins another read-only one. */
  private readonly keepsAccessMode: boolean;

  constructor(loan: Loan, greeting: MysqlGreeting, status: number) {
    super();
    this.loan = loan;
    this.status = status;
    const escapes = status & statusFlags.noBackslashEscapes ? "NO_BACKSLASH_ESCAPES" : "";
    this.dialect = mysql(status & statusFlags.ansiQuotes ? `${escapes},ANSI_QUOTES` : escapes);
    this.keepsAccessMode = !/mariadb/i.test(greeting.serverVersion);
    this.push(framePackets([greetingPacket(greeting, status)], 0));
  }

  /** Fails the scope. @param what ends with its verb */
  refuse(what: string): Promise<Buffer[]> {
    return this.run(refused(what)).then(() => [], asErrorPackets);
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, onWritten: (error?: Error) => void): void {
    within(this.context, () => this.serve(chunk)).then(() => onWritten(), onWritten);
  }

  override _final(done: () => void): void {
    this.loan.release(true);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.loan.release(true);
    done(error);
  }

  private async serve(chunk: Buffer): Promise<void> {
    for (const payload of this.splitter.add(chunk)) {
      const sequence = this.wantsExtendedTypes === null ? 2 : 1;
      this.wantsExtendedTypes ??= asksForExtendedTypes(payload);
      const answer = this.isConnected ? this.answer(payload) : Promise.resolve([okPacket(this.status)]);
      const packets = await answer.catch(asErrorPackets);
      if (payload.length === MYSQL_PAYLOAD_BYTES)
        throw new Error("A statement of 16 MiB is refused on the branch route.");
      if (packets.length > 0) this.push(framePackets(packets, sequence));
    }
  }

  private async answer(payload: Buffer): Promise<Buffer[]> {
    if (payload.length === MYSQL_PAYLOAD_BYTES) return this.refuse("A statement of 16 MiB is");
    const command = payload.readUInt8(0);
    switch (command) {
      case mysqlCommands.query:
        return this.statement(payload.toString("utf8", 1), "query", []);
      case mysqlCommands.prepare:
        return this.prepare(payload.toString("utf8", 1));
      case mysqlCommands.execute: {
        const text = this.prepared[payload.readUInt32LE(1)] ?? "";
        return this.statement(text, "execute", [payload.subarray(PLACE_OF_VALUES)]);
      }
      case mysqlCommands.ping:
        return [okPacket(this.status)];
      case mysqlCommands.quit:
        this.loan.release(true);
        return [];
      case mysqlCommands.close:
        return [];
      default:
        return this.refuse(`The command ${OTHER_COMMANDS[command] ?? command} is`);
    }
  }

  private async prepare(text: string): Promise<Buffer[]> {
    const meaning = this.meaningOf(text);
    // To describe a statement changes nothing, so the loan takes it for a read, and is not told its text.
    const describing = meaning.kind === "refused" ? meaning : ({ kind: "read" } as const);
    const packets = this.packetsOf(await this.run(describing, "", (session) => send(session, text, "prepare", [])));
    if (packets[0]?.[0] === 0) packets[0].writeUInt32LE(this.prepared.push(text) - 1, 1);
    return packets;
  }

  private async statement(text: string, command: NativeCommand, values: readonly Buffer[]): Promise<Buffer[]> {
    const meaning = this.meaningOf(text);
    // SET TRANSACTION is about the next transaction, and BEGIN commits an open one.
    this.isNextReadOnly = meaning.kind === "characteristics" && meaning.isReadOnly;
    if (meaning.kind === "begin") await this.run({ kind: "commit" });
    const reply = await this.run(meaning, text, (session) => send(session, text, command, values));
    if (["begin", "commit", "rollback"].includes(meaning.kind)) this.status &= ~OF_TRANSACTION;
    if (meaning.kind === "begin") this.status |= meaning.isReadOnly ? OF_TRANSACTION : statusFlags.inTransaction;
    return this.packetsOf(reply);
  }

  /** @returns null: it was transaction control, which the server does not get */
  private async run(
    meaning: StatementMeaning,
    text = "",
    sendTo?: (session: BranchSession) => Promise<ReplyOf<"mysql">>,
  ): Promise<ReplyOf<"mysql"> | null> {
    const runOn = async (session: object): Promise<unknown> => sendTo?.(session as BranchSession);
    const facts = factsOf(text, this.dialect);
    const reply = await this.loan.run({ text, values: [], facts, meaning, runOn, resultOf: () => null });
    return reply as ReplyOf<"mysql"> | null;
  }

  private meaningOf(text: string): StatementMeaning {
    const staysReadOnly = this.keepsAccessMode && (this.status & statusFlags.readOnly) !== 0;
    return mysqlMeaningOf(factsOf(text, this.dialect), this.isNextReadOnly || staysReadOnly);
  }

  private packetsOf(reply: ReplyOf<"mysql"> | null): Buffer[] {
    if (reply === null) return [okPacket(this.status)];
    const { hasExtendedTypes } = reply.head;
    return reply.rows.map((row) => {
      const [kind, payload] = [row[0] as MysqlPacketKind, Buffer.from(row[1] as Uint8Array)];
      if (kind === "column" && hasExtendedTypes !== this.wantsExtendedTypes)
        return convertedColumn(payload, hasExtendedTypes);
      if (kind !== "ok" && kind !== "eof") return payload;
      // The branch is always in a transaction, and the service is told only of its own.
      const at = kind === "ok" ? statusPlaceInOk(payload) : STATUS_PLACE_IN_EOF;
      payload.writeUInt16LE((payload.readUInt16LE(at) & ~OF_TRANSACTION) | this.status, at);
      return payload;
    });
  }
}

async function send(
  session: BranchSession,
  text: string,
  command: NativeCommand,
  values: readonly Buffer[],
): Promise<ReplyOf<"mysql">> {
  return session.replyIn(await session.send(text, values, command), "mysql");
}

function asErrorPackets(thrown: unknown): Buffer[] {
  return [errorPacket(`nemcon: ${(thrown as Error).message}`)];
}
