/** An SQL server with prepared transactions as an external database (protocols §A.12 to §A.15). */

import { setTimeout as delay } from "node:timers/promises";
import type { Decision, ResourceResult, TransactionId } from "../../../protocols/index.ts";
import type { OperationResult, SqlOperation } from "../../../runtime/base/values/index.ts";
import { Refusal } from "../../sql/refusal.ts";
import type { DatabaseCall } from "../external/branch.ts";
import { NoAnswer, type ServerConnection } from "./connections.ts";
import type { EarlierBranches, ForeignBranch } from "../external/earlier-branches.ts";
import { isPart, transactionOf } from "../external/parts.ts";
import { SqlTickets } from "./tickets.ts";
import { SqlKeyHashes, type KeyHashOptions } from "./key-hashes.ts";
import { LockWatch } from "./lock-watch.ts";
import { ManualCommits } from "./manual-commits.ts";
import { NotificationSender } from "./notification-sender.ts";
import { OwnRows } from "./own-rows.ts";
import { Ownership, type OwnershipOptions } from "./ownership.ts";
import { ConnectionPool } from "./pool.ts";
import { unavailable, type BranchEnding, type DatabaseHost, type ExternalDatabase } from "../external/resource.ts";
import { resultsOf, SqlBranch, type SqlBranchSetting } from "./branch.ts";
import {
  amended,
  statement,
  type Capacity,
  type ConnectionUse,
  type ServerCapacity,
  type ServerLockWait,
  type SqlServerOptions,
} from "./server.ts";
import { waitersOf, type Waiters } from "./waiters.ts";
import type { ResultLimits } from "../../sql/results.ts";

export interface SqlDatabaseOptions
  extends
    OwnershipOptions,
    SqlServerOptions,
    Pick<SqlBranchSetting, "convoyMs">,
    Pick<KeyHashOptions, "keysKeepMs" | "restoredMs"> {
  readonly earlier: Pick<EarlierBranches, "take" | "noteOrphans">;
  /** The database has a commit that no decision explains. Default: nobody is told. */
  readonly onOutsideWrite?: (transaction: TransactionId, detail: string) => void;
}

const QUERY_CONNECTIONS = 4;
/** How many marks one statement deletes. */
const MARKS_AT_ONCE = 500;
/** How often the server is asked for its free room, in milliseconds. */
const CAPACITY_MS = 2_000;
/** After so long without a branch, the server is asked for its room and for notifications only this often. */
const REST_MS = 20_000;
const queryVerbs: ReadonlySet<string> = new Set(["SELECT", "WITH", "VALUES", "TABLE", "SHOW"]);

const endingConnections = (connections: number): number => Math.ceil(connections / 2);

/** The connection that holds the participant's lock, and its three pools. @param connections as configured */
export function mostConnections(connections: number): number {
  return 1 + connections + endingConnections(connections) + QUERY_CONNECTIONS;
}

export class SqlDatabase implements ExternalDatabase<DatabaseCall> {
  /** null: services can't join in SQL. */
  readonly tickets: SqlTickets | null;
  readonly keyHashes: SqlKeyHashes;
  private readonly options: SqlDatabaseOptions;
  private readonly ownership: Ownership;
  private readonly setting: SqlBranchSetting;
  /** A pool of their own: all connections of branches may be waiting for the locks that a commit frees. */
  private readonly endings: ConnectionPool;
  private readonly queries: ConnectionPool;
  private readonly branches = new Map<TransactionId, SqlBranch>();
  private readonly marks = new OwnRows();
  private readonly manualCommits = new ManualCommits((id, detail) => this.options.onOutsideWrite?.(id, detail));
  private readonly lockWatch: LockWatch;
  private readonly notifications: NotificationSender | undefined;
  /** What the names of this participant's branches begin with. */
  private readonly prefix: string;
  /** When it last had a branch. */
  private busyMs = performance.now();
  private server: { readonly capacity: ServerCapacity | null; readonly askedMs: number } | null = null;

