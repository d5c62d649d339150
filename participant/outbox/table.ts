/**
 * An application's outbox table (docs/use/sidecar.md#sending). Rows with a positive id wait to be moved into their topics.
 * A row is parked by negating its id, so that it stays where its owner can correct or delete it with plain SQL.
 */

import { isUtf8 } from "node:buffer";
import {
  limits,
  type MessageOperation,
  type OperationResult,
  type SqlOperation,
  type SqlValue,
} from "../../runtime/values/index.ts";
import type { ResultLimits } from "../sql/results.ts";
import { refusedMessage } from "../tables/index.ts";
import { outboxDialects, type OutboxDialect, type OutboxKind } from "./dialects.ts";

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

export class OutboxTable {
  /** As the setting has it. */
  readonly name: string;
  /** How many rows one transaction can move. */
  readonly mostRows: number;
  private readonly dialect: OutboxDialect;
  private readonly query: OutboxQuery;
  private readonly quoted: string;
  private readonly rowBytes: string;

  /** @param name TABLE or SCHEMA.TABLE, of letters, digits and underscores */
  constructor(kind: OutboxKind, name: string, query: OutboxQuery) {
    const dialect = outboxDialects[kind];
    this.name = name;
    this.dialect = dialect;
    this.query = query;
    this.quoted = name.replaceAll(/\w+/g, `${dialect.quote}$&${dialect.quote}`);
    this.rowBytes = TEXT_COLUMNS.map((column) => `coalesce(${dialect.bytes(column)}, 0)`).join(" + ");
    this.mostRows = dialect.takesArrays ? limits.operationsPerBranch - 1 : limits.operationsPerBranch / 2;
  }

  /** @returns why the table can't be an outbox, with the right definition; null: it can */
  async whyUnfit(): Promise<string | null> {
    const { catalog, catalogParameters, requirements, definition } = this.dialect;
    const [name = "", schema = ""] = this.name.split(".").toReversed();
    const conditions = requirements.map(([condition]) => `CASE WHEN ${condition} THEN 1 ELSE 0 END`).join(", ");
    const [met] = await this.read(catalog(conditions), catalogParameters(schema, name));
    const why = met === undefined ? "there is no such table" : requirements.find((_, at) => Number(met[at]) !== 1)?.[1];
    if (why === undefined) return null;
    const right = definition(this.quoted).replaceAll(/\s+/g, " ");
    return `The outbox ${this.name} can't be used: ${why}. This is its definition: ${right}`;
  }

  async survey(): Promise<OutboxSurvey> {
    const from = `FROM ${this.quoted}`;
    const [[highest, parked] = []] = await this.read(
      `SELECT (SELECT max(id) ${from} WHERE id > 0), (SELECT count(*) ${from} WHERE id <= 0)`,
    );
    return { highestId: integerOf(highest), parkedRows: Number(parked) };
  }

  /** The waiting rows with the lowest ids. It always begins at the lowest, so it misses no row that commits late. */
  async lowestRows(mostRows: number): Promise<OutboxRow[]> {
    const { quoted, rowBytes, dialect } = this;
    const sizes = await this.read(`SELECT id, ${rowBytes} FROM ${quoted} WHERE id > 0 ORDER BY id LIMIT ?`, [
      BigInt(mostRows),
    ]);
    let bytes = 0;
    const last = sizes.find(([, size]) => (bytes += Number(size)) >= BATCH_BYTES) ?? sizes.at(-1);
    if (last === undefined) return [];
    const texts = TEXT_COLUMNS.map(
      (column) => `CASE WHEN size <= ${LARGEST_ROW_BYTES} THEN ${dialect.text(column)} END`,
    );
    const batch = `SELECT id, topic, message_key, body, ${rowBytes} AS size FROM ${quoted} WHERE id > 0 AND id <= ? ORDER BY id LIMIT ?`;
    const rows = await this.read(`SELECT id, size, ${texts.join(", ")} FROM (${batch}) batch ORDER BY id`, [
      integerOf(last[0]),
      BigInt(mostRows),
    ]);
    return rows.map(rowOf);
  }

  /** The statements vote no if a row is gone, so each row is moved once. */
  deleting(rows: readonly OutboxRow[]): SqlOperation[] {
    return this.forEach(rows, `DELETE FROM ${this.quoted}`);
  }

  parking(rows: readonly OutboxRow[]): SqlOperation[] {
    return this.forEach(rows, `UPDATE ${this.quoted} SET id = -id`);
  }

  /** For people: how a parked row is sent after all. */
  get releasing(): string {
    return `UPDATE ${this.quoted} SET id = -id WHERE id < 0`;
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
  return typeof value === "bigint" ? value : 0n;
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
