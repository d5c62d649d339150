/** What the route `branch` learns from a connection of a PostgreSQL pool. */

import { propertyOf } from "../../endings.ts";
import { adopt, ADOPTED } from "./adoption.ts";
import { EndOfTransactionCache } from "./catalog.ts";
import { textRows, type PgConnection } from "./driver.ts";
import type { PoolSample, SessionSettings } from "../branch/comparison.ts";
import { classesOf } from "../../packages/pg.ts";
import { BranchPgConnection } from "./branch-connection.ts";
import { PgBranchRoute } from "./branch-route.ts";
import { RECORDING_PATH } from "./notifications.ts";

/** These change what a statement does or returns. */
const COMPARED = `search_path extra_float_digits TimeZone
  DateStyle IntervalStyle timezone_abbreviations bytea_output client_encoding
  standard_conforming_strings transform_null_equals array_nulls row_security session_replication_role lc_monetary
  lc_numeric lc_time default_text_search_config xmlbinary xmloption default_transaction_read_only`.split(/\s+/);

/** Each request reads these at its participant, so they come as one value. */
const SETTINGS = `SELECT to_json(ARRAY[current_database()::text, current_user::text, current_setting('transaction_isolation')]
  || ARRAY(SELECT current_setting(unnest($1::text[]), true)))::text`;

/** PostgreSQL does not list an application's own settings, so their names are taken from what reads them. */
const READ_BY_SCHEMA = `SELECT DISTINCT (regexp_matches(source, 'current_setting *[(] *''([^'']+[.][^'']+)''', 'gi'))[1] FROM (
  SELECT prosrc FROM pg_proc WHERE oid >= 16384
  UNION ALL SELECT concat(qual, with_check) FROM pg_policies
  UNION ALL SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef
  UNION ALL SELECT pg_get_viewdef(oid) FROM pg_class WHERE oid >= 16384 AND relkind = 'v') sources (source)`;

export async function samplePg(client: object): Promise<PoolSample> {
  const [real, classes, catalog] = [client as PgConnection, classesOf(client), new EndOfTransactionCache()];
  const options = propertyOf(propertyOf(client, "connectionParameters"), "options") as string | undefined;
  // A pool does not listen to a lent client, whose error would end the process. The query fails with it too.
  real.on("error", ignore);
  const own = [...(await textRows(real, READ_BY_SCHEMA)).flat(), ...(options?.match(/\w+(\.\w+)+(?==)/g) ?? [])];
  const names = [ADOPTED, ...COMPARED, ...own.filter((name) => !name.startsWith("nemcon."))];
  const read = async (from: PgConnection, comment = ""): Promise<SessionSettings> =>
    settingsIn(String(await textRows(from, comment + SETTINGS, [names])), names);
  const { [ADOPTED]: _, ...settings } = await read(real);
  real.off("error", ignore);
  // Knex cancels a query by this number, and the real client serves other requests.
  const connection = Object.assign(Object.create(client) as object, { processID: null });
  return {
    settings,
    readAt: (session, comment) => read(new BranchPgConnection(session, classes), comment),
    adoptAt: (session, theirs) => adopt(new BranchPgConnection(session, classes), settings, theirs),
    routeOver: async (session, level) => {
      const target = new BranchPgConnection(session, classes);
      return new PgBranchRoute({ ...level, session, connection, target }, await catalog.get(target));
    },
  };
}

/**
 * Some values have the same effect: the names of UTC, of which the last is Sequelize's, and any extra digits.
 * An earlier request in the branch may have extended the search_path.
 */
function settingsIn(json: string, names: readonly string[]): SessionSettings {
  const values = JSON.parse(json) as readonly (string | null)[];
  const all = Object.fromEntries(
    ["database", "role", "isolation", ...names].map((name, at) => [name, values[at] ?? ""]),
  );
  const { search_path: path = "", extra_float_digits: digits, TimeZone: zone = "" } = all;
  return {
    ...all,
    search_path: path.replaceAll(RECORDING_PATH, ""),
    extra_float_digits: String(Math.min(Number(digits), 1)),
    TimeZone: zone.replace(/^((Etc\/)?(UTC|GMT)|<[+]00>-00)$/, "UTC"),
  };
}

function ignore(): void {}
