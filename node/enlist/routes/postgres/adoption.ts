/**
 * Gives a branch the settings of a pool's sessions, such as its search_path. They last until the branch ends or another
 * part sets its own, since parts may overlap. The coordinator refuses a statement that would run under another party's
 * values, so each part sets all that any part has set, each by the same text.
 */

import type { SessionSettings } from "../branch/comparison.ts";
import { textRows, type PgConnection } from "./driver.ts";

/** A setting that lists the names of those which parts have set. */
export const ADOPTED = "nemcon.adopted";

/** These decide who prepares the branch, how its statements are read, or whether the participant's triggers run. */
const ONLY_COMPARED: ReadonlySet<string> = new Set([
  "database",
  "role",
  "isolation",
  "client_encoding",
  "standard_conforming_strings",
  "session_replication_role",
  "default_transaction_read_only",
]);

/** @returns the branch's settings afterwards */
export async function adopt(
  branch: PgConnection,
  ours: SessionSettings,
  theirs: SessionSettings,
): Promise<SessionSettings> {
  const differing = Object.keys(ours).filter((name) => (ours[name] ?? "") !== (theirs[name] ?? ""));
  const earlier = theirs[ADOPTED]?.match(/[^,]+/g) ?? [];
  const names = [...new Set([...differing, ...earlier])].filter((name) => !ONLY_COMPARED.has(name)).toSorted();
  if (names.length === 0) return theirs;
  // A null gives a setting its default again.
  const settings = [...names.map((name) => [name, ours[name] ?? null] as const), [ADOPTED, names.join()] as const];
  const calls = settings.map((_, at) => `set_config($${2 * at + 1}, $${2 * at + 2}, true)`);
  await textRows(branch, `SELECT ${calls.join(", ")}`, settings.flat());
  return { ...theirs, ...Object.fromEntries(settings) };
}
