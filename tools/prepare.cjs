// The script `prepare`, the only one that npm runs both for `npm pack` and for an install from a git URL: builds dist/.
// It runs with whatever version of Node the machine has, so it uses only old JavaScript and no packages.
"use strict";

const { spawnSync } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");

const root = path.resolve(__dirname, "..");
const { env } = process;

/**
 * For `npm install --global GIT_URL`, npm runs `npm install` in a temporary clone, and that one inherits `--global`: it
 * replaces the package's new folder, into which the dependencies are being unpacked, with a link to the clone. npm would
 * then unpack the package through the link and delete the clone (https://github.com/npm/cli/issues/6984). So the link
 * becomes a folder again, and the package that npm makes of this clone brings the lost dependencies along.
 */
function repairGlobalInstall() {
  const isGlobal = env.npm_config_global === "true" || env.npm_config_location === "global";
  // npm sets this variable only for the install in its temporary clone.
  if (!isGlobal || env._PACOTE_NO_PREPARE_ === undefined) return;
  const modules = process.platform === "win32" ? "node_modules" : path.join("lib", "node_modules");
  const installed = path.join(env.npm_config_global_prefix, modules, "nemcon");
  if (!fs.existsSync(installed) || fs.realpathSync(installed) !== fs.realpathSync(root)) return;
  fs.unlinkSync(installed);
  fs.mkdirSync(installed, { recursive: true });
  const file = path.join(root, "package.json");
  const manifest = JSON.parse(fs.readFileSync(file, "utf8"));
  manifest.bundleDependencies = Object.keys(manifest.dependencies);
  fs.writeFileSync(file, JSON.stringify(manifest, null, 2) + "\n");
}

/** Output goes to stderr: the stdout of `npm pack` is the name of the file. */
function run(node, script) {
  const result = spawnSync(node, [path.join(__dirname, script)], { cwd: root, stdio: ["ignore", 2, 2] });
  if (result.error) throw result.error;
  if (result.status !== 0) process.exit(result.status || 1);
}

// `npm ci` is how ensure.cjs sets up a clone, which runs from its sources. npm 10 runs `prepare` despite --ignore-scripts.
if (env.npm_command !== "ci" && env.npm_config_ignore_scripts !== "true") {
  const { nodeIn } = require("../bin/node/find.cjs");
  repairGlobalInstall();
  // `npm install` has just installed the packages, unless it was a global one or left out those for development.
  if (env.npm_command !== "install" || nodeIn(root) === undefined) run(process.execPath, "ensure.cjs");
  run(nodeIn(root) || process.execPath, "bundle.ts");
}
