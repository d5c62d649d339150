/** Confirms votes and writes the images of commits, inside the journal's transaction. */

import type Database from "better-sqlite3";
import type { ResourceResult, TransactionId } from "../../../../protocols/index.ts";
import type { ResourceCall } from "../../../../runtime/engine/index.ts";
import { shorten } from "../../../../runtime/base/errors/index.ts";
import type { TableChange } from "../../../tables/index.ts";
import type { SqliteTables } from "../../../tables/sqlite/tables.ts";
import { type EndedBranch } from "../../../tables/sqlite/tables.ts";
import type { SqliteResourceOptions } from "../options.ts";
import { applyChecked, firesIndexTriggers, type Misfit, misfitOf, outsideMisfit } from "../rows/apply.ts";
import type { SqliteBranch } from "../rows/branch.ts";
import { counted, differenceFrom, writeImages } from "../rows/images.ts";
import { refusedTogether } from "../rows/index-trial.ts";
import type { Changes } from "../rows/redo.ts";
import { whatIsWrong, type FileWatch } from "./file-watch.ts";
import type { OpenBranches } from "./open.ts";

const APPLIED: ResourceResult = { kind: "applied", outcome: "ok" };
const NONE_REFUSED: ReadonlyMap<Changes, string> = new Map();

export class Commits {
  private readonly options: SqliteResourceOptions;
  private readonly journal: Database.Database;
  private readonly tables: SqliteTables;
  private readonly open: OpenBranches;
  private readonly file: FileWatch;
  /** Changes of nemcon's own tables in a transaction that is not durable yet. */
  private changedTables: TableChange[] = [];
  private readonly over: TransactionId[] = [];

  constructor(options: SqliteResourceOptions, tables: SqliteTables, open: OpenBranches, file: FileWatch) {
    this.options = options;
    this.journal = options.journalDatabase;
    this.tables = tables;
    this.open = open;
    this.file = file;
  }

  confirm(transactions: readonly TransactionId[]): ReadonlyMap<TransactionId, ResourceResult> {
    const { schema, rows } = this.file.refreshSchema();
    const now = this.file.outside();
    // All of them first: where the disk is full it throws, and is called again.
    const looked = transactions.map((transaction) => {
      const branch = this.open.branchIn(["voting", "prepared"], transaction);
      const isSeen = branch.seenAt === now;
      if (!isSeen) this.file.renumber(transaction, branch);
      const tried =
        isSeen && !firesIndexTriggers(schema, branch.changes) ? null : misfitOf(this.journal, rows, schema, branch);
      // An index may refuse a row only because the row was computed from stale reads.
      const isDecided = isSeen || tried?.isOfIndex === false;
      const stale = isDecided ? null : outsideMisfit(this.file.staleIn(transaction, branch, now));
      return { transaction, branch, misfit: stale ?? tried };
    });
    const fitting = looked.filter(({ misfit }) => misfit === null).map(({ branch }) => branch);
    const crowdedOut = this.tryIndexesTogether(fitting, now);
    const refused = new Map<TransactionId, ResourceResult>();
    for (const { transaction, branch, misfit } of looked) {
      const failure = crowdedOut.get(branch.changes);
      if (misfit === null && failure === undefined) {
        branch.phase = "prepared";
        branch.seenAt = now;
        this.open.guards?.hold(branch, schema, this.open.lockTable.of(transaction));
        continue;
      }
      this.open.forget(transaction);
      this.tables.order.aborted(transaction);
      refused.set(
        transaction,
        misfit === null ? voteBesideOthers(transaction, failure) : this.voteAgainst(transaction, branch, misfit),
      );
    }
    return refused;
  }

  /** @returns the changes of those voters that a search index refuses beside other branches, each with its error */
  private tryIndexesTogether(fitting: readonly SqliteBranch[], outside: number): ReadonlyMap<Changes, string> {
    const { schema, rows } = this.file.refreshSchema();
    const voters = new Set(fitting.filter(({ changes }) => firesIndexTriggers(schema, changes)));
    if (voters.size === 0) return NONE_REFUSED;
    const prepared: Changes[] = [];
    for (const [transaction, branch] of Array.from(this.open.branches)) {
      const mayCommit = branch.phase === "prepared" && branch.unreadable === null && !voters.has(branch);
      if (!mayCommit || !firesIndexTriggers(schema, branch.changes)) continue;
      const isSeen = branch.seenAt === outside;
      if (!isSeen) this.file.renumber(transaction, branch);
      if (isSeen || differenceFrom(rows, schema, branch.changes) === null) prepared.push(branch.changes);
    }
    const changes = Array.from(voters, (branch) => branch.changes);
    return refusedTogether(this.journal, rows, schema, prepared, changes);
  }

