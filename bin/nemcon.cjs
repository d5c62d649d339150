#!/usr/bin/env node
// The command `nemcon`. Old syntax on purpose: it also runs where the rest does not, to find a Node that will do.
"use strict";

const { spawn } = require("node:child_process");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { pathToFileURL } = require("node:url");
const { cachedNode, isNewEnough, nodeAround } = require("./node/find.cjs");

const root = path.resolve(__dirname, "..");

/** The built main in a package, the source in a clone: Node reads no TypeScript under node_modules. */
function main() {
  const source = path.join(root, "cli", "main.ts");
  return fs.existsSync(source) ? source : path.join(root, "dist", "cli", "main.js");
}

function newerNode() {
  try {
    return nodeAround(root) || cachedNode();
  } catch (error) {
    process.stderr.write(
      `nemcon needs Node 22.18 or newer (of Node 23: 23.6); this is ${process.version} (${process.execPath}).\n` +
        `A newer one could not be fetched: ${error.message}.\n` +
        "Install one, or add the package node@24 to your project: nemcon finds it in node_modules/.bin.\n",
    );
    return process.exit(1);
  }
}

/** Makes a shell wait for the end of this process, which closes the shell's input: nothing else runs after a SIGKILL. */
function endWithThisProcess(child) {
  if (child.pid === undefined || process.platform === "win32") return;
  const shell = spawn("sh", ["-c", 'read -r _; kill -s KILL -- "$0"', String(child.pid)], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  // A container may have no shell.
  shell.on("error", () => undefined);
  child.on("exit", () => shell.kill("SIGKILL"));
}

/** Runs the command in a child process, as if it were this process: its signals, its exit code, its end by SIGKILL. */
function become(node, flags) {
  const child = spawn(node, flags.concat(main(), process.argv.slice(2)), { stdio: "inherit" });
  endWithThisProcess(child);
  for (const signal of ["SIGINT", "SIGHUP", "SIGQUIT"]) {
    // A terminal sends Ctrl-C to the whole group: passed on, the child would get it twice, and twice means at once.
    process.on(signal, () => process.stdin.isTTY || child.kill(signal));
  }
  for (const signal of ["SIGTERM", "SIGUSR1", "SIGUSR2"]) process.on(signal, () => child.kill(signal));
  // npx and npm end at SIGTERM without passing it on.
  if (process.env.npm_command !== undefined) {
    const parent = process.ppid;
    setInterval(() => process.ppid === parent || child.kill("SIGTERM"), 500).unref();
  }
  child.on("error", (error) => {
    process.stderr.write("nemcon: " + node + ": " + error.message + "\n");
    process.exit(1);
  });
  child.on("exit", (code, signal) => process.exit(signal ? 128 + os.constants.signals[signal] : code));
}

if (!isNewEnough(process.version)) {
  become(newerNode(), []);
} else if (process.pid === 1) {
  // Linux drops the signals that a container's first process does not handle, even the SIGKILL by which a stuck
  // participant ends itself.
  become(process.execPath, process.execArgv);
} else {
  const entry = main();
  process.argv[1] = entry;
  import(pathToFileURL(entry).href).catch((error) => {
    process.stderr.write("nemcon: " + error.stack + "\n");
    process.exit(1);
  });
}
