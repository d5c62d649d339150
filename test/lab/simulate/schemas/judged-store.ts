/** A simulated participant's file, with the shipped journal and SQLite resource. The replay hears all that they do. */

import SqliteDatabase from "better-sqlite3";
import type { Store } from "../../../../lab/simulate/setting.ts";
import type { JudgedResource } from "../../../../lab/simulate/world/waits.ts";
import { text } from "../../../../lab/simulate/world/work.ts";
import { JournalStore } from "../../../../lab/testing/store.ts";
import { openSqliteResource, type SqliteResource } from "../../../../participant/index.ts";
import type { TransactionId } from "../../../../protocols/index.ts";
import type { ResourceAnswer, ResourceCall } from "../../../../runtime/engine/index.ts";
import {
  packWork,
  unpackResults,
  withHeading,
  type PartAct,
  type PartScript,
} from "../../../../runtime/base/values/index.ts";
import { runAsPart } from "../../../support/parts.ts";
import type { DrawnSchema } from "./draw-schema.ts";
import type { DrawnStatement } from "./draw-work.ts";
import { type Answered, connect, Replay, type Report, runOn, show } from "./replay.ts";

/** The item that opens a part. The next item of its branch begins with `CLOSES`, and has the request's statements. */
export const OPENS = "opens";
export const CLOSES = "closes-";

const PAYLOAD = Uint8Array.of(1);

export interface Surroundings {
  readonly hasParts: boolean;
  /** Whether something that happens now and then happens now. */
  readonly isUnlucky: () => boolean;
  /** The statements behind an item of the simulator's work. */
  readonly statementsOf: (item: string) => readonly DrawnStatement[];
  /** The idempotency key of the submit that has this item. */
  readonly keyOf: (item: string) => string | undefined;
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
  private readonly keys = new Map<TransactionId, string>();
  /** The idempotency keys of the transactions that have committed here. */
  private readonly usedKeys = new Set<string>();
  private committing: TransactionId[] = [];
  /**
   * The process has died within a write. The simulator may still flush its earlier entries, and the guards of the turn
   * that was cut off must not reach the file with those.
   */
  private isTurnCutOff = false;
  private readonly acts: PartAct[] = [];
  private readonly scripts = new Map<TransactionId, PartScript>();
  /** What the application's connection has answered in the request that a call closes. */
  private readonly partResults = new WeakMap<ResourceCall["request"], Answered[]>();
  private readonly hasIncompleteIndex: boolean;
  private migrations = 0;
  private application: SqliteDatabase.Database | null = null;

  constructor(file: string, name: string, schema: DrawnSchema, around: Surroundings) {
    super(file, name, "participant");
    this.name = name;
    this.around = around;
    this.hasIncompleteIndex = schema.tables.some(({ index }) => index === "incomplete");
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
      parts: this.around.hasParts ? "allowed" : "refused",
      resolve: (work) => {
        const [first] = work.operations;
        return first?.kind === "call" ? { ...work, operations: [], part: this.acts[Number(first.name)]! } : work;
      },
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

  /** Another program changes the schema. A new table changes the numbers of all others. */
  migrate(): void {
    this.migrations += 1;
    this.outside.exec(`CREATE TABLE "${this.migrations}" (a, b, c, PRIMARY KEY (a, b)) WITHOUT ROWID`);
    this.around.note(`${this.name} is migrated`);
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
      this.useKey(transaction);
      this.replay.commit(transaction, this.histories.get(transaction) ?? []);
      this.histories.delete(transaction);
    }
    this.replay.compare(this.outside);
  }

  private useKey(transaction: TransactionId): void {
    const key = this.keys.get(transaction);
    if (key === undefined) return;
    if (this.usedKeys.has(key)) this.around.report("keys", `${this.name} has committed ${key} twice`);
    this.usedKeys.add(key);
  }

