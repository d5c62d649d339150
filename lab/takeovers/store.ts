/** The store of the logs, in memory: what the statements of runtime/journal/shared/postgres.ts do, and a standby. */

import {
  ROW_BYTES,
  type Head,
  type HolderDetails,
  type LogPosition,
  type LogRow,
  type ReplicaStore,
} from "../../runtime/journal/shared/index.ts";
import { SimulatedChannel, type SimulatedProcess } from "./process.ts";
import type { TakeoverScene } from "./scene.ts";

type SimulatedLogRow = LogRow & HolderDetails;
/** By name and sequence. A name stays when its first rows are deleted. */
type Logs = Map<string, Map<number, SimulatedLogRow>>;

const UNCONFIRMED = new Error("the standby has not confirmed a write");

export class SimulatedLogs {
  /** The notices that each watching connection has not taken yet. */
  readonly notices = new Map<SimulatedChannel, string[]>();
  protected logs: Logs = new Map();
  private readonly scene: TakeoverScene;
  /** What the standby has while it is away; null: it has everything. */
  private standby: Logs | null = null;
  /** Tells the judges of the appends that the standby lacks. */
  private unconfirmed: (() => void)[] = [];
  /** With the holder whose sessions they are; null: of a replica's watch. */
  private readonly sessions = new Map<SimulatedChannel, string | null>();

  constructor(scene: TakeoverScene) {
    this.scene = scene;
  }

  connect(process: SimulatedProcess, holder: string | null): SimulatedChannel {
    for (const channel of this.sessions.keys()) if (!channel.hasSession) this.sessions.delete(channel);
    const channel = new SimulatedChannel(process, "store");
    this.sessions.set(channel, holder);
    if (holder === null) this.notices.set(channel, []);
    return channel;
  }

  heads(only: string | null): Head[] {
    const names = [...this.logs.keys()].filter((name) => only === null || name === only).toSorted();
    return names.flatMap((name) => {
      const row = this.read(name, 0).at(-1);
      if (row === undefined) return [];
      const { body: _body, ...last } = row;
      const isConnected = this.sessions.entries().some(([each, holder]) => holder === last.holder && each.hasSession);
      return [{ ...last, name, isConnected }];
    });
  }

  read(name: string, from: number): SimulatedLogRow[] {
    const rows = [...(this.logs.get(name)?.values() ?? [])];
    return rows.filter(({ sequence }) => sequence >= from).toSorted((one, other) => one.sequence - other.sequence);
  }

  append(name: string, row: SimulatedLogRow, before: string): boolean | Error {
    const log = this.logs.get(name) ?? new Map<number, SimulatedLogRow>();
    const there = log.get(row.sequence);
    const fits =
      row.sequence === 1
        ? this.mayBegin(name) || there !== undefined
        : this.isPredecessor(log.get(row.sequence - 1), before);
    if (!fits || (there !== undefined && !this.isOwn(there, row))) {
      if (there === undefined) this.scene.count("append among deleted rows");
      return false;
    }
    if (there === undefined) this.logs.set(name, log.set(row.sequence, row));
    else this.scene.count("append repeated");
    const confirm = (): void => this.scene.judges.appended(name, row, there === undefined);
    if (this.standby === null) confirm();
    else this.unconfirmed.push(confirm);
    return this.standby === null || UNCONFIRMED;
  }

  trim(name: string, from: number, to: number, last: LogPosition): undefined | Error {
    const log = this.logs.get(name);
    if (log?.get(last.sequence)?.holder !== last.holder) return undefined;
    for (let sequence = from; sequence < to; sequence += 1) log.delete(sequence);
    this.scene.count("rows deleted");
    return this.standby === null ? undefined : UNCONFIRMED;
  }

  notify(text: string): void {
    for (const [channel, texts] of this.notices)
      if (channel.hasSession) texts.push(text);
      else this.notices.delete(channel);
  }

