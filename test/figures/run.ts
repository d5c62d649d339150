/**
 * `npm run figures -- FOLDER`: runs each benchmark whose JSON the folder lacks, and then writes the tables of the README and
 * of the manual. All runs take about an hour, and need a quiet machine with PostgreSQL, a JDK and Maven. With `production`,
 * `tpcc`, `outbox` or `application` after the folder, it runs and writes only those.
 */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { nodeOrms } from "../support/orms.ts";
import { blocksOf, RUNS, SINGLE_BLOCKS, singleBlocksOf, withBlocks, type Reports } from "./tables.ts";

const PAGES = ["README.md", "docs/reference/benchmarks.md", "lab/bench/README.md"];
const root = fileURLToPath(new URL("../../", import.meta.url));

const chosen = process.argv.slice(3);
const isPartial = chosen.length > 0;
if (process.argv.length < 3 || chosen.some((name) => !(name in SINGLE_BLOCKS)))
  throw new Error("Name a folder for the runs: npm run figures -- FOLDER [production] [tpcc] [outbox] [application]");
const folder = resolve(process.argv[2]!);
mkdirSync(folder, { recursive: true });

const reports: Record<string, unknown> = {};
for (const [name, command] of Object.entries(RUNS)) {
  if (isPartial && !chosen.includes(name)) continue;
  const file = join(folder, `${name}.json`);
  if (!existsSync(file)) {
    process.stderr.write(`${name}: ${command}\n`);
    if (name === "application" && !existsSync(join(folder, "node_modules"))) await nodeOrms(folder);
    const [program, ...args] = command.split(" ");
    const all = program === "nemcon" ? [join(root, "cli/main.ts"), ...args, "--json"] : [join(root, program!), ...args];
    writeFileSync(
      file,
      execFileSync(process.execPath, all, { cwd: folder, stdio: ["ignore", "pipe", "inherit"], maxBuffer: 2 ** 28 }),
    );
  }
  reports[name] = JSON.parse(readFileSync(file, "utf8"));
}

const blocks = (isPartial ? singleBlocksOf : blocksOf)(reports as unknown as Reports);
for (const page of PAGES)
  writeFileSync(join(root, page), withBlocks(readFileSync(join(root, page), "utf8"), blocks, isPartial));
execFileSync(join(root, "node_modules/.bin/oxfmt"), PAGES, { cwd: root, stdio: "inherit" });
