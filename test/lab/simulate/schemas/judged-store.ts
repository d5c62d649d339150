/** A simulated participant's file, with the shipped journal and SQLite resource. The replay hears all that they do. */

import SqliteDatabase from "better-sqlite3";
import type { Store } from "../../../../lab/simulate/setting.ts";
import { text } from "../../../../lab/simulate/world/work.ts";
import { JournalStore } from "../../../../lab/testing/store.ts";
import { openSqliteResource, type SqliteResource } from "../../../../participant/index.ts";
import type { TransactionId } from "../../../../protocols/index.ts";
import type { Resource, ResourceAnswer, ResourceCall } from "../../../../runtime/engine/index.ts";
import { packWork, unpackResults } from "../../../../runtime/values/index.ts";
import type { DrawnSchema } from "./draw-schema.ts";
import type { DrawnStatement } from "./draw-work.ts";
import { type Answered, connect, Replay, type Report, runOn, show } from "./replay.ts";

export interface Surroundings {
  /** The statements behind an item of the simulator's work. */
  readonly statementsOf: (item: string) => readonly DrawnStatement[];
  readonly report: Report;
  /** Adds a line to the story of the run. */
  readonly note: (line: string) => void;
  /** Counts what has happened, so that a test can tell what its runs have covered. */
  readonly count: (event: string) => void;
}

export class JudgedStore extends JournalStore {
  readonly replay: Replay;
  /** How often each transaction has committed here. */
  readonly commits = new Map<TransactionId, number>();
  /** The transactions that this participant has answered with a yes. */
  readonly promised = new Set<TransactionId>();
  /** Whether the disk is too full for new votes. */
  isShort = false;
  /** Whether the next write meets a disk that is full to the last byte. */
  failsNextWrite = false;
  /** Runs between a turn's work and its write. */
  afterWork: () => void = () => undefined;
  resource: SqliteResource | null = null;
  private readonly name: string;
  private readonly around: Surroundings;
  private readonly histories = new Map<TransactionId, Answered[]>();
  private committing: TransactionId[] = [];
  /**
   * The process has died within a write. The simulator may still flush its earlier entries, and the guards of the turn
   * that was cut off must not reach the file with those.
   */
  private isTurnCutOff = false;
  private application: SqliteDatabase.Database | null = null;

  constructor(file: string, name: string, schema: DrawnSchema, around: Surroundings) {
    super(file, name, "participant");
    this.name = name;
    this.around = around;
    this.hooks = { warn: around.note };
    this.replay = new Replay(schema, (rule, what) => around.report(rule, `${name}: ${what}`));
    connect(file).exec(`PRAGMA journal_mode = WAL; BEGIN; ${schema.script}; COMMIT`).close();
  }

  /** The connection of another program. */
  get outside(): SqliteDatabase.Database {
    return (this.application ??= connect(this.file));
  }

  override open(): ReturnType<Store["open"]> {
    const opened = super.open();
    const journal = this.journal!;
    const resource = openSqliteResource({
      file: this.file,
      journalDatabase: journal.database,
      recursiveTriggers: "on",
      shortage: () => (this.isShort ? "The disk is nearly full." : null),
      onOutsideWrite: (transaction, detail) => this.around.report("alarms", `${transaction}: ${detail}`),
    });
    this.resource = resource;
    this.isTurnCutOff = false;
    journal.setGuard({ ...resource.guard, beforeCommit: () => this.beforeCommit(resource) });
    const transact = journal.transact.bind(journal);
    journal.transact = (inside) => {
      const sequence = transact(() => {
        this.committing = [];
        this.isTurnCutOff = true;
        const write = inside();
        this.isTurnCutOff = false;
        return write;
      });
      this.replayCommits();
      return sequence;
    };
    return { ...opened, resource: this.watch(resource) };
  }

  override close(): void {
    this.application?.close();
    this.application = null;
    this.resource?.close();
    this.resource = null;
    super.close();
  }

  /** Another program runs a statement. @param takesTurns it gives up while a branch is prepared */
  writeOutside(statement: DrawnStatement, takesTurns: boolean): void {
    const { outside, replay, around } = this;
    if (takesTurns && outside.prepare("SELECT 1 FROM nemcon_held").get() !== undefined) return;
    let result;
    try {
      result = runOn(outside, statement);
    } catch (error) {
      if (!(error instanceof SqliteDatabase.SqliteError && /^SQLITE_(CONSTRAINT|CORRUPT_VTAB)/.test(error.code)))
        throw error;
      // After an error of a full-text index the connection may keep its snapshot, and the replay reads through it.
      outside.close();
      this.application = null;
      return;
    }
    around.note(`${this.name} outside: ${show(statement)}`);
    around.count("outside write");
    replay.allowRenumbering([...this.histories.values()].flat());
    replay.judgeCall("another program", [], [{ statement, result }]);
    replay.commit("another program", [{ statement, result }]);
  }

  private beforeCommit(resource: SqliteResource): void {
    if (this.isTurnCutOff) return;
    resource.guard.beforeCommit();
    if (!this.failsNextWrite) return;
    this.failsNextWrite = false;
    this.around.count("repeated write");
    throw new SqliteDatabase.SqliteError("database or disk is full", "SQLITE_FULL");
  }

