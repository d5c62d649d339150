/** What a participant needs of PostgreSQL, each with the statement that mends it. */

import {
  LOG_TABLES,
  publicationWarning,
  replayWarning,
  REPLICATION,
  sharesSessions,
  standbyWarning,
  type ReplicationFacts,
} from "../../../runtime/databases/drivers/index.ts";
import { STANDBYS_FIRST } from "../../../runtime/base/text/index.ts";
import { statement, type Finding, type RunStatements, type SqlServerOptions } from "../sql-common/server.ts";
import { TICKETS_TABLE } from "./ticket-schema.ts";

export const TABLES = [
  "CREATE TABLE IF NOT EXISTS nemcon.marks (owner text, id text, PRIMARY KEY (owner, id))",
  "CREATE TABLE IF NOT EXISTS nemcon.nodes (owner text PRIMARY KEY, participant text NOT NULL, generation bigint NOT NULL)",
];
export const NO_PREPARE = `PostgreSQL has max_prepared_transactions = 0: no service can join with a ticket, and a transaction can include one such database under 2pc, and none under 3pc or paxos-commit, the default where there are acceptors. Name the protocol 2pc. To lift the limit, run ALTER SYSTEM SET max_prepared_transactions = 1024 (on a managed server, change it in the provider's settings), and restart the server (docs/use/databases.md). ${STANDBYS_FIRST}`;
/** It has hashtextextended. */
const OLDEST = 110_000;

const SETTINGS = [
  "server_version",
  "server_version_num",
  "max_prepared_transactions",
  "fsync",
  "synchronous_commit",
  // The database's default_transaction_isolation, which a session of nemcon's own keeps under this name.
  "nemcon.isolation",
  "standard_conforming_strings",
  "search_path",
] as const;
export type Settings = Readonly<Record<(typeof SETTINGS)[number], string>> & { readonly hasSchema: boolean };

export async function settingsOf(run: RunStatements): Promise<Settings> {
  const all = SETTINGS.map((name) => `current_setting('${name}')`).join();
  const [[schema, ...row] = []] = (await run(statement(`SELECT current_schema(), ${all}`))).rows;
  const settings = Object.fromEntries(SETTINGS.map((name, at) => [name, String(row[at])]));
  return { ...settings, hasSchema: schema !== null } as Settings;
}

export function findingsIn(settings: Settings, { connections, isolation }: SqlServerOptions): Finding[] {
  const { server_version: version, fsync } = settings;
  const [slots, enough] = [Number(settings.max_prepared_transactions), 4 * connections];
  const warnings: readonly (readonly [Finding["name"], boolean, string])[] = [
    ["prepared transactions", slots === 0, NO_PREPARE],
    [
      "prepared transactions",
      slots > 0 && slots < enough,
      `PostgreSQL has max_prepared_transactions = ${slots}. Transactions abort if more are in flight: run ALTER SYSTEM SET max_prepared_transactions = ${enough} (on a managed server, change it in the provider's settings), and restart the server. ${STANDBYS_FIRST}`,
    ],
    [
      "durability",
      fsync === "off",
      "PostgreSQL has fsync = off: a power cut can lose prepared and committed branches. Run ALTER SYSTEM SET fsync = on.",
    ],
    [
      "settings",
      settings["nemcon.isolation"] === "serializable" && isolation === "read-committed",
      "The database's transactions are serializable by default, and the participant has isolation: read-committed. Rules that rely on serializable do not hold for its branches.",
    ],
    [
      "settings",
      !settings.hasSchema,
      `No schema of the search path (${settings.search_path}) exists and may be used by this role, so tables are found only by their full names. Correct the address, or run GRANT USAGE ON SCHEMA for the role.`,
    ],
    [
      "settings",
      settings.standard_conforming_strings === "off",
      "The database has standard_conforming_strings = off, and branches run with it on: write E'…' where a backslash is an escape.",
    ],
  ];
  return [
    Number(settings.server_version_num) < OLDEST
      ? { name: "version", verdict: "failed", detail: `PostgreSQL ${version} is too old: 11 or newer is needed.` }
      : { name: "version", verdict: "ok", detail: `PostgreSQL ${version}` },
    ...(slots < enough
      ? []
      : [{ name: "prepared transactions", verdict: "ok", detail: `${slots} at a time` } as const]),
    ...warnings.filter(([, holds]) => holds).map(([name, , detail]) => ({ name, verdict: "warning", detail }) as const),
  ];
}

/** Without a policy for SELECT or UPDATE alone, a role may lock all rows that it can read. */
const SPECIAL_TABLES = `
  SELECT relname::text, relpersistence = 'u'
    AND relnamespace NOT IN (SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = 'nemcon') FROM pg_catalog.pg_class WHERE relkind = 'r' AND relpersistence = 'u'
  UNION ALL
  SELECT relname::text, false FROM pg_catalog.pg_class
  WHERE relrowsecurity AND oid IN (SELECT polrelid FROM pg_catalog.pg_policy WHERE polcmd IN ('r', 'w'))`;