  constructor(options: SqlDatabaseOptions) {
    const { server, connections, owner, warn } = options;
    this.options = options;
    this.prefix = `nc1:${owner}:`;
    const ownership = (this.ownership = new Ownership(options));
    this.keyHashes = new SqlKeyHashes(options, (...statements) => this.useEnding(({ run }) => run(...statements)));
    const onShortage = (error: unknown): void =>
      warn(
        `The participant continues with its existing connections, since it can't open another: ${(error as Error).message}`,
      );
    const poolOf = (purpose: ConnectionUse, size: number): ConnectionPool =>
      new ConnectionPool({ size, connect: () => ownership.connect(purpose), onShortage });
    this.endings = poolOf("own", endingConnections(connections));
    this.queries = poolOf("queries", QUERY_CONNECTIONS);
    this.setting = { ...options, ownership, pool: poolOf("branches", connections) };
    const tickets = (this.tickets =
      server.tickets === undefined
        ? null
        : new SqlTickets({
            server,
            tickets: server.tickets,
            ownership,
            prefix: this.prefix,
            run: (...statements) => this.useEnding(({ run }) => run(...statements)),
            beginWatch: () => this.lockWatch.begin(),
          }));
    const { notifications } = server;
    this.notifications = notifications && new NotificationSender(() => notifications.send(ownership.run), warn);
    this.lockWatch = new LockWatch({
      branches: () => [...this.branches.values(), ...(tickets?.lockUsers() ?? [])],
      lockWaits: () => this.lockWaits(),
      lookMs: server.lockLookMs,
      lockWaitMs: options.lockWaitMs,
    });
  }

  attach(host: DatabaseHost): void {
    this.lockWatch.coordinators = host.conflicts;
    this.manualCommits.mayHaveCommitted = (transaction) => host.mayHaveCommittedBeforeStart?.(transaction) ?? true;
  }

  get takesConvoys(): boolean {
    return this.ownership.cannotPrepare === null;
  }

  get outageCause(): Ownership["outageCause"] {
    return this.ownership.outageCause;
  }

  /** How often this process has found a database that lacks commits. */
  get replacements(): number {
    return this.ownership.replacements;
  }

  get lackedGeneration(): Ownership["lackedGeneration"] {
    return this.ownership.lackedGeneration;
  }

  /** The free room of the pool for branches, and that of the server when it was last asked. */
  get capacity(): Partial<ServerCapacity> & { readonly connections: Capacity } {
    return { connections: { size: this.options.connections, free: this.setting.pool.free }, ...this.server?.capacity };
  }

  /** Whether a scan asks only for what safety needs. */
  private get isResting(): boolean {
    const nowMs = performance.now();
    return this.server !== null && nowMs - this.busyMs > REST_MS && nowMs - this.server.askedMs < REST_MS;
  }

  private async askForCapacity(): Promise<void> {
    const askedMs = performance.now();
    if (this.server !== null && askedMs - this.server.askedMs < CAPACITY_MS) return;
    const capacity = await this.options.server.reports?.capacity(this.ownership.run).catch((error: unknown) => {
      // A role may lack the right, and work goes on without these figures.
      if (error instanceof Refusal) return null;
      throw error;
    });
    this.server = { capacity: capacity ?? null, askedMs };
    await this.refresh();
  }

  /** Looks at what can change while the participant is connected. */
  private async refresh(): Promise<void> {
    const { server, warn } = this.options;
    try {
      await server.refresh?.(this.ownership.run);
      for (const { detail } of (await server.replication?.(this.ownership.run)) ?? []) warn(detail);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
    }
  }

  private async lockWaits(): Promise<readonly ServerLockWait[]> {
    const waits = await this.options.server.lockWaits(this.ownership.run);
    return this.tickets?.named(waits) ?? waits;
  }

