/**
 * Parts of a Python program on the system's SQLite, which is older than nemcon's, under `nemcon serve`. After each part the
 * file equals a twin on which the same statements ran plainly, and the program finds its indexes sound.
 */

import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../../node/client/index.ts";
import type { PartScript, SqlValue } from "../../../../runtime/base/values/index.ts";
import {
  Dice,
  randomShape,
  randomStatement,
  type RandomStatement,
} from "../../../participant/resources/sqlite/generate.ts";
import {
  isSchema,
  PART_REFUSALS,
  show,
  unsignedContents,
  withStrictTriggers,
} from "../../../participant/resources/sqlite/plain.ts";
import { byTier, firstSeed } from "../../../support/counts.ts";
import { eventually } from "../../../support/processes/processes.ts";
import { replicas } from "../../../support/replicas/replicas.ts";

type Statement = string | RandomStatement;
/** The rows of each statement; null: it has failed. */
type Answers = (string[][] | null)[];

const KEY_CHECK = "PRAGMA foreign_key_check";
/**
 * SQLite's COMMIT refuses a row that refers to itself in another spelling, though its own check finds every key whole. The
 * manual says that nemcon accepts that row. The twin then lacks it, so that schema gets no further parts.
 */
const MISCOUNTED = "miscounted";

function encoded(value: SqlValue): [kind: string, text: string] {
  if (value === null) return ["n", ""];
  if (value instanceof Uint8Array) return ["b", Buffer.from(value).toString("hex")];
  return [typeof value === "bigint" ? "i" : typeof value === "number" ? "r" : "t", show(value)];
}

