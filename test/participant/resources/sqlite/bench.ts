/** A participant's SQLite resource without a participant: a file, a journal that is only BEGIN and COMMIT, short words for calls. */

import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import SqliteDatabase from "better-sqlite3";
import { DefinedOperations } from "../../../../participant/operations/defined-operations.ts";
import type { OperationFunction } from "../../../../participant/index.ts";
import {
  openSqliteResource,
  type SqliteResource,
  type SqliteSettings,
} from "../../../../participant/resources/sqlite/index.ts";
import type { SqliteResourceOptions } from "../../../../participant/resources/sqlite/options.ts";
import type { TableChange, UndecidedChanges } from "../../../../participant/tables/index.ts";
import type { ResourceResult } from "../../../../protocols/index.ts";
import type { ResourceAnswer, ResourceCall } from "../../../../runtime/engine/index.ts";
import {
  type BranchOperation,
  type OperationResult,
  packWork,
  type SqlOperation,
  unpackResults,
  type SqlValue,
  withHeading,
  type WorkHeading,
} from "../../../../runtime/base/values/index.ts";

export type Parameters = SqlOperation["parameters"];
export type Sql = string | readonly [string, Parameters?, number?];

export function sql(...statements: readonly Sql[]): SqlOperation[] {
  return statements.map((given) => {
    const [statement, parameters = [], expectRows = null] = typeof given === "string" ? [given] : given;
    return { kind: "sql", statement, parameters, expectRows };
  });
}

/** Ids in the order of age: `id(1)` is older than `id(2)`. */
export function id(number: number): string {
  return `c.0001.${number.toString(36).padStart(8, "0")}`;
}

export type Ways = NonNullable<SqliteResourceOptions["ways"]>;
type OutsideWrites = NonNullable<SqliteResourceOptions["outsideWrites"]>;

export class Bench {
  readonly folder = fs.mkdtempSync(path.join(os.tmpdir(), "nemcon-sqlite-"));
  readonly file = path.join(this.folder, "data.db");
  readonly alarms: { transaction: string; detail: string }[] = [];
  /** Why nothing new may be promised. */
  shortage: string | null = null;
  /** Why there is no room for keys and messages. */
  full: string | null = null;
  /** The disk has no space for the next transaction of the journal at its first try. */
  isFull = false;
  journal: SqliteDatabase.Database;
  resource: SqliteResource;
  /** The clock of nemcon's own tables. */
  nowMs = 0;
  private defined = new DefinedOperations({ participant: "shop", file: "", sql: "allowed" });
  /** What other programs do between a turn's work and the transaction with its votes. */
  beforeVote: () => void = () => undefined;

  /** Puts statements in place of calls. */
  resolve: NonNullable<SqliteResourceOptions["resolve"]> = (work) => this.defined.resolve(work);
  /** What the last check of the store's limit was told of open branches. */
  undecided: UndecidedChanges | undefined;
  /** Each report of changes of nemcon's own tables. */
  readonly tableChanges: (readonly TableChange[])[] = [];

  private readonly ways: Ways;
  /** Counts from the next restart on. */
  outsideWrites: OutsideWrites;
  settings: SqliteSettings;

  /** @param ways in which branches may be prepared */
  constructor(
    schema: string,
    ways: Ways = "cheapest",
    outsideWrites: OutsideWrites = "refused",
    settings: SqliteSettings = {},
  ) {
    this.settings = settings;
    this.ways = ways;
    this.outsideWrites = outsideWrites;
    const user = new SqliteDatabase(this.file);
    user.pragma("journal_mode = WAL");
    user.exec(schema);
    user.close();
    [this.journal, this.resource] = this.open();
    this.resource.restored();
  }

