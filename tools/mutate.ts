/**
 * `npm run mutate -- AREA [--only FILE]…`: runs Stryker on one area of tools/mutate/areas.ts, lists the mutants that no
 * test notices, and fails below 90 %. Results are kept, so the next run tests only what has changed; `--force` tests all.
 */

import { execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { removeFolder } from "./clean-up.ts";
import { areas, nearestTo, patternOf, tooLong } from "./mutate/areas.ts";

const root = fileURLToPath(new URL("../", import.meta.url));
const tool = join(root, "tools", "mutate");
const results = join(root, "node_modules", ".cache", "mutate");
const LEAST_SCORE = 90;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: "string", multiple: true },
    force: { type: "boolean", default: false },
    workers: { type: "string" },
  },
});
const [name = ""] = positionals;
const area = Object.hasOwn(areas, name) && positionals.length === 1 ? areas[name] : undefined;
if (area === undefined) {
  process.stderr.write(
    `usage: npm run mutate -- ${Object.keys(areas).join("|")} [--only FILE]… [--force] [--workers N]\n`,
  );
  process.exit(64);
}

/** Stryker rewrites the sources in place, so it gets a copy of the working tree, with links to the installed packages. */
function copyTree(copy: string): void {
  const list = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  for (const file of execFileSync("git", list, { cwd: root, encoding: "utf8" }).split("\0"))
    if (file !== "" && existsSync(join(root, file))) cpSync(join(root, file), join(copy, file));
  symlinkSync(join(root, "node_modules"), join(copy, "node_modules"));
}

const configuration = {
  testRunner: "kept-worker",
  plugins: [join(tool, "plugin.ts")],
  coverageAnalysis: "perTest",
  // The runner ends hung tests itself, and sooner.
  timeoutMS: 600_000,
  inPlace: true,
  disableTypeChecks: false,
  mutate: (values.only ?? area.sources).map((path) => patternOf(path, ".ts")),
  // Texts for people change no outcome, and the type checker holds the names of kinds.
  mutator: { excludedMutations: ["StringLiteral"] },
  incremental: true,
  incrementalFile: join(results, `${name}.json`),
  force: values.force,
  concurrency: Number(values.workers ?? availableParallelism()),
  warnings: { slow: false },
  dryRunTimeoutMinutes: 30,
  reporters: ["progress-append-only", "clear-text", "html"],
  clearTextReporter: { logTests: false, reportTests: false },
  htmlReporter: { fileName: join(results, `${name}.html`) },
  thresholds: { high: LEAST_SCORE, low: LEAST_SCORE, break: LEAST_SCORE },
};

/** `npm ci` deletes the installed packages first, which would break the run of another area. */
function installStryker(): void {
  const lock = readFileSync(join(tool, "package-lock.json"), "utf8");
  const installedLock = join(tool, "node_modules", ".installed-lock.json");
  if (existsSync(installedLock) && readFileSync(installedLock, "utf8") === lock) return;
  execFileSync("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"], {
    cwd: tool,
    stdio: "inherit",
  });
  writeFileSync(installedLock, lock);
}

installStryker();
mkdirSync(results, { recursive: true });
const folder = mkdtempSync(join(tmpdir(), "nemcon-mutate-"));
// Under root, database servers run as another user.
chmodSync(folder, 0o755);
const copy = join(folder, "tree");
// Stryker gets the terminal's interrupt too, and this process must outlive it to delete the copy.
process.on("SIGINT", () => undefined);
try {
  copyTree(copy);
  writeFileSync(join(copy, "stryker.config.json"), JSON.stringify(configuration));
  const stryker = join(tool, "node_modules", "@stryker-mutator", "core", "bin", "stryker.js");
  // Stryker first runs every test that it is given, also one that no mutant will meet.
  const sources = globSync(
    configuration.mutate.map((pattern) => pattern.replace(/:\d+-\d+$/, "")),
    { cwd: copy },
  );
  const needed = new Set(sources.flatMap((source) => nearestTo(source, area) ?? area.tests));
  const patterns = Array.from(needed, (path) => patternOf(path, ".test.ts"));
  const tests = globSync(patterns, { cwd: copy, exclude: tooLong }).toSorted().join();
  const env = { ...process.env, TIER: "quick", MUTATION_AREA: name, MUTATION_TESTS: tests, TMPDIR: folder };
  process.exitCode = spawnSync(process.execPath, [stryker, "run"], { cwd: copy, env, stdio: "inherit" }).status ?? 1;
} finally {
  removeFolder(folder);
}
