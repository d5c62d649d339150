/**
 * PostgreSQL can't prepare a transaction that has notified. So statements that may notify are led to the participant's
 * recording `pg_notify`. Any notification that escapes this makes the PREPARE fail, and so none is lost.
 *
 * A busy pool surveys the catalog once a second. On two cores that takes 10 ms with graphile-worker's schema, and 25 ms
 * with 500 more tables and 500 more functions.
 */

import { notifyArgumentsIn, type StatementFacts } from "../../../../runtime/databases/sql/index.ts";
import { propertyOf } from "../../properties.ts";
import type { DriverStatement } from "../../core/ports.ts";
import { textRows, type PgConnection } from "./driver.ts";

/** At the end of the search_path, this changes neither current_schema() nor where CREATE puts an object. */
export const RECORDING_PATH = ", nemcon_notify, pg_catalog";

const SURVEY = "SELECT kind, value FROM nemcon_notify.notification_survey()";

/** The views that call pg_notify (3036) or one of the given functions, also through other views. */
const VIEWS = `WITH RECURSIVE notifying AS (
  SELECT ev_class AS id FROM pg_rewrite WHERE oid >= 16384 AND ev_type = '1' AND (ev_action::text LIKE '%:funcid 3036 %'
    OR oid IN (SELECT objid FROM pg_depend JOIN pg_proc p ON p.oid = refobjid
      WHERE p.oid >= 16384 AND refclassid = 'pg_proc'::regclass AND lower(proname) = ANY ($1::text[])))
  UNION SELECT ev_class FROM notifying JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = id
    JOIN pg_rewrite r ON r.oid = objid AND ev_type = '1')
SELECT lower(relname) FROM notifying JOIN pg_class ON oid = id WHERE relkind = 'v'`;

/** No query shows a pending notification, but with these settings the server reports each one in a notice. */
export const TRACE = ["SET LOCAL trace_notify = on", "SET LOCAL client_min_messages = debug1"];

/** Runs a statement under the settings of `TRACE`. @returns null: it has notified */
export async function unlessNotifying(
  connection: PgConnection,
  run: () => Promise<unknown>,
): Promise<{ readonly result: unknown } | null> {
  const routines = new Set<unknown>();
  const onNotice = (notice: unknown): void => void routines.add(propertyOf(notice, "routine"));
  connection.on("notice", onNotice);
  try {
    const result = await run();
    return routines.has("Async_Notify") ? null : { result };
  } finally {
    connection.off("notice", onNotice);
  }
}

export class NotificationRecording {
  /** The functions and tables whose use may lead to a notification. */
  private notifiers: readonly string[] = ["pg_notify"];
  private pathChange: string | null = null;
  private views: readonly string[] | null = null;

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

  /** For the branch route, which gets no notices. */
  async readsNotifyingView(connection: PgConnection, { names }: StatementFacts): Promise<boolean> {
    this.views ??= (await textRows(connection, VIEWS, [this.notifiers])).flat();
    return this.views.some((name) => names.has(name));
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