  /** An asynchronous standby falls behind. @returns what promotes it, and tells whether changes of a journal were lost */
  fallBehind(): () => boolean {
    const behind = this.copy();
    return () => {
      const hasLost = this.logs
        .entries()
        .some(([name, log]) => log.values().some((row) => row.body.length > 0 && !behind.get(name)?.has(row.sequence)));
      this.failOver(behind);
      return hasLost;
    };
  }

  private copy(): Logs {
    return new Map(this.logs.entries().map(([name, log]) => [name, new Map(log)]));
  }

  private failOver(to: Logs): void {
    this.logs = to;
    for (const channel of this.sessions.keys()) channel.end();
  }

  /** From now on writes can be read, and get no answer. */
  loseStandby(): void {
    this.standby ??= this.copy();
  }

  /** @param isPromoted the standby takes over, without the writes that it has not confirmed */
  regainStandby(isPromoted: boolean): void {
    if (isPromoted && this.standby !== null) this.failOver(this.standby);
    else for (const confirm of this.unconfirmed) confirm();
    [this.standby, this.unconfirmed] = [null, []];
  }

  // The three conditions of an append, as in protocols/spec/SharedLog.tla.

  protected mayBegin(name: string): boolean {
    return !this.logs.has(name);
  }

  protected isPredecessor(row: LogPosition | undefined, holder: string): boolean {
    return row?.holder === holder;
  }

  protected isOwn(there: LogPosition, row: LogPosition): boolean {
    return there.holder === row.holder;
  }
}

/** As the shipped one, it connects again with the next request after a failure. */
export class SimulatedStoreConnection implements ReplicaStore {
  session = 0;
  private readonly logs: SimulatedLogs;
  private readonly process: SimulatedProcess;
  private readonly holder: string | null;
  private channel: SimulatedChannel | null = null;
  private isClosed = false;

  constructor(logs: SimulatedLogs, process: SimulatedProcess, holder: string | null = null) {
    [this.logs, this.process, this.holder] = [logs, process, holder];
  }

  forHolder(holder: string): ReplicaStore {
    return new SimulatedStoreConnection(this.logs, this.process, holder);
  }

  setUp(): Promise<void> {
    return this.ask(() => undefined);
  }

  warnings(): Promise<string[]> {
    return this.ask<string[]>(() => []);
  }

  /** A failover ends all sessions here. */
  followAddress(): Promise<void> {
    return Promise.resolve();
  }

  notify(text: string): Promise<void> {
    return this.ask(() => this.logs.notify(text));
  }

  takeNotices(): string[] {
    return (this.channel && this.logs.notices.get(this.channel)?.splice(0)) ?? [];
  }

  heads(name: string | null): Promise<Head[]> {
    return this.ask(() => this.logs.heads(name));
  }

  read(name: string, from: number): Promise<LogRow[]> {
    return this.ask(() => {
      const rows = this.logs.read(name, from);
      if (rows[0]?.sequence !== from) this.process.scene.count("read of deleted rows");
      return rows;
    });
  }

  extent(name: string, base: number): ReturnType<ReplicaStore["extent"]> {
    return this.ask(() => ({
      first: this.logs.read(name, 0)[0]?.sequence ?? 1,
      bytes: this.logs.read(name, base).reduce((sum, { body }) => sum + body.length + ROW_BYTES, 0),
    }));
  }

  append(name: string, row: SimulatedLogRow, before: string): Promise<boolean> {
    return this.ask(() => this.logs.append(name, row, before));
  }

  trim(name: string, from: number, to: number, last: LogPosition): Promise<void> {
    return this.ask(() => this.logs.trim(name, from, to, last));
  }

  close(): void {
    this.isClosed = true;
    this.channel?.close();
  }

  private ask<Answer>(carryOut: () => Answer | Error): Promise<Answer> {
    if (this.isClosed) return Promise.reject(new Error("the connection is closed"));
    if (this.channel?.isOpen !== true) {
      this.channel = this.logs.connect(this.process, this.holder);
      this.session += 1;
    }
    return this.channel.ask(carryOut);
  }
}
