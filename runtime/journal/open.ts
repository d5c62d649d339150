/** Opens a node's journal: locks it, proves it complete, and forces the new incarnation before the node serves. */

import { writeSync } from "node:fs";
import { dirname, join } from "node:path";

import type Database from "better-sqlite3";

import { assert, type NodeId } from "../../protocols/index.ts";
import { inMiB, type Succession } from "../engine/index.ts";
import { NemconError } from "../base/errors/index.ts";
import { BUSY_TRIES, connect } from "./connect.ts";
import { makeDirectory, realFile } from "./directory.ts";
import { isBusy, isFull, messageOf, noSpaceToStart, journalRefusedError, writeFailed } from "./errors.ts";
import { SqliteJournal, type Hooks, type JournalFaults, type Replication } from "./journal.ts";
import { checkNotMoved } from "./moved.ts";
import { isEmpty, loadJournal, readOnly, replayOf, type Loaded, type ReplayedRow } from "./load.ts";
import { lockJournal, type FileLock } from "./lock.ts";
import {
  createTables,
  LACKING_FORMAT,
  MetaWriter,
  newMeta,
  TABLES,
  tablesOf,
  tagOf,
  withNextStart,
  type JournalIdentity,
  type Meta,
} from "./meta.ts";
import { rewriteJournal } from "./migrations/index.ts";
import { OpenFiles } from "./open-files.ts";
import { ProcessLocks, refuseSecondBuild } from "./process-locks.ts";
import { dropOwnSchema } from "./removal.ts";
import { RowSizes } from "./sizes.ts";
import { Space, lacksSpace } from "./space.ts";
import { findJournal } from "./stored.ts";
import type { LastRow } from "./verify.ts";
import { Wal } from "./wal.ts";
import { Witness } from "./witness.ts";

export interface JournalOptions extends JournalIdentity {
  /** The SQLite database: a node's own (`journalFile`), or the one with the users' tables of a participant. */
  readonly file: string;
  /** true: the database belongs to the journal alone, and is refused if it has other tables. */
  readonly own: boolean;
  /** The size to which the -wal file is extended, and about its limit. Default: 32 MiB; 8 MiB with users' tables. */
  readonly walBytes?: number;
  /** How long to wait for another writer before the process stops, in milliseconds. Default: 10,000. */
  readonly busyMs?: number;
  /** true: once open, it waits for another writer without a limit. That writer can't be in this process. Default: false. */
  readonly outwaitsWriters?: boolean;
  /** true: an operator declared the journal complete, although its witness does not show it. */
  readonly acceptWitness?: boolean;
  /** Whether the node gives out ids, so that a new journal counts its incarnations from its tag. Default: false. */
  readonly givesIds?: boolean;
  /** Makes writes durable in place of the file, which is then a cache. Default: none. */
  readonly replication?: Replication | undefined;
  /** Whether an application's code runs in this process too, and may open the journal's files. Default: false. */
  readonly sharesProcess?: boolean;
  /** Whether other nodes use this thread, so that the journal's own file is better forced on another. Default: false. */
  readonly syncsInBackground?: boolean;
  readonly faults?: JournalFaults;
  readonly hooks?: Partial<Hooks>;
}

export interface OpenedJournal {
  readonly journal: SqliteJournal;
  /** The entries of all rows, in order. To be read once, before anything is written. */
  readonly replayed: Iterable<ReplayedRow>;
  readonly incarnation: number;
  /** The journal's tag, or 1 if it has begun without one. */
  readonly firstIncarnation: number;
  /** The node's name in the journal: the one asked for, or that of the node which now serves under it. */
  readonly node: NodeId;
  readonly succession: Succession | null;
  /** The journal's id, a UUID. */
  readonly log: string;
  /** The sequence of the next row. */
  readonly startSequence: number;
}

const MIB = 1024 * 1024;
const BUSY_MS = 10_000;
/** Added to the incarnation on an operator's acceptance: a lost part can't have had as many, so no id is reused. */
const ACCEPTED_INCARNATIONS = 1_000;

/** The journal in a directory that belongs to the node alone. */
export function journalFile(directory: string): string {
  return join(directory, "journal.db");
}

/**
 * @throws NemconError JOURNAL_LOCKED, JOURNAL_DAMAGED, JOURNAL_SHORTENED, JOURNAL_RESTORED, JOURNAL_FOREIGN,
 *   JOURNAL_FORMAT, DIRECTORY_UNWRITABLE, DIRECTORY_FOREIGN, DATABASE_UNUSABLE, WRITE_FAILED, DISK_FULL
 */
