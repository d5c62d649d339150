/** The programs that keep an account as an application over gRPC. */

import { cpSync, existsSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { runIn, type CommandLine } from "../../../support/orms.ts";

const root = join(import.meta.dirname, "../../../..");
const goSources = join(import.meta.dirname, "go");

/** Generates the code with the page's own commands. */
async function buildGo(folder: string, page: string): Promise<CommandLine> {
  const [template = "", commands = ""] = Array.from(page.matchAll(/```\w+\n([^]*?)```/g), ([, code]) => code);
  cpSync(goSources, folder, { recursive: true });
  cpSync(join(root, "proto/nemcon"), join(folder, "node_modules/nemcon/dist/proto/nemcon"), { recursive: true });
  writeFileSync(join(folder, "buf.gen.yaml"), template);
  await runIn(folder, ["sh", "-ec", commands], {
    PATH: [join(root, "node_modules/.bin"), process.env["PATH"]].join(delimiter),
  });
  await runIn(folder, ["go", "build", "-buildvcs=false", "-o", "account", "."]);
  return [join(folder, "account")];
}

/** By language: builds the program in an empty folder, as the manual's page says. */
export const programs: Readonly<Record<string, (folder: string, page: string) => Promise<CommandLine>>> = {
  Node: async () => [process.execPath, fileURLToPath(import.meta.resolve("./account.ts"))],
  ...(existsSync(goSources) && { Go: buildGo }),
};
