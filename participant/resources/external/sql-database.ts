/** An SQL server with prepared transactions as an external database (protocols §A.12 to §A.15). */

import { setTimeout as delay } from "node:timers/promises";
import type { Decision, ResourceResult, TransactionId } from "../../../protocols/index.ts";
import type { OperationResult, SqlOperation } from "../../../runtime/values/index.ts";
import { Refusal } from "../sqlite/index.ts";
import type { DatabaseCall } from "./branch.ts";
import { ConnectionPool, NoAnswer } from "./connections.ts";
import { LockWatch } from "./lock-watch.ts";
import { Ownership, type OwnershipOptions } from "./ownership.ts";
import { unavailable, type BranchEnding, type ExternalDatabase } from "./resource.ts";
import { resultsOf, SqlBranch, type SqlBranchSetting } from "./sql-branch.ts";
import {
  statement,
  type CallerStatement,
  type ResultLimits,
  type RunStatements,
  type SqlServerOptions,
} from "./sql-server.ts";

export interface SqlDatabaseOptions extends OwnershipOptions, SqlServerOptions, Pick<SqlBranchSetting, "convoyMs"> {}

const QUERY_CONNECTIONS = 4;
/** How many marks one statement deletes. */
const MARKS_AT_ONCE = 500;
const MOST_TEXTS = 1_000;
const queryVerbs: ReadonlySet<string> = new Set(["SELECT", "WITH", "VALUES", "TABLE", "SHOW"]);
const ROLLBACK = statement("ROLLBACK");

export class SqlDatabase implements ExternalDatabase<DatabaseCall> {
  private readonly options: SqlDatabaseOptions;
  private readonly ownership: Ownership;
  private readonly setting: SqlBranchSetting;
  /** A pool of their own: all connections of branches may be waiting for the locks that a commit frees. */
  private readonly endings: ConnectionPool;
  private readonly queries: ConnectionPool;
  private readonly branches = new Map<TransactionId, SqlBranch>();
  private readonly lockWatch: LockWatch;
  /** What the names of this participant's branches begin with. */
  private readonly prefix: string;
  /** By SELECT with FOR UPDATE: whether the server takes it. */
  private readonly lockable = new Map<string, boolean>();

  constructor(options: SqlDatabaseOptions) {
    const { server, connections, owner } = options;
    this.options = options;
    this.prefix = `nc1:${owner}:`;
    const ownership = (this.ownership = new Ownership(options));
    const pool = new ConnectionPool(connections, () => ownership.connect("branches"));
    this.endings = new ConnectionPool(Math.ceil(connections / 2), () => ownership.connect("other"));
    this.queries = new ConnectionPool(QUERY_CONNECTIONS, () => ownership.connect("other"));
    this.setting = { ...options, ownership, pool, translate: (operation) => this.translate(operation) };
    this.lockWatch = new LockWatch({
      branches: () => this.branches.values(),
      lockWaits: () => server.lockWaits(ownership.run),
      lookMs: server.lockLookMs,
    });
  }

  get takesConvoys(): boolean {
    return this.ownership.cannotPrepare === null;
  }

  execute(call: DatabaseCall): Promise<ResourceResult> {
    const { transaction } = call;
    const branch = this.branches.get(transaction) ?? new SqlBranch(this.setting, call, this.prefix + transaction);
    this.branches.set(transaction, branch);
    this.lockWatch.begin();
    return branch.execute(call);
  }

  private translate(operation: SqlOperation): CallerStatement | Promise<CallerStatement> {
    const { server } = this.options;
    const plain = server.translate(operation);
    if (plain.verb !== "SELECT") return plain;
    const ending = (clause: string): CallerStatement => ({
      ...plain,
      text: `${plain.text.trimEnd().replace(/;$/, "")}\n${clause}`,
    });
    if (operation.forUpdate !== true) return ending(server.readLock);
    const locking = ending("FOR UPDATE");
    return this.isLockable(locking).then((is) => (is ? locking : ending(server.readLock)));
  }

  /** After a conflict `transact` asks for locks on every read, also where the server has none to give, as for a sum. */
  private async isLockable({ text, values }: CallerStatement): Promise<boolean> {
    const known = this.lockable.get(text);
    if (known !== undefined) return known;
    const error = await this.queries.use(({ run }) =>
      run(statement(`EXPLAIN ${text}`, ...values)).then(
        () => null,
        (thrown: unknown) => thrown,
      ),
    );
    // SQLSTATE: not supported, a view that can't be locked, no right to lock, or the statement has a clause of its own.
    const isRefused = error instanceof Refusal && ["0A000", "42809", "42501", "42601", "42000"].includes(error.code);
    if (this.lockable.size >= MOST_TEXTS) this.lockable.clear();
    if (error === null || isRefused) this.lockable.set(text, !isRefused);
    return !isRefused;
  }