  /** What a branch holds on the server, and who waits there. @throws if the server does not tell */
  async locksOf(transaction: TransactionId): Promise<Waiters & { readonly locks: string[] }> {
    const { server } = this.options;
    const { run } = this.ownership;
    const name = this.prefix + transaction;
    const bySession = new Map([...this.branches].map(([id, { connection }]) => [connection?.id, id]));
    const session = this.branches.get(transaction)?.connection?.id ?? null;
    const prepared = server.pinsBranches && session === null ? await server.prepared(run) : [];
    const waits = await this.lockWaits();
    const waiters = waitersOf({
      transaction,
      waits,
      transactionOf: (holder) => {
        if (typeof holder === "number") return bySession.get(holder) ?? null;
        return holder.startsWith(this.prefix) ? transactionOf(holder.slice(this.prefix.length)) : null;
      },
      sessions: (waits.length > 0 ? await server.reports?.sessions(run) : undefined) ?? new Map(),
      nameless: prepared.includes(name) ? prepared.length : null,
    });
    const isThere = session !== null || !server.pinsBranches || prepared.includes(name);
    const own = (isThere ? await server.reports?.locks(run, name, session) : undefined) ?? [];
    return { ...waiters, locks: [...own, ...((await server.reports?.partLocks?.(run, name)) ?? [])] };
  }

  execute(call: DatabaseCall): Promise<ResourceResult> {
    const { transaction } = call;
    const branch = this.branches.get(transaction) ?? new SqlBranch(this.setting, call, this.prefix + transaction);
    this.branches.set(transaction, branch);
    this.lockWatch.begin();
    return branch.execute(call);
  }

  cancel(transaction: TransactionId): void {
    this.branches.get(transaction)?.stop({ reason: "CANCELLED", detail: "the transaction was aborted" });
  }

  async end(transaction: TransactionId, decision: Decision): Promise<BranchEnding> {
    const ending = await this.endOnServer(transaction, decision);
    this.busyMs = performance.now();
    if (ending.did === "commit") {
      this.marks.ids.add(transaction);
      this.manualCommits.onEnded(transaction);
      this.tickets?.rows.ids.delete(transaction);
      this.notifications?.onCommit();
    }
    return ending;
  }

  private async endOnServer(transaction: TransactionId, decision: Decision): Promise<BranchEnding> {
    const { server } = this.options;
    const branch = this.branches.get(transaction);
    this.branches.delete(transaction);
    const ending = (await branch?.end(decision)) ?? null;
    if (ending !== null) return ending;
    const finish = async (connection: ServerConnection): Promise<BranchEnding> => {
      const isKnown = await server.finish(connection.run, this.prefix + transaction, decision);
      // A branch that was pinned has changed sessions, and only its mark proves what became of it. A part has a fence.
      if (isKnown && (!server.pinsBranches || isPart(transaction))) return { did: decision };
      if (await this.hasMark(connection, transaction)) return { did: "commit" };
      return { did: "abort", ...(branch?.stopped && { failure: branch.stopped }) };
    };
    return this.useEnding(finish);
  }

  private async useEnding<Result>(use: (connection: ServerConnection) => Promise<Result>): Promise<Result> {
    // The server may have no room for a new connection until a branch has freed its locks.
    return this.endings.isEmpty() ? use(await this.ownership.held()) : this.endings.use(use);
  }

  /** @throws Refusal while the branch is still open or prepared in another session (protocols §A.12) */
  private async hasMark(connection: ServerConnection, transaction: TransactionId): Promise<boolean> {
    const { server, owner } = this.options;
    const { rowsAffected } = await connection.tryOut([statement("START TRANSACTION"), server.probeMark(transaction)]);
    if (rowsAffected > 0) return false;
    // The commit may not have reached a synchronous standby. This write returns when the standby has all earlier ones.
    await connection.run(
      statement(`UPDATE ${server.tables.nodes} SET generation = generation WHERE owner = '${owner}'`),
    );
    return true;
  }

  async prepared(): Promise<TransactionId[]> {
    const { readChecked, run } = this.ownership;
    let reads = 0;
    const names = await this.options.server.prepared((...all) => ((reads += 1) === 1 ? readChecked : run)(...all));
    if (names.length > 0) this.busyMs = performance.now();
    const { isResting } = this;
    if (!isResting) await this.askForCapacity();
    const foreign = names.filter((name) => name.startsWith("nc1:") && !name.startsWith(this.prefix));
    await this.reportForeign(foreign.map((name) => this.foreignBranch(name)));
    if (!isResting) this.notifications?.look();
    return names.filter((name) => name.startsWith(this.prefix)).map((name) => name.slice(this.prefix.length));
  }

