/** Imitates transactions with savepoints, on a connection that has joined. */

import { propertyOf } from "../../endings.ts";
import type { Loan, DriverStatement, PartRoute } from "../ports.ts";
import type { TransactionScope } from "../scope-ports.ts";
import type { EndOfTransaction } from "./catalog.ts";
import { pgDriver, textRows, type PgConnection } from "./driver.ts";
import { SessionState } from "./session-state.ts";
import { settingChangesIn } from "./settings.ts";

export interface OwnRouteOptions extends Pick<PartRoute, "isolation" | "hasCommitted"> {
  readonly scope: TransactionScope;
  readonly connection: PgConnection;
  readonly schema: EndOfTransaction;
  /** @param owed statements that have to run before the part is prepared @param isDiscarded its session ends too */
  readonly end: (owed: readonly string[], isDiscarded: boolean) => Promise<void>;
}

const [LOCAL, BESIDE] = ["nemcon_local", "nemcon_beside"];
/** The first one travels with the join. */
export const BEGIN_LOCAL = `SAVEPOINT ${LOCAL}`;
const READ_ONLY = "SET LOCAL transaction_read_only = on";
const SETTINGS = "SELECT coalesce(current_setting(name, true), '') FROM unnest($1::text[]) name";
/** An advisory lock of the session guards writes that commit only with the decision, so it has to last until then. */
export const KEEP_LOCKS = `SELECT CASE objsubid || mode
    WHEN '1ExclusiveLock' THEN pg_advisory_xact_lock(key) WHEN '1ShareLock' THEN pg_advisory_xact_lock_shared(key)
    WHEN '2ExclusiveLock' THEN pg_advisory_xact_lock(classid::int, objid::int) ELSE pg_advisory_xact_lock_shared(classid::int, objid::int) END
  FROM pg_locks, int8or(classid::bigint << 32, objid::bigint) key WHERE locktype = 'advisory' AND pid = pg_backend_pid()`;

export class OwnRoute implements PartRoute {
  readonly isolation: PartRoute["isolation"];
  readonly connection: PgConnection;
  readonly hasCommitted: PartRoute["hasCommitted"];
  private readonly options: OwnRouteOptions;
  private readonly session: SessionState;
  /** Statements that travel with the next one of nemcon's own, to save a round trip. */
  private readonly owed: string[] = [];
  /** Whether an error has aborted the local transaction. */
  private isBroken = false;
  private isReadOnly = false;
  private hasBegun = false;

  constructor(options: OwnRouteOptions) {
    this.options = options;
    this.isolation = options.isolation;
    this.connection = options.connection;
    this.hasCommitted = options.hasCommitted;
    const read = async (names: readonly string[]): Promise<string[]> =>
      (await textRows(this.connection, SETTINGS, [names])).flat();
    this.session = new SessionState(read, options.schema.localSettings);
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
    if (this.hasBegun) await this.control(BEGIN_LOCAL);
    this.hasBegun = true;
  }

  /** PostgreSQL takes this setting back at the end of a savepoint, unlike all others. */
  setReadOnly(): Promise<void> {
    this.isReadOnly = true;
    return this.control(READ_ONLY);
  }

  async within(statement: DriverStatement, loan: Loan): Promise<unknown> {
    if (!this.isBroken) await this.note(statement, loan);
    if (!this.isBroken && /advisory_unlock/i.test(statement.text)) await this.control(KEEP_LOCKS);
    try {
      const result = await this.send(statement);
      if (statement.meaning.kind === "savepoint") this.isBroken = false;
      return result;
    } catch (thrown) {
      // The driver's own errors, as for a value that it can't convert, leave the transaction as it is.
      this.isBroken ||= propertyOf(thrown, "severity") !== undefined;
      if (this.hasCommitted !== null || !pgDriver.isRefusedWrite(thrown)) throw thrown;
      throw this.options.scope.refuse(
        "A joined request writes through a second pool, which has no ticket. Give that pool's enlist the options client and participant.",
      );
    }
  }

  /** The read runs without the local settings of the open transaction, and the server confirms that it only reads. */
  async beside(statement: DriverStatement, loan: Loan): Promise<{ readonly result: unknown } | null> {
    const { text, values } = statement;
    if (this.isBroken || /advisory|pg_notify/i.test(text) || settingChangesIn(text, values).length > 0) return null;
    await this.note(statement, loan);
    await this.control(`SAVEPOINT ${BESIDE}`, ...this.session.undoing, READ_ONLY);
    try {
      return { result: await this.send(statement) };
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
    if (deferAgain !== null)
      await this.connection.query("SET CONSTRAINTS ALL IMMEDIATE").catch(async (thrown: unknown) => {
        if (propertyOf(thrown, "code") === "NC003")
          this.options.scope.refuse(
            "Deferrable constraints need the functions of nemcon 0.11.0 or later: run nemcon doctor.",
          );
        this.failIfLost(thrown, "");
        await this.rollback();
        throw thrown;
      });
    this.owed.push(`RELEASE ${LOCAL}`, ...this.session.undoing, ...(deferAgain ?? []));
    this.session.endTransaction();
    return true;
  }

  rollback(): Promise<void> {
    this.isBroken = false;
    this.session.endTransaction();
    return this.control(`ROLLBACK TO ${LOCAL}`, `RELEASE ${LOCAL}`);
  }

  async end(): Promise<void> {
    // The service can no longer release them.
    if (this.options.scope.failure !== null && this.session.hasLocks)
      await this.connection.query("ROLLBACK; SELECT pg_advisory_unlock_all(); BEGIN").catch(() => undefined);
    const { isDiscarded, hasLocks } = this.session;
    if (isDiscarded && hasLocks) this.owed.push(KEEP_LOCKS, "SELECT pg_advisory_unlock_all()");
    return this.options.end(this.owed, isDiscarded);
  }

  private note(statement: DriverStatement, loan: Loan): Promise<void> {
    return this.session
      .note(statement, loan)
      .catch((thrown: unknown) => Promise.reject(this.options.scope.fail(thrown)));
  }

  private send(statement: DriverStatement): Promise<unknown> {
    return statement.runOn(this.connection).catch((thrown: unknown) => {
      this.failIfLost(thrown, statement.text);
      throw thrown;
    });
  }

  /**
   * After a conflict a retry within the request would keep its snapshot and its locks. A cancelled or ended wait for a
   * lock may be the participant's doing, which the service does not expect.
   */
  private failIfLost(error: unknown, text: string): void {
    if (propertyOf(error, "message") === "Query read timeout")
      this.options.scope.refuse("A statement has exceeded the pool's query_timeout, so its result is unknown.");
    const code = String(propertyOf(error, "code"));
    if (/^(40|57)/.test(code) || (code === "55P03" && !/\bNOWAIT\b/i.test(text))) this.options.scope.fail(error);
  }

  private async control(...statements: string[]): Promise<void> {
    try {
      await this.connection.query([...this.owed.splice(0), ...statements].join("; "));
    } catch (thrown) {
      throw this.options.scope.fail(thrown);
    }
  }
}
