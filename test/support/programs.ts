/**
 * Programs with the manual's examples in them. A service among them reads requests as lines of four fields with tabs
 * between them: ORM, ticket, the id of a sale to insert, and a fault. It answers `ok`, or its error in one line.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { onTestFinished } from "vitest";
import type { CommandLine } from "./orms.ts";

const MARK = /^([ \t]*)(?:\/\/|#) PAGE: (.+)$/gm;

export function ownFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-orms-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** @returns the program, with each comment `PAGE: WORDS` replaced by the example that has those words */
export function programOf(file: URL, take: (words: string) => string): string {
  return readFileSync(file, "utf8").replaceAll(MARK, (_, indent: string, words: string) => {
    const example = take(words).trimEnd();
    // Inside a function the program has its own imports.
    return (indent === "" ? example : example.replace(/^import .*\n+/, "")).replaceAll(/^/gm, indent);
  });
}

export type Sell = (orm: string, ticket: string, id: string, fault?: string) => Promise<string>;

/** It ends with the test. */
export function startService(cwd: string, [program, ...rest]: CommandLine): Sell {
  const child = spawn(program, rest, { cwd });
  const closed = once(child, "close");
  let said = "";
  child.stderr.on("data", (chunk: Buffer) => void (said += chunk.toString()));
  child.stdin.on("error", () => undefined);
  onTestFinished(async () => void (child.kill("SIGKILL"), await closed));
  const answers = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (orm, ticket, id, fault = "") => {
    child.stdin.write(`${[orm, ticket, id, fault].join("\t")}\n`);
    const answer = await answers.next();
    if (answer.done !== true) return answer.value;
    await closed;
    throw new Error(`The service has ended:\n${said}`);
  };
}
