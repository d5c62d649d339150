/** PostgreSQL does not list an application's own settings, so their names are taken from what reads them. */

import { propertyOf } from "../../properties.ts";
import type { DriverStatement } from "../../core/ports.ts";
import { textRows, type PgConnection } from "./driver.ts";

/** These change what a statement does or returns. */
const BUILT_IN = `search_path extra_float_digits TimeZone DateStyle IntervalStyle timezone_abbreviations bytea_output
  client_encoding standard_conforming_strings transform_null_equals array_nulls row_security session_replication_role
  lc_monetary lc_numeric lc_time default_text_search_config xmlbinary xmloption default_transaction_read_only`.split(
  /\s+/,
);

/** An extension's settings are listed only once the session has used it. */
const OF_EXTENSIONS =
  `pg_trgm.similarity_threshold pg_trgm.word_similarity_threshold pg_trgm.strict_word_similarity_threshold
  hnsw.ef_search hnsw.iterative_scan ivfflat.probes ivfflat.iterative_scan`.split(/\s+/);

const IN_USE = `SELECT (regexp_matches(source, 'current_setting *[(] *''([^'']+[.][^'']+)''', 'gi'))[1] FROM (
  SELECT prosrc FROM pg_proc WHERE oid >= 16384
  UNION ALL SELECT concat(qual, with_check) FROM pg_policies
  UNION ALL SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef
  UNION ALL SELECT pg_get_viewdef(oid) FROM pg_class WHERE oid >= 16384 AND relkind = 'v') sources (source)
UNION SELECT name FROM pg_settings WHERE name LIKE '%.%' AND source = 'session' AND context = 'user'
UNION SELECT name FROM unnest($1::text[]) name
  WHERE current_setting(name, true) <> '' AND name NOT IN (SELECT name FROM pg_settings)`;

const NAMED = /(?:current_setting\s*\(\s*(?:\$(\d+)|')|^\s*SHOW\s+"?)([\w.]*)/gi;

/** @param learned names that statements have read. @returns those of all settings that a branch needs from this session */
export async function settingNamesOf(connection: PgConnection, learned: readonly string[]): Promise<string[]> {
  const options = propertyOf(propertyOf(connection, "connectionParameters"), "options") as string | undefined;
  const inUse = (await textRows(connection, IN_USE, [[...OF_EXTENSIONS, ...learned]])).flat();
  const own = [...inUse, ...(options?.match(/\w+(\.\w+)+(?==)/g) ?? [])];
  return [...BUILT_IN, ...own.filter(isCustom)];
}

/** A match within a string or a comment only costs a look at the pool's session. */
export function settingsReadBy({ text, values, facts }: DriverStatement): string[] {
  if (facts.verb !== "SHOW" && !facts.names.has("current_setting")) return [];
  const names = Array.from(text.matchAll(NAMED), ([, place, name]) =>
    place === undefined ? name : values[Number(place) - 1],
  );
  return names.filter((name) => typeof name === "string").filter(isCustom);
}

function isCustom(name: string): boolean {
  return name.includes(".") && !name.startsWith("nemcon.");
}
