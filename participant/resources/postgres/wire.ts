/**
 * The native commands `prepare` and `execute`, for drivers that choose the types and formats of values. Their reply is
 * the server's own messages, since node-postgres would read binary values as text (docs/internals/formats.md).
 */

import type { Connection } from "pg";
import { nativeResult, type OperationResult, type ParameterValue } from "../../../runtime/base/values/index.ts";
import { Refusal } from "../../sql/refusal.ts";
import type { ServerStatement } from "../sql-common/server.ts";
import { parameterOf } from "./values.ts";

/** The statement's last value, as JSON. */
interface Layout {
  /** The oids of the parameters' types; 0 or missing: the server infers it. */
  readonly types: readonly number[];
  /** Of the result's columns, as in the message Bind. */
  readonly formats: readonly number[];
  /** Whether the server is to refuse the statement's writes. */
  readonly readOnly: boolean;
}

const MOST_ENTRIES = 65_535;
/** ParameterDescription, RowDescription, NoData, DataRow, CommandComplete, NoticeResponse and ErrorResponse. */
const OF_REPLY = "tTnDCNE";

/** @throws Refusal */
export function layoutIn(values: readonly ParameterValue[]): Layout {
  const { types, formats, readOnly } = parsed(values.at(-1));
  if (isListOf(types, 2 ** 32) && isListOf(formats, 2) && typeof readOnly === "boolean")
    return { types, formats, readOnly };
  throw new Refusal(
    "STATEMENT_REFUSED",
    "On PostgreSQL, the last value of a native prepare or execute is a JSON text with types, formats and readOnly.",
  );
}

function parsed(text: unknown): Partial<Record<keyof Layout, unknown>> {
  try {
    return { ...(JSON.parse(String(text)) as object) };
  } catch {
    return {};
  }
}

function isListOf(list: unknown, below: number): list is number[] {
  const fits = (each: number): boolean => Number.isInteger(each) && each >= 0 && each < below;
  return Array.isArray(list) && list.length <= MOST_ENTRIES && list.every(fits);
}

export function isWire({ native }: Pick<ServerStatement, "native">): boolean {
  return native === "prepare" || native === "execute";
}

/** One such statement among those of a pipeline. */
export class WireStatement {
  /** Its place in the pipeline. */
  readonly at: number;
  readonly layout: Layout;
  private readonly statement: ServerStatement;
  /** What the server has sent since the pipeline left; null: it has not left. */
  private received: Buffer[] | null = null;
  private awaitsMode: boolean;
  private tag = "";

  constructor(statement: ServerStatement, at: number) {
    this.statement = statement;
    this.at = at;
    this.layout = layoutIn(statement.values);
    this.awaitsMode = this.layout.readOnly;
  }

  submit(connection: Connection): void {
    const { text, values, native } = this.statement;
    const { types, formats, readOnly } = this.layout;
    this.received = [];
    // The mode ends with the savepoint that the participant sets for each call.
    if (readOnly) submitText(connection, "SET TRANSACTION READ ONLY");
    connection.parse({ name: "", text, types: types.map(String) }, true);
    if (native === "prepare") {
      connection.describe({ type: "S" }, true);
      // The pipeline counts completions, and a description has none.
      return submitText(connection, "");
    }
    connection.stream.write(bindMessage(values.slice(0, -1).map(parameterOf), formats));
    connection.describe({ type: "P" }, true);
    connection.execute(null, true);
  }

  /** The driver's parser reuses the chunk's memory. */
  receive(chunk: Buffer): void {
    this.received?.push(Buffer.from(chunk));
  }

  /** @returns false: it is the completion of SET TRANSACTION, and the statement's own follows */
  complete(tag: string): boolean {
    const isOwn = !this.awaitsMode;
    this.awaitsMode = false;
    if (isOwn) this.tag = tag;
    return isOwn;
  }

  result(kind: "reply" | "error"): OperationResult {
    const all = Buffer.concat(this.received ?? []);
    const kept: Buffer[] = [];
    let completionsAhead = this.at + Number(this.layout.readOnly);
    for (let start = 0; start + 5 <= all.length;) {
      const end = start + 1 + all.readUInt32BE(start + 1);
      if (end > all.length) break;
      const type = all.toString("latin1", start, start + 1);
      // The server reports changed settings only at the pipeline's end.
      if (type === "S" || (completionsAhead === 0 && OF_REPLY.includes(type))) kept.push(all.subarray(start, end));
      if (type === "C" || type === "I") completionsAhead -= 1;
      start = end;
    }
    return nativeResult(
      { head: { database: "postgres", fields: [], tag: this.tag }, rows: [[Buffer.concat(kept)]] },
      kind,
    );
  }
}

function submitText(connection: Connection, text: string): void {
  connection.parse({ name: "", text, types: [] }, true);
  connection.bind({}, true);
  connection.execute(null, true);
}

/** The driver's own Bind has one format for all columns. */
function bindMessage(values: readonly (string | Buffer | null)[], formats: readonly number[]): Buffer {
  const contents = values.map((value) => (typeof value === "string" ? Buffer.from(value) : value));
  const body = Buffer.concat([
    Buffer.from("\0\0"),
    shorts([values.length, ...values.map((value) => Number(Buffer.isBuffer(value))), values.length]),
    ...contents.flatMap((bytes) => (bytes === null ? [int32(-1)] : [int32(bytes.length), bytes])),
    shorts([formats.length, ...formats]),
  ]);
  return message("B", body);
}

function message(type: string, body: Buffer): Buffer {
  return Buffer.concat([Buffer.from(type), int32(body.length + 4), body]);
}

function shorts(numbers: readonly number[]): Buffer {
  const bytes = Buffer.alloc(2 * numbers.length);
  for (const [at, number] of numbers.entries()) bytes.writeUInt16BE(number, 2 * at);
  return bytes;
}

function int32(number: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(number);
  return bytes;
}

/** By the name of a statement of nemcon's own, of which there are few. */
const executions = new Map<string, Buffer>();

/** The messages Bind and Execute for a named statement without parameters. Most statements of a convoy are such. */
export function executionOf(name: string): Buffer {
  const known = executions.get(name);
  if (known !== undefined) return known;
  // The portal has no name. There are no formats of parameters, no parameters, no formats of results, and no limit on rows.
  const execution = Buffer.concat([
    message("B", Buffer.concat([Buffer.from(`\0${name}\0`), shorts([0, 0, 0])])),
    message("E", Buffer.concat([Buffer.from("\0"), int32(0)])),
  ]);
  executions.set(name, execution);
  return execution;
}