  private open(): [SqliteDatabase.Database, SqliteResource] {
    const journal = new SqliteDatabase(this.file);
    for (const pragma of ["journal_mode = WAL", "synchronous = FULL", "foreign_keys = OFF"]) journal.pragma(pragma);
    journal.exec("CREATE TABLE IF NOT EXISTS nemcon_journal(sequence INTEGER PRIMARY KEY, entries BLOB)");
    journal.exec(
      "CREATE TABLE IF NOT EXISTS nemcon_meta(key TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID",
    );
    const resource = openSqliteResource({
      file: this.file,
      journalDatabase: journal,
      service: "shop",
      nowMs: () => this.nowMs,
      busyMs: 50,
      ...this.settings,
      ways: this.ways,
      outsideWrites: this.outsideWrites,
      shortage: () => this.shortage,
      fullStore: (_, undecided) => {
        this.undecided = undecided;
        return this.full;
      },
      resolve: (work) => this.resolve(work),
      onTablesChanged: (changes) => this.tableChanges.push(changes),
      onOutsideWrite: (transaction, detail) => this.alarms.push({ transaction, detail }),
    });
    return [journal, resource];
  }

  /** From now on these may be called. */
  define(functions: Readonly<Record<string, OperationFunction>>): void {
    this.defined = new DefinedOperations({ participant: "shop", file: "", functions, sql: "allowed" });
  }

  /** As after a crash: what was prepared is adopted from the redo given. */
  restart(redo: Readonly<Record<string, Uint8Array>> = {}): void {
    this.resource.close();
    this.journal.close();
    [this.journal, this.resource] = this.open();
    const calls = Object.entries(redo).map(([transaction, bytes]) => ({
      transaction,
      request: { act: "adopt", redo: bytes } as const,
      mayWait: false,
      began: 0,
    }));
    this.resource.execute(calls);
    this.resource.restored();
  }

  prepare(transaction: string, operations: readonly BranchOperation[] | null, mayWait = false): ResourceAnswer {
    const work = operations === null ? null : packWork(operations);
    return this.vote([{ transaction, request: { act: "prepare", work }, mayWait, began: 0 }])[0]!;
  }

  /** One of several branches whose work comes with the request: what it read stays locked. */
  prepareHolding(transaction: string, operations: readonly SqlOperation[]): ResourceAnswer {
    const request = { act: "prepare", work: packWork(operations), holds: true } as const;
    return this.vote([{ transaction, request, mayWait: false, began: 0 }])[0]!;
  }

  /** One turn's calls. `key`: the idempotency key that the branch uses up; default: none. */
  prepareAll(
    branches: readonly {
      readonly transaction: string;
      readonly operations: readonly BranchOperation[];
      readonly key?: Omit<WorkHeading & { readonly kind: "key" }, "kind">;
    }[],
    mayWait = false,
  ): readonly ResourceAnswer[] {
    return this.vote(
      branches.map(({ transaction, operations, key }) => ({
        transaction,
        request: {
          act: "prepare",
          work: key === undefined ? packWork(operations) : withHeading({ kind: "key", ...key }, packWork(operations)),
        },
        mayWait,
        began: 0,
      })),
    );
  }

  work(transaction: string, item: number, operations: readonly BranchOperation[], mayWait = false): ResourceAnswer {
    const [answer] = this.resource.execute([
      { transaction, request: { act: "work", item, work: packWork(operations) }, mayWait, began: 0 },
    ]);
    return answer!;
  }

  /** Statements of several branches that come in one turn. */
  workAll(
    items: readonly {
      readonly transaction: string;
      readonly item: number;
      readonly operations: readonly SqlOperation[];
    }[],
  ): readonly ResourceAnswer[] {
    const answers = this.resource.execute(
      items.map(({ transaction, item, operations }) => ({
        transaction,
        request: { act: "work", item, work: packWork(operations) },
        mayWait: false,
        began: 0,
      })),
    );
    return answers.map((answer) => answer!);
  }

  /** One turn, as the engine runs it: a yes is one when it is confirmed in the transaction that makes it durable. */
  vote(calls: readonly ResourceCall[]): readonly ResourceAnswer[] {
    const answers = this.resource.execute(calls).map((answer) => answer!);
    // The bytes of a request are only lent: what is still needed of them has to be copied.
    for (const { request } of calls) if ("work" in request) request.work?.fill(0);
    const yes = calls.filter((_, at) => voteOf(answers[at]!) === "yes").map(({ transaction }) => transaction);
    if (yes.length === 0) return answers;
    this.beforeVote();
    const refused = this.inJournal(() => this.resource.confirm(yes));
    return answers.map((answer, at) => refused.get(calls[at]!.transaction) ?? answer);
  }

