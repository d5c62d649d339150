/** The examples in the library's comments, which editors show, fit the library's types. */

import { spawnSync } from "node:child_process";
import { globSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { inCi } from "../support/counts.ts";

const root = join(import.meta.dirname, "../..");

/** What an example may use without declaring it. */
const SURROUNDINGS = `
import Database from "better-sqlite3";
import { connect, type Client } from "${root}/node/client/index.ts";
import { embed } from "${root}/node/embedded/index.ts";
import { enlist, enlistSqlite, type Service } from "${root}/node/enlist/index.ts";
declare const client: Client;
declare const service: Service;
declare const pool: import("pg").Pool;
declare const app: import("hono").Hono;
`;

const EXAMPLE = /@example\s+\* ```ts\n([^]*?)```[^]*?\*\/\s+(?:\w+ )*(\w+)/g;

const examples = globSync("node/**/*.ts", { cwd: root }).flatMap((file) =>
  Array.from(readFileSync(join(root, file), "utf8").matchAll(EXAMPLE), ([, code = "", name = ""]) => ({
    name,
    code: code.replaceAll(/^ *\*/gm, ""),
  })),
);

test.for(["connect", "enlist", "enlistSqlite", "transact", "consume", "embed"])("%s has an example", (name) => {
  expect(examples.find((example) => example.name === name)?.code).toContain(name);
});

test.runIf(inCi)("the type checker accepts each example", () => {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-examples-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  for (const [index, { name, code }] of examples.entries())
    writeFileSync(join(folder, `${name}-${index}.mts`), `${SURROUNDINGS}{\n${code}}`);
  const compilerOptions = {
    composite: false,
    noEmit: true,
    noUnusedLocals: false,
    rootDir: "/",
    rewriteRelativeImportExtensions: false,
  };
  const config = { extends: join(root, "tsconfig.base.json"), compilerOptions };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(config));
  const tsc = join(root, "node_modules/typescript/bin/tsc");
  const { status, stdout } = spawnSync(process.execPath, [tsc], { cwd: folder, encoding: "utf8" });
  expect({ status, stdout }).toEqual({ status: 0, stdout: "" });
});
