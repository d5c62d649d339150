/** What a person does to take a copy of a node's files into service, step by step. */

import { rmSync } from "node:fs";
import Database from "better-sqlite3";
import { expect } from "vitest";
import { nemcon } from "../../cli/nemcon.ts";
import type { Server } from "../../support/processes/processes.ts";

export const SUFFIXES = ["", "-wal", "-shm", "-witness"];

const REASON = "the disk is lost";

export interface Restored {
  readonly node: string;
  readonly service: string;
  readonly missing: readonly {
    readonly transaction: string;
    readonly state: string;
    readonly endedAtMs: number;
  }[];
  readonly complete: boolean;
  readonly gaps: readonly string[];
  readonly prepared: readonly { readonly transaction: string; readonly decision: string }[];
}

/** A backup as SQLite makes it, beside a process that runs. @returns where it is */
export async function backUp(file: string): Promise<string> {
  const copy = `${file}.backup`;
  const database = new Database(file, { readonly: true });
  try {
    await database.backup(copy);
  } finally {
    database.close();
  }
  return copy;
}

export function lose(file: string, suffixes = SUFFIXES): void {
  for (const suffix of suffixes) rmSync(`${file}${suffix}`, { force: true });
}

/** It is never ready. @returns what it said at its end */
export async function refusal(server: Server): Promise<string> {
  const [stderr, stdout] = [server.stderr.length, server.stdout.length];
  expect(await server.start(), "it was ready before its peers refused it").toBe(false);
  await server.ended;
  return server.stderr.slice(stderr) + server.stdout.slice(stdout);
}

/**
 * Does what the last message says, to the letter; a script gives its reason beside it.
 *
 * @param more what a person adds
 */
export async function follow(
  said: string,
  environment: Readonly<Record<string, string>> = {},
  more: readonly string[] = [],
): Promise<Restored> {
  const command = [...said.matchAll(/nemcon (operator restore [^"\n]+)/g)].at(-1)?.[1];
  if (command === undefined) throw new Error(`no command in: ${said}`);
  const args = [...command.trim().split(" "), ...more, "--reason", REASON, "--yes", "--json"];
  const done = await nemcon(args, { environment });
  if (done.code !== 0) throw new Error(`${command}: ${done.stdout}${done.stderr}`);
  return JSON.parse(done.stdout) as Restored;
}
