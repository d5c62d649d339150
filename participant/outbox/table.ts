/**
 * An application's outbox table (docs/use/outbox.md#sending). Its rows wait to be moved into their topics. A row is
 * parked by negating its id, or else by a prefix to its topic, so its owner can correct or delete it with plain SQL.
 */

import { isUtf8 } from "node:buffer";
import { assert } from "../../protocols/index.ts";
import {
  limits,
  type MessageOperation,
  type OperationResult,
  type SqlOperation,
  type SqlValue,
} from "../../runtime/base/values/index.ts";
import type { ResultLimits } from "../sql/results.ts";
import { refusedMessage } from "../tables/index.ts";
import { outboxDialects, type OutboxDialect, type OutboxKind, type OutboxTraits } from "./dialects.ts";

/** Reads committed rows. @throws Refusal */
export type OutboxQuery = (operation: SqlOperation, most: ResultLimits) => Promise<Pick<OperationResult, "rows">>;

export type OutboxRow = { readonly id: bigint } & (
  | { readonly kind: "message"; readonly message: MessageOperation }
  | { readonly kind: "bad"; readonly why: string }
);

export interface OutboxSurvey {
  /** 0: no row waits. */
  readonly highestId: bigint;
  readonly parkedRows: number;
}

/** Leaves room in a request for the rest of a submit. */
export const LARGEST_ROW_BYTES = 3 * 1024 * 1024;
/** A batch ends with the row that reaches this size. */
const BATCH_BYTES = 512 * 1024;
const READ_LIMITS: ResultLimits = { rows: limits.operationsPerBranch, bytes: limits.messageBytes - 256 * 1024 };
const TEXT_COLUMNS = ["topic", "message_key", "body"];
const PARKED_PREFIX = "nemcon-parked/";

export class OutboxTable {
  /** As the setting has it. */
  readonly name: string;
  /** How many rows one transaction can move. */
  readonly mostRows: number;
  private readonly dialect: OutboxDialect;
  private readonly query: OutboxQuery;
  private readonly quoted: string;
  private readonly rowBytes: string;
  /** It holds for both ways of parking, since a migration may change the table's traits. */
  private readonly isWaiting: string;
  private traits: OutboxTraits = { parksByTopic: false, reusesIds: false, cachesIds: false };
  /** Measuring a row reads its body, so few rows are measured after a batch of large ones. */
  private measuredRows = Number.POSITIVE_INFINITY;

  /** @param name TABLE or SCHEMA.TABLE, of letters, digits and underscores */
  constructor(kind: OutboxKind, name: string, query: OutboxQuery) {
    const dialect = outboxDialects[kind];
    this.name = name;
    this.dialect = dialect;
    this.query = query;
    this.quoted = name.replaceAll(/\w+/g, `${dialect.quote}$&${dialect.quote}`);
    this.rowBytes = TEXT_COLUMNS.map((column) => `coalesce(${dialect.bytes(column)}, 0)`).join(" + ");
    this.isWaiting = `id > 0 AND coalesce(${dialect.topicText}, '') NOT LIKE '${PARKED_PREFIX}%'`;
    this.mostRows = dialect.takesArrays ? limits.operationsPerBranch - 1 : limits.operationsPerBranch / 2;
  }

  /** Also learns the table's traits. @returns why it can't be an outbox, with a remedy; null: it can */
  async whyUnfit(): Promise<string | null> {
    const { catalog, catalogParameters, requirements, traits, definition } = this.dialect;
    const [name = "", schema = ""] = this.name.split(".").toReversed();
    const conditions = [traits.parksByTopic, traits.reusesIds, traits.cachesIds, ...requirements.map(([each]) => each)];
    const columns = conditions.map((condition = "1 = 0") => `CASE WHEN ${condition} THEN 1 ELSE 0 END`).join(", ");
    const [row] = await this.read(catalog(columns), catalogParameters(schema, name));
    const [parksByTopic = false, reusesIds = false, cachesIds = false, ...met] = (row ?? []).map(
      (each) => Number(each) === 1,
    );
    const why = row === undefined ? "there is no such table" : requirements.find((_, at) => met[at] !== true)?.[1];
    const unusable = `The outbox ${this.name} can't be used`;
    if (why !== undefined)
      return `${unusable}: ${why}. This is its definition: ${definition(this.quoted).replaceAll(/\s+/g, " ")}`;
    this.traits = { parksByTopic, reusesIds, cachesIds };
    if (!parksByTopic || (await this.read(`SELECT id FROM ${this.quoted} WHERE id <= 0 LIMIT 1`)).length === 0)
      return null;
    return `${unusable}: it has rows with ids below 1, which in this table may be parked or new. Give those that are to be sent positive ids, and delete the others.`;
  }

  /** For people: why the ids do not give the order of the inserts; null: they do. */
  get disorder(): string | null {
    if (!this.traits.cachesIds) return null;
    return `The sequence of the outbox ${this.name} has a cache, so messages of one key from several connections lose their order. Run ALTER SEQUENCE on it with CACHE 1.`;
  }

  async survey(): Promise<OutboxSurvey> {
    const from = `FROM ${this.quoted}`;
    const first = (order: string): string => `(SELECT id ${from} WHERE ${this.isWaiting} ORDER BY id ${order} LIMIT 1)`;
    const [[lowest, highest] = []] = await this.read(`SELECT ${first("ASC")}, ${first("DESC")}`);
    // Rows are parked from the lowest id on, so the count need not read a backlog.
    const below = lowest === null ? "" : ` AND id < ${integerOf(lowest)}`;
    const [[parked] = []] = await this.read(`SELECT count(*) ${from} WHERE NOT (${this.isWaiting})${below}`);
    return { highestId: integerOf(highest), parkedRows: Number(parked) };
  }

