/**
 * Runs the tests that rest on other packages' private members with other versions of those packages:
 * `node test/suites/node/versions.ts oldest` takes the oldest tested ones, and `latest` the registry's newest.
 */

import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { TESTED_VERSIONS } from "../../../node/enlist/packages/members.ts";

const EITHER = ["enlist/packages", "enlist/libraries", "prisma-mysql"];
/** The file mysql.test.ts also expects behaviour that only recent versions of mysql2 have. */
const TESTS = { oldest: EITHER, latest: [...EITHER, "enlist/mysql"] };
const root = join(import.meta.dirname, "..", "..", "..");
const [which] = process.argv.slice(2);
if (which !== "oldest" && which !== "latest") throw new Error("Usage: node test/suites/node/versions.ts oldest|latest");

const folder = mkdtempSync(join(tmpdir(), "nemcon-versions-"));
try {
  cpSync(join(root, "test", "node", "enlist", "packages"), folder, { recursive: true });
  const manifest = join(folder, "package.json");
  const pinned = JSON.parse(readFileSync(manifest, "utf8")) as { readonly dependencies: object };
  const versions = Object.entries(TESTED_VERSIONS).map(([name, { oldest }]) => {
    const version = which === "oldest" ? oldest : execFileSync("npm", ["view", name, "version"]).toString().trim();
    process.stdout.write(`${name} ${version}\n`);
    return [name, version] as const;
  });
  const dependencies = { ...pinned.dependencies, ...Object.fromEntries(versions) };
  // Prisma's adapter takes a pool only if both use one copy of pg.
  writeFileSync(manifest, JSON.stringify({ ...pinned, dependencies, overrides: { pg: "$pg" } }));
  // The other packages stay pinned, whichever peers they ask for.
  const env = { ...process.env, npm_config_legacy_peer_deps: "true", ORM_PACKAGES: folder, TIER: "ci" };
  execFileSync("npm", ["install", "--package-lock-only", "--ignore-scripts", "--no-audit"], { cwd: folder, env });
  const files = TESTS[which].map((name) => `test/suites/node/${name}.test.ts`);
  const vitest = join(root, "node_modules", "vitest", "vitest.mjs");
  const { status } = spawnSync(process.execPath, [vitest, "run", "--maxWorkers=1", ...files], {
    cwd: root,
    env,
    stdio: "inherit",
  });
  process.exitCode = status ?? 1;
} finally {
  rmSync(folder, { recursive: true, force: true });
}