  /** Ends branches in one write. */
  end(...endings: readonly (readonly [transaction: string, act: "commit" | "abort"])[]): (ResourceResult | null)[] {
    const calls = endings.map(([transaction, act]) => ({
      transaction,
      request: { act },
      mayWait: false,
      began: 0,
    }));
    const results = this.inJournal(() => this.resource.apply(calls));
    this.resource.applied();
    return [...results];
  }

  /** A transaction of the journal, as runtime/journal runs it. */
  private inJournal<T>(inside: () => T): T {
    this.journal.exec("BEGIN IMMEDIATE");
    while (!this.resource.guard.valid()) {
      this.journal.exec("ROLLBACK");
      this.resource.guard.renew();
      this.journal.exec("BEGIN IMMEDIATE");
    }
    const result = inside();
    this.journal.prepare("INSERT INTO nemcon_journal(entries) VALUES (x'')").run();
    this.resource.guard.beforeCommit();
    if (this.isFull) {
      this.isFull = false;
      this.journal.exec("ROLLBACK");
      this.resource.guard.rolledBack();
      return this.inJournal(inside);
    }
    this.journal.exec("COMMIT");
    return result;
  }

  commit(...transactions: readonly string[]): (ResourceResult | null)[] {
    return this.end(...transactions.map((transaction) => [transaction, "commit"] as const));
  }

  abort(...transactions: readonly string[]): void {
    this.end(...transactions.map((transaction) => [transaction, "abort"] as const));
  }

  /** Prepares and commits in one go; throws for anything but a yes or a read-only vote. */
  run(transaction: string, operations: readonly BranchOperation[]): readonly OperationResult[] {
    const answer = this.prepare(transaction, operations);
    const results = resultsOf(answer);
    if (answer.kind === "prepared" && answer.vote === "yes") this.commit(transaction);
    return results;
  }

  /** What any program sees in the file. */
  rows(query: string, ...parameters: SqlValue[]): unknown[][] {
    const reader = new SqliteDatabase(this.file, { readonly: true });
    try {
      return reader
        .prepare<unknown[], unknown[]>(query)
        .raw(true)
        .safeIntegers(true)
        .all(...parameters);
    } finally {
      reader.close();
    }
  }

  /** A program outside nemcon. */
  outside(script: string): void {
    const other = new SqliteDatabase(this.file, { timeout: 0 });
    try {
      other.exec(script);
    } finally {
      other.close();
    }
  }

  /** Its answer to one statement: null, or why it failed. */
  outsideRun(statement: string, parameters: readonly SqlValue[]): string | null {
    const other = new SqliteDatabase(this.file, { timeout: 0 });
    try {
      const prepared = other.prepare(statement);
      if (prepared.reader) prepared.all(...parameters);
      else prepared.run(...parameters);
      return null;
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    } finally {
      other.close();
    }
  }

  close(): void {
    this.resource.close();
    this.journal.close();
    fs.rmSync(this.folder, { recursive: true });
  }
}

export function resultsOf(answer: ResourceAnswer): readonly OperationResult[] {
  if ("result" in answer) return unpackResults(answer.result);
  throw new Error(describeAnswer(answer));
}

export function redoOf(answer: ResourceAnswer): Uint8Array {
  if ("redo" in answer) return answer.redo;
  throw new Error(describeAnswer(answer));
}

/** yes, read-only, ok, blocked, or the reason of a no. */
export function voteOf(answer: ResourceAnswer): string {
  if (answer.kind === "blocked" || answer.kind === "later" || answer.kind === "looked") return answer.kind;
  if ("reason" in answer) return answer.reason;
  return answer.kind === "prepared" ? answer.vote : answer.kind === "worked" ? "ok" : answer.outcome;
}

export function describeAnswer(answer: ResourceAnswer): string {
  return "detail" in answer ? `${voteOf(answer)}: ${answer.detail}` : voteOf(answer);
}