  private replayCommits(): void {
    if (this.committing.length === 0) return;
    for (const transaction of this.committing.splice(0)) {
      this.around.note(`${this.name} ${transaction} commits`);
      this.commits.set(transaction, (this.commits.get(transaction) ?? 0) + 1);
      this.replay.commit(transaction, this.histories.get(transaction) ?? []);
      this.histories.delete(transaction);
    }
    this.replay.compare(this.outside);
  }

  private watch(resource: SqliteResource): Resource {
    return {
      sharesLog: true,
      execute: (calls) => this.execute(resource, calls),
      confirm: (transactions) => {
        const refused = resource.confirm(transactions);
        for (const transaction of transactions) {
          const no = refused.get(transaction);
          if (no === undefined) this.promised.add(transaction);
          else {
            this.noteAnswer(transaction, "at its write", no);
            this.histories.delete(transaction);
          }
        }
        return refused;
      },
      apply: (calls) => {
        const results = resource.apply(calls);
        for (const [at, { transaction, request }] of calls.entries()) {
          const result = results[at];
          if (request.act === "abort") {
            this.around.note(`${this.name} ${transaction} aborts`);
            this.histories.delete(transaction);
          } else if (result?.kind === "applied" && result.outcome === "ok") this.committing.push(transaction);
          else
            this.around.report("all or nothing", `${this.name} can't apply ${transaction}: ${JSON.stringify(result)}`);
        }
        return results;
      },
      applied: () => resource.applied(),
      hasReleased: () => resource.hasReleased(),
      restored: () => {
        resource.restored();
        const adopted = new Set(resource.openBranches.map(({ transaction }) => transaction));
        this.replay.allowRenumbering([...this.histories.values()].flat());
        if (adopted.size > 0) this.around.count("restart in doubt");
        for (const transaction of this.histories.keys())
          if (!adopted.has(transaction)) this.histories.delete(transaction);
      },
    };
  }

  private execute(resource: SqliteResource, calls: readonly ResourceCall[]): readonly (ResourceAnswer | null)[] {
    const statements = calls.map(({ request }) =>
      "work" in request && request.work !== null
        ? text(request.work).split("; ").flatMap(this.around.statementsOf)
        : [],
    );
    const answers = resource.execute(calls.map((call, at) => this.withStatements(call, statements[at]!)));
    if (statements.filter((each) => each.length > 0).length >= 4) this.around.count("crowded turn");
    for (const [at, answer] of answers.entries()) if (answer !== null) this.judge(calls[at]!, statements[at]!, answer);
    if (answers.some((answer) => answer?.kind === "prepared")) this.afterWork();
    return answers;
  }

  /** A call that waits is repeated with the same request, by which the resource knows it. */
  private readonly requests = new WeakMap<ResourceCall["request"], ResourceCall["request"]>();

  private withStatements(call: ResourceCall, statements: readonly DrawnStatement[]): ResourceCall {
    if (statements.length === 0) return call;
    const work = packWork(
      statements.map(({ sql, parameters, expectRows = null }) => ({
        kind: "sql",
        statement: sql,
        parameters,
        expectRows,
      })),
    );
    const request = this.requests.get(call.request) ?? { ...call.request, work };
    this.requests.set(call.request, request);
    return { ...call, request };
  }

  private judge({ transaction }: ResourceCall, statements: readonly DrawnStatement[], answer: ResourceAnswer): void {
    if (answer.kind === "blocked") return this.around.count("lock wait");
    this.noteAnswer(transaction, statements.map(show).join("; "), answer);
    const earlier = this.histories.get(transaction) ?? [];
    if ("result" in answer) {
      const call = unpackResults(answer.result).map((result, at) => ({ statement: statements[at]!, result }));
      this.replay.judgeCall(transaction, earlier, call);
      this.histories.set(transaction, [...earlier, ...call]);
    } else if ("reason" in answer && !["CONFLICT", "DISK_FULL"].includes(answer.reason))
      this.replay.judgeFailure(transaction, earlier, statements, answer.kind === "prepared");
    if (answer.kind === "prepared" && answer.vote !== "yes") this.histories.delete(transaction);
  }

  private noteAnswer(transaction: TransactionId, what: string, answer: ResourceAnswer): void {
    const told = "reason" in answer ? `${answer.reason}: ${answer.detail}` : "vote" in answer ? answer.vote : "done";
    this.around.note(`${this.name} ${transaction} ${what} -> ${told}`);
    for (const [event, pattern] of Object.entries(FAILURES)) if (pattern.test(told)) this.around.count(event);
  }
}

const FAILURES = {
  "foreign key": /^CONSTRAINT.*FOREIGN KEY/i,
  check: /^CONSTRAINT.*CHECK/,
  expectation: /^EXPECTATION_FAILED/,
  wound: /^CONFLICT.*began earlier/,
  "full disk": /^DISK_FULL/,
  "lost to an outside write": /^CONFLICT.*outside nemcon/,
};
