/** A connection to PostgreSQL. All statements of a call leave together, with one Sync: one round trip from BEGIN to PREPARE. */

import { hash } from "node:crypto";
import type { Client, Connection, DatabaseError, FieldDef, Submittable } from "pg";
import { levelRequestIn } from "../../../runtime/databases/sql/index.ts";
import { nativeResult, type OperationResult, type SqlValue } from "../../../runtime/base/values/index.ts";
import {
  isCallers,
  mostWireBytes,
  ServerRefusal,
  statement,
  type DriverConnection,
  type ServerStatement,
} from "../sql-common/server.ts";
import { countRow, resultsTooLarge, type ResultLimits } from "../../sql/results.ts";
import { Refusal } from "../../sql/refusal.ts";
import type { PostgresSession } from "../../../runtime/databases/drivers/index.ts";
import { parameterOf, valueOf } from "./values.ts";
import { reasonOf } from "./failures.ts";
import { executionOf, isWire, WireStatement } from "./wire.ts";

/** The names of types by their numbers. One that is not PostgreSQL's own has its schema in front. */
export type TypeNames = Map<string, string>;

const TYPE_NAMES = `
  SELECT type.oid::text, CASE nspname WHEN 'pg_catalog' THEN '' ELSE nspname || '.' END || typname
  FROM pg_catalog.pg_type type JOIN pg_catalog.pg_namespace space ON space.oid = typnamespace WHERE type.oid = ANY ($1)`;

const READ_ONLY = "25006";
const UNRECORDED_NOTIFICATION = "See docs/use/brokers.md#what-cant-be-recorded.";

export class PostgresConnection implements DriverConnection {
  readonly id: number;
  isOpen = true;
  private readonly client: Client;
  private readonly typeNames: TypeNames;
  private readonly warn: (message: string) => void;
  /** By text: the name under which the session keeps its plan. */
  private readonly plans = new Map<string, string>();
  private current: Pipeline | null = null;

  constructor({ client, id }: PostgresSession, typeNames: TypeNames, warn: (message: string) => void) {
    this.id = id;
    this.client = client;
    this.typeNames = typeNames;
    this.warn = warn;
    client.on("error", () => this.close());
    client.connection.stream.on("data", ({ length }: Buffer) => this.current?.countBytes(length));
    client.connection.stream.prependListener("data", (chunk: Buffer) => this.current?.wire?.receive(chunk));
    client.on("notice", (notice) => this.current?.handleNotice(notice));
  }

  async run(statements: readonly ServerStatement[], most: ResultLimits): Promise<OperationResult[]> {
    const results = await this.send(statements, most);
    const { typeNames } = this;
    const unknown = results.flatMap(({ types = [] }) => types.filter((type) => !typeNames.has(type)));
    if (unknown.length > 0) await this.learnTypes([...new Set(unknown)]);
    return results.map((result) =>
      result.types === undefined
        ? result
        : { ...result, types: result.types.map((type) => typeNames.get(type) ?? type) },
    );
  }

  private async learnTypes(types: readonly string[]): Promise<void> {
    const most = { rows: types.length, bytes: Number.POSITIVE_INFINITY };
    const [names] = await this.send([statement(TYPE_NAMES, { type: "array", items: types })], most).catch(
      // No Refusal: the statements before it have not failed, and may have prepared the branch.
      (error: Error) => Promise.reject(new Error(error.message)),
    );
    for (const [type, name] of names?.rows ?? []) this.typeNames.set(String(type), String(name));
  }

  private async send(statements: readonly ServerStatement[], most: ResultLimits): Promise<OperationResult[]> {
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

  sayGoodbye(): void {
    this.client.connection.end();
  }

  close(): void {
    this.isOpen = false;
    this.client.connection.stream.destroy();
  }
}

/** The driver calls the methods `handle…` with the server's messages. */
class Pipeline implements Submittable {
  readonly done = Promise.withResolvers<OperationResult[]>();
  readonly wire: WireStatement | null;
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
    const wire = statements.find(isWire);
    this.wire = wire === undefined ? null : new WireStatement(wire, statements.indexOf(wire));
  }

