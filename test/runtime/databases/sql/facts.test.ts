/** The reader of SQL on the statements that it shares with Python, with any comments and data in them. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { factsOf, mysql, postgres, sqlite } from "../../../../runtime/databases/sql/index.ts";
import { dialects, entries } from "./entries.ts";

const EVERYWHERE = [
  "BEGIN",
  "START TRANSACTION READ ONLY",
  "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE",
  "ROLLBACK TO SAVEPOINT a",
  "SELECT 'a'; COMMIT",
  "SET LOCAL app.tenant = 'a'",
  "SELECT pg_advisory_lock(1, 2), last_insert_id(), changes(), 'a', 'b'",
  "UPDATE stock SET name = 'a', note = 'b' WHERE id = 'c'",
];
const FRAGMENTS = `' " \` \\ ; -- # /* */ $$ ( ) [ ! é ROLLBACK COMMIT FOR UPDATE FROM SET LOCAL INTO NOWAIT DEFAULT
  set_config( lastval() pg_advisory_lock( row_count() free`.split(/\s+/);
const noise = fc.array(fc.constantFrom(...FRAGMENTS, " ", " ", "\n")).map((all) => all.join(""));

const doubled = (data: string) => `'${data.replaceAll("'", "''")}'`;
const escaped = (data: string) => `'${data.replaceAll(/['\\]/g, "\\$&")}'`;
const block = (text: string) => `/* ${text.replaceAll("*", "")} */`;
const line = (mark: string) => (text: string) => `${mark}${text.replaceAll("\n", "")}\n`;

test.for([
  [
    postgres,
    [doubled, (data: string) => `E${escaped(data)}`, (data: string) => `$q$${data}$q$`],
    (text: string) => `/* ${block(text)} ' */`,
  ],
  [mysql(), [escaped, (data: string) => JSON.stringify(data)], line("#")],
  [mysql("NO_BACKSLASH_ESCAPES"), [doubled], line("#")],
  [sqlite, [doubled], line("--")],
] as const)("comments and data change no fact, in dialect %#", async ([dialect, quotings, ownComment]) => {
  const own = entries.filter((entry) => (entry.dialect ?? "postgres") === dialect.name && !entry.sql.includes("\\"));
  const written = (ways: readonly ((text: string) => string)[]) =>
    fc.iterator(
      fc.tuple(fc.constantFrom(...ways), noise).map(([write, text]) => write(text)),
      { minLength: Infinity },
    );
  const statement = fc.constantFrom(...EVERYWHERE, ...own.map(({ sql }) => sql));
  await fc.assert(
    fc.property(statement, written(quotings), written([block, line("-- "), ownComment]), (sql, data, comments) => {
      const pieces = dialect
        .tokensOf(sql)
        .map(({ kind, text }) => `${comments.next().value} ${kind === "string" ? data.next().value : text} `);
      expect(factsOf(pieces.join("") + comments.next().value, dialect)).toEqual(factsOf(sql, dialect));
    }),
    { numRuns: 400 },
  );
});

test("malformed text has facts too, however deep it is nested", async () => {
  const nested = Array.from({ length: 20_000 }, (_, at) => `DO $q${at}$ `).join("") + " ".repeat(200_000);
  expect(factsOf(nested, postgres).verb).toBe("DO");
  expect(factsOf(`UPDATE ${"a, ".repeat(150_000)}a SET b = 1`, postgres).overwrites).toEqual(["a"]);
  for (const dialect of Object.values(dialects))
    await fc.assert(fc.property(noise, (text) => typeof factsOf(text, dialect).verb === "string"));
});

test("a value of many megabytes is one token", () => {
  expect(mysql().tokensOf(`SELECT '${"a\\'".repeat(4_000_000)}', 1`)).toHaveLength(4);
});
