/**
 * The storage of a simulated node, which survives restarts: the shipped journal in a file, and for a participant its
 * whole database.
 */

import { copyFileSync, existsSync, renameSync, rmSync } from "node:fs";
import Database from "better-sqlite3";
import type { Store } from "../index.ts";
import { Messaging, type MessagingOptions } from "../../participant/messaging/messaging.ts";
import { openSqliteResource, type SqliteResource } from "../../participant/index.ts";
import { openJournal, type JournalOptions, type SqliteJournal } from "../../runtime/journal/index.ts";

/** Size of SQLite's log in bytes. It is small, since a simulated process writes little. */
const WAL_BYTES = 64 * 1024;
/** The endings of the files that a killed process leaves: the database, its log, and the journal's high-water mark. */
const PARTS = ["", "-wal", "-witness"] as const;

export class JournalStore implements Store {
  readonly file: string;
  protected journal: SqliteJournal | null = null;
  protected hooks: JournalOptions["hooks"] = {};
  private readonly node: string;
  private readonly role: JournalOptions["role"];
  /** The journal's state when the process last ended. */
  private last: Pick<Store, "sequence" | "starts"> = { sequence: 0, starts: [] };

  constructor(file: string, node: string, role: JournalOptions["role"]) {
    this.file = file;
    this.node = node;
    this.role = role;
  }

  open(): ReturnType<Store["open"]> {
    const { file, node, role } = this;
    const { journal, replayed } = openJournal({
      file,
      own: role !== "participant",
      cluster: "simulated",
      node,
      role,
      walBytes: WAL_BYTES,
      // No forced writes are needed: the machine itself keeps running, so that a process which dies loses nothing that
      // it has written.
      faults: { noSync: true },
      hooks: {
        ...this.hooks,
        onFatal: (error) => {
          throw error;
        },
      },
    });
    this.journal = journal;
    return { journal, resource: null, rows: replayed };
  }

  crash(): void {
    const { file, journal } = this;
    if (journal === null) return;
    const last = lastOf(journal);
    // To close the journal properly would write what a killed process loses. So the files are copied before, and put
    // back after that.
    for (const part of PARTS) if (existsSync(file + part)) copyFileSync(file + part, `${file}${part}.killed`);
    this.close();
    this.last = last;
    rmSync(`${file}-shm`, { force: true });
    for (const part of PARTS) {
      if (existsSync(`${file}${part}.killed`)) renameSync(`${file}${part}.killed`, file + part);
      else rmSync(file + part, { force: true });
    }
  }

  get sequence(): number {
    return this.journal?.durableSequence ?? this.last.sequence;
  }

  get starts(): Store["starts"] {
    return this.journal?.starts ?? this.last.starts;
  }

  /** Ends the process properly. */
  close(): void {
    const { journal } = this;
    if (journal === null) return;
    this.last = lastOf(journal);
    this.journal = null;
    journal.close();
  }
}

export class SqliteStore extends JournalStore {
  /** Changes from outside nemcon to rows that a branch had locked, as sentences. */
  readonly outsideWrites: string[] = [];
  /** Reads committed data; null: the process is down. */
  resource: SqliteResource | null = null;
  /** Looks after messages; null: the process is down. */
  messaging: Messaging | null = null;
  private readonly options: MessagingOptions | null;
  private readonly service: string;

  /**
   * @param schema SQL that creates and fills the tables
   * @param options null: nobody reads messages
   */
  constructor(file: string, node: string, schema: string, options: MessagingOptions | null = null) {
    super(file, node, "participant");
    this.options = options;
    this.service = node;
    const database = new Database(file);
    try {
      database.pragma("synchronous = OFF");
      database.pragma("journal_mode = WAL");
      database.exec(schema);
    } finally {
      database.close();
    }
  }

  override open(): ReturnType<Store["open"]> {
    const opened = super.open();
    if (this.journal === null) throw new Error(`${this.file} has no journal`);
    const { database } = this.journal;
    database.pragma("foreign_keys = OFF");
    this.messaging = this.options && new Messaging(this.options);
    this.resource = openSqliteResource({
      file: this.file,
      journalDatabase: database,
      service: this.service,
      ...this.messaging?.hooks,
      onOutsideWrite: (transaction, detail) => this.outsideWrites.push(`${transaction}: ${detail}`),
    });
    this.journal.setGuard(this.resource.guard);
    this.messaging?.begin(this.resource, this.journal);
    return { ...opened, resource: this.resource };
  }

  override close(): void {
    this.messaging?.close();
    this.messaging = null;
    this.resource?.close();
    this.resource = null;
    super.close();
  }
}

function lastOf({ durableSequence: sequence, starts }: SqliteJournal): Pick<Store, "sequence" | "starts"> {
  return { sequence, starts };
}
