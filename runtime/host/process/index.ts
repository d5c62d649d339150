/** Public API: this process, starting child processes, and finding ports for them. */

export { Child, codeOf, signalAtTheEnd } from "./child.ts";
export { commandFile, serverNode } from "./command-line.ts";
export { helperEnvironment, sharedCompileCache } from "./helper-environment.ts";
export { claimProcess, dependsOnApplicationThread, isOwnProcess } from "./own-process.ts";
export { freePorts, whyTaken } from "./ports.ts";
export { notifyReady } from "./systemd.ts";
export { version } from "./version.ts";
