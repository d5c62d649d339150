/** Follows what other programs do to the file: changes of its schema, and writes to what branches have read or changed. */

import type Database from "better-sqlite3";
import type { TransactionId } from "../../../../protocols/index.ts";
import { MIGRATION_KEY } from "../migration/gate.ts";
import type { SqliteResourceOptions } from "../options.ts";
import { writeCountOf } from "../parts/read-out.ts";
import type { SqliteBranch } from "../rows/branch.ts";
import { adaptToSchema, locksUnder } from "../rows/follow.ts";
import { writeCountKey } from "../outside/guard-triggers.ts";
import { differenceFrom } from "../rows/images.ts";
import { rowLock, tableLock } from "../rows/locks.ts";
import type { FileState } from "../rows/read-set.ts";
import { moveBehindOthers, newRowsOf, Renumbering, withMoved } from "../rows/renumbering.ts";
import { rowKeyText, Rows } from "../rows/rows.ts";
import { outsideCounter } from "../queries/snapshot.ts";
import { isUnreadable } from "../statements/failure.ts";
import { readSchema, schemaVersion, type Schema } from "../statements/schema.ts";
import type { OpenBranches } from "./open.ts";

const META_VALUE = "SELECT value FROM main.nemcon_meta WHERE key = ?";

export class FileWatch {
  /** Changes whenever another program has written. */
  readonly outside: () => number;
  private readonly options: SqliteResourceOptions;
  private readonly journal: Database.Database;
  private readonly open: OpenBranches;
  applying: { readonly schema: Schema; readonly rows: Rows } | null = null;
  private lastMigration = "";
  private latest: (FileState & { readonly outside: number }) | null = null;

  constructor(options: SqliteResourceOptions, open: OpenBranches) {
    this.options = options;
    this.journal = options.journalDatabase;
    this.open = open;
    this.outside = outsideCounter(this.journal);
  }

  refreshSchema(): { readonly schema: Schema; readonly rows: Rows } {
    const version = schemaVersion(this.journal);
    const known = this.open.guards?.schemaAt(version) ?? null;
    if (this.applying === null || this.applying.schema.version !== (known?.version ?? version)) {
      const schema = known ?? readSchema(this.journal, this.options.foreignKeys !== "off");
      this.applying = { schema, rows: new Rows(this.journal) };
      this.followSchema(this.applying);
    }
    return this.applying;
  }

  /** The schema that the branches' changes fit, without a look at the file. */
  get lastSchema(): Schema {
    return (this.applying ?? this.refreshSchema()).schema;
  }

  /** @param outside the present value of `outside` */
  stateAt(outside: number): FileState {
    if (this.latest?.outside === outside) return this.latest;
    const { schema, rows } = this.refreshSchema();
    const isCounted = this.open.guards?.areCurrent() === true;
    const versions = new Map<string, string>();
    const versionOf = (table: string): string => {
      // Without current triggers, any outside commit may have written to any table.
      if (!isCounted || !this.open.guards.counts(table)) return `commit ${outside}`;
      const version =
        versions.get(table) ?? `schema ${schema.version} ${String(rows.prepare(META_VALUE).get(writeCountKey(table)))}`;
      versions.set(table, version);
      return version;
    };
    this.latest = { schema, rows, versionOf, outside };
    return this.latest;
  }

  /** Every branch's changes, locks and guards are those of the schema that is there: no list of values meets other columns. */
  private followSchema({ schema, rows }: { readonly schema: Schema; readonly rows: Rows }): void {
    const migration = String(rows.prepare(META_VALUE).get(MIGRATION_KEY));
    const wasMigrated = migration !== this.lastMigration;
    this.lastMigration = migration;
    const renumbering = new Renumbering(
      schema,
      rows,
      Array.from(this.open.branches.values(), ({ made }) => made),
    );
    for (const [transaction, branch] of this.open.branches) {
      // Any other branch can begin again. Its redo must not get a lock that a prepared branch's redo has.
      const isPrepared = branch.phase === "prepared";
      branch.changes = adaptToSchema(isPrepared ? renumbering.follow(branch.made) : branch.made, schema, rows);
      const held = isPrepared ? this.open.lockTable.of(transaction) : [];
      this.open.lockTable.takeAnyway(transaction, renumbering.locksOfReads(branch.made, held));
      branch.isOutdated ||= wasMigrated && !isPrepared;
      branch.isFollowing = true;
      this.open.highest.take(transaction, branch.changes);
      this.open.lockTable.takeAnyway(transaction, locksUnder(schema, rows, branch.changes));
      if (branch.phase === "prepared" && branch.outsideWrite === null)
        this.open.guards?.hold(branch, schema, this.open.lockTable.of(transaction));
    }
  }

