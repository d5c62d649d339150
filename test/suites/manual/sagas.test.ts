/** The examples in examples/sagas, as their scripts run them: with real processes, which they kill. */

import { execFile } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { examplesOf } from "../../support/manual/page.ts";
import * as manual from "../../support/manual/sections.ts";

const folder = fileURLToPath(new URL("../../../examples/sagas", import.meta.url));

/** @returns the cells of the example's table, by the name of each case @throws if its own verdict is bad */
async function tableOf(example: string, signal: AbortSignal): Promise<Record<string, string[]>> {
  const env = { ...process.env, NODE_OPTIONS: "--conditions=nemcon-source", NO_COLOR: "1" };
  const { stdout } = await promisify(execFile)(process.execPath, [join(folder, example, "run.mts")], {
    env,
    signal,
  }).catch((error: unknown) => Promise.reject(new Error(`${String(error)}\n${(error as { stdout?: string }).stdout}`)));
  const lines = stdout.split("\n").filter((line) => line.startsWith("│"));
  const rows = lines.slice(1).map((line) =>
    line
      .split("│")
      .slice(1, -1)
      .map((cell) => cell.replaceAll("'", "").trim()),
  );
  return Object.fromEntries(rows.map(([name = "", ...cells]) => [name, cells]));
}

/** These calls in this order. On a slow machine each may come more often. */
const calls = (...names: string[]): unknown =>
  expect.stringMatching(new RegExp(`^${names.map((name) => `(${name} ?)+`).join("")}$`));

test.concurrent("a charge is refunded exactly if its order has not committed", async ({ signal }) => {
  expect(await tableOf("card", signal)).toEqual({
    "nothing fails": ["1", "true", "false", "paid"],
    "sold out": ["0", "true", "true", "cancelled"],
    "killed before the charge": ["0", "false", "true", "cancelled"],
    "killed after the charge": ["0", "true", "true", "cancelled"],
    "killed, ordered again": ["1", "true", "false", "paid"],
    "slower than its cancellation": ["0", expect.any(String), "true", "cancelled"],
  });
});

test.concurrent("a saga's step or compensation that is called twice takes effect once", async ({ signal }) => {
  expect(await tableOf("saga", signal)).toEqual({
    "nothing fails": [calls("reserve", "debit"), "done", "8", "70"],
    "sold out": [calls("reserve"), "undone", "10", "100"],
    "too little money": [calls("reserve", "debit", "release"), "undone", "10", "100"],
    "service killed after the debit": [calls("reserve", "debit", "debit"), "done", "8", "70"],
    "saga killed after the release": [calls("reserve", "debit", "release", "release"), "undone", "10", "100"],
  });
});

test.concurrent("a try, confirm or cancel that is repeated or late takes effect once at most", async ({ signal }) => {
  const among = (some: string): unknown => expect.stringContaining(some);
  expect(await tableOf("tcc", signal)).toEqual({
    "nothing fails": [among("commit"), "committed", "1", "70"],
    "too little money": [among("prepare"), "aborted", "0", "100"],
    "killed after try and confirm": [among("commit commit"), "committed", "1", "70"],
    "killed after try and cancel": [among("abort abort"), "aborted", "0", "100"],
    "a cancel overtakes its try": [among("abort prepare"), "votes no", "0", "100"],
  });
});

test("the page on sagas quotes the programs that run", () => {
  const oneLine = (text: string): string => text.replaceAll(/\s+/g, " ");
  const programs = globSync(join(folder, "*/*.mts")).map((file) => oneLine(readFileSync(file, "utf8")));
  const examples = examplesOf(manual.sagas).map(oneLine);
  expect(examples).not.toEqual([]);
  expect(examples.filter((example) => !programs.some((program) => program.includes(example)))).toEqual([]);
});