export function openJournal(asked: JournalOptions): OpenedJournal {
  try {
    return open(asked);
  } catch (thrown) {
    throw startError(asked.file, thrown);
  }
}

/** What a node's start has thrown, or DISK_FULL if that is the cause. @param file the node's journal */
export function startError(file: string, thrown: unknown): unknown {
  return lacksSpace(file, thrown) ? noSpaceToStart(file, thrown) : thrown;
}

function open(asked: JournalOptions): OpenedJournal {
  makeDirectory(dirname(asked.file));
  const options = { ...asked, file: realFile(asked.file) };
  const lock = lockJournal(options.file);
  try {
    if (isEmpty(options.file)) checkNotMoved(options.file);
    else if (options.sharesProcess === true && !options.own) checkIsOnlyBuild(options);
    const loaded = loadInTodaysFormat(options);
    const database = connectTo(options);
    try {
      return start(options, database, loaded, lock);
    } catch (thrown) {
      database.close();
      throw thrown;
    }
  } catch (thrown) {
    lock.release();
    throw thrown;
  }
}

/** A read-only connection looks, since a writable one would delete the other build's log when it closes. */
function checkIsOnlyBuild(options: JournalOptions): void {
  readOnly(options, (database) => {
    database.pragma("schema_version");
    refuseSecondBuild(options.file);
  });
}

function connectTo({ file, busyMs = BUSY_MS, faults = {} }: JournalOptions): Database.Database {
  return connect(file, { busyMs, unsynced: faults.noSync === true });
}

/** A journal of an earlier release is rewritten only after it was proven complete, and is then proven again. */
function loadInTodaysFormat(options: JournalOptions): Loaded | null {
  const { file, acceptWitness = false } = options;
  const hooks = { ...defaultHooks, ...options.hooks };
  const loaded = loadJournal({
    ...options,
    acceptWitness,
    isCache: options.replication !== undefined,
    readAhead: options.replication?.readAhead,
  });
  if (loaded === null || loaded.earlierRelease === null) return loaded;
  assert(options.replication === undefined, "a journal is in today's format before it moves to a store");
  const { earlierRelease, sizes, end } = loaded;
  const database = connectTo(options);
  try {
    hooks.warn(
      `${file}: rewriting the journal of release ${earlierRelease} (${sizes.nextSequence - sizes.firstSequence} rows) in today's format, which that release can't read. If this process is stopped meanwhile, the next start begins again (docs/operate/upgrading.md).`,
    );
    const stored = findJournal(database, file);
    assert(stored !== null, `${file} lost its journal while it was locked`);
    rewriteJournal(database, { meta: stored.meta, end }, stored.entriesOf);
  } catch (thrown) {
    if (!isFull(thrown)) throw startFailed(file, "rewrite the journal", thrown);
    const message = `the disk has no space to rewrite the journal, which takes about ${inMiB(2 * sizes.bytes + MIB)} for a moment. Nothing was changed. Free space on the disk, then start again.`;
    throw journalRefusedError("DISK_FULL", file, message, thrown);
  } finally {
    database.close();
  }
  return loadJournal({ ...options, acceptWitness });
}

