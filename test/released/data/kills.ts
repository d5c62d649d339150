/** Kills a process that migrates a journal before each of its system calls that change a file. */

import { execFile } from "node:child_process";
import { cpSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual, promisify } from "node:util";
import { expect } from "vitest";
import { describeJournal, openJournal } from "../../../runtime/journal/index.ts";
import { readOnly } from "../../../runtime/journal/load.ts";
import { findJournal } from "../../../runtime/journal/stored.ts";
import { temporaryDirectory } from "../../runtime/journal/journals.ts";
import { debianProgram } from "../../support/debian.ts";
import { journalOptions, unpackFixture } from "./fixture.ts";

export const strace = process.platform === "linux" ? debianProgram("strace", "usr/bin/strace") : null;
const CALLS = "pwrite64,fsync,fdatasync,ftruncate,unlink,unlinkat";

/** @param every of those calls, every so many. @returns how many kills left which format */
export async function killAtEachWrite(node: string, every: number): Promise<{ earlier: number; today: number }> {
  const [original, copy, log] = ["original", "copy", "calls"].map((name) => join(temporaryDirectory(), name)) as [
    string,
    string,
    string,
  ];
  unpackFixture("55c67ae", original);
  const options = journalOptions(copy, node);
  const { file } = options;
  const run = (...words: string[]) => {
    rmSync(copy, { recursive: true, force: true });
    cpSync(original, copy, { recursive: true });
    const paths = ["", "-wal", "-shm", "-witness"].flatMap((end) => ["-P", file + end]);
    const program = [process.execPath, join(import.meta.dirname, "open-journal.ts"), copy, node];
    return promisify(execFile)(strace!, ["-o", log, "-e", `trace=${CALLS}`, ...paths, ...words, ...program]);
  };
  const entriesIn = (journal: string) => describeJournal(journal).rows.map(({ entries }) => entries);
  const entries = entriesIn(journalOptions(original, node).file);
  await run();
  const counts = new Map<string, number>();
  const left = { earlier: 0, today: 0 };
  for (const [place, [, call = ""]] of [...readFileSync(log, "utf8").matchAll(/^(\w+)\(/gm)].entries()) {
    const count = counts.set(call, (counts.get(call) ?? 0) + 1).get(call)!;
    if (place % every !== 0) continue;
    const at = `${call} ${count}`;
    await expect(run("-e", `inject=${call}:signal=KILL:when=${count}`), at).rejects.toMatchObject({
      signal: "SIGKILL",
    });
    const release = readOnly(options, (database) => findJournal(database, file)!.earlierRelease);
    left[release === null ? "today" : "earlier"] += 1;
    openJournal(options).journal.close();
    expect(isDeepStrictEqual(entriesIn(file), entries), `the entries after a kill at ${at}`).toBe(true);
    expect(
      readOnly(options, (database) => database.pragma("integrity_check", { simple: true })),
      at,
    ).toBe("ok");
  }
  return left;
}