/** @param foldsAll its NOCASE also folds letters beyond ASCII */
function startPython(foldsAll: boolean): (file: string, statements: readonly Statement[]) => Promise<Answers> {
  const child = spawn("python3", ["-B", join(import.meta.dirname, "drawn-application.py")], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (file, given) => {
    const statements = given.map((each) =>
      typeof each === "string" ? [each, []] : [each.statement, each.parameters.map(encoded)],
    );
    child.stdin.write(`${JSON.stringify({ file, foldsAll, statements })}\n`);
    return JSON.parse(String((await lines.next()).value)) as Answers;
  };
}

/** SQLite visits rows and undoes failed statements differently in a table with triggers, so the twin gets some too. */
function createTwin(file: string, schema: string): void {
  const twin = new Database(file).exec(schema);
  const tables = twin.prepare<[], string>(
    "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%'",
  );
  for (const table of tables.pluck().all())
    for (const event of ["BEFORE INSERT", "AFTER INSERT", "AFTER UPDATE", "AFTER DELETE"])
      twin.exec(`CREATE TRIGGER "${event} ${table}" ${event} ON ${table} BEGIN SELECT RAISE(ABORT, '') WHERE 0; END`);
  twin.close();
}

function contentsOf(file: string): unknown {
  const database = new Database(file, { readonly: true });
  try {
    return unsignedContents(database);
  } finally {
    database.close();
  }
}

/** @returns what runs statements as a part on the schema with this index, and gives "committed" or the reason of the abort */
async function serve(schemas: readonly string[], foldsAll = false) {
  const group = replicas();
  const fileOf = (at: number, kind = "served"): string => join(group.directory, `${kind}${at}.db`);
  for (const [at, schema] of schemas.entries()) {
    new Database(fileOf(at)).exec(schema).close();
    createTwin(fileOf(at, "twin"), schema);
  }
  const flags = ["--parts", "allowed", "--recursive-triggers", "off", "--foreign-keys", "on"];
  const node = await group.add("one", "serve", ...schemas.map((_, at) => `f${at}=${fileOf(at)}`), ...flags);
  await node.start();
  const client = connect(node.address, { defaultTimeoutMs: 60_000 });
  onTestFinished(() => client.close());
  const python = startPython(foldsAll);

  const request = async (file: string, ticket: string, statements: readonly Statement[]): Promise<void> => {
    const post = async (path: string, body: string) => {
      const headers = { "Content-Type": "application/json", "Nemcon-Ticket": ticket };
      const response = await fetch(`http://${node.address}${path}`, { method: "POST", headers, body });
      if (!response.ok) throw new Error(await response.text());
      return (await response.json()) as PartScript & { close: string };
    };
    const valueOf = async (script: readonly string[]): Promise<string> => {
      const answers = await python(file, script);
      expect(answers, script.join("\n")).not.toContain(null);
      return answers.at(-1)?.[0]?.[0] ?? "";
    };
    const { first, last, close } = await post("/v1/parts", "{}");
    await valueOf(["BEGIN IMMEDIATE", ...first]);
    await python(file, statements);
    const rows = await valueOf([await valueOf(last)]);
    await valueOf(["ROLLBACK"]);
    await post(close, rows);
  };

  return async (at: number, ...calls: (readonly Statement[])[]): Promise<string> => {
    const [file, twin] = [fileOf(at), fileOf(at, "twin")];
    const transaction = await client.begin();
    let refusal: string | null = null;
    try {
      for (const statements of calls)
        await transaction.on(`f${at}`).invite((ticket) =>
          request(file, ticket, statements).catch((error: Error) => {
            refusal = error.message;
            throw error;
          }),
        );
    } catch (error) {
      if (refusal === null) throw error;
    }
    const outcome = refusal ?? (await transaction.commit()).kind;
    const replay = ["BEGIN", ...calls.flat(), KEY_CHECK, "COMMIT", "ROLLBACK"];
    const [broken, commit] = outcome === "committed" ? (await python(twin, replay)).slice(-3) : [];
    if (outcome !== "committed") await transaction.abort().catch(() => undefined);
    const isHeld = async () => (await python(file, ["SELECT 1 FROM nemcon_held"]))[0]?.length !== 0;
    await eventually("the commit is applied", async () => !(await isHeld()));
    if (commit === null && broken?.length === 0) {
      expect(await python(file, [KEY_CHECK])).toEqual([[]]);
      return MISCOUNTED;
    }
    expect(contentsOf(file)).toEqual(contentsOf(twin));
    expect(await python(file, ["PRAGMA integrity_check"])).toEqual(await python(twin, ["PRAGMA integrity_check"]));
    return outcome;
  };
}

test("drawn parts leave each file like its twin, or abort for a reason that the manual gives", async () => {
  const seeds = Array.from({ length: byTier({ quick: 4, ci: 6, soak: 60 }) }, (_, at) => firstSeed + at);
  const drawn = seeds
    .map((seed) => ({ seed, dice: new Dice(seed) }))
    .map((each) => ({ ...each, shape: randomShape(each.dice) }))
    .filter(({ shape }) => isSchema(shape));
  const part = await serve(drawn.map(({ shape }) => withStrictTriggers(shape.script)));
  const outcomes: string[] = [];
  for (const [at, { seed, dice, shape }] of drawn.entries())
    for (let number = 1; number <= 8; number += 1) {
      const draw = () => Array.from({ length: 1 + dice.below(4) }, () => randomStatement(dice, shape));
      const calls = Array.from({ length: 1 + dice.below(2) }, draw);
      const outcome = await part(at, ...calls).catch((cause: unknown) => {
        const statements = calls
          .flat()
          .map(({ statement, parameters }) => `${statement} -- ${parameters.map(show).join()}`);
        throw new Error([`seed ${seed}, part ${number}`, shape.script, ...statements].join("\n"), { cause });
      });
      if (outcome === MISCOUNTED) break;
      expect(outcome, `seed ${seed}`).toMatch(
        new RegExp(`^committed$|differently from nemcon's|${PART_REFUSALS.source}`),
      );
      outcomes.push(outcome);
    }
  expect(outcomes).toContain("committed");
});

test("a text of digits to which an integer refers commits as the request saw it, or aborts by name", async () => {
  const schemaOf = (parent: string, child: string) =>
    `CREATE TABLE t0 (id ${parent} PRIMARY KEY, note) WITHOUT ROWID; INSERT INTO t0 VALUES ('3', 0), ('07', 0), ('a', 0);
     CREATE TABLE t1 (id ${child} REFERENCES t0); CREATE INDEX by_id ON t1 (id)`;
  const part = await serve([schemaOf("TEXT", "INTEGER"), schemaOf("", "INTEGER"), schemaOf("TEXT", "TEXT")]);
  for (const statement of [
    "UPDATE t0 SET id = id, note = 1 WHERE id = '3'",
    "DELETE FROM t0 WHERE id = '07'",
    "INSERT INTO t0 SELECT '08', 0 UNION SELECT '09', 0",
  ]) {
    for (const at of [0, 1]) expect(await part(at, [statement])).toMatch(/^committed$|turned a text of t0.id/);
    expect(await part(2, [statement])).toBe("committed");
  }
  for (const at of [0, 1]) expect(await part(at, ["DELETE FROM t0 WHERE id = 'a'"])).toBe("committed");
  expect(await part(1, ["INSERT INTO t0 VALUES (20, 0)"])).toBe("committed");
});

test("a rounded price and a replaced NOCASE commit as the request saw them, or abort by name", async () => {
  const priced = "CREATE TABLE t0 (price REAL, gross AS (round(price * 1.19, 2))";
  const part = await serve(
    [
      `${priced} STORED)`,
      `${priced}); CREATE INDEX by_gross ON t0 (gross)`,
      "CREATE TABLE t0 (name TEXT COLLATE NOCASE, note); CREATE INDEX by_name ON t0 (name)",
    ],
    true,
  );
  expect(await part(0, ["INSERT INTO t0 VALUES (1.5)"])).toMatch(/^committed$|the generated column t0.gross/);
  expect(await part(1, ["INSERT INTO t0 VALUES (1.5)"])).toMatch(/^committed$|the index by_gross/);
  expect(await part(0, ["INSERT INTO t0 VALUES (2)"])).toBe("committed");
  expect(await part(2, ["INSERT INTO t0 VALUES ('Ann', 'ü')"])).toBe("committed");
  expect(await part(2, ["INSERT INTO t0 VALUES ('Ü', 1), ('ä', 2)"])).toContain(
    "the collation NOCASE of the index by_name",
  );
});
