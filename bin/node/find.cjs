// Finds a Node that is new enough for nemcon, or fetches one. Old syntax on purpose: it runs under one that is not.
"use strict";

const { spawnSync } = require("node:child_process");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");

const manifest = path.join(__dirname, "package.json");
const packages = require(manifest).optionalDependencies;
const pinnedVersion = Object.values(packages)[0];
const isWindows = process.platform === "win32";

/** The range of `engines` in package.json. The SQLite driver needs Node-API 10, which Node 23 has since 23.6. */
function isNewEnough(version) {
  const [major, minor] = version.replace(/^v/, "").split(".").map(Number);
  return major > 23 || (major === 23 && minor >= 6) || (major === 22 && minor >= 18);
}

/** The Node that a package in `folder`/node_modules brought along, if it runs here and is new enough. */
function nodeIn(folder) {
  const places = [".bin"].concat(["node"].concat(Object.keys(packages)).map((name) => path.join(name, "bin")));
  return places
    .map((place) => path.join(folder, "node_modules", place, isWindows ? "node.exe" : "node"))
    .find((node) => {
      const version = fs.existsSync(node) && spawnSync(node, ["--version"], { encoding: "utf8" }).stdout;
      return version && isNewEnough(version.trim());
    });
}

/** Looks where Node looks for packages: in `folder`, then in its parents. */
function nodeAround(folder) {
  return nodeIn(folder) || (folder === path.dirname(folder) ? undefined : nodeAround(path.dirname(folder)));
}

/** The user's own cache folder, never the system's temporary one, where another user could leave a program. */
function cacheFolder() {
  const { LOCALAPPDATA, XDG_CACHE_HOME } = process.env;
  const cache = (isWindows ? LOCALAPPDATA : XDG_CACHE_HOME) || path.join(os.homedir(), ".cache");
  return path.resolve(cache, "nemcon", ["node", pinnedVersion, process.platform, process.arch].join("-"));
}

/** The user's registry and cache apply. Settings that an npm above this process passes on must not move the install. */
const installArguments = [
  "install",
  "--prefix=.",
  "--global=false",
  "--location=project",
  "--dry-run=false",
  "--include=optional",
  "--ignore-scripts",
  "--no-audit",
  "--no-fund",
  "--loglevel=error",
];

/** The pinned Node in the user's cache. npm installs it there the first time. Throws an error that says why it can't. */
function cachedNode() {
  const folder = cacheFolder();
  const cached = nodeIn(folder);
  if (cached) return cached;
  process.stderr.write(
    `nemcon: Node ${process.version} is too old. Fetching Node ${pinnedVersion} with npm, once, into ${folder}\n`,
  );
  fs.mkdirSync(path.dirname(folder), { recursive: true });
  // Installed beside its place and then renamed, so that commands that start together never see half of it.
  const fresh = fs.mkdtempSync(folder + ".");
  try {
    fs.copyFileSync(manifest, path.join(fresh, "package.json"));
    const npm = spawnSync("npm", installArguments, { cwd: fresh, stdio: ["ignore", "ignore", 2], shell: isWindows });
    if (npm.error) throw npm.error;
    if (!nodeIn(fresh)) throw new Error("npm has installed no Node that runs on this machine");
    if (fs.existsSync(folder) && !nodeIn(folder)) fs.rmSync(folder, { recursive: true, force: true });
    try {
      fs.renameSync(fresh, folder);
    } catch (error) {
      if (!nodeIn(folder)) throw error;
    }
    return nodeIn(folder);
  } finally {
    fs.rmSync(fresh, { recursive: true, force: true });
  }
}

module.exports = { cachedNode, isNewEnough, nodeAround, nodeIn };
