/** Where a turn's statements run: a snapshot on the journal's connection, and a transaction that is always rolled back. */

import { isError } from "../../../../runtime/base/errors/index.ts";
import type { ResolvedWork } from "../../../tables/index.ts";
import type { SqliteResourceOptions } from "../options.ts";
import { WorkConnection } from "../prepare/connection.ts";
import { Planner } from "../prepare/planned.ts";
import type { Guards } from "../outside/guards.ts";
import type { Rows } from "../rows/rows.ts";
import { snapshotOf, type Snapshot } from "../queries/snapshot.ts";
import { schemaVersion } from "../statements/schema.ts";
import type { FileWatch } from "./file-watch.ts";
import { BRIEF_BUSY_MS, type WriteTurns } from "../write-turns/write-turns.ts";

export const DEFAULT_BUSY_MS = 1000;

export class WorkSession {
  private readonly options: SqliteResourceOptions;
  private readonly file: FileWatch;
  private readonly turns: WriteTurns;
  private readonly guards: Guards | null;
  private readonly snapshot: Snapshot;
  private work: WorkConnection | null = null;
  planner: Planner | null = null;
  /** Why this turn can have no transaction of the work connection; null: it was not refused one. */
  unworkable: Error | null = null;

  constructor(options: SqliteResourceOptions, file: FileWatch, turns: WriteTurns, guards: Guards | null) {
    this.guards = guards;
    this.turns = turns;
    this.options = options;
    this.file = file;
    this.snapshot = snapshotOf(options.journalDatabase);
  }

  /** A snapshot of committed data on the journal's connection, under the schema that the work connection knows. */
  read(): void {
    for (;;) {
      this.snapshot.begin();
      const { work } = this;
      if (work?.version === schemaVersion(this.options.journalDatabase)) {
        const { rows } = this.file.refreshSchema();
        if (this.planner === null || !this.planner.isFor(work, rows)) this.planner = new Planner(work, rows);
        return;
      }
      this.endSnapshot();
      this.renewWork();
    }
  }

  /** Begins the turn's snapshot, once all tables that these statements reach have the counters that protect their reads. */
  guardTables(works: readonly (ResolvedWork | null)[]): void {
    do {
      this.endSnapshot();
      if (this.guards !== null && !(this.guards.areComplete && this.guards.areCurrent())) {
        this.turns.hold?.release();
        this.guards.install(BRIEF_BUSY_MS);
      }
      this.read();
      this.planner?.analyseAll(works);
    } while (this.guards?.areComplete === false);
  }

  /** An open transaction of the work connection, under the schema that the file has; the snapshot is renewed. */
  begin(): WorkConnection {
    if (this.work?.db.inTransaction === true) return this.work;
    // One try is enough for the whole turn.
    if (this.unworkable !== null) throw this.unworkable;
    this.endSnapshot();
    try {
      for (;;) {
        const work = this.connectWork();
        this.turns.beginAtOnce(work.lock);
        if (schemaVersion(work.db) === work.version) return work;
        work.rollback();
        this.renewWork();
      }
    } catch (error) {
      this.unworkable = isError(error) ? error : new Error(String(error));
      throw error;
    } finally {
      this.read();
      this.file.lookOutside();
    }
  }

  endSnapshot(): void {
    this.snapshot.end();
  }

  /** Rows in the snapshot. */
  get committed(): Rows {
    return this.planner?.rows ?? this.file.refreshSchema().rows;
  }

  rollback(): void {
    if (this.work?.db.inTransaction === true) this.work.rollback();
  }

  connectWork(): WorkConnection {
    return this.work ?? this.renewWork();
  }

  /** Follows a change of the schema. If only nemcon's triggers are new, the connection keeps what it knows of statements. */
  private renewWork(): WorkConnection {
    const { options, guards } = this;
    const version = schemaVersion(options.journalDatabase);
    const { schema } = this.file.refreshSchema();
    if (this.work?.schema.version !== schema.version) this.closeWork();
    const onReach = (tables: ReadonlySet<string>): void => guards?.require(tables);
    this.work ??= new WorkConnection({ ...options, busyMs: BRIEF_BUSY_MS, onReach }, schema);
    this.turns.hold?.release();
    this.work.renew(version);
    return this.work;
  }

  closeWork(): void {
    this.work?.close();
    this.work = null;
  }
}
