/**
 * Protects a journal that is open in an application's process. POSIX locks belong to the process: any close of a file
 * drops all locks on it, and two builds of SQLite do not see each other's. A connection that then believes that it is
 * alone resets the log's index (-shm) when it opens, and deletes the log (-wal) when it closes.
 *
 * If a second build of SQLite keeps the file open, the node detects that build before the next write, provided that the
 * node runs on Linux 6.2 or newer and the process has at most 512 open file descriptors. Otherwise a periodic check
 * detects the second build, and commits until then are at risk.
 */

import { fstatSync, statSync, writeSync } from "node:fs";

import type { NemconError } from "../base/errors/index.ts";
import { descriptorCount, descriptorsOf, LockProbe } from "./descriptors.ts";
import { journalRefusedError } from "./errors.ts";
import type { FileLock } from "./lock.ts";

/** Searches for a second build pause for this multiple of their duration, since they visit every descriptor. */
const SEARCH_PAUSE_FACTOR = 100;
/** With up to this many descriptors, each change of their number starts a search too. */
const FEW_DESCRIPTORS = 512;
const BUSY_MS = 10_000;

export class ProcessLocks {
  private readonly file: string;
  private readonly own: boolean;
  private readonly lock: FileLock;
  private readonly lockFileProbe: LockProbe;
  private readonly databaseProbes: readonly LockProbe[];
  /** SQLite's descriptor of the index; undefined: the system lists none. */
  private readonly index: number | undefined;
  /** The greatest length that the index has had. SQLite may have mapped that much of it. */
  private indexBytes: number;
  /** The connection that has taken lost locks again. */
  private substitute: { close(): void } | null = null;
  private search = { dueMs: 0, descriptors: 0 };

  /** @param own whether the file has only the journal, so that the application has no connection to it */
  constructor(file: string, own: boolean, lock: FileLock) {
    this.file = file;
    this.own = own;
    this.lock = lock;
    this.lockFileProbe = new LockProbe(`${file}-lock`);
    this.databaseProbes = [new LockProbe(file), new LockProbe(`${file}-shm`)];
    [this.index] = descriptorsOf(`${file}-shm`);
    this.indexBytes = statSync(`${file}-shm`).size;
  }

  /** To be called between transactions. @throws NemconError DATABASE_UNUSABLE, JOURNAL_LOCKED; I/O errors */
  check(): void {
    if (this.lockFileProbe.isLost()) this.lock.renew();
    const isLost = this.databaseProbes.some((probe) => probe.isLost());
    if (this.own) {
      if (isLost) this.lockAgain();
      this.keepIndexLength();
    } else if (isLost) {
      throw sharedFileError(
        this.file,
        "other code in this process has opened and closed it, which drops SQLite's locks",
      );
    } else {
      this.searchIfDue();
    }
  }

  /** To be called after the journal's connection was closed. */
  close(): void {
    this.substitute?.close();
    for (const probe of [this.lockFileProbe, ...this.databaseProbes]) probe.close();
  }

  /**
   * The journal's build of SQLite believes that it has its locks, and never asks for them again. Node's build takes the
   * same ones for the process. Its connection is read-only, so that it can't delete the log when it closes.
   */
  private lockAgain(): void {
    const { DatabaseSync } = process.getBuiltinModule("node:sqlite");
    this.substitute?.close();
    this.substitute = null;
    const database = new DatabaseSync(this.file, { readOnly: true });
    this.substitute = database;
    database.exec(`PRAGMA busy_timeout = ${BUSY_MS}; PRAGMA schema_version`);
  }

  /** An index that another connection has rebuilt may be shorter than its mapping, and a write there raises SIGBUS. */
  private keepIndexLength(): void {
    if (this.index === undefined) return;
    const { size } = fstatSync(this.index);
    const missing = this.indexBytes - size;
    if (missing > 0) writeSync(this.index, Buffer.alloc(missing), 0, missing, size);
    else this.indexBytes = size;
  }

  private searchIfDue(): void {
    const [beganMs, descriptors] = [performance.now(), descriptorCount()];
    const hasChanged = descriptors !== this.search.descriptors && descriptors <= FEW_DESCRIPTORS;
    if (!hasChanged && beganMs < this.search.dueMs) return;
    refuseSecondBuild(this.file);
    this.search = { dueMs: beganMs + SEARCH_PAUSE_FACTOR * (performance.now() - beganMs), descriptors };
  }
}

/**
 * To be called while nemcon's build has the file open. All connections of one build share one descriptor of the index.
 *
 * @throws NemconError DATABASE_UNUSABLE
 */
export function refuseSecondBuild(file: string): void {
  if (descriptorsOf(`${file}-shm`).length > 1)
    throw sharedFileError(file, "a second build of SQLite in this process has it open, and ignores nemcon's locks");
}

function sharedFileError(file: string, what: string): NemconError {
  return journalRefusedError(
    "DATABASE_UNUSABLE",
    file,
    `${what}. The participant stops, since further commits could be lost. ` +
      "In this process, open the file only with nemcon's copy of better-sqlite3, and not with node:sqlite, another driver, or node:fs. " +
      "Or serve it from another process, as a sidecar does, and embed without operations as functions (docs/use/sqlite.md#in-the-same-process).",
  );
}
