/** Leaves an SQLite file as if nemcon had never served it. */

import { existsSync } from "node:fs";
import Database from "better-sqlite3";
import { NemconError } from "../runtime/base/errors/index.ts";
import {
  dropOwnSchema,
  isEmpty,
  lockJournal,
  readCopy,
  readOnly,
  realFile,
  removeSideFiles,
} from "../runtime/journal/index.ts";
import { command } from "../runtime/base/text/index.ts";
import { countKept } from "./tables/sqlite/waiting.ts";

const BUSY_MS = 10_000;
const IF_LOST = "If another file is lost or new, first run nemcon serve once with --restore.";

/** @returns what a reset would lose, and how to end that first; null: nothing */
export function whyNoReset(file: string): string | null {
  const { prepared, meta } = readCopy(file);
  if (prepared.length > 0)
    return `it holds the prepared transactions ${prepared.map(({ transaction }) => transaction).join(", ")}, which may have committed elsewhere. Start nemcon until nemcon operator in-doubt lists nothing. ${IF_LOST}`;
  const [kept] = meta === null ? [] : readOnly({ file, own: false }, countKept);
  if (meta === null || kept === undefined) return null;
  const at = meta.succession?.service ?? meta.node;
  const consumer = kept.consumer === "" ? ["nobody", "--new"] : [kept.consumer];
  const skip = command("messages", kept.topic, "--at", at, "--as", ...consumer, "--skip", "--coordinator", "ADDRESS");
  return `messages of ${kept.topic} wait, are delayed or are parked. Start nemcon, and let their consumers finish. ${IF_LOST} To give the messages up instead, drop the parked ones (docs/use/messaging.md#managing-topics), and run: ${skip}`;
}

/**
 * Drops nemcon's tables and triggers, whatever they hold, and deletes the side files. The file may be missing.
 *
 * @throws NemconError JOURNAL_LOCKED, DATABASE_UNUSABLE
 */
export function resetFile(named: string): void {
  const file = existsSync(named) ? realFile(named) : named;
  const lock = lockJournal(file);
  try {
    if (!isEmpty(file)) dropIn(file);
  } finally {
    lock.release();
  }
  removeSideFiles(file);
}

/** Resets the file of a test, unless a real cluster has served it. @throws NemconError DATABASE_UNUSABLE, JOURNAL_LOCKED */
export function resetTestFile(file: string, clusterPrefix: string): void {
  if (!existsSync(file))
    throw new NemconError("DATABASE_UNUSABLE", `There is no database ${file}. Create it with its tables first.`);
  const { meta } = readCopy(file);
  if (meta !== null && !meta.cluster.startsWith(clusterPrefix))
    throw new NemconError(
      "DATABASE_UNUSABLE",
      `${file} holds the journal of ${meta.node} in the cluster ${meta.cluster}, which a test would delete. Give the test a file of its own, or run: ${command("operator", "reset", file)}`,
    );
  resetFile(file);
}

function dropIn(file: string): void {
  let database: Database.Database | null = null;
  try {
    database = new Database(file, { timeout: BUSY_MS, fileMustExist: true });
    database.pragma("synchronous = FULL");
    database.transaction(dropOwnSchema).immediate(database);
  } catch (cause) {
    const what = cause instanceof Error ? cause.message : String(cause);
    const advice = "Check that this user may write it, and that no other program keeps it locked.";
    throw new NemconError("DATABASE_UNUSABLE", `${file} was not reset: ${what}. ${advice}`, { cause });
  } finally {
    database?.close();
  }
}