  cancel(transaction: TransactionId): void {
    this.branches.get(transaction)?.stop({ reason: "CANCELLED", detail: "the transaction was aborted" });
  }

  async end(transaction: TransactionId, decision: Decision): Promise<BranchEnding> {
    const { server } = this.options;
    const branch = this.branches.get(transaction);
    this.branches.delete(transaction);
    const ending = (await branch?.end(decision)) ?? null;
    if (ending !== null) return ending;
    return this.endings.use(async ({ run }) => {
      const isKnown = await server.finish(run, this.prefix + transaction, decision);
      // A branch that was pinned has changed sessions, and only its mark proves what became of it.
      if (isKnown && !server.pinsBranches) return { did: decision };
      if (await this.hasMark(run, transaction)) return { did: "commit" };
      return { did: "abort", ...(branch?.stopped && { failure: branch.stopped }) };
    });
  }

  /** @throws Refusal while the branch is still open or prepared in another session (protocols §A.12) */
  private async hasMark(run: RunStatements, transaction: TransactionId): Promise<boolean> {
    const { rowsAffected } = await run(statement("START TRANSACTION"), this.options.server.probeMark(transaction));
    await run(ROLLBACK);
    if (rowsAffected > 0) return false;
    // The commit may not have reached a synchronous standby. This write returns when the standby has all earlier ones.
    const { server, owner } = this.options;
    await run(statement(`UPDATE ${server.tables.nodes} SET generation = generation WHERE owner = '${owner}'`));
    return true;
  }

  async prepared(): Promise<TransactionId[]> {
    await this.ownership.check();
    const names = await this.options.server.prepared(this.ownership.run);
    await this.reportForeign(names.filter((name) => name.startsWith("nc1:") && !name.startsWith(this.prefix)));
    return names.filter((name) => name.startsWith(this.prefix)).map((name) => name.slice(this.prefix.length));
  }

  /** Branches of an earlier journal of this participant may have voted yes, so they are never rolled back from here. */
  private async reportForeign(names: readonly string[]): Promise<void> {
    if (names.length === 0) return;
    const { server, service, warn } = this.options;
    const { rows } = await this.ownership.run(
      statement(`SELECT owner FROM ${server.tables.nodes} WHERE participant = '${service}'`),
    );
    for (const name of names)
      if (rows.some(([owner]) => owner === name.split(":")[1]))
        warn(
          `${name} was prepared by ${service} with another journal, and keeps its locks. Start the participant with that journal; if it is lost, end the transaction by hand as nemcon tx show says (docs/databases.md).`,
        );
  }

  async forget(needed: () => ReadonlySet<TransactionId>): Promise<void> {
    const { server, owner } = this.options;
    const { run } = this.ownership;
    const { rows } = await run(statement(`SELECT id FROM ${server.tables.marks} WHERE owner = '${owner}'`));
    const kept = needed();
    const over = rows.map(([id]) => String(id)).filter((id) => !kept.has(id));
    if (over.length > 0) await this.ownership.advance();
    for (let at = 0; at < over.length; at += MARKS_AT_ONCE)
      await run(server.deleteMarks(over.slice(at, at + MARKS_AT_ONCE)));
  }

  /** Reads committed data. @throws Refusal */
  async query(operation: SqlOperation, most: ResultLimits, timeoutMs: number): Promise<OperationResult> {
    const { server } = this.options;
    const query = server.translate(operation);
    if (!queryVerbs.has(query.verb))
      throw new Refusal("STATEMENT_REFUSED", "A query only reads. Send changes as a transaction.");
    const givesUp = () => delay(timeoutMs, null, { ref: false }).then(() => Promise.reject(new NoAnswer()));
    try {
      const all = await this.queries.use(
        (connection) => connection.runAll([...server.beginQuery, query, ROLLBACK], most, timeoutMs),
        givesUp,
      );
      return resultsOf([operation], [query], all.slice(-2))[0] as OperationResult;
    } catch (error) {
      if (error instanceof NoAnswer) throw new Refusal("TIMEOUT", "The query's time was over before its last row.");
      throw error instanceof Refusal ? error : new Refusal("RESOURCE_FAILED", unavailable(error));
    }
  }

  close(): void {
    this.ownership.close();
    this.branches.clear();
  }
}
