/** Runs the statements of requests without a ticket on the service's own connection, each write in its turn. */

import { factsOf, sqlite } from "../../../../runtime/databases/sql/index.ts";
import type { PreparedStatement, SqliteDatabase } from "../../packages/better-sqlite3.ts";
import { invalid } from "../../options.ts";
import { WriteTurn } from "./write-turn.ts";

/** One statement, and what runs it in the way of its ORM. */
export interface OwnCall<Result extends object> {
  /** Stands for a borrowed connection. While one borrower has a transaction open, the others wait. */
  readonly borrower: object;
  readonly text: string;
  readonly execute: (statement: PreparedStatement) => Result;
  /** The result of a BEGIN. */
  readonly begun: Result;
}

interface KnownStatement {
  readonly prepared: PreparedStatement;
  /** `begin` names no mode. `other` needs no turn, or can't run within a transaction. */
  readonly kind: "read" | "write" | "begin" | "begin-deferred" | "begin-immediate" | "other";
}

/** What SQLite says of these stays true when the schema changes, so they are prepared once. */
const REUSABLE = /^(SELECT|VALUES|WITH|INSERT|REPLACE|UPDATE|DELETE|BEGIN|COMMIT)$/;
const WITHOUT_TURN = /^(PRAGMA|VACUUM|ATTACH|DETACH|EXPLAIN|COMMIT|END|ROLLBACK|SAVEPOINT|RELEASE)$/;
const STATEMENTS_KEPT = 256;
const LONGEST_KEPT_TEXT = 20_000;
const LONGEST_PAUSE_MS = 10;

export class OwnConnection {
  readonly database: SqliteDatabase;
  /** Whether the service has made the connection return each integer as a bigint. */
  readonly hasSafeIntegers: boolean;
  private readonly file: string;
  private readonly onWait: (statement: Promise<unknown>) => void;
  private readonly turn: WriteTurn;
  private readonly statements = new Map<string, KnownStatement>();
  /** The borrower that has a transaction open; null: none has. */
  private owner: object | null = null;
  /** Whether the last statement was BEGIN DEFERRED. Without a snapshot, that transaction can still wait for its turn. */
  private isDeferred = false;
  private hasTurn = false;
  /** When the last turn ended. A wait behind the service's own writes does not count towards the busy timeout. */
  private lastTurnMs = 0;
  /** Ends when the last statement that waits has run; null: none waits. */
  private queue: Promise<unknown> | null = null;
  private endPause: (() => void) | null = null;

  /** @param onWait gets each statement that has to wait, for which a shutdown has to wait too */
  constructor(database: SqliteDatabase, onWait: OwnConnection["onWait"]) {
    const main = database.prepare("PRAGMA database_list").get() as { readonly seq: unknown; readonly file: string };
    this.database = database;
    this.onWait = onWait;
    this.hasSafeIntegers = typeof main.seq === "bigint";
    this.file = main.file;
    this.turn = new WriteTurn(database, main.file);
  }

  /** To be called once the participant has answered. @throws NemconError INVALID_REQUEST */
  checkServed(participant: string): void {
    if (this.database.prepare("SELECT 1 FROM main.sqlite_schema WHERE name = 'nemcon_held'").get() === undefined)
      throw invalid(
        `The service has opened ${this.file || "a database in memory"}, which no participant guards. Open the file that the participant ${participant} serves, and run that participant without outsideWrites: detected.`,
      );
  }

  /** Whether a write waits for its turn, while the connection is free for reads. */
  get isWaiting(): boolean {
    return this.queue !== null && !this.database.inTransaction;
  }

  isOwnedBy(borrower: object): boolean {
    return this.owner === borrower && this.database.inTransaction;
  }

  isRead(text: string): boolean {
    // Some pragmas take effect when they are prepared.
    return factsOf(text, sqlite).isQuery && this.statementOf(text).kind === "read";
  }

  /** Writes run in the order of their calls, and reads pass those that wait. @throws as `attempt` */
  async run<Result extends object>(call: OwnCall<Result>, startMs = performance.now()): Promise<Result> {
    const isOwner = this.isOwnedBy(call.borrower);
    const result = this.queue === null || isOwner || this.isRead(call.text) ? this.attempt(call, startMs) : null;
    if (result !== null) return result;
    const waiting = this.repeat(call, startMs, isOwner ? null : this.queue);
    this.onWait(waiting);
    if (isOwner) return waiting;
    const queue = Promise.allSettled([waiting]);
    this.queue = queue;
    await queue;
    if (this.queue === queue) this.queue = null;
    return waiting;
  }

