/** What cases need on this machine, and what to install where it is missing. */

import { spawnSync } from "node:child_process";
import type { Need } from "./case.ts";

export function needsPackage(name: string): Need {
  return () => {
    try {
      import.meta.resolve(name);
      return null;
    } catch {
      return `install the driver, by npm install ${name}`;
    }
  };
}

/** The need is met if the command succeeds, and its output matches. */
export function needsCommand([program = "", ...args]: readonly string[], install: string, output = /^/): Need {
  return () => {
    const { status, stdout } = spawnSync(program, args, { encoding: "utf8" });
    return status === 0 && output.test(stdout) ? null : install;
  };
}