function start(
  options: JournalOptions,
  database: Database.Database,
  loaded: Loaded | null,
  lock: FileLock,
): OpenedJournal {
  const { file, own, walBytes = own ? 32 * MIB : 8 * MIB, faults = {}, replication, sharesProcess } = options;
  const hooks = { ...defaultHooks, ...options.hooks };
  let witness: Witness | null = null;
  try {
    const found = loaded ?? create(database, options);
    const seen = (witness = new Witness(file, found.meta.log, faults.noSync === true));
    const isNew = found.meta.incarnation === 0;
    // The witness is durable before the first incarnation. From then on a missing witness means that it was lost.
    if (isNew) writeHighWaterMark(seen, found.meta, found.end);
    const space = new Space(database, walBytes);
    const wal = new Wal(database, {
      bytes: walBytes,
      spareBytes: () => space.spareBytes,
      warn: (message) => hooks.warn(message),
      checkpointed: () => seen.sync(),
    });
    const extendedBytes = wal.extend();
    if (extendedBytes < walBytes)
      hooks.warn(
        `${file}: the disk has little space: its log was extended to ${inMiB(extendedBytes)}, and is to have ${inMiB(walBytes)} (wal.extendBytes). ` +
          "This node works, and extends the log when space becomes free. Free space on the disk.",
      );
    if (found.madeFor !== null) {
      const { cluster, node, role } = found.madeFor;
      hooks.warn(
        `${file}: the journal was made for the ${role} ${node} of cluster ${cluster}, which never linked with another node. It now belongs to the ${options.role} ${options.node} of cluster ${options.cluster}.`,
      );
    }
    replication?.attach(database, found.end.sequence);
    const meta = nextIncarnation(database, found, options);
    wal.run();
    space.look();
    writeHighWaterMark(seen, meta, found.end);
    const files =
      replication === undefined
        ? new OpenFiles(database, sharesProcess === true ? new ProcessLocks(file, own, lock) : null)
        : null;
    const release = (): void => {
      replication?.detach();
      seen.sync();
      database.close();
      seen.close();
      files?.close();
      lock.release();
    };
    const { end, sizes } = found;
    const journal = new SqliteJournal({
      database,
      meta,
      end,
      sizes,
      witness: seen,
      wal,
      space,
      files,
      hooks,
      faults,
      replication,
      // The write of participant/lacking-votes.ts has to be durable when it returns.
      syncsInBackground:
        options.syncsInBackground === true && own && faults.noSync !== true && meta.format !== LACKING_FORMAT,
      busyTries: BUSY_TRIES,
      outwaitsWriters: options.outwaitsWriters === true,
      release,
    });
    const { incarnation, log, node, succession } = meta;
    const startSequence = end.sequence + 1;
    return {
      journal,
      replayed: found.live?.rows() ?? replayOf(database),
      incarnation,
      firstIncarnation: options.givesIds === true && incarnation >= tagOf(meta) ? tagOf(meta) : 1,
      node,
      succession,
      log,
      startSequence,
    };
  } catch (thrown) {
    witness?.close();
    replication?.detach();
    throw startFailed(file, "begin the next incarnation", thrown);
  }
}

/** @param doing what failed, to complete "could not …" */
function startFailed(file: string, doing: string, thrown: unknown): NemconError {
  if (thrown instanceof NemconError) return thrown;
  if (!isBusy(thrown)) return writeFailed(file, doing, thrown);
  return journalRefusedError(
    "JOURNAL_LOCKED",
    file,
    `another process holds the database's write lock: ${messageOf(thrown)}. Stop it, or try again later.`,
    thrown,
  );
}

function writeHighWaterMark(witness: Witness, { incarnation }: Meta, { sequence, chain }: LastRow): void {
  witness.write(incarnation, sequence, chain);
  witness.sync();
}

function create(database: Database.Database, identity: JournalIdentity): Loaded {
  const meta = newMeta(identity, null);
  database
    .transaction(() => {
      // Only a dump of the schema leaves the journal's tables here: empty, and in another tool's spelling.
      if (TABLES.some((table) => tablesOf(database).has(table))) dropOwnSchema(database);
      createTables(database);
      new MetaWriter(database).write(meta);
    })
    .immediate();
  const { sequence, chain } = meta.anchor;
  return {
    meta,
    end: { sequence: sequence - 1, chain },
    sizes: new RowSizes(sequence),
    madeFor: null,
    earlierRelease: null,
  };
}

function nextIncarnation(database: Database.Database, { meta, end, madeFor }: Loaded, options: JournalOptions): Meta {
  const step = meta.incarnation === 0 && options.givesIds === true ? tagOf(meta) : 1;
  // After an operator's acceptance, peers must not compare with starts that they saw of another copy.
  const next =
    options.acceptWitness === true
      ? withNextStart({ ...meta, starts: [] }, end.sequence, ACCEPTED_INCARNATIONS)
      : withNextStart(meta, end.sequence, step);
  database
    .transaction(() => {
      if (madeFor !== null) database.exec("DELETE FROM nemcon_journal");
      new MetaWriter(database).write(next);
    })
    .immediate();
  return next;
}

const defaultHooks: Hooks = {
  onFatal: (error) => {
    tell(error.message);
    process.exit(error.exitCode);
  },
  warn: tell,
  onForcedWrite: () => undefined,
};

/** Writes synchronously, since the process may end or block right after. */
function tell(message: string): void {
  try {
    writeSync(2, `${message}\n`);
  } catch {
    // Nobody reads it, or it goes into a file on a full disk.
  }
}
