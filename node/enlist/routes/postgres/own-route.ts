/** Imitates transactions with savepoints, on a connection that has joined. */

import { isStronger, lostUpdateIn, WITHOUT_WAITING } from "../../../../runtime/databases/sql/index.ts";
import { propertyOf } from "../../properties.ts";
import { idleWireOf } from "../../packages/pg.ts";
import { conflict } from "../../core/conflict.ts";
import { markOutage } from "../../core/outage.ts";
import type { Loan, DriverStatement, PartRoute } from "../../core/ports.ts";
import type { RouteScope } from "../../core/scope-ports.ts";
import type { EndOfTransaction } from "./catalog.ts";
import { pgDriver, textRows, type PgConnection } from "./driver.ts";
import { TRACE, unlessNotifying } from "./notifications.ts";
import { sendAhead } from "./pipeline.ts";
import { holdThroughRollback, KEEP_LOCKS } from "./session-locks.ts";
import { SessionState } from "./session-state.ts";
import { mayBeUnpreparable } from "./overlapped-prepares.ts";
import { TakenSettings } from "./taken-settings.ts";
import { UsedTables } from "./used-tables.ts";

export interface OwnRouteOptions extends Pick<PartRoute, "isolation" | "hasCommitted"> {
  readonly scope: RouteScope;
  readonly connection: PgConnection;
  readonly schema: EndOfTransaction;
  readonly hasGuard: boolean;
  /**
   * @param owed statements that have to run before the part is prepared
   * @param isDiscarded its session ends too
   * @param mayFail whether one of its statements may have done what PostgreSQL can't prepare
   */
  readonly end: (owed: readonly string[], isDiscarded: boolean, mayFail: boolean) => Promise<void>;
}

const LOCAL = "nemcon_local";
const BESIDE = "nemcon_beside";
const GUARD = "nemcon_guard";
/** A part's first savepoint is set in the round trip that joins. */
export const BEGIN_LOCAL = `SAVEPOINT ${LOCAL}`;
/** A lock_timeout below this asks for a quick failure. A longer wait is a conflict, as when the participant ends it. */
const LONG_WAIT_MS = 1_000;
const READ_ONLY = "SET LOCAL transaction_read_only = on";
const SETTINGS = "SELECT coalesce(current_setting(name, true), '') FROM unnest($1::text[]) name";

export class OwnRoute implements PartRoute {
  readonly isolation: PartRoute["isolation"];
  readonly poolIsolation: PartRoute["isolation"];
  readonly connection: PgConnection;
  readonly hasCommitted: PartRoute["hasCommitted"];
  private readonly hasTicket: boolean;
  private readonly options: OwnRouteOptions;
  private readonly session: SessionState;
  private readonly taken: TakenSettings;
  private readonly tables: UsedTables;
  /** Statements of nemcon's own that are sent together, before the next statement of the service. */
  private readonly owed: string[] = [];
  /** Statements that have to follow the end of the local transaction, however it ends. */
  private readonly afterLocal: string[] = [];
  private readonly keptLocks = new Set<string>();
  /** Whether an error has aborted the local transaction. */
  private isBroken = false;
  private isReadOnly = false;
  private hasBegun = false;
  private hasUnlocked = false;
  private mayFailPrepare = false;

  constructor(options: OwnRouteOptions) {
    this.options = options;
    this.isolation = options.isolation;
    this.poolIsolation = options.isolation;
    this.tables = UsedTables.of(options.scope);
    this.connection = options.connection;
    this.hasCommitted = options.hasCommitted;
    this.hasTicket = options.hasCommitted !== null;
    const read = async (names: readonly string[]): Promise<string[]> => {
      await this.control();
      return (await textRows(this.connection, SETTINGS, [names])).flat();
    };
    this.session = new SessionState(read, options.schema.localSettings);
    this.taken = new TakenSettings(this.session, options.schema.sessionSettings);
  }

  async alone(statement: DriverStatement, loan: Loan): Promise<unknown> {
    await this.begin();
    const result = await this.within(statement, loan).catch(async (thrown: unknown) => {
      if (/^(25001|2D000)$/.test(String(propertyOf(thrown, "code"))))
        this.options.scope.refuse(`A joined request is one transaction: ${(thrown as Error).message}.`);
      await this.rollback();
      throw thrown;
    });
    await this.commit();
    return result;
  }

  async begin(): Promise<void> {
    this.isReadOnly = false;
    if (this.hasBegun) this.owed.push(BEGIN_LOCAL);
    this.hasBegun = true;
    if (!this.hasTicket) this.owed.push(...TRACE);
  }

