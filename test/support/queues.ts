/** Installs the job queues and the brokers' clients of test/support/packages/. */

import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { installed, NPM_INSTALL, PIP_INSTALL, type CommandLine } from "./orms.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
export const supportPackages = join(root, "test", "support", "packages");

/** Lets the modules of a folder import these packages and nemcon. @returns what runs such a module */
export async function nodeQueues(folder: string): Promise<CommandLine> {
  const kept = await installed("queues", ["package.json", "package-lock.json"], NPM_INSTALL, supportPackages);
  const { dependencies } = JSON.parse(readFileSync(join(kept, "package.json"), "utf8")) as { dependencies: object };
  mkdirSync(join(folder, "node_modules"), { recursive: true });
  for (const name of Object.keys(dependencies))
    symlinkSync(join(kept, "node_modules", name), join(folder, "node_modules", name));
  symlinkSync(root, join(folder, "node_modules", "nemcon"));
  return [process.execPath, "--conditions=nemcon-source"];
}

/** @returns a Python that has Procrastinate and SQLAlchemy, and imports nemcon from its sources */
export async function pythonQueues(): Promise<CommandLine> {
  const kept = await installed("python-queues", ["requirements.txt"], PIP_INSTALL, supportPackages);
  return ["env", `PYTHONPATH=${join(root, "python", "src")}`, join(kept, "venv", "bin", "python")];
}
