/** The contents of a database on a server as statements, prepared transactions included, which no dump program has. */

import type { DatabaseServer, ServerKind } from "../../support/database-servers.ts";

export interface ServerDump {
  readonly statements: readonly string[];
  readonly prepared: readonly { readonly name: string; readonly statements: readonly string[] }[];
}

export const POSTGRES_TABLES = `
  SELECT oid::regclass, format('CREATE TABLE %s (%s)', oid::regclass, concat_ws(', ',
    (SELECT string_agg(concat_ws(' ', attname, format_type(atttypid, atttypmod), CASE WHEN attnotnull THEN 'NOT NULL' END), ', ' ORDER BY attnum)
      FROM pg_attribute WHERE attrelid = pg_class.oid AND attnum > 0),
    (SELECT string_agg(pg_get_constraintdef(oid), ', ') FROM pg_constraint WHERE conrelid = pg_class.oid AND contype = 'p')))
  FROM pg_class WHERE relkind = 'r' AND relnamespace::regnamespace::text IN ('public', 'nemcon')`;

/** Commits the prepared transactions, one by one, to learn what each has changed. */
export async function dumpDatabase(kind: ServerKind, server: DatabaseServer, database: string): Promise<ServerDump> {
  const sql = (text: string) => server.sql(database, text);
  const tables = kind === "postgres" ? await sql(POSTGRES_TABLES) : [];
  if (kind === "mariadb")
    for (const [table] of await sql("SHOW TABLES")) tables.push(...(await sql(`SHOW CREATE TABLE ${table}`)));
  const inserts = async () => {
    const all = new Map<string, { table: string; key: string }>();
    for (const [table = ""] of tables)
      for (const row of await sql(`SELECT * FROM ${table}`))
        all.set(`INSERT INTO ${table} VALUES ('${row.join("', '")}')`, { table, key: row[0] ?? "" });
    return all;
  };
  let before = await inserts();
  const schema = kind === "postgres" ? ["CREATE SCHEMA nemcon"] : [];
  const statements = [...schema, ...tables.map(([, create = ""]) => create), ...before.keys()];
  const prepared = [];
  for (const name of await server.prepared()) {
    await server.endByHand(database, name, "COMMIT");
    const after = await inserts();
    // Only accounts and tickets are changed, and their first column is their key.
    const gone = [...before].filter(([row]) => !after.has(row));
    const deletes = gone.map(
      ([, { table, key }]) =>
        `DELETE FROM ${table} WHERE ${table === "nemcon.tickets" ? `hash = '${key}'` : `id = ${key}`}`,
    );
    prepared.push({ name, statements: [...deletes, ...[...after.keys()].filter((row) => !before.has(row))] });
    before = after;
  }
  return { statements, prepared };
}

export async function loadDatabase(kind: ServerKind, server: DatabaseServer, database: string, dump: ServerDump) {
  await server.create(database, ...dump.statements);
  for (const { name, statements } of dump.prepared) {
    const xid = `'${name.slice(0, 64)}', '${name.slice(64)}'`;
    await (kind === "postgres"
      ? server.sql(database, "BEGIN", ...statements, `PREPARE TRANSACTION '${name}'`)
      : server.sql(database, `XA START ${xid}`, ...statements, `XA END ${xid}`, `XA PREPARE ${xid}`));
  }
}