  /** After an outside write, fails the working branches that it has hit, and raises the alarm for prepared ones early. */
  lookOutside(): void {
    const now = this.outside();
    if (now === this.open.checkedAt) return;
    this.open.checkedAt = now;
    if (this.open.branches.size === 0) return;
    const { schema, rows } = this.refreshSchema();
    for (const [transaction, branch] of Array.from(this.open.branches)) {
      this.renumber(transaction, branch);
      const difference = this.difference(rows, schema, branch);
      if (branch.phase === "active" && branch.unreadable === null) {
        const change = difference ?? this.staleIn(transaction, branch, now);
        if (change === null) continue;
        this.open.turns.noteLoser(branch.began);
        this.open.overtake(transaction, `${whatIsWrong(transaction, branch, change)} Begin again.`);
        continue;
      }
      // seenAt stays: whether unique values and parents are still there is looked at when it commits.
      if (difference === null) continue;
      const advice = branch.phase === "prepared" && branch.unreadable === null ? ` ${UNDO}` : "";
      this.alarm(transaction, branch, `${whatIsWrong(transaction, branch, difference)}${advice}`);
    }
  }

  /** Gives the branch's new rows other hidden rowids where another program has taken theirs. */
  renumber(transaction: TransactionId, branch: SqliteBranch): void {
    if (!branch.mayRenumber) return;
    const { schema, rows } = this.refreshSchema();
    const { highest, lockTable } = this.open;
    for (const [table, added] of newRowsOf(schema, branch.changes)) {
      const moved = moveBehindOthers(rows, table, added, highest.besides(null, table.id) ?? 0n);
      if (moved.size === 0) continue;
      const fresh = withMoved({ ...branch.changes, rows: added }, table, moved).rows;
      const locks = fresh.flatMap((row) => [
        rowLock(table.id, rowKeyText(table, row.key), "own"),
        tableLock(table.id, "change", [{ table, row }]),
      ]);
      // Another branch has searched for those rowids. Only a prepared branch, which has to commit, overrules that.
      const searchers = new Set(lockTable.clashes(transaction, locks).flatMap(({ holders }) => holders));
      if (searchers.size > 0 && branch.phase !== "prepared") continue;
      for (const searcher of searchers)
        if (this.open.branches.get(searcher)?.phase === "active")
          this.open.overtake(searcher, `A row of ${transaction} has taken a rowid that was searched. Begin again.`);
      lockTable.takeAnyway(transaction, locks);
      highest.take(transaction, { rows: fresh });
      const changes = withMoved(branch.changes, table, moved);
      if (branch.made === branch.changes) branch.made = changes;
      branch.changes = changes;
      branch.savepoints = branch.savepoints.map((each) => ({
        ...each,
        changes: withMoved(each.changes, table, moved),
      }));
      branch.wasRenumbered = true;
    }
  }

  /** @returns what the branch's work has relied on, and is no longer so; null: nothing */
  staleIn(
    transaction: TransactionId,
    { isOutdated, reads, mayRenumber }: SqliteBranch,
    outside: number,
  ): string | null {
    if (isOutdated) return "the schema was migrated";
    return this.changeSincePart(transaction) ?? reads?.findChange(this.stateAt(outside), mayRenumber) ?? null;
  }

  /** Nobody knows what a part's requests have read, so any change of the file counts. @returns null: there is none */
  changeSincePart(transaction: TransactionId): string | null {
    const part = this.open.fileTurn.of(transaction);
    if (part === null) return null;
    if (part.capture.schema !== this.open.guards?.schemaAt(schemaVersion(this.journal)))
      return "the schema was changed";
    const isSame = part.writeCount === null || part.writeCount === writeCountOf(this.refreshSchema().rows);
    return isSame ? null : "the file was written after a request had read it";
  }

  private difference(rows: Rows, schema: Schema, branch: SqliteBranch): string | null {
    try {
      return differenceFrom(rows, schema, branch.changes);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      branch.unreadable = unreadableRows(error.message);
      return branch.unreadable;
    }
  }

  alarm(transaction: TransactionId, branch: SqliteBranch, detail: string): void {
    if (branch.outsideWrite !== null) return;
    branch.outsideWrite = detail;
    // A person has to put the rows right.
    this.open.guards?.release(branch);
    // A branch that is not prepared can still say no: nobody needs to be called.
    if (branch.phase === "prepared") this.options.onOutsideWrite(transaction, detail);
  }
}

/** To whom it may still help: nothing is asked of the branch yet. */
const UNDO =
  "If that is undone before the transaction commits, it is applied. Otherwise nothing of it is applied here, and its rows have to be repaired manually: nemcon operator in-doubt, then nemcon operator forget.";

export function unreadableRows(why: string): string {
  return `its rows, or their places in an index, lie on a page that can't be read (${why})`;
}

export function whatIsWrong(transaction: TransactionId, { unreadable }: SqliteBranch, found: string): string {
  return unreadable === null
    ? `Someone outside nemcon wrote to what ${transaction} has locked: ${found}.`
    : `What ${transaction} would change can't be changed: ${unreadable}.`;
}
