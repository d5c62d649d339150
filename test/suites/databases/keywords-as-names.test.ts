/** Wherever a database takes a keyword for a name, the readers of SQL find what they find with that name in quotes. */

import { globSync, readFileSync } from "node:fs";
import Database from "better-sqlite3";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { guardOf } from "../../../participant/resources/mariadb/guard.ts";
import { translatorFor } from "../../../participant/resources/mariadb/statements.ts";
import { lockFor, noLock } from "../../../participant/resources/sql-common/locks.ts";
import { outlines } from "../../../participant/resources/sql-common/text.ts";
import { factsOf, mysql, postgres, sqlite, type Dialect } from "../../../runtime/databases/sql/index.ts";
import { isMissing, serverKinds, startServer, type DatabaseServer } from "../../support/database-servers.ts";

/** `#` stands for the name. */
const STATEMENTS = [
  "SELECT a, # FROM t",
  "SELECT a AS #, b AS # FROM t, u",
  "SELECT t.#, t.# FROM t JOIN u ON t.# = u.# JOIN v ON a = b",
  "SELECT a FROM t JOIN u ON # = 1 JOIN v ON a = #, w",
  "SELECT a FROM #, t",
  "SELECT a FROM t #, u",
  "SELECT a FROM t WHERE (# = a OR b = 1)",
  "SELECT (SELECT a FROM # WHERE #.a = 1) AS #",
  "SELECT (SELECT a FROM t) AS #",
  "SELECT t.# FROM t JOIN (SELECT a FROM u) v ON a = b",
  "WITH # AS (SELECT 1) SELECT a FROM t",
  "INSERT INTO # (#, a) VALUES (1, 2)",
  "UPDATE # SET a = 1",
  "UPDATE t SET # = 1, a = # WHERE b = 1",
  "UPDATE t SET # = # + 1, a = 1",
  "UPDATE t SET a = CASE WHEN # THEN 1 ELSE 2 END, # = b",
  "UPDATE t JOIN u ON t.# = u.a SET a = @#, b = 1 WHERE c = 1",
  "DELETE FROM # WHERE a = 1",
];

/** A reader can mistake only a word that its source has. */
const READERS = "{runtime/databases/sql/*,participant/resources/{mariadb/guard,sql-common/locks}}.ts";
const root = new URL("../../../", import.meta.url);
const known = new Set(
  globSync(READERS, { cwd: root }).flatMap((file) => readFileSync(new URL(file, root), "utf8").match(/[A-Z_]+/g) ?? []),
);

function readingOf(sql: string, dialect: Dialect): string {
  const { reads, locks, writes, overwrites, verb } = factsOf(sql, dialect);
  const lock = dialect === sqlite ? null : lockFor(outlines(dialect)(sql), dialect === postgres);
  const guard = dialect === mysql() && verb === "UPDATE" ? guardQueryOf(sql) : null;
  return JSON.stringify({ reads, locks, writes, overwrites, lock, guard });
}

function guardQueryOf(statement: string): string | undefined {
  const write = translatorFor()({ kind: "sql", statement, parameters: [], expectRows: null });
  return guardOf(write, mysql(), true, noLock)?.waiting.statements[0]?.text.replaceAll("`", "");
}

describe.skipIf(serverKinds.some(isMissing))("keywords as names", () => {
  let servers: Record<"postgres" | "mysql", DatabaseServer>;
  let keywords: Set<string>;
  const memory = new Database(":memory:");

  beforeAll(async () => {
    const [first, second] = await Promise.all([startServer("postgres"), startServer("mariadb")]);
    servers = { postgres: first, mysql: second };
    await Promise.all([first.create("words"), second.create("words")]);
    const listed = [
      await first.sql("words", "SELECT word FROM pg_get_keywords()"),
      await second.sql("words", "SELECT lower(word) FROM information_schema.keywords"),
    ];
    keywords = new Set(["perform", ...listed.flat(2).map(String)].filter((word) => known.has(word.toUpperCase())));
    // A table of this name in PostgreSQL imitates MySQL's, which has no rows to lock.
    keywords.delete("dual");
  });

  afterAll(async () => {
    memory.close();
    await Promise.all(Object.values(servers).map((server) => server.close()));
  });

  async function isWellFormed(sql: string, { name }: Dialect): Promise<boolean> {
    try {
      if (name === "sqlite") memory.prepare(sql);
      else await servers[name].sql("words", sql);
      return true;
    } catch (error) {
      return !/syntax|incomplete input/.test(String(error));
    }
  }

  test.for([postgres, mysql(), sqlite])("are read as names in $name", async (dialect) => {
    const quote = dialect === mysql() ? "`" : '"';
    const misread: string[] = [];
    for (const statement of STATEMENTS)
      for (const word of keywords) {
        const [bare = "", quoted = ""] = [word, quote + word + quote].map((name) => statement.replaceAll("#", name));
        if (readingOf(bare, dialect) !== readingOf(quoted, dialect) && (await isWellFormed(bare, dialect)))
          misread.push(bare);
      }
    expect(keywords.size).toBeGreaterThan(80);
    expect(misread).toEqual([]);
  });
});
