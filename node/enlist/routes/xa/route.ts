/** Imitates transactions with savepoints, on a connection to MySQL that has joined. */

import { lockingQueryFor, lostUpdateIn, UnlockedReads, type Dialect } from "../../../../runtime/databases/sql/index.ts";
import { propertyOf } from "../../properties.ts";
import type { PooledMariadbConnection } from "../../packages/mariadb.ts";
import { conflict } from "../../core/conflict.ts";
import { markOutage } from "../../core/outage.ts";
import type { DriverStatement, PartRoute } from "../../core/ports.ts";
import type { RouteScope } from "../../core/scope-ports.ts";
import type { XaStatement } from "./driver.ts";
import { PartSnapshot } from "./snapshot.ts";

export interface XaRouteOptions extends Pick<PartRoute, "isolation" | "hasCommitted" | "end"> {
  readonly scope: RouteScope;
  readonly connection: PooledMariadbConnection;
  readonly dialect: Dialect;
  /** The lines of the ticket's column unsafe_tables. */
  readonly listed: ReadonlySet<string>;
  readonly hasGuard: boolean;
}

const LOCAL = "SAVEPOINT nemcon_local";
const FORBIDDEN_IN_XA = 1399;
const WOULD_WAIT = 3572;
const DEADLOCKS: ReadonlySet<unknown> = new Set([1213, 1614]);

export class XaRoute implements PartRoute {
  readonly isolation: PartRoute["isolation"];
  readonly refusesOtherLevels = true;
  readonly connection: PooledMariadbConnection;
  readonly hasCommitted: PartRoute["hasCommitted"];
  readonly end: PartRoute["end"];
  private readonly options: XaRouteOptions;
  private readonly unlockedReads = new UnlockedReads();
  private isReadOnly = false;
  /** Whether the local transaction has set a savepoint, which must not outlast it. */
  private hasSavepoint = false;
  /** null: the part's level needs no care. */
  private readonly snapshot: PartSnapshot | null;
  private readonly locksReads: boolean;
  private readonly written = new Set<string>();

  constructor(options: XaRouteOptions) {
    this.options = options;
    this.isolation = options.isolation;
    this.connection = options.connection;
    this.hasCommitted = options.hasCommitted;
    this.end = options.end;
    const isRepeatable = options.isolation === "repeatable read";
    this.locksReads = isRepeatable ? options.listed.has("level serializable") : options.isolation === "serializable";
    this.snapshot = isRepeatable && !this.locksReads ? new PartSnapshot(options.dialect, options.listed) : null;
  }

  /** An error undoes only its statement, so this needs no savepoint. */
  alone(statement: DriverStatement): Promise<unknown> {
    return this.send(statement as XaStatement, true).finally(() => this.endLocal());
  }

  begin(): Promise<void> {
    return this.control(LOCAL);
  }

  setReadOnly(): Promise<void> {
    this.isReadOnly = true;
    return Promise.resolve();
  }

  within(statement: DriverStatement): Promise<unknown> {
    if (this.isReadOnly && (statement.facts.writes.length > 0 || statement.facts.verb === "CALL"))
      return Promise.reject(this.options.scope.refuse("A READ ONLY transaction writes."));
    this.hasSavepoint ||= statement.facts.savepoint !== null;
    return this.send(statement as XaStatement);
  }

  /** A stored function may write, and a rollback of the open transaction would undo that. */
  async beside(statement: DriverStatement): Promise<{ readonly result: unknown } | null> {
    if (statement.facts.calls.length > 0) return null;
    const result = await this.send(statement as XaStatement);
    this.snapshot?.endLocal();
    return { result };
  }

  /** The next local transaction replaces the savepoint. */
  async commit(): Promise<boolean> {
    const { hasSavepoint } = this;
    this.endLocal();
    if (hasSavepoint) await this.control(`RELEASE ${LOCAL}`);
    return true;
  }

  rollback(): Promise<void> {
    this.endLocal();
    return this.control(`ROLLBACK TO ${LOCAL}`);
  }

  private endLocal(): void {
    this.isReadOnly = false;
    this.hasSavepoint = false;
    this.snapshot?.endLocal();
  }

  private async send(statement: XaStatement, isAlone = false): Promise<unknown> {
    const { scope, listed, hasGuard } = this.options;
    const { facts } = statement;
    const unsafe = facts.writes.find((table) => listed.has(table));
    if (unsafe !== undefined)
      throw scope.refuse(
        `The table ${unsafe} is not InnoDB's, or leads to such a table by a trigger or a view, so no rollback would undo a write. Give that table ENGINE = InnoDB.`,
      );
    const searched = facts.calls.includes("against") ? this.written.intersection(facts.names) : [];
    for (const table of searched)
      throw scope.refuse(
        `A full-text search would miss the request's own writes to ${table}, which MySQL indexes at the commit. Search before the write.`,
      );
    for (const table of facts.writes) this.written.add(table);
    const text = this.snapshot?.admit(statement, isAlone) ?? statement.text;
    if (typeof text !== "string") throw scope.fail(text);
    const overwritten = this.unlockedReads.note(facts);
    try {
      if (overwritten !== null && hasGuard && !this.locksReads) await this.guard(statement, overwritten);
      return await statement.runAs(this.connection, text);
    } catch (thrown) {
      if (propertyOf(thrown, "errno") === FORBIDDEN_IN_XA)
        throw scope.refuse(
          "A procedure would end the part's transaction, as COMMIT and DDL do. Take that statement out of it, or call it in a request without a ticket.",
        );
      this.failIfLost(thrown);
      throw thrown;
    }
  }

  /** The second query waits, so that the caller's retry comes after the holder's decision. */
  private async guard(statement: XaStatement, table: string): Promise<void> {
    const { scope, dialect } = this.options;
    if (statement.facts.verb === "WITH")
      throw scope.refuse(
        "An UPDATE that begins with WITH can't be guarded after a read. Use a subquery, or read with FOR UPDATE.",
      );
    if (statement.facts.verb !== "UPDATE") return;
    const query = lockingQueryFor(statement.text, dialect);
    try {
      await statement.finds(this.connection, `${query} NOWAIT`);
    } catch (thrown) {
      if (propertyOf(thrown, "errno") !== WOULD_WAIT) throw thrown;
      // Without a row, a version column has noticed the holder's write.
      if (await statement.finds(this.connection, query)) throw scope.fail(conflict(lostUpdateIn(table)));
    }
  }

  /** After a deadlock the server has rolled the part back. A cancelled statement may be the participant's doing. */
  private failIfLost(error: unknown): void {
    const { scope } = this.options;
    if (DEADLOCKS.has(propertyOf(error, "errno"))) scope.fail(conflict("The request has lost a deadlock."));
    else if (/^(XA|70100)/.test(String(propertyOf(error, "sqlState")))) scope.fail(error);
    else if (propertyOf(error, "fatal") === true) scope.fail(markOutage(error));
  }

  private async control(sql: string): Promise<void> {
    await this.connection.query(sql).catch((thrown: unknown) => {
      this.failIfLost(thrown);
      throw this.options.scope.fail(thrown);
    });
  }
}