  /** The waiting rows with the lowest ids. It always begins at the lowest, so it misses no row that commits late. */
  async lowestRows(mostRows: number): Promise<OutboxRow[]> {
    const { quoted, rowBytes, dialect, isWaiting } = this;
    // Without the subquery, a plan that sorts would measure every waiting row.
    const lowest = `SELECT id FROM ${quoted} WHERE ${isWaiting} ORDER BY id LIMIT ?`;
    const measuring = `SELECT id, (SELECT ${rowBytes} FROM ${quoted} measured WHERE measured.id = lowest.id) FROM (${lowest}) lowest ORDER BY id`;
    const sizes = await this.read(measuring, [BigInt(Math.min(mostRows, this.measuredRows))]);
    let bytes = 0;
    const last = sizes.find(([, size]) => (bytes += Number(size)) >= BATCH_BYTES) ?? sizes.at(-1);
    this.measuredRows = 2 * (last !== undefined && bytes >= BATCH_BYTES ? sizes.indexOf(last) + 1 : this.measuredRows);
    if (last === undefined) return [];
    const texts = TEXT_COLUMNS.map(
      (column) => `CASE WHEN size <= ${LARGEST_ROW_BYTES} THEN ${dialect.text(column)} END`,
    );
    const batch = `SELECT id, topic, message_key, body, ${rowBytes} AS size FROM ${quoted} WHERE ${isWaiting} AND id <= ? ORDER BY id LIMIT ?`;
    const rows = await this.read(`SELECT id, size, ${texts.join(", ")} FROM (${batch}) batch ORDER BY id`, [
      integerOf(last[0]),
      BigInt(mostRows),
    ]);
    return rows.map(rowOf);
  }

  /** The statements vote no if a row is gone, so each row is moved once. */
  deleting(rows: readonly OutboxRow[]): SqlOperation[] {
    const deletion = `DELETE FROM ${this.quoted}`;
    if (!this.traits.reusesIds) return this.forEach(rows, deletion);
    // After an unknown outcome, a row may have been read just before its deletion, and its id given to a new row.
    const isSame = TEXT_COLUMNS.map((column) => `coalesce(CAST(${column} AS TEXT), '') = ?`).join(" AND ");
    return rows.map((row) => {
      assert(row.kind === "message", "only the rows that are sent are deleted");
      const { topic, key, body } = row.message;
      return sql(`${deletion} WHERE id = ? AND ${isSame}`, [row.id, topic, key, body], 1);
    });
  }

  parking(rows: readonly OutboxRow[]): SqlOperation[] {
    if (!this.traits.parksByTopic) return this.forEach(rows, `UPDATE ${this.quoted} SET id = -id`);
    const change = `UPDATE ${this.quoted} SET topic = ${this.dialect.prefixedTopic(PARKED_PREFIX)}`;
    return rows.map(({ id }) => sql(`${change} WHERE id = ? AND ${this.isWaiting}`, [id], 1));
  }

  /** For people: where a parked row is found. @param id null: of several rows */
  parkedUnder(id: bigint | null): string {
    if (this.traits.parksByTopic) return `under the topic prefix "${PARKED_PREFIX}"`;
    return id === null ? "under negative ids" : `under the id -${id}`;
  }

  /** For people: how a parked row is sent after all. */
  get releasing(): string {
    if (!this.traits.parksByTopic) return `UPDATE ${this.quoted} SET id = -id WHERE id < 0`;
    return `UPDATE ${this.quoted} SET topic = substr(topic, ${PARKED_PREFIX.length + 1}) WHERE topic LIKE '${PARKED_PREFIX}%'`;
  }

  /** For people: what to do about parked rows. */
  get remedy(): string {
    return `Delete or correct the parked rows, and send them by: ${this.releasing}`;
  }

  private forEach(rows: readonly OutboxRow[], change: string): SqlOperation[] {
    const ids = rows.map(({ id }) => id);
    if (!this.dialect.takesArrays) return ids.map((id) => sql(`${change} WHERE id = ?`, [id], 1));
    return [sql(`${change} WHERE id = ANY (?)`, [{ type: "array", items: ids }], ids.length)];
  }

  private async read(statement: string, parameters: SqlOperation["parameters"] = []): Promise<OperationResult["rows"]> {
    return (await this.query(sql(statement, parameters, null), READ_LIMITS)).rows;
  }
}

function sql(statement: string, parameters: SqlOperation["parameters"], expectRows: number | null): SqlOperation {
  return { kind: "sql", statement, parameters, expectRows };
}

function integerOf(value: SqlValue | undefined): bigint {
  if (value === null || value === undefined) return 0n;
  if (typeof value !== "bigint") throw new Error("It has an id that is no signed integer of 64 bits.");
  return value;
}

function rowOf([given, size, ...values]: readonly SqlValue[]): OutboxRow {
  const id = integerOf(given);
  const bad = (why: string): OutboxRow => ({ id, kind: "bad", why });
  if (Number(size) > LARGEST_ROW_BYTES)
    return bad(`It has ${Number(size)} bytes, and may have at most ${LARGEST_ROW_BYTES}.`);
  if (values.some((value) => value instanceof Uint8Array && !isUtf8(value))) return bad("Its text is not UTF-8.");
  const [topic = "", key = "", body = ""] = values.map(textOf);
  if (topic === "") return bad("It has no topic.");
  const message = { kind: "message", topic, key, body, delayMs: 0 } as const;
  const refused = refusedMessage(message);
  return refused === null ? { id, kind: "message", message } : bad(refused.detail);
}

function textOf(value: SqlValue): string {
  return value instanceof Uint8Array ? Buffer.from(value).toString() : String(value ?? "");
}
