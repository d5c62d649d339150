/**
 * PostgreSQL can't prepare a transaction that has notified. So statements that may notify are led to the participant's
 * recording `pg_notify`. Any notification that escapes this makes the PREPARE fail, and so none is lost.
 */

import { notifyArgumentsIn, type StatementFacts } from "../../../runtime/sql/index.ts";
import type { DriverStatement } from "../ports.ts";
import { textRows, type PgConnection } from "./driver.ts";

/** At the end of the search_path, this changes neither current_schema() nor where CREATE puts an object. */
export const RECORDING_PATH = ", nemcon_notify, pg_catalog";

const SURVEY = "SELECT kind, value FROM nemcon_notify.notification_survey()";

export class NotificationRecording {
  /** The functions and tables whose use may lead to a notification. */
  private notifiers: readonly string[] = ["pg_notify"];
  private pathChange: string | null = null;

  /** Reads the schema, once. @returns the statement that has to run before each one that may notify */
  async survey(connection: PgConnection): Promise<string> {
    if (this.pathChange !== null) return this.pathChange;
    const rows = await textRows(connection, SURVEY);
    const of = (wanted: string): string[] => rows.flatMap(([kind, value = ""]) => (kind === wanted ? [value] : []));
    this.notifiers = of("notifier");
    this.pathChange = `SELECT set_config('search_path', current_setting('search_path') || '${RECORDING_PATH}', true)
      WHERE current_schema() IS NOT NULL AND NOT current_schemas(false) && ${of("obstacles").join()}`;
    return this.pathChange;
  }

  mayNotify({ isQuery, calls, names }: StatementFacts): boolean {
    return this.notifiers.some((name) => (isQuery ? calls.includes(name) : names.has(name)));
  }

  /** Turns a NOTIFY into a call of the recording function, and returns any other statement as it is. */
  recorded(statement: DriverStatement): DriverStatement {
    const given = statement.facts.verb === "NOTIFY" ? notifyArgumentsIn(statement.text) : null;
    if (given === null) return statement;
    const runOn = async (connection: object): Promise<unknown> => {
      const result = await (connection as PgConnection).query(
        `SELECT nemcon_notify.pg_notify(${given})`,
        statement.values,
      );
      return Object.assign(result, { command: "NOTIFY", rowCount: null, rows: [], fields: [] });
    };
    return { ...statement, runOn };
  }
}