  /** PostgreSQL takes this setting back at the end of a savepoint, unlike all others. */
  setReadOnly(): Promise<void> {
    this.isReadOnly = true;
    return this.control(READ_ONLY);
  }

  async within(given: DriverStatement, loan: Loan): Promise<unknown> {
    const { notifications } = this.options.schema;
    const statement = notifications?.recorded(given) ?? given;
    const guarded = this.isBroken ? null : await this.note(statement, loan);
    if (!this.isBroken && notifications?.mayNotify(statement.facts))
      this.owed.push(await this.orFail(notifications.survey(this.connection)));
    const unlocks = !this.isBroken && statement.facts.calls.some((name) => name.includes("advisory_unlock"));
    this.hasUnlocked ||= unlocks;
    if (unlocks) this.owed.push(KEEP_LOCKS);
    try {
      const result = await (guarded === null ? this.sendInTurn(statement) : this.sendGuarded(statement, guarded));
      if (unlocks) this.afterLocal.push(...(await this.orFail(holdThroughRollback(this.connection, this.keptLocks))));
      if (statement.meaning.kind === "savepoint") this.isBroken = false;
      return result;
    } catch (thrown) {
      // The driver's own errors, as for a value that it can't convert, leave the transaction as it is.
      this.isBroken ||= propertyOf(thrown, "severity") !== undefined;
      if (this.hasTicket || !pgDriver.isRefusedWrite(thrown)) throw thrown;
      throw this.options.scope.refuse(
        "A joined request writes through a second pool, which has no ticket. Give that pool's enlist the options client and participant.",
      );
    }
  }

  /** The read runs without the local settings of the open transaction, and the server confirms that it only reads. */
  async beside(statement: DriverStatement, loan: Loan): Promise<{ readonly result: unknown } | null> {
    const { calls, settings } = statement.facts;
    const outlasts = calls.some((name) => name.includes("advisory") || name === "pg_notify");
    const mayNotify = this.options.schema.notifications?.mayNotify(statement.facts) === true;
    if (this.isBroken || outlasts || mayNotify || settings.length > 0) return null;
    await this.note(statement, loan);
    this.owed.push(`SAVEPOINT ${BESIDE}`, ...this.session.undoing, READ_ONLY, ...TRACE);
    try {
      return await unlessNotifying(this.connection, () => this.send(statement));
    } catch (thrown) {
      if (pgDriver.isRefusedWrite(thrown)) return null;
      throw thrown;
    } finally {
      await this.control(`ROLLBACK TO ${BESIDE}`, `RELEASE ${BESIDE}`);
    }
  }

  async commit(): Promise<boolean> {
    if (this.isBroken) return this.rollback().then(() => false);
    // The ticket's own deferred trigger writes.
    const deferAgain = this.isReadOnly ? null : this.options.schema.deferAgain;
    // Deferred triggers run under the local settings, and the service gets their error.
    if (deferAgain !== null) {
      await this.control();
      await this.connection.query("SET CONSTRAINTS ALL IMMEDIATE").catch(async (thrown: unknown) => {
        this.failIfLost(thrown);
        await this.rollback();
        throw thrown;
      });
    }
    this.owed.push(`RELEASE ${LOCAL}`, ...this.afterLocal.splice(0), ...this.session.undoing, ...(deferAgain ?? []));
    this.session.endTransaction();
    return true;
  }

  rollback(): Promise<void> {
    this.isBroken = false;
    this.session.endTransaction();
    return this.control(`ROLLBACK TO ${LOCAL}`, `RELEASE ${LOCAL}`, ...this.afterLocal.splice(0));
  }

  async end(): Promise<void> {
    // The service can no longer release them.
    if (this.options.scope.failure !== null && (this.session.hasLocks || this.hasUnlocked))
      await this.connection.query("ROLLBACK; SELECT pg_advisory_unlock_all(); BEGIN").catch(() => undefined);
    const isDiscarded = this.session.isDiscarded || !this.taken.canRestore(this.connection);
    if (isDiscarded && this.session.hasLocks) this.owed.push(KEEP_LOCKS, "SELECT pg_advisory_unlock_all()");
    return this.options.end([...this.owed, ...this.taken.restoring], isDiscarded, this.mayFailPrepare);
  }

