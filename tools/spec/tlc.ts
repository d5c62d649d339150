/** Runs TLC on one configuration. */

import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import type { Expected } from "./manifest.ts";
import { readReport, type Report } from "./report.ts";

/** The heap of one TLC. Two run at the same time, so that they need 4 GiB together. */
const HEAP = "-Xmx2g";

/** How often TLC counts the actions during the search. Only the count at the end is used, so this is rare. */
const COUNT_EVERY_MINUTES = "60";

/**
 * How many TLC processes run at the same time. Each has one worker: only then is the search exactly breadth first, so
 * that its depth can be compared.
 */
export const AT_ONCE = Math.min(2, availableParallelism());

export interface Run {
  readonly report: Report;
  readonly seconds: number;
}

/** @param folder absolute path of the specifications */
export async function runTlc(tools: { java: string; jar: string }, folder: string, entry: Expected): Promise<Run> {
  const scratch = mkdtempSync(join(tmpdir(), "nemcon-spec-"));
  const started = performance.now();
  const options = [
    HEAP,
    "-XX:+UseParallelGC",
    "-XX:ParallelGCThreads=1",
    // A small search is over before Java's optimizing compiler has paid for itself.
    ...(entry.sample === true ? ["-XX:TieredStopAtLevel=1"] : []),
    // TLC unpacks its standard modules there.
    `-Djava.io.tmpdir=${scratch}`,
    // Mutations extend modules of the folder above their own.
    `-DTLA-Library=${folder}`,
    "-cp",
    tools.jar,
    "tlc2.TLC",
    "-tool",
    "-cleanup",
    "-workers",
    "1",
    // In a mutation the violation ends the search, before the actions are counted.
    ...("violates" in entry ? [] : ["-coverage", COUNT_EVERY_MINUTES]),
    "-metadir",
    scratch,
    "-config",
    `${basename(entry.config)}.cfg`,
    `${basename(entry.module)}.tla`,
  ];
  try {
    const output = await outputOf(tools.java, options, join(folder, dirname(entry.module)));
    return { report: readReport(output), seconds: (performance.now() - started) / 1000 };
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

function outputOf(program: string, options: readonly string[], cwd: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, options, { cwd, stdio: ["ignore", "pipe", "pipe"] });
    let output = "";
    const take = (chunk: string): void => {
      output += chunk;
    };
    child.stdout.setEncoding("utf8").on("data", take);
    child.stderr.setEncoding("utf8").on("data", take);
    child.on("error", reject).on("close", () => resolve(output));
  });
}
