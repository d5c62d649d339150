/** The starter for Spring Boot without a server: its reading of SQL and its version. */

import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { parse } from "yaml";
import { javaOrms, type CommandLine } from "../../../support/orms.ts";

const read = (file: string): string => readFileSync(new URL(`../../../../${file}`, import.meta.url), "utf8");
const folder = mkdtempSync(join(tmpdir(), "nemcon-java-"));
let java: CommandLine;

beforeAll(async () => {
  java = await javaOrms(folder, ["-d", ".", fileURLToPath(new URL("Probe.java", import.meta.url))]);
}, 900_000);
afterAll(() => rmSync(folder, { recursive: true }));

async function probe(...given: string[]): Promise<string[]> {
  const { stdout } = await promisify(execFile)(java[0], [...java.slice(1), "invalid.nemcon.Probe", ...given]);
  return stdout.trimEnd().split("\n");
}

/** @returns for each text its reads, locks, writes, overwrites and what is refused, with a bar between them */
async function factsOf(texts: readonly string[]): Promise<Record<string, string | undefined>> {
  const lines = await probe(...texts);
  return Object.fromEntries(texts.map((sql, at) => [sql, lines[at]]));
}

test("the lexer finds the tables of the contract's statements for PostgreSQL", async () => {
  const kinds = ["reads", "locks", "writes", "overwrites"] as const;
  type Entry = { sql: string; dialect?: string } & Partial<Record<(typeof kinds)[number], string[]>>;
  const entries = (parse(read("test/contract/statements.yaml")) as Entry[]).filter((each) => !each.dialect);
  const expected = entries.map((each) => [each.sql, `${kinds.map((kind) => each[kind]?.join() ?? "").join("|")}|`]);
  expect(await factsOf(entries.map(({ sql }) => sql))).toEqual(Object.fromEntries(expected));
});

test("commands are refused by name, and never words in data or comments", async () => {
  const expected = {
    "SELECT 1; commit": "||||COMMIT",
    "/* a */ ROLLBACK WORK": "||||ROLLBACK",
    "ROLLBACK WORK TO s": "||||",
    "PREPARE TRANSACTION 'a'": "||||PREPARE TRANSACTION",
    "SET LOCAL app.tenant = 1": "||||SET LOCAL",
    "SET LOCAL lock_timeout = 1": "||||",
    'SELECT pg_catalog."set_config" (?, ?, true)': "||||set_config",
    "SELECT pg_try_advisory_lock_shared(1)": "||||pg_try_advisory_lock_shared",
    "SELECT pg_advisory_xact_lock(1), nemcon_notify.pg_notify('a', 'b')": "||||",
    "SELECT 1 /* /* */ ; COMMIT */ -- ; COMMIT": "||||",
    'SELECT E\'\\\'; COMMIT\', $a$ $$; COMMIT $a$, "a""; COMMIT"': "||||",
    "SELECT 'a\\', a$b$; COMMIT": "||||COMMIT",
    "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; END": "||||",
    "SELECT ((('unclosed": "||||",
    "UPDATE stock SET free = 1, rev = rev + 1, __v = __v + 1": "||stock|stock|",
    "UPDATE stock SET free = 1, prev = prev + 1": "||stock|stock|",
  };
  expect(await factsOf(Object.keys(expected))).toEqual(expected);
});

test("the header and the pages name the version of the artifact", () => {
  const versionIn = (file: string) =>
    /nemcon-spring-boot-starter(?:\/|<\/artifactId>\s*<version>)([\d.]+)/.exec(read(file))?.[1];
  const files = ["java/src/main/java/invalid/nemcon/Middleware.java", "java/README.md", "docs/start/spring.md"];
  expect(files.map(versionIn)).toEqual(files.map(() => versionIn("java/pom.xml")!));
  expect(read("java/LICENSE")).toBe(read("LICENSE"));
});
