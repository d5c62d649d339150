/** What is published about configurations is what the code holds. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { clusterSchema, jsonSchemaOf, keysOf, loadConfig, roles } from "../../../../runtime/host/config/index.ts";
import { schemaFile } from "../../../support/schema-file.ts";
import { configurationPage, exampleFiles } from "./pages.ts";

const docs = new URL("../../../../docs/", import.meta.url);

test.each(roles)("the JSON schema of a %s is current", async (role) => {
  await expect(schemaFile(jsonSchemaOf(role))).toMatchFileSnapshot(
    new URL(`schema/${role}.schema.json`, docs).pathname,
  );
});

test("the JSON schema of a cluster's file is current", async () => {
  await expect(schemaFile(clusterSchema())).toMatchFileSnapshot(new URL("schema/cluster.schema.json", docs).pathname);
});

test("docs/reference/configuration.md is current", async () => {
  await expect(configurationPage()).toMatchFileSnapshot(new URL("reference/configuration.md", docs).pathname);
});

test("the page gives the default of every key, except those that a file must have", () => {
  const entries = [...configurationPage().matchAll(/^- `(\S+)`(.*)/gm)];
  const hasDefault = /^ \((default `[^`]+`|not set by default|a group)\)|^ \(optional\).* Default: \w/;
  expect(entries.filter(([, , text = ""]) => !hasDefault.test(text)).map(([, name]) => name)).toEqual([
    "node",
    "directory",
    "database",
    "coordinators",
    "directory",
    "machines",
    "machines.NAME.address",
  ]);
});

test.each(roles)("the example of a %s on the page loads", (role) => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-config-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const file = join(directory, "example.yaml");
  writeFileSync(file, exampleFiles[role]);
  expect(loadConfig(role, { file, environment: {}, flags: {} }).cluster).toBe("nemcon");
});

test.each(roles)("every key of a %s is described, and has a variable and a flag of its own", (role) => {
  const keys = keysOf(role);
  expect(keys.filter((key) => key.description === "")).toEqual([]);
  expect(new Set(keys.map((key) => key.variable)).size).toBe(keys.length);
  expect(new Set(keys.map((key) => key.flag)).size).toBe(keys.length);
});
