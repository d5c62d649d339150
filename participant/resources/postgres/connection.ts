/** A connection to PostgreSQL. All statements of a call leave together, with one Sync: one round trip from BEGIN to PREPARE. */

import type { Client, Connection, DatabaseError, FieldDef, Submittable } from "pg";
import type { AbortReason } from "../../../protocols/index.ts";
import type { OperationResult, SqlValue } from "../../../runtime/values/index.ts";
import { CONNECT_MS, driverTooOld, loadDriver, refusedByServer } from "../external/driver.ts";
import {
  mostWireBytes,
  type DriverConnection,
  type ResultLimits,
  type ServerStatement,
} from "../external/sql-server.ts";
import { countRow, Refusal, resultsTooLarge } from "../sqlite/index.ts";

export async function connect(url: string, warn: (message: string) => void): Promise<DriverConnection> {
  // Before 8.15 the driver has only a default export.
  const { Client } = (await loadDriver("pg", () => import("pg"))).default;
  const client = new Client({ connectionString: url, connectionTimeoutMillis: CONNECT_MS, keepAlive: true });
  // Before 8.2 the driver has a parser of its own, with which a pipeline gets no results.
  if ("parseMessage" in client.connection) throw driverTooOld("pg", "8.2");
  const connection = new PostgresConnection(client, warn);
  const late = setTimeout(() => connection.close(), 2 * CONNECT_MS);
  try {
    await client.connect();
    connection.id = (await client.query<{ id: number }>("SELECT pg_backend_pid() AS id")).rows[0]?.id ?? 0;
    return connection;
  } catch (error) {
    connection.close();
    const { code = "", message } = error as DatabaseError;
    throw /^(28|3D|42501)/.test(code) || message.startsWith("SASL") ? refusedByServer(message) : error;
  } finally {
    clearTimeout(late);
  }
}

class PostgresConnection implements DriverConnection {
  id = 0;
  isOpen = true;
  private readonly client: Client;
  private readonly warn: (message: string) => void;
  /** By text: the name under which the session keeps its plan. */
  private readonly plans = new Map<string, string>();
  private current: Pipeline | null = null;

  constructor(client: Client, warn: (message: string) => void) {
    this.client = client;
    this.warn = warn;
    client.on("error", () => this.close());
    client.once("connect", () =>
      client.connection.stream.on("data", ({ length }: Buffer) => this.current?.countBytes(length)),
    );
    client.on("notice", (notice) => this.current?.handleNotice(notice));
  }

  async run(statements: readonly ServerStatement[], most: ResultLimits): Promise<OperationResult[]> {
    this.current = this.client.query(new Pipeline(statements, most, this.plans, () => this.close()));
    try {
      return await this.current.done.promise;
    } catch (error) {
      // The server has skipped what came after the error, so it is not known which plans it has.
      this.plans.clear();
      if (error instanceof Refusal && error.code === "53200")
        this.warn(`PostgreSQL refuses branches: ${error.message}`);
      throw error;
    }
  }

  close(): void {
    this.isOpen = false;
    this.client.connection.stream.destroy();
  }
}

/** The driver calls the methods `handle…` with the server's messages. */
class Pipeline implements Submittable {
  readonly done = Promise.withResolvers<OperationResult[]>();
  private readonly statements: readonly ServerStatement[];
  private readonly most: ResultLimits;
  private readonly plans: Map<string, string>;
  private readonly close: () => void;
  private readonly results: OperationResult[] = [];
  private readonly budget = { bytes: 0 };
  private wireBytes = 0;
  private fields: readonly FieldDef[] = [];
  private rows: SqlValue[][] = [];

  constructor(
    statements: readonly ServerStatement[],
    most: ResultLimits,
    plans: Map<string, string>,
    close: () => void,
  ) {
    this.statements = statements;
    this.most = most;
    this.plans = plans;
    this.close = close;
  }

  submit(connection: Connection): void {
    const { plans } = this;
    // A text that comes several times in a row is parsed once: the transaction has locked its tables by then.
    let unnamed = "";
    const shared = new Map<string, string>();
    connection.stream.cork();
    for (const { text, values, isReused, isFirstOfMember = false } of this.statements) {
      const named = isReused ? plans : isFirstOfMember ? shared : null;
      const name = named === null ? "" : (named.get(text) ?? `nemcon_${isReused ? "" : "member_"}${named.size}`);
      if (named === null ? text !== unnamed : !named.has(text)) {
        if (named !== null) connection.close({ type: "S", name }, true);
        connection.parse({ name, text, types: [] }, true);
        named?.set(text, name);
      }
      unnamed = named === null ? text : "";
      connection.bind({ statement: name, values: values.map(textOf) }, true);
      if (!isReused) connection.describe({ type: "P" }, true);
      connection.execute(null, true);
    }
    connection.sync();
    connection.stream.uncork();
  }