  /** @returns the table for which the statement needs the guard; null: none */
  private async note(statement: DriverStatement, loan: Loan): Promise<string | null> {
    const { scope, schema, hasGuard } = this.options;
    const { facts } = statement;
    this.mayFailPrepare ||= mayBeUnpreparable(facts);
    await this.orFail(this.taken.note(statement));
    await this.orFail(this.session.note(statement, loan));
    if (!this.hasTicket) {
      const missed = await this.orFail(this.tables.missedBy(this.connection, schema.database, facts));
      if (missed !== undefined)
        throw scope.refuse(
          `The request has changed ${missed}, and reads it through a second pool or a replica, which can't see those changes. Read it through the pool that has written.`,
        );
    } else this.tables.noteUse(schema.database, facts);
    const overwritten = this.tables.unlockedReads.note(facts);
    // At stronger levels PostgreSQL itself refuses to lose an update.
    return hasGuard && !isStronger(this.isolation, "read committed") ? overwritten : null;
  }

  /** Sends what is owed and the statement, in one round trip where the driver allows that. */
  private async runAfterOwed(statement: DriverStatement): Promise<unknown> {
    const { scope } = this.options;
    const run = (): Promise<unknown> => statement.runOn(this.connection);
    if (this.owed.length === 0) return run();
    const wire = idleWireOf(this.connection);
    if (wire === null) return this.control().then(run);
    const result = sendAhead(wire, this.owed.splice(0).join("; "), (error) => void scope.fail(error), run);
    return result.catch((thrown: unknown) => Promise.reject(scope.failure ?? (thrown as Error)));
  }

  private send(statement: DriverStatement): Promise<unknown> {
    const sinceMs = performance.now();
    return this.runAfterOwed(statement).catch((thrown: unknown) => {
      if (isLockTimeout(thrown, statement) && performance.now() - sinceMs >= LONG_WAIT_MS)
        throw this.options.scope.fail(conflict("A statement has waited for a lock until the pool's lock_timeout."));
      this.failIfLost(thrown, statement);
      throw thrown;
    });
  }

  /** A part without a ticket commits when the request ends, so its notification would leave before the decision. */
  private async sendInTurn(statement: DriverStatement): Promise<unknown> {
    if (this.hasTicket) return this.send(statement);
    const silent = await unlessNotifying(this.connection, () => this.send(statement));
    if (silent !== null) return silent.result;
    throw this.options.scope.refuse(
      "A joined request notifies through a second pool, which has no ticket. Give that pool's enlist the options client and participant.",
    );
  }

  /** A statement that would wait runs again and does wait, so that the caller's retry comes after the holder's decision. */
  private async sendGuarded(statement: DriverStatement, table: string): Promise<unknown> {
    const undo = [`ROLLBACK TO ${GUARD}`, `RELEASE ${GUARD}`];
    this.owed.push(`SAVEPOINT ${GUARD}`, WITHOUT_WAITING.before);
    try {
      const result = await this.runAfterOwed(statement);
      this.owed.push(WITHOUT_WAITING.after, `RELEASE ${GUARD}`);
      return result;
    } catch (thrown) {
      if (!WITHOUT_WAITING.sqlStates.includes(String(propertyOf(thrown, "code")))) {
        // After the server's error the service has to roll back, which ends the guard's savepoint too.
        if (propertyOf(thrown, "severity") === undefined) this.owed.push(...undo);
        this.failIfLost(thrown, statement);
        throw thrown;
      }
    }
    this.owed.push(...undo);
    const result = await this.send(statement);
    // The count of a WITH is not that of the UPDATE in it.
    if (propertyOf(result, "rowCount") === 0 && statement.facts.verb !== "WITH") return result;
    throw this.options.scope.fail(conflict(lostUpdateIn(table)));
  }

  /**
   * After a conflict a retry within the request would keep its snapshot and its locks. A cancelled or ended wait for a
   * lock may be the participant's doing, which the service does not expect.
   */
  private failIfLost(error: unknown, statement?: DriverStatement): void {
    if (propertyOf(error, "message") === "Query read timeout")
      this.options.scope.refuse("A statement has exceeded the pool's query_timeout, so its result is unknown.");
    const code = String(propertyOf(error, "code"));
    if (/^(40|57)/.test(code) || isLockTimeout(error, statement)) this.options.scope.fail(markOutage(error));
  }

  /** Sends what is owed, and then these statements. */
  private async control(...statements: string[]): Promise<void> {
    const all = [...this.owed.splice(0), ...statements];
    if (all.length > 0) await this.orFail(this.connection.query(all.join("; ")));
  }

  private orFail<T>(work: Promise<T>): Promise<T> {
    return work.catch((thrown: unknown) => Promise.reject(this.options.scope.fail(thrown)));
  }
}

function isLockTimeout(error: unknown, statement: DriverStatement | undefined): boolean {
  return propertyOf(error, "code") === "55P03" && statement?.facts.names.has("nowait") !== true;
}
