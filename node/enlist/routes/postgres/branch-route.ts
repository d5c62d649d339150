/** Adds what PostgreSQL ties to a transaction: its failure after an error, local settings and deferred constraints. */

import { settingChanges } from "../../../../runtime/databases/sql/index.ts";
import { propertyOf } from "../../properties.ts";
import type { Loan, DriverStatement } from "../../core/ports.ts";
import type { EndOfTransaction } from "./catalog.ts";
import { textRows } from "./driver.ts";
import { SessionState } from "./session-state.ts";
import { settingsReadBy } from "./setting-names.ts";
import type { SettingsCheck } from "../branch/comparison.ts";
import { UsedTables } from "./used-tables.ts";
import type { BranchPgConnection } from "./branch-connection.ts";
import { BranchRoute, type BranchRouteOptions } from "../branch/route.ts";

const BESIDE = "enlisted_beside";
const SETTINGS = "SELECT coalesce(current_setting(name, true), '') FROM unnest($1::text[]) name";
const IN_FAILED_TRANSACTION = {
  name: "error",
  severity: "ERROR",
  code: "25P02",
  message: "current transaction is aborted, commands ignored until end of transaction block",
};

export class PgBranchRoute extends BranchRoute {
  private readonly pg: BranchPgConnection;
  private readonly schema: EndOfTransaction;
  private readonly checkSettings: SettingsCheck;
  private readonly state: SessionState;
  /** Whether an error has aborted the local transaction. The branch itself goes on after one. */
  private isBroken = false;

  constructor(
    options: BranchRouteOptions & { readonly target: BranchPgConnection },
    schema: EndOfTransaction,
    checkSettings: SettingsCheck,
  ) {
    super(options);
    this.checkSettings = checkSettings;
    this.pg = options.target;
    this.schema = schema;
    const read = async (names: readonly string[]): Promise<string[]> =>
      (await textRows(this.pg, SETTINGS, [names])).flat();
    this.state = new SessionState(read, schema.localSettings);
  }

  /** A statement gets a local transaction only if something has to happen at its end. */
  override async alone(statement: DriverStatement, loan: Loan): Promise<unknown> {
    const { deferAgain, localSettings } = this.schema;
    if (deferAgain === null && localSettings.length === 0 && !changesSettings(statement))
      return this.send(statement, loan);
    await this.begin();
    const result = await this.send(statement, loan).catch(async (thrown: unknown) => {
      await this.rollback();
      throw thrown;
    });
    await this.commit();
    return result;
  }

  override async within(statement: DriverStatement, loan: Loan): Promise<unknown> {
    const isUndo = statement.facts.savepoint?.action === "rollback";
    if (this.isBroken && !isUndo) throw this.pg.errorOf(IN_FAILED_TRANSACTION);
    try {
      const result = await super.within(statement, loan);
      this.isBroken = false;
      return result;
    } catch (thrown) {
      // The driver's own errors, as for a value that it can't convert, leave the transaction as it is.
      this.isBroken ||= propertyOf(thrown, "severity") !== undefined;
      throw thrown;
    }
  }

  override async beside(statement: DriverStatement, loan: Loan): Promise<{ readonly result: unknown } | null> {
    if (changesSettings(statement) || statement.facts.advisory.length > 0) return null;
    if (await this.schema.notifications?.readsNotifyingView(this.pg, statement.facts)) return null;
    const { undoing } = this.state;
    if (undoing.length === 0) return super.beside(statement, loan);
    // A rollback gives the open transaction its local settings again, and would also undo what a function writes.
    if (statement.facts.calls.length > 0) return null;
    await this.session.control(`SAVEPOINT ${BESIDE}`, ...undoing);
    try {
      return await super.beside(statement, loan);
    } finally {
      await this.session.control(`ROLLBACK TO ${BESIDE}`, `RELEASE ${BESIDE}`);
    }
  }

  override async commit(): Promise<boolean> {
    if (this.isBroken) return this.rollback().then(() => false);
    const { deferAgain } = this.schema;
    if (deferAgain !== null)
      await this.pg.query("SET CONSTRAINTS ALL IMMEDIATE").catch(async (thrown: unknown) => {
        await this.rollback();
        throw thrown;
      });
    await this.session.control(...this.state.undoing, ...(deferAgain ?? []));
    this.state.endTransaction();
    return super.commit();
  }

  override rollback(): Promise<void> {
    this.isBroken = false;
    this.state.endTransaction();
    return super.rollback();
  }

  protected override async send(statement: DriverStatement, loan: Loan): Promise<unknown> {
    const { scope } = this.session;
    const refusal = refusalOf(statement);
    if (refusal !== null) throw scope.refuse(refusal);
    await this.checkSettings(settingsReadBy(statement)).catch((thrown: unknown) => Promise.reject(scope.fail(thrown)));
    await this.state.note(statement, loan).catch((thrown: unknown) => Promise.reject(scope.fail(thrown)));
    const { database, notifications } = this.schema;
    UsedTables.of(scope).noteUse(database, statement.facts);
    if (notifications?.mayNotify(statement.facts)) await this.session.control(await notifications.survey(this.pg));
    return super.send(notifications?.recorded(statement) ?? statement, loan).catch((thrown: unknown) => {
      // These come from the branch's transaction or the participant's time limit, so the service does not expect them.
      if (/^(25001|2D000|57014)$/.test(String(propertyOf(thrown, "code")))) scope.fail(thrown);
      throw thrown;
    });
  }
}

function changesSettings({ facts }: DriverStatement): boolean {
  return facts.settings.length > 0;
}

function refusalOf({ facts, values }: DriverStatement): string | null {
  if (facts.verbs.length > 1)
    return "Several statements in one text are refused on the branch route. Send each one alone.";
  if (settingChanges(facts.settings, values).some(({ isLocal }) => isLocal === false))
    return "SET for the session is refused on the branch route, where the session is shared. Use SET LOCAL in a transaction.";
  if (facts.advisory.some(({ action, isOfSession }) => action === "lock" && isOfSession))
    return "pg_advisory_lock is refused on the branch route, where the session is shared. Use pg_advisory_xact_lock in a transaction.";
  return null;
}