  countBytes(bytes: number): void {
    this.wireBytes += bytes;
    if (this.wireBytes <= mostWireBytes(this.most)) return;
    this.done.reject(resultsTooLarge(this.most.bytes));
    this.close();
  }

  handleRowDescription({ fields }: { readonly fields: readonly FieldDef[] }): void {
    this.fields = fields;
  }

  handleDataRow({ fields }: { readonly fields: readonly (string | null)[] }): void {
    const row = fields.map((text, at) => valueOf(text, this.fields[at]?.dataTypeID ?? 0));
    // A result has no rows without columns, as of SELECT FROM account.
    if (row.length > 0) this.rows.push(row);
    try {
      countRow(row, this.rows.length, this.budget, this.most);
    } catch (error) {
      this.done.reject(error);
      this.close();
    }
  }

  handleCommandComplete({ text: tag }: { readonly text: string }): void {
    // In a transaction that has failed, PREPARE and COMMIT roll back without an error (protocols §A.13).
    if (tag === "ROLLBACK" && this.statements[this.results.length]?.text.startsWith("ROLLBACK") !== true)
      this.done.reject(new Error("it has rolled the transaction back"));
    const rowsAffected = Number(/\d+$/.exec(tag)?.[0] ?? this.rows.length);
    this.results.push({ rowsAffected, columns: this.fields.map(({ name }) => name), rows: this.rows });
    [this.fields, this.rows] = [[], []];
  }

  /** A PREPARE whose wait for a synchronous standby was cancelled succeeds with a warning, and a failover would lose it. */
  handleNotice({
    routine,
    message,
  }: {
    readonly routine?: string | undefined;
    readonly message?: string | undefined;
  }): void {
    if (routine === "SyncRepWaitForLSN") this.done.reject(new Error(message));
  }

  handleEmptyQuery(): void {
    this.handleCommandComplete({ text: "" });
  }

  handleError(error: Partial<DatabaseError> & Error): void {
    const { severity, code = "", message, detail, hint } = error;
    // Classes 57P and 08 end the session, except for a wrong number of parameters.
    const isLost = severity === undefined || severity === "FATAL" || severity === "PANIC" || /^(57P|080)/.test(code);
    this.done.reject(
      isLost
        ? error
        : new Refusal(reasonOf(code), [`${message} (${code}).`, detail, hint].filter(Boolean).join(" "), code),
    );
  }

  handleReadyForQuery(): void {
    this.done.resolve(this.results);
  }
}

function reasonOf(code: string): AbortReason {
  if (code.startsWith("40") || code === "55P03") return "CONFLICT";
  if (code.startsWith("23")) return "CONSTRAINT";
  if (code === "57014") return "TIMEOUT";
  if (code === "53100") return "DISK_FULL";
  if (code.startsWith("54")) return "LIMIT_EXCEEDED";
  return /^(53|58|XX)/.test(code) ? "RESOURCE_FAILED" : "STATEMENT_FAILED";
}

/** Parameters are sent as text, and the server gives each the type that its place needs. */
function textOf(value: SqlValue): string | null {
  if (value instanceof Uint8Array) return `\\x${Buffer.from(value).toString("hex")}`;
  return value === null ? null : String(value);
}

const types = { boolean: 16, bytea: 17, int8: 20, int2: 21, int4: 23, float4: 700, float8: 701 } as const;

/** Types without an exact counterpart, such as numeric and timestamp, stay text. */
function valueOf(text: string | null, type: number): SqlValue {
  if (text === null) return null;
  switch (type) {
    case types.boolean:
      return text === "t" ? 1n : 0n;
    case types.bytea:
      return Buffer.from(text.slice(2), "hex");
    case types.int2:
    case types.int4:
    case types.int8:
      return BigInt(text);
    case types.float4:
    case types.float8:
      return text === "NaN" ? text : Number(text);
    default:
      return text;
  }
}
