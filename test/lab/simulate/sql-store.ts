/** The simulator's work as SQL: its schedules and judges run over the shipped journal and SQLite resource (lab/testing/store.ts). */

import type { Store, StoreProcess } from "../../../lab/simulate/setting.ts";
import { nameOf, noTables } from "../../../lab/simulate/world/tables.ts";
import {
  bytes,
  mayChange,
  type SimulatedOperation,
  operations,
  unpacked,
  UNTOLD,
} from "../../../lab/simulate/world/work.ts";
import type { SqliteResource } from "../../../participant/index.ts";
import { unpackRedo } from "../../../participant/resources/sqlite/rows/redo.ts";
import type { ResourceRequest, ResourceResult, TransactionId } from "../../../protocols/index.ts";
import type { Resource, ResourceAnswer, ResourceCall } from "../../../runtime/engine/index.ts";
import {
  type BranchOperation,
  packWork,
  type SqlOperation,
  type SqlValue,
  unpackResults,
  withHeading,
} from "../../../runtime/base/values/index.ts";
import { SqliteStore } from "../../../lab/testing/store.ts";

/** Branches on the first schema are planned, and those on the others are tried out (docs/internals/architecture.md). */
const schemas = {
  planned: "CREATE TABLE item(key TEXT PRIMARY KEY, value INTEGER NOT NULL, writer TEXT NOT NULL)",
  checked:
    "CREATE TABLE item(key TEXT PRIMARY KEY, value INTEGER NOT NULL CHECK (value < 1000000), writer TEXT NOT NULL)",
  alone: `CREATE TABLE item(key TEXT PRIMARY KEY, value INTEGER NOT NULL, writer TEXT NOT NULL) WITHOUT ROWID;
    CREATE TABLE log(key, value);
    CREATE TRIGGER logged AFTER UPDATE ON item BEGIN INSERT INTO log VALUES (new.key, new.value - old.value); END`,
} as const;
export const ways = Object.keys(schemas) as readonly (keyof typeof schemas)[];

/** `refusal` has a deferred key to a row that never comes: a branch that writes there votes no. */
const common = `CREATE TABLE done(writer TEXT NOT NULL, work TEXT NOT NULL); CREATE TABLE never(id INTEGER PRIMARY KEY);
  CREATE TABLE refusal(of REFERENCES never DEFERRABLE INITIALLY DEFERRED)`;

export class SqlStore implements Store {
  private readonly store: SqliteStore;
  /** The process that runs now, or ran last. */
  private process: StoreProcess | null = null;

  constructor(file: string, node: string, way: keyof typeof schemas) {
    const { clock, scheduler } = this;
    const messaging = { clock, scheduler, messageBytes: 1_000_000, keyBytes: 1_000_000, nameBytes: 1_000_000 };
    this.store = new SqliteStore(file, node, `${schemas[way]}; ${common}`, messaging);
  }

  open(process: StoreProcess): ReturnType<Store["open"]> {
    this.process = process;
    const opened = this.store.open();
    return { ...opened, resource: new SqlResource(this.running, process) };
  }

  private get clock(): StoreProcess["clock"] {
    return {
      nowMs: () => this.process?.clock.nowMs() ?? 0,
      calendarMs: () => this.process?.clock.calendarMs() ?? 0,
    };
  }

  private get scheduler(): StoreProcess["scheduler"] {
    return {
      soon: (run) => this.process?.scheduler.soon(run),
      after: (delayMs, run) => this.process?.scheduler.after(delayMs, run) ?? { cancel: () => undefined },
    };
  }

  get deliveries(): NonNullable<Store["deliveries"]> | null {
    return this.store.messaging?.deliveries ?? null;
  }

  get tables(): NonNullable<Store["tables"]> {
    const { tables } = this.running;
    const topics = tables.topics.largest().map(({ topic, last }) => {
      const { messages } = tables.topics.read({ topic, lane: 0, lanes: 1 }, 0, last);
      return [topic, { last, messages: new Map(messages.map((message) => [message.position, message])) }] as const;
    });
    const rows = new Map<string, object>();
    for (const { topic, consumer } of tables.consumers()) {
      const { lanes } = tables.get("consumers", { topic, consumer }) ?? { lanes: 0 };
      rows.set(nameOf("consumers", { topic, consumer }), { lanes });
      for (let lane = 0; lane < lanes; lane += 1) {
        const key = { topic, consumer, lane };
        const cursor = tables.get("cursors", key);
        if (cursor !== null) rows.set(nameOf("cursors", key), cursor);
      }
    }
    return { rows, topics: new Map(topics), held: [], ageMs: 0 };
  }

