/**
 * `npm run figures -- FOLDER`: runs the headline's cases of `nemcon bench`, unless the folder has their JSON, and writes the
 * tables of the README and of the manual. That needs a quiet machine with PostgreSQL, Go, a JDK and Maven. With `faults` or
 * `regions` after the folder, it does the same for those runs of `nemcon compare`.
 */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { RUNS, withBlocks } from "./tables.ts";

const PAGES = ["README.md", "docs/reference/benchmarks.md"];
const root = fileURLToPath(new URL("../../", import.meta.url));

const [given, ...chosen] = process.argv.slice(2);
if (given === undefined || chosen.some((name) => !(name in RUNS)))
  throw new Error("Name a folder for the runs: npm run figures -- FOLDER [bench] [faults] [regions]");
const folder = resolve(given);
mkdirSync(folder, { recursive: true });

for (const name of chosen.length === 0 ? ["bench"] : chosen) {
  const [{ command, blocks }, file] = [RUNS[name]!, join(folder, `${name}.json`)];
  if (!existsSync(file)) {
    process.stderr.write(`nemcon ${command}\n`);
    const args = [join(root, "cli/main.ts"), ...command.split(" "), "--json"];
    writeFileSync(
      file,
      execFileSync(process.execPath, args, { cwd: folder, stdio: ["ignore", "pipe", "inherit"], maxBuffer: 2 ** 28 }),
    );
  }
  const texts = blocks(JSON.parse(readFileSync(file, "utf8")) as never);
  for (const page of PAGES) writeFileSync(join(root, page), withBlocks(readFileSync(join(root, page), "utf8"), texts));
}
execFileSync(join(root, "node_modules/.bin/oxfmt"), PAGES, { cwd: root, stdio: "inherit" });
