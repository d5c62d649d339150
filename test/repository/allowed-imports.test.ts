/** Every folder imports only what it may, and the check that says so finds planted violations. */
import { globSync, readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { pythonViolations, violations } from "./allowed-imports.ts";

const root = new URL("../../", import.meta.url);
const outside = /^(node_modules|dist|coverage)\b|^[^/]+\.ts$/;

function sourcesOfTheRepository(): Map<string, string> {
  const files = globSync("*/**/*.ts", { cwd: root, exclude: ["node_modules", "dist"] });
  const inFolders = files.map((file) => file.replaceAll("\\", "/")).filter((file) => !outside.test(file));
  return new Map(inFolders.map((file) => [file, readFileSync(new URL(file, root), "utf8")]));
}

test("every import is allowed", () => {
  const sources = sourcesOfTheRepository();
  expect(sources.has("test/repository/allowed-imports.test.ts")).toBe(true);
  expect(violations(sources)).toEqual([]);
});

test("Python's imports point one way, and a planted cycle is found", () => {
  const files = globSync("python/src/**/*.py", { cwd: root }).map((file) => file.replaceAll("\\", "/"));
  const sources = new Map(files.map((file) => [file, readFileSync(new URL(file, root), "utf8")]));
  expect(pythonViolations(sources)).toEqual([]);
  sources.set("python/src/nemcon/_core/context.py", "    from .._effects import join");
  expect(pythonViolations(sources).join()).toMatch(/higher folder.*cycle/);
});

describe("a planted violation is found:", () => {
  test.each<[rule: string, file: string, source: string, found: RegExp]>([
    ["a machine imports no package", "protocols/a.ts", `import fs from "node:fs";`, /the package node:fs/],
    ["a machine imports no type of one", "protocols/a.ts", `import type { X } from "pino";`, /the package pino/],
    ["a machine imports no other folder", "protocols/a.ts", `import "../runtime/base/a.ts";`, /may not import runtime/],
    ["the engine knows no journal", "runtime/engine/a.ts", `export * from "../journal/index.ts";`, /higher folder/],
    ["the engine knows no link", "runtime/engine/a.ts", `await import("../net/link/index.ts");`, /higher folder/],
    ["the engine reads no file", "runtime/engine/a.ts", `import "node:fs";`, /the package node:fs/],
    ["the journal knows no gRPC", "runtime/journal/a.ts", `import "@grpc/grpc-js";`, /@grpc/],
    ["the link knows no SQLite", "runtime/net/link/a.ts", `import "better-sqlite3";`, /better-sqlite3/],
    ["the base knows no engine", "runtime/base/a.ts", `import "../engine/index.ts";`, /higher folder/],
    ["coordinators import no participant", "coordinator/a.ts", `import "../participant/index.ts";`, /participant/],
    ["participants import no coordinator", "participant/a.ts", `import "../coordinator/index.ts";`, /coordinator/],
    ["a client knows no enlist", "node/client/a.ts", `import "../enlist/index.ts";`, /higher folder/],
    ["the simulator runs no server", "lab/simulate/a.ts", `import "@grpc/grpc-js";`, /reaches the package @grpc/],
    ["nothing imports the command line", "lab/demo/a.ts", `import "../../cli/shell.ts";`, /may not import cli/],
    [
      "no resource imports another",
      "participant/resources/postgres/a.ts",
      `import "../sqlite/a.ts";`,
      /another resource/,
    ],
    ["nothing imports test", "cli/a.ts", `import "../test/fake.ts";`, /may not import test/],
    [
      "an example imports only the package",
      "examples/a.ts",
      `import "../node/client/index.ts";`,
      /may not import node/,
    ],
    ["core knows no gRPC", "coordinator/coordinator.ts", `import "@grpc/grpc-js";`, /reaches the package @grpc/],
    ["enlist loads no package", "node/enlist/a.ts", `import "pg";`, /reaches the package pg/],
    ["a further top folder is refused", "attic/a.ts", `import "node:fs";`, /in no list/],
    ["so is one in runtime", "runtime/attic/a.ts", `import "node:fs";`, /in no list/],
    [
      "SQLite's rows know no branch",
      "participant/resources/sqlite/rows/a.ts",
      `import "../prepare/a.ts";`,
      /higher folder/,
    ],
    ["no file imports itself", "cli/a.ts", `import "./a.ts";`, /a cycle/],
  ])("%s", (_rule, file, source, found) => {
    expect(violations(new Map([[file, source]])).join("\n")).toMatch(found);
  });

  test("what is forbidden through another file", () => {
    const sources = new Map([
      ["participant/participant.ts", `import { open } from "./resources/sqlite.ts";`],
      ["participant/resources/sqlite.ts", `import Database from "better-sqlite3";`],
    ]);
    expect(violations(sources)).toEqual(["participant/participant.ts: reaches the package better-sqlite3"]);
  });

  test("a cycle of several files", () => {
    const next: Record<string, string> = { "cli/a.ts": "b", "cli/b.ts": "c", "cli/c.ts": "a" };
    const sources = new Map(Object.entries(next).map(([file, to]) => [file, `export * from "./${to}.ts";`]));
    expect(violations(sources)).toEqual(["cli/a.ts -> cli/b.ts -> cli/c.ts -> cli/a.ts: a cycle"]);
  });
});

test.each([
  ["a comment", `/** import { connect } from "nemcon"; */\n  // import "node:fs";\nexport const one = 1;`],
  ["a call", `export const letters = Array.from("nemcon");`],
])("%s is no import", (_what, source) => {
  expect(violations(new Map([["protocols/a.ts", source]]))).toEqual([]);
});