  crash(): void {
    this.store.crash();
  }

  close(): void {
    this.store.close();
  }

  get sequence(): number {
    return this.store.sequence;
  }

  get starts(): Store["starts"] {
    return this.store.starts;
  }

  /** What no run may leave: rows that somebody else seemed to write, and a committed branch that had to vote no. */
  get faults(): readonly string[] {
    const refusals = this.running.query(sql("SELECT of FROM refusal")).rows;
    return [...this.store.outsideWrites, ...refusals.map(() => "a branch committed a row without its parent")];
  }

  private get running(): SqliteResource {
    const { resource, file } = this.store;
    if (resource === null) throw new Error(`the process that serves ${file} is down`);
    return resource;
  }

  get image(): NonNullable<Store["image"]> {
    const rows = (statement: string) => this.running.query(sql(statement)).rows;
    const applied = Map.groupBy(rows("SELECT writer, work FROM done ORDER BY rowid"), ([writer]) => String(writer));
    const items = rows("SELECT key, value, writer FROM item");
    return {
      values: new Map(items.map(([key, value]) => [String(key), Number(value)])),
      writers: new Map(items.map(([key, , writer]) => [String(key), String(writer)])),
      // One text for each life of the branch that applied it, and there may be one alone.
      tables: noTables,
      applied: new Map([...applied].map(([id, works]) => [id, [works.map(([, work]) => String(work)).join("; ")]])),
    };
  }
}

/** What a branch has done so far, by an answer that its coordinator gets. */
interface Branch {
  /** Whether `done` has its work. */
  readonly isNoted: boolean;
  /** By key, whose write it saw; null: what was there first. */
  readonly seen: ReadonlyMap<string, TransactionId | null>;
  readonly written: ReadonlySet<string>;
  /** Work that only read, which is noted with the branch's first change. */
  readonly unnoted: readonly string[];
}

const NOTHING: Branch = { isNoted: false, seen: new Map(), written: new Set(), unnoted: [] };

class SqlResource implements Resource {
  readonly sharesLog = true;
  private readonly resource: SqliteResource;
  private readonly hooks: StoreProcess;
  private readonly branches = new Map<TransactionId, Branch>();

  constructor(resource: SqliteResource, hooks: StoreProcess) {
    this.resource = resource;
    this.hooks = hooks;
    // The judges have to know whose messages wait behind an earlier vote. The resource ends one branch after the other.
    const { order } = resource.tables;
    const [end, holds] = [order.end.bind(order), order.holds.bind(order)];
    let ending = "";
    order.end = (transaction) => end((ending = transaction));
    order.holds = (message, rank) => {
      const isHeld = holds(message, rank);
      if (isHeld) hooks.held?.(ending);
      return isHeld;
    };
  }

  get lockCount(): number {
    return this.resource.openBranches.reduce(
      (sum, { transaction }) => sum + this.resource.locks(transaction).length,
      0,
    );
  }

  execute(calls: readonly ResourceCall[]): readonly (ResourceAnswer | null)[] {
    for (const { transaction, request } of calls)
      if (request.act === "adopt")
        this.branches.set(transaction, { ...NOTHING, isNoted: true, written: keysIn(request.redo) });
    const asked = calls.map((call) => ({ ...call, request: this.translated(call.transaction, call.request) }));
    return this.resource.execute(asked).map((answer, at) => {
      const call = calls[at];
      return call === undefined ? answer : this.answered(call, answer);
    });
  }

  confirm(transactions: readonly TransactionId[]): ReadonlyMap<TransactionId, ResourceResult> {
    return this.resource.confirm(transactions);
  }

  apply(calls: readonly ResourceCall[]): readonly (ResourceResult | null)[] {
    const results = this.resource.apply(calls);
    for (const { transaction, request } of calls) {
      if (request.act === "commit") this.hooks.applied?.(transaction, this.branches.get(transaction)?.written ?? []);
      this.branches.delete(transaction);
    }
    return results;
  }