  submit(connection: Connection): void {
    const { plans } = this;
    // A text that comes several times in a row is parsed once: the transaction has locked its tables by then.
    let unnamed = "";
    const shared = new Map<string, string>();
    connection.stream.cork();
    for (const each of this.statements) {
      if (this.wire !== null && isWire(each)) {
        this.wire.submit(connection);
        unnamed = "";
        continue;
      }
      const { text, values, isReused, isFirstOfMember = false } = each;
      const named = isReused ? plans : isFirstOfMember ? shared : null;
      // A name that outlasts the pipeline follows from the text: in no session can it stand for another statement.
      const name =
        named === null
          ? ""
          : (named.get(text) ?? `nemcon_${isReused ? hash("sha256", text).slice(0, 24) : `member_${named.size}`}`);
      if (named === null ? text !== unnamed : !named.has(text)) {
        if (named !== null) connection.close({ type: "S", name }, true);
        connection.parse({ name, text, types: [] }, true);
        named?.set(text, name);
      }
      unnamed = named === null ? text : "";
      if (isReused && values.length === 0 && !isCallers(each)) {
        connection.stream.write(executionOf(name));
        continue;
      }
      connection.bind({ statement: name, values: values.map(parameterOf) }, true);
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
    const isNative = this.statements[this.results.length]?.native !== undefined;
    const row = isNative ? [...fields] : fields.map((text, at) => valueOf(text, this.fields[at]?.dataTypeID ?? 0));
    // A result has no rows without columns, as of SELECT FROM account.
    if (row.length > 0 || isNative) this.rows.push(row);
    try {
      countRow(row, this.rows.length, this.budget, this.most);
    } catch (error) {
      this.done.reject(error);
      this.close();
    }
  }

  handleCommandComplete({ text: tag }: { readonly text: string }): void {
    const { fields, rows, wire } = this;
    if (wire?.at === this.results.length && !wire.complete(tag)) return;
    const sent = this.statements[this.results.length];
    // In a transaction that has failed, PREPARE and COMMIT roll back without an error (protocols §A.13).
    if (sent === undefined || tag !== (sent.tag ?? tag))
      this.done.reject(new Error(`it has answered ${tag} in place of ${sent?.tag ?? "nothing"}`));
    const result = {
      rowsAffected: Number(/\d+$/.exec(tag)?.[0] ?? rows.length),
      columns: fields.map(({ name }) => name),
      rows,
    };
    const hasTypes = fields.length > 0 && sent !== undefined && isCallers(sent);
    if (sent?.native === "query")
      this.results.push(
        nativeResult({
          head: { database: "postgres", fields, tag, ...(levelRequestIn(sent.text) && { takesBegin: true }) },
          rows,
        }),
      );
    else
      this.results.push(hasTypes ? { ...result, types: fields.map(({ dataTypeID }) => String(dataTypeID)) } : result);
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
    const { severity, code = "", message, detail, hint, constraint } = error;
    // The severity may be translated. Classes 57P and 08 end the session, except for a wrong number of parameters, and
    // so do the limits on idle and long transactions.
    const isLost =
      severity === undefined || severity === "FATAL" || severity === "PANIC" || /^(57P|080|25P0[34])/.test(code);
    if (isLost) return this.done.reject(error);
    const remedy = code === "0A000" && message.includes("NOTIFY") && UNRECORDED_NOTIFICATION;
    const text = [`${message} (${code}).`, detail, hint, remedy].filter(Boolean).join(" ");
    const failure = { sqlState: code, ...(constraint !== undefined && { constraint }) };
    const wire = this.wire?.at === this.results.length ? this.wire : null;
    const reason = code === READ_ONLY && wire?.layout.readOnly === true ? "STATEMENT_FAILED" : reasonOf(code);
    const refusal = new ServerRefusal(reason, text, failure, this.statements[this.results.length]);
    if (wire !== null) refusal.nativeResult = wire.result("error");
    else if (refusal.statement?.native !== undefined) {
      const head = { database: "postgres", fields: [], tag: "", error: Object.assign({ message }, error) } as const;
      refusal.nativeResult = nativeResult({ head, rows: [] }, "error");
    }
    this.done.reject(refusal);
  }

  handleReadyForQuery(): void {
    const [{ length: answered }, { length: sent }] = [this.results, this.statements];
    if (this.wire !== null) this.results[this.wire.at] = this.wire.result("reply");
    if (answered === sent) this.done.resolve(this.results);
    else this.done.reject(new Error(`it has answered ${answered} of ${sent} statements`));
  }
}