/** guarded: the names of tables where a SELECT with a lock may leave out rows, in lower case. */
export async function tablesOf(run: RunStatements): Promise<{ guarded: string[]; findings: Finding[] }> {
  const { rows } = await run(statement(SPECIAL_TABLES));
  const namesOf = (flag: bigint): string[] => rows.filter(([, each]) => each === flag).map(([name]) => String(name));
  const unlogged = namesOf(1n);
  const detail = `A crash of the server empties ${unlogged.join(", ")}, also after a commit. Where that matters, run ALTER TABLE … SET LOGGED.`;
  return {
    guarded: namesOf(0n).map((name) => name.toLowerCase()),
    findings: unlogged.length === 0 ? [] : [{ name: "durability", verdict: "warning", detail }],
  };
}

/** By the catalogs, since to name a table needs the right to use its schema. */
const RIGHTS = `
  SELECT quote_ident(current_user), space.oid IS NOT NULL,
    CASE WHEN space.oid IS NULL THEN has_database_privilege(current_database(), 'CREATE')
      ELSE has_schema_privilege(space.oid, 'USAGE') AND (count(own.oid) = 2 OR has_schema_privilege(space.oid, 'CREATE')) END
    AND coalesce(bool_and(has_table_privilege(own.oid, 'SELECT') AND has_table_privilege(own.oid, 'INSERT')
      AND has_table_privilege(own.oid, CASE own.relname WHEN 'marks' THEN 'DELETE' ELSE 'UPDATE' END)), true),
    count(own.oid) = 2
  FROM (SELECT) one LEFT JOIN pg_catalog.pg_namespace space ON nspname = 'nemcon'
  LEFT JOIN pg_catalog.pg_class own ON relnamespace = space.oid AND relname IN ('marks', 'nodes') GROUP BY space.oid`;

export async function rightsOf(run: RunStatements): Promise<Finding> {
  const [[name, hasSchema, isEnough, hasTables] = []] = (await run(statement(RIGHTS))).rows;
  const role = String(name);
  if (isEnough === 1n)
    return {
      name: "rights",
      verdict: "ok",
      detail: `${role} ${hasTables === 1n ? "may use" : "may create"} nemcon's tables`,
    };
  const mends = [
    ...(hasSchema === 1n ? [] : ["CREATE SCHEMA nemcon"]),
    ...(hasTables === 1n ? [] : TABLES),
    // CREATE is for what tickets need.
    `GRANT USAGE, CREATE ON SCHEMA nemcon TO ${role}`,
    `GRANT SELECT, INSERT, UPDATE, DELETE ON nemcon.marks, nemcon.nodes TO ${role}`,
  ];
  const detail = `The role ${role} may not ${hasTables === 1n ? "use" : "create"} the tables nemcon.marks and nemcon.nodes. Let the database's owner run: ${mends.join("; ")};`;
  return { name: "rights", verdict: "failed", detail };
}

async function replicationFactsOf(run: RunStatements): Promise<ReplicationFacts> {
  return JSON.parse(String((await run(statement(REPLICATION))).rows[0]?.[0])) as ReplicationFacts;
}

export async function logReadersOf(run: RunStatements): Promise<Finding[]> {
  const detail = await replayWarning(() => replicationFactsOf(run));
  return detail === null ? [] : [{ name: "durability", verdict: "warning", detail }];
}

export async function replicationOf(run: RunStatements): Promise<Finding[]> {
  const replication = await replicationFactsOf(run);
  const warnings = [
    ["durability", standbyWarning(replication, "prepared and committed branches")],
    ["settings", publicationWarning(replication, [...TABLES, TICKETS_TABLE, LOG_TABLES.trim()])],
  ] as const;
  return warnings.flatMap(([name, detail]) => (detail === null ? [] : { name, verdict: "warning", detail }));
}

export const SESSION_ID = statement("SELECT pg_backend_pid()");

export async function poolerOf(one: RunStatements, other: RunStatements): Promise<Finding> {
  const idOver = (run: RunStatements) => async () => (await run(SESSION_ID)).rows[0]?.[0];
  if (!(await sharesSessions(idOver(one), idOver(other))))
    return { name: "pooler", verdict: "ok", detail: "in session mode" };
  const detail =
    "The address leads to a pooler that shares sessions between connections, such as PgBouncer with pool_mode = transaction. A participant needs sessions of its own: name the server itself, or a pool with pool_mode = session.";
  return { name: "pooler", verdict: "failed", detail };
}