  applied(): void {
    this.resource.applied();
  }

  hasReleased(): boolean {
    return this.resource.hasReleased();
  }

  restored(): void {
    this.resource.restored();
  }

  private translated(id: TransactionId, request: ResourceRequest): ResourceRequest {
    if ((request.act !== "work" && request.act !== "prepare") || request.work === null) return request;
    const { heading, work } = unpacked(request.work);
    if (heading.kind === "recall") return request;
    const { isNoted, unnoted } = this.branches.get(id) ?? NOTHING;
    const note = sql("INSERT INTO done VALUES (?, ?)", [id, [...unnoted, work].join("; ")]);
    const done = operations(work).flatMap((operation) => statementsOf(id, operation));
    const packed = packWork((isNoted && work !== "") || mayChange(work) ? [...done, note] : done);
    return { ...request, work: heading.kind === "none" ? packed : withHeading(heading, packed) };
  }

  private answered({ transaction: id, request }: ResourceCall, answer: ResourceAnswer | null): ResourceAnswer | null {
    if (answer?.kind === "prepared" && answer.vote === "no") this.branches.delete(id);
    if (answer === null || !("result" in answer) || (request.act !== "work" && request.act !== "prepare"))
      return answer;
    const { heading, work } = request.work === null ? { heading: null, work: "" } : unpacked(request.work);
    if (heading?.kind === "recall") return answer;
    const done = operations(work);
    const results = unpackResults(answer.result);
    const before = this.branches.get(id) ?? NOTHING;
    const seen = new Map(before.seen);
    const written = new Set(before.written);
    const told: string[] = [];
    let at = 0;
    for (const operation of done) {
      const [row] = results[at]?.rows ?? [];
      at += statementsOf(id, operation).length;
      if (operation.kind === "lease") told.push(`${operation.lock}=${String(row?.[0])}`);
      if (operation.kind !== "add" && operation.kind !== "read") continue;
      const { key } = operation;
      if (!written.has(key) && !seen.has(key)) seen.set(key, row === undefined ? null : String(row[1]));
      if (operation.kind === "add") written.add(key);
      else told.push(`${key}=${row === undefined ? 0 : Number(row[0])}`);
    }
    const isNoted = before.isNoted || mayChange(work);
    const unnoted = isNoted || work === "" ? [] : [...before.unnoted, work];
    this.branches.set(id, { isNoted, seen, written, unnoted });
    if (answer.kind === "prepared") this.hooks.voted?.(id, seen, answer.vote === "read-only");
    // What is stored under a key comes back as it was packed. The journal returns no buffers, either.
    const result = heading?.kind === "key" ? new Uint8Array(answer.result) : bytes(told.join(" "));
    return { ...answer, result };
  }
}

function keysIn(redo: Uint8Array): Set<string> {
  const items = unpackRedo(redo).rows.filter(({ table }) => table === "item");
  return new Set(items.map(({ before, after }) => String((after ?? before)?.[0])));
}

/** The first of them gives the value and who wrote it. */
function statementsOf(id: TransactionId, operation: SimulatedOperation): BranchOperation[] {
  switch (operation.kind) {
    case "read":
      return [sql(`SELECT value AS "${operation.key}", writer FROM item WHERE key = ?`, [operation.key])];
    case "add":
      return [
        sql(`SELECT value AS "${UNTOLD}", writer FROM item WHERE key = ?`, [operation.key]),
        sql(
          "INSERT INTO item VALUES (?, ?, ?) ON CONFLICT(key) DO UPDATE SET value = value + excluded.value, writer = excluded.writer",
          [operation.key, BigInt(operation.by), id],
        ),
      ];
    case "no":
      return [sql("INSERT INTO refusal VALUES (1)")];
    case "error":
      return [sql("SELECT value FROM nowhere")];
    case "die":
      throw new Error(`${operation.kind} is no SQL`);
    default:
      return [operation];
  }
}

function sql(statement: string, parameters: readonly SqlValue[] = []): SqlOperation {
  return { kind: "sql", statement, parameters, expectRows: null };
}