  private watch(resource: SqliteResource): JudgedResource {
    return {
      hasPart: (transaction) => this.scripts.has(transaction),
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
    const items = calls.map(({ request }) => ("work" in request && request.work !== null ? text(request.work) : ""));
    const statements = items.map((item) => item.split("; ").flatMap(this.around.statementsOf));
    for (const [at, call] of calls.entries()) {
      const key = this.around.keyOf(items[at]!.split("; ")[0]!);
      if (key !== undefined) this.keys.set(call.transaction, key);
      if (!this.requests.has(call.request) && (items[at] === OPENS || items[at]!.startsWith(CLOSES)))
        this.offerPart(call, statements[at]!);
    }
    const answers = resource.execute(calls.map((call, at) => this.withStatements(call, statements[at]!)));
    if (statements.filter((each) => each.length > 0).length >= 4) this.around.count("crowded turn");
    for (const [at, answer] of answers.entries()) if (answer !== null) this.judge(calls[at]!, statements[at]!, answer);
    if (answers.some((answer) => answer?.kind === "prepared")) this.afterWork();
    return answers;
  }

  /** A call that waits is repeated with the same request, by which the resource knows it. */
  private readonly requests = new WeakMap<ResourceCall["request"], ResourceCall["request"]>();

  /** @param statements none: the call opens a part */
  private offerPart({ transaction, request }: ResourceCall, statements: readonly DrawnStatement[]): void {
    const results: Answered[] = [];
    const work = packWork([{ kind: "call", name: String(this.acts.length), arguments: {} }]);
    this.requests.set(request, { ...request, work } as ResourceCall["request"]);
    this.partResults.set(request, results);
    if (statements.length === 0) {
      this.acts.push({ kind: "open", onOpened: (script) => void this.scripts.set(transaction, script) });
      return;
    }
    let rows = "";
    try {
      rows = runAsPart(this.outside, this.scripts.get(transaction)!, () => {
        for (const statement of statements) results.push({ statement, result: runOn(this.outside, statement) });
      });
    } catch (error) {
      if (!(error instanceof SqliteDatabase.SqliteError) || error.message.includes("Refused by nemcon")) throw error;
      this.application?.close();
      this.application = null;
    }
    this.acts.push({ kind: "close", rows });
    if (this.around.isUnlucky()) this.afterWork();
  }

  private withStatements(call: ResourceCall, statements: readonly DrawnStatement[]): ResourceCall {
    if (statements.length === 0 && !this.requests.has(call.request)) return call;
    const packed = packWork(
      statements.map(({ sql, parameters, expectRows = null }) => ({
        kind: "sql",
        statement: sql,
        parameters,
        expectRows,
      })),
    );
    const key = this.keys.get(call.transaction);
    const work = key === undefined ? packed : withHeading({ kind: "key", caller: "", key, payload: PAYLOAD }, packed);
    const request = this.requests.get(call.request) ?? { ...call.request, work };
    this.requests.set(call.request, request);
    return { ...call, request };
  }

  private judge(
    { transaction, request }: ResourceCall,
    statements: readonly DrawnStatement[],
    answer: ResourceAnswer,
  ): void {
    if (answer.kind === "blocked") return this.around.count("lock wait");
    this.noteAnswer(transaction, statements.map(show).join("; "), answer);
    const earlier = this.histories.get(transaction) ?? [];
    if ("result" in answer) {
      const ofPart = this.partResults.get(request);
      if (ofPart?.length) this.around.count(earlier.length === 0 ? "part" : "part after a call");
      const call = ofPart ?? unpackResults(answer.result).map((result, at) => ({ statement: statements[at]!, result }));
      this.replay.judgeCall(transaction, earlier, call);
      this.histories.set(transaction, [...earlier, ...call]);
    } else if ("reason" in answer && answer.reason === "KEY_USED") {
      if (!this.usedKeys.has(this.keys.get(transaction)!))
        this.around.report("keys", `${this.name} refuses ${transaction} for a key that no commit has used`);
    } else if ("reason" in answer && answer.reason === "KEY_IN_PROGRESS") {
      const key = this.keys.get(transaction);
      if (![...this.keys].some(([other, its]) => other !== transaction && its === key))
        this.around.report("keys", `${this.name} lets ${transaction} wait for a key that no other transaction has`);
    } else if ("reason" in answer && !["CONFLICT", "DISK_FULL"].includes(answer.reason)) {
      const isPart = this.partResults.has(request);
      if (!(isPart && this.isLimitOfParts(answer.detail)))
        this.replay.judgeFailure(transaction, earlier, statements, isPart || answer.kind === "prepared");
    }
    if (answer.kind === "prepared" && answer.vote !== "yes") this.histories.delete(transaction);
  }

  /** The replay has no incomplete indexes, on which a request can fail, and whose totals follow no rule. */
  private isLimitOfParts(detail: string): boolean {
    if (detail.includes("could not be put back")) return true;
    return this.hasIncompleteIndex && /search index|CORRUPT_VTAB|were not read from/.test(detail);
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
  "part lost to a write": /^CONFLICT.*after a request had read/,
  "part lost to a migration": /^CONFLICT.*the schema was changed/,
  "part not put back": /could not be put back/,
  "same key": /^CONSTRAINT.*UNIQUE.*\.id\b/,
  "used idempotency key": /^KEY_USED/,
  "full disk": /^DISK_FULL/,
  "lost to an outside write": /^CONFLICT.*outside nemcon/,
};