  private foreignBranch(name: string): ForeignBranch {
    const [, owner = "", id = ""] = name.split(":");
    const end = (decision: Decision): Promise<boolean> =>
      this.options.server.finish(this.ownership.run, name, decision);
    return { owner, transaction: transactionOf(id), name, end };
  }

  /** Branches of another journal of this participant may have voted yes, so they are never rolled back from here. */
  private async reportForeign(all: readonly ForeignBranch[]): Promise<void> {
    const { server, service, warn, earlier } = this.options;
    const branches = new Set(earlier.take(all));
    if (branches.size === 0) return earlier.noteOrphans(all);
    const { rows } = await this.ownership.run(
      statement(`SELECT owner FROM ${server.tables.nodes} WHERE participant = '${service}'`),
    );
    const isOwn = ({ owner }: ForeignBranch): boolean => rows.some(([each]) => each === owner);
    earlier.noteOrphans(all.filter((branch) => !branches.has(branch) || isOwn(branch)));
    for (const { name } of branches.values().filter(isOwn))
      warn(
        `${name} was prepared by ${service} with another journal, and keeps its locks. Start the participant with that journal; if it is lost, end the branch in the database (docs/operate/recovery.md#orphaned-branches).`,
      );
  }

  async committed(): Promise<TransactionId[]> {
    const { server, owner } = this.options;
    const { rows } = await this.ownership.run(
      statement(`SELECT id FROM ${server.tables.marks} WHERE owner = '${owner}'`),
    );
    return rows.map(([id]) => String(id));
  }

  async forget(needed: () => ReadonlySet<TransactionId>): Promise<void> {
    const { server } = this.options;
    const { run } = this.ownership;
    const over = await this.marks.unneeded(await this.ownership.held(), () => this.listMarks(), needed);
    this.manualCommits.beforeDeleting(over);
    if (over.length > 0 || this.ownership.mustAdvance) await this.ownership.advance();
    for (let at = 0; at < over.length; at += MARKS_AT_ONCE) {
      const some = over.slice(at, at + MARKS_AT_ONCE);
      await (server.replayGaps?.deleteMarks(run, some) ?? run(...server.deleteMarks(some)));
      for (const id of some) this.marks.ids.delete(id);
    }
    await this.keyHashes.sweep();
  }

  private async listMarks(): Promise<string[]> {
    const marks = await this.committed();
    this.manualCommits.onListed(marks, this.marks.ids);
    return marks;
  }

  /** Reads committed data. @throws Refusal */
  async query(operation: SqlOperation, most: ResultLimits, timeoutMs: number): Promise<OperationResult> {
    const { server } = this.options;
    const givesUp = () => delay(timeoutMs, null, { ref: false }).then(() => Promise.reject(new NoAnswer()));
    const read = async (connection: ServerConnection): Promise<OperationResult> => {
      // Not before there is a connection: how a statement is read depends on the server's settings.
      let statements = [server.translate({ ...operation, forUpdate: false }, "queries")];
      if (!statements.every(({ verb }) => queryVerbs.has(verb)))
        throw new Refusal("STATEMENT_REFUSED", "A query only reads. Send changes as a transaction.");
      for (;;)
        try {
          const result = await connection.tryOut([...server.beginQuery(), ...statements], most, timeoutMs);
          return resultsOf([operation], statements, [result])[0] as OperationResult;
        } catch (error) {
          const others = amended(statements, error);
          if (others === null) throw error;
          statements = others;
        }
    };
    try {
      return await this.queries.use(read, givesUp);
    } catch (error) {
      if (error instanceof NoAnswer) throw new Refusal("TIMEOUT", "The query timed out before its last row.");
      throw error instanceof Refusal ? error : new Refusal("RESOURCE_FAILED", unavailable(error));
    }
  }

  close(): void {
    this.ownership.close();
    this.branches.clear();
    this.tickets?.watch(() => []);
  }
}