  /**
   * @param startMs the time of the call's first attempt
   * @returns null: the call has to be repeated after a `pause`
   * @throws the driver's error; SQLITE_BUSY if this connection has had no turn for its busy timeout
   */
  attempt<Result extends object>(call: OwnCall<Result>, startMs: number): Result | null {
    const { database } = this;
    const waitedMs = performance.now() - Math.max(startMs, this.lastTurnMs);
    if (this.owner !== null && this.owner !== call.borrower && database.inTransaction) return this.wait(waitedMs);
    try {
      return this.runInTurn(call, waitedMs);
    } finally {
      if (this.endPause !== null && this.owner !== null && !database.inTransaction) setImmediate(this.endPause);
      this.owner = database.inTransaction ? call.borrower : null;
      if (this.hasTurn) this.lastTurnMs = performance.now();
      this.hasTurn &&= this.owner !== null;
    }
  }

  /** It ends early when another borrower's transaction ends. */
  private async pause(startMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, Math.min(1 + (performance.now() - startMs) / 20, LONGEST_PAUSE_MS));
    this.endPause = resolve;
    await promise;
    this.endPause = null;
    clearTimeout(timer);
  }

  private async repeat<Result extends object>(
    call: OwnCall<Result>,
    startMs: number,
    earlier: Promise<unknown> | null,
  ): Promise<Result> {
    // In a later turn of the event loop, so that the ORM has finished what followed the earlier statement.
    await (earlier?.then(() => new Promise((resolve) => setImmediate(resolve))) ?? this.pause(startMs));
    for (;;) {
      const result = this.attempt(call, startMs);
      if (result !== null) return result;
      await this.pause(startMs);
    }
  }

  private runInTurn<Result extends object>({ text, execute, begun }: OwnCall<Result>, waitedMs: number): Result | null {
    const { database, turn } = this;
    const { prepared, kind } = this.statementOf(text);
    if (database.inTransaction) {
      if (kind === "write" && this.isDeferred && !this.tryUpgrade(waitedMs)) return this.wait(waitedMs);
      this.isDeferred = false;
      if (kind === "write" && turn.isBranchPrepared) throw turn.busyError();
      return execute(prepared);
    }
    this.isDeferred = kind === "begin-deferred";
    if (kind === "read" || kind === "other" || kind === "begin-deferred" || turn.isReadOnly) return execute(prepared);
    // A bare BEGIN takes the turn at once, or any write to the journal would outdate its snapshot and fail its first write.
    // As in SQLite it never fails: after the timeout its transaction can still read.
    if (!this.tryBegin(waitedMs, kind === "begin-immediate"))
      return kind === "begin" && waitedMs >= turn.timeoutMs ? execute(prepared) : this.wait(waitedMs);
    if (kind !== "write") return begun;
    try {
      return execute(prepared);
    } finally {
      // Also after an error, since OR FAIL keeps the rows before it.
      this.commit();
    }
  }

  private tryBegin(waitedMs: number, locksAttached = false): boolean {
    this.hasTurn = this.turn.tryBegin(waitedMs, locksAttached);
    return this.hasTurn;
  }

  private tryUpgrade(waitedMs: number): boolean {
    this.database.exec("ROLLBACK");
    try {
      return this.tryBegin(waitedMs);
    } finally {
      if (!this.database.inTransaction) this.database.exec("BEGIN");
    }
  }

  /** A deferred foreign key fails the COMMIT, and leaves the transaction open. */
  private commit(): void {
    try {
      if (this.database.inTransaction) this.statementOf("COMMIT").prepared.run();
    } finally {
      if (this.database.inTransaction) this.database.exec("ROLLBACK");
    }
  }

  private wait(waitedMs: number): null {
    if (waitedMs >= this.turn.timeoutMs) throw this.turn.busyError();
    return null;
  }

  /** Preparing a write compiles nemcon's triggers too, which takes longer than running it. */
  private statementOf(text: string): KnownStatement {
    const known = this.statements.get(text);
    if (known !== undefined) return known;
    const prepared = this.database.prepare(text);
    const { verb } = factsOf(text, sqlite);
    const statement = { prepared, kind: kindOf(text, verb, prepared) };
    if (!REUSABLE.test(verb) || text.length > LONGEST_KEPT_TEXT) return statement;
    const [oldest = ""] = this.statements.keys();
    if (this.statements.size >= STATEMENTS_KEPT) this.statements.delete(oldest);
    this.statements.set(text, statement);
    return statement;
  }
}

function kindOf(text: string, verb: string, { readonly }: PreparedStatement): KnownStatement["kind"] {
  if (WITHOUT_TURN.test(verb)) return "other";
  if (verb !== "BEGIN") return readonly ? "read" : "write";
  if (/\bBEGIN\s+(IMMEDIATE|EXCLUSIVE)\b/i.test(text)) return "begin-immediate";
  return /\bBEGIN\s+DEFERRED\b/i.test(text) ? "begin-deferred" : "begin";
}
