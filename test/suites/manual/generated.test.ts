/** The clients that OpenAPI Generator writes from /openapi.json, with its default settings. Their programs are in generated/. */

import { execFile } from "node:child_process";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { ownFolder } from "../../support/programs.ts";
import { inSoak } from "../../support/counts.ts";
import { installed, runIn, type CommandLine } from "../../support/orms.ts";
import { Cluster } from "../../integration/client/cluster.ts";

const programs = fileURLToPath(new URL("generated/", import.meta.url));
const INSTALL: CommandLine = [
  "mvn",
  "--batch-mode",
  "--quiet",
  "-Dmdep.stripVersion",
  "dependency:copy-dependencies",
  "dependency:copy",
];
/** These programs end before the optimizing compiler would pay. */
const SHORT_RUN = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];
const ROW = "20000001 1234567.89 9007199254740993 007";

interface Description {
  readonly paths: Readonly<Record<string, unknown>>;
  readonly components: { readonly schemas: Readonly<Record<string, unknown>> };
}

/** Generating and compiling take time for each schema. */
function onlyTransactions(whole: Description): Description {
  const paths = Object.entries(whole.paths).filter(([path]) => path.startsWith("/v1/transactions"));
  const namedIn = (json: unknown) => JSON.stringify(json).match(/(?<=#\/components\/schemas\/)\w+/g) ?? [];
  const used = new Set(namedIn(paths));
  for (const name of used) for (const next of namedIn(whole.components.schemas[name])) used.add(next);
  const schemas = Object.entries(whole.components.schemas).filter(([name]) => used.has(name));
  return { ...whole, paths: Object.fromEntries(paths), components: { schemas: Object.fromEntries(schemas) } };
}

test("generated clients for Go and Java submit, begin and commit, and numbers keep their digits", async () => {
  const jars = join(await installed("generator", ["pom.xml"], INSTALL, programs), "target", "dependency");
  const cluster = await Cluster.start();
  onTestFinished(() => cluster.close());
  const url = `http://${cluster.coordinator.address}`;
  const folder = ownFolder();
  const description = (await (await fetch(`${url}/openapi.json`)).json()) as Description;
  cpSync(programs, folder, { recursive: true });
  writeFileSync(join(folder, "openapi.json"), JSON.stringify(inSoak ? description : onlyTransactions(description)));
  const globalProperties = { apiTests: "false", modelTests: "false", apiDocs: "false", modelDocs: "false" };
  for (const [generatorName, outputDir] of Object.entries({ go: "openapi", java: "java" })) {
    const settings = { inputSpec: "openapi.json", generatorName, outputDir, globalProperties };
    writeFileSync(join(folder, `${generatorName}.json`), JSON.stringify(settings));
  }
  const generator = join(jars, "openapi-generator-cli.jar");
  await runIn(folder, ["java", ...SHORT_RUN, "-jar", generator, "batch", "go.json", "java.json"]);

  rmSync(join(folder, "openapi", "go.mod"));
  const path = ["-cp", ["classes", join(jars, "*")].join(delimiter)];
  const sources = ["-proc:none", "-sourcepath", join("java", "src", "main", "java"), "-d", "classes", "Main.java"];
  await runIn(folder, ["javac", ...SHORT_RUN.map((flag) => `-J${flag}`), ...path, ...sources]);
  const clients: CommandLine[] = [
    ["go", "run", "main.go"],
    ["java", ...SHORT_RUN, ...path, "Main"],
  ];
  for (const [program, ...rest] of clients) {
    const { stdout } = await promisify(execFile)(program, [...rest, url], { cwd: folder });
    const expected = [ROW, "aborted", "true", ROW, "committed", "20000001", "UNKNOWN_PARTICIPANT"];
    expect.soft(stdout.trim().split("\n"), program).toEqual(expected);
  }
});
