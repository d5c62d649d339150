/** The puppets in Python and Java. Each function builds its program in an empty folder. */

import { fileURLToPath } from "node:url";
import { javaOrms, pythonOrms, type CommandLine } from "../../support/orms.ts";

interface Program {
  readonly command: CommandLine;
  readonly env?: Record<string, string>;
}

const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));

async function inPython(file: string): Promise<Program> {
  return { command: [...(await pythonOrms()), "-B", pathOf(file)], env: { PYTHONPATH: pathOf("../../../python/src") } };
}

async function spring(folder: string): Promise<Program> {
  return { command: [...(await javaOrms(folder, ["-d", ".", pathOf("Puppet.java")])), "contract.Puppet"] };
}

export const foreignPuppets: Record<string, (folder: string) => Promise<Program>> = {
  sqlalchemy: () => inPython("with_sqlalchemy.py"),
  django: () => inPython("with_django.py"),
  spring,
};