  private voteAgainst(transaction: TransactionId, branch: SqliteBranch, misfit: Misfit): ResourceResult {
    const no = { kind: "prepared", vote: "no" } as const;
    const wrong = describeMisfit(transaction, branch, misfit);
    if (misfit.isOfIndex) return { ...no, reason: "CONSTRAINT", detail: shorten(wrong) };
    this.open.turns.noteLoser(branch.began);
    const reason = branch.unreadable === null ? "CONFLICT" : "RESOURCE_FAILED";
    return { ...no, reason, detail: shorten(`${wrong} Begin again.`) };
  }

  apply(calls: readonly ResourceCall[]): readonly (ResourceResult | null)[] {
    // First of all: under a new schema what branches hold is taken anew.
    if (calls.some(({ request }) => request.act === "commit")) this.file.refreshSchema();
    const commits: { readonly transaction: TransactionId; readonly branch: SqliteBranch }[] = [];
    const own: EndedBranch[] = [];
    for (const { transaction, request } of calls) {
      if (request.act === "abort") this.tables.order.aborted(transaction);
      this.open.guards?.release(this.open.branches.get(transaction));
      if (request.act === "abort") this.over.push(transaction);
      else if (request.act === "commit")
        commits.push({ transaction, branch: this.open.branchIn(["prepared"], transaction) });
    }
    const damaged = commits.length === 0 ? null : this.commitAll(commits);
    for (const { transaction, branch } of commits)
      if (branch.own.length > 0)
        own.push({ transaction, changes: damaged?.has(transaction) === true ? [] : branch.own });
    if (own.length > 0) this.changedTables = [...this.changedTables, ...this.tables.apply(own)];
    return calls.map(({ transaction, request }) => {
      if (request.act !== "commit") return null;
      const detail = damaged?.get(transaction);
      if (detail !== undefined) return { kind: "applied", outcome: "damaged", detail };
      this.over.push(transaction);
      return APPLIED;
    });
  }

  /** @returns what was found damaged, in words; null: nothing */
  private commitAll(
    commits: readonly { readonly transaction: TransactionId; readonly branch: SqliteBranch }[],
  ): Map<TransactionId, string> | null {
    const { schema, rows } = this.file.refreshSchema();
    const outside = this.file.outside();
    // Listed before anything is written: `seenAt` of branches that are written already may change below.
    const unchecked: (typeof commits)[number][] = [];
    const checked: Changes[] = [];
    for (const commit of commits)
      // Nothing outside changed since it was prepared: its locks prove that every image fits.
      if (commit.branch.seenAt === outside && !firesIndexTriggers(schema, commit.branch.changes))
        checked.push(commit.branch.changes);
      else unchecked.push(commit);
    counted(rows, schema, () => writeImages(rows, schema, checked));
    if (unchecked.length === 0) return null;
    const damaged = new Map<TransactionId, string>();
    for (const { transaction, branch } of unchecked) {
      if (branch.seenAt !== outside) this.file.renumber(transaction, branch);
      // After a page that can't be read SQLite lets a transaction write no more, and this one is the whole turn's.
      const damage = outsideMisfit(branch.unreadable) ?? applyChecked(this.journal, rows, schema, branch);
      if (damage === null) {
        // Its locks may lack what only the new schema has, such as the values of a unique index on a generated column.
        if (branch.isFollowing) for (const other of this.open.branches.values()) other.seenAt = null;
        continue;
      }
      const detail = `${describeMisfit(transaction, branch, damage)} Nothing of it was applied.`;
      this.file.alarm(transaction, branch, detail);
      damaged.set(transaction, detail);
    }
    return damaged;
  }

  applied(): void {
    this.tables.order.committed();
    for (const transaction of this.over) this.open.forget(transaction);
    this.over.length = 0;
    if (this.changedTables.length === 0 && !this.tables.order.hasDue) return;
    const changes = this.changedTables;
    this.changedTables = [];
    this.options.onTablesChanged?.(changes);
  }

  /** The journal's transaction has not committed, and may be repeated. */
  rolledBack(): void {
    this.changedTables = [];
    this.tables.rolledBack();
    if (this.open.guards !== null) this.open.guards.held.isUnknown = true;
  }
}

/** The others may abort, and then the index takes the branch. */
function voteBesideOthers(transaction: TransactionId, failure = ""): ResourceResult {
  const detail = `A search index refuses the rows of ${transaction} beside those of unfinished transactions: ${failure}. Try again, and rebuild an index that does not match its table.`;
  return { kind: "prepared", vote: "no", reason: "CONFLICT", detail: shorten(detail) };
}

function describeMisfit(transaction: TransactionId, branch: SqliteBranch, { detail, isOfIndex }: Misfit): string {
  if (!isOfIndex) return whatIsWrong(transaction, branch, detail);
  return `A search index refuses a row of ${transaction}: ${detail}. Correct the row, or rebuild an index that does not match its table.`;
}
