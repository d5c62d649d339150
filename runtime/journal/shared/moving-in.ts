/**
 * A journal on its way from a node's directory to the store. It is never in both: the file is renamed before the store
 * has all of it.
 */

import { copyFileSync, existsSync, renameSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import Database from "better-sqlite3";
import { NemconError } from "../../base/errors/index.ts";
import {
  isEmpty,
  journalFile,
  lockJournal,
  movedFiles,
  openJournal,
  peerLogsOf,
  summaryOf,
  syncDirectory,
  type JournalIdentity,
} from "../index.ts";
import type { Cache } from "./cache.ts";
import { Follower } from "./follower.ts";
import type { LogStore } from "./log.ts";

/** The journals of one process, whose folders are in one directory. They know each other, so all move in or none. */
export interface JointMove {
  /** Whether the other journals allow this one to move now. */
  readonly isDue: () => boolean;
}

export class LocalJournal {
  private readonly file: string;
  private readonly lock: { release(): void };

  private constructor(file: string) {
    this.file = file;
    this.lock = lockJournal(file);
  }

  /** @returns null: the directory has no journal @throws NemconError as `openJournal` */
  static in(directory: string, identity: JournalIdentity): LocalJournal | null {
    const file = journalFile(directory);
    if (isEmpty(file)) return existsSync(movedFiles(file).moving) ? new LocalJournal(file) : null;
    // This proves it complete, and brings it into today's format.
    openJournal({ ...identity, file, own: true, walBytes: 0 }).journal.close();
    return new LocalJournal(file);
  }

  /**
   * Compares it with the journal that the store has.
   *
   * @param isJoint whether it is part of a `JointMove`
   * @returns moved: that is this one. replaces: nobody relies on that one
   * @throws NemconError CONFIG_INVALID if both were in use
   */
  compare(stored: string, isJoint = false): "moved" | "replaces" {
    const { moving } = movedFiles(this.file);
    const theirs = summaryOf(stored);
    if (isEmpty(this.file) && summaryOf(moving).log === theirs.log) return "moved";
    if (theirs.isUnused) return "replaces";
    const advice = isJoint
      ? this.jointAdvice
      : "If the directory is an old one, name another directory. If it is to replace the store's journal, first run nemcon operator move-out (docs/operate/deployment.md#moving-in-and-out).";
    throw new NemconError(
      "CONFIG_INVALID",
      `${dirname(this.file)} has a journal, and the store has one of this node, too. ${advice}`,
    );
  }

  /**
   * Compares the participants that a coordinator's journal knows with those of the store, since their folders may be gone.
   *
   * @throws NemconError CONFIG_INVALID if it would refuse one of them
   */
  async compareParticipants(store: LogStore, cache: Cache): Promise<void> {
    const known = peerLogsOf(isEmpty(this.file) ? movedFiles(this.file).moving : this.file);
    for (const { name, node, role } of await store.heads(null)) {
      if (role !== "participant" || !known.has(node)) continue;
      const theirs = await readStored(name, store, cache.fileOf(name), summaryOf);
      if (theirs === null || theirs.isUnused || theirs.log === known.get(node)) continue;
      throw new NemconError(
        "CONFIG_INVALID",
        `The journal in ${dirname(this.file)} knows ${name} with another journal than the store has. ${this.jointAdvice}`,
      );
    }
  }

  private get jointAdvice(): string {
    return `To use the store's journals, name an empty folder with --directory. Use none of the journals in ${dirname(dirname(this.file))}, since they belong together (docs/operate/deployment.md#one-command).`;
  }

  /** From now on no node starts on it. */
  copyTo(cache: string): void {
    const { moving } = movedFiles(this.file);
    if (!isEmpty(this.file)) {
      const database = new Database(this.file);
      // This leaves no -wal file, or fails.
      database.pragma("journal_mode = DELETE");
      database.close();
      rename(this.file, moving);
    }
    for (const end of ["-wal", "-shm"]) rmSync(cache + end, { force: true });
    copyFileSync(moving, cache);
  }

  /** The store has all of it. */
  moved(): void {
    const { moving, moved } = movedFiles(this.file);
    rename(moving, moved);
    this.close();
  }

  close(): void {
    this.lock.release();
  }
}

/** @param file in a folder of its own, which is removed @returns null: the store has no whole journal of that name */
export async function readStored<Result>(
  name: string,
  store: LogStore,
  file: string,
  read: (file: string) => Result,
): Promise<Result | null> {
  const follower = new Follower({ store, name, file, onLostRows: () => undefined });
  try {
    await follower.catchUp();
    return follower.last.base > 0 ? read(file) : null;
  } finally {
    follower.close();
    rmSync(dirname(file), { recursive: true, force: true });
  }
}

export function rename(from: string, to: string): void {
  renameSync(from, to);
  syncDirectory(dirname(to));
}
