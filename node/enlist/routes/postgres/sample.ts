/** What the route `branch` learns from a connection of a PostgreSQL pool. */

import { adopt, ADOPTED } from "./adoption.ts";
import { EndOfTransactionCache } from "./catalog.ts";
import { textRows, type PgConnection } from "./driver.ts";
import type { PoolSample, SessionSettings } from "../branch/comparison.ts";
import { classesOf } from "../../packages/pg.ts";
import { BranchPgConnection } from "./branch-connection.ts";
import { PgBranchRoute } from "./branch-route.ts";
import { RECORDING_PATH } from "./notifications.ts";
import { settingNamesOf } from "./setting-names.ts";

/** Each request reads these at its participant, so they come as one value. */
const SETTINGS = `SELECT to_json(ARRAY[current_database()::text, current_user::text, current_setting('transaction_isolation')]
  || ARRAY(SELECT current_setting(unnest($1::text[]), true)))::text`;

export async function samplePg(client: object, learned: readonly string[] = []): Promise<PoolSample> {
  const [real, classes, catalog] = [client as PgConnection, classesOf(client), new EndOfTransactionCache()];
  const names = [ADOPTED, ...(await listening(real, settingNamesOf(real, learned)))];
  const read = async (from: PgConnection, comment = ""): Promise<SessionSettings> =>
    settingsIn(String(await textRows(from, comment + SETTINGS, [names])), names);
  const readOn = async (lent: object): Promise<SessionSettings> => {
    const { [ADOPTED]: _, ...values } = await listening(lent as PgConnection, read(lent as PgConnection));
    return values;
  };
  const settings = await readOn(real);
  // Knex cancels a query by this number, and the real client serves other requests.
  const connection = Object.assign(Object.create(client) as object, { processID: null });
  return {
    settings,
    readAt: (session, comment) => read(new BranchPgConnection(session, classes), comment),
    readOn,
    adoptAt: (session, ours, theirs) => adopt(new BranchPgConnection(session, classes), ours, theirs),
    routeOver: async (session, level, checkSettings) => {
      const target = new BranchPgConnection(session, classes);
      return new PgBranchRoute({ ...level, session, connection, target }, await catalog.get(target), checkSettings);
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

/** A pool does not listen to a lent client, whose error would end the process. The query fails with it too. */
async function listening<T>(lent: PgConnection, query: Promise<T>): Promise<T> {
  lent.on("error", ignore);
  const result = await query;
  lent.off("error", ignore);
  return result;
}

function ignore(): void {}
