/**
 * Whether a database is the one that this journal has served, with all that it has confirmed (protocols §A.21). A
 * generation rises in both about once a second while branches commit, and marks prove the commits since then.
 */

import { command } from "../../../runtime/base/text/index.ts";
import { Refusal } from "../../sql/refusal.ts";
import type { JournalTables } from "../external/journal-tables.ts";
import type { DatabaseCopy } from "../external/lost-commits.ts";
import { statement, type RunStatements, type ServerStatement, type SqlServer } from "./server.ts";

export interface ContinuityOptions {
  readonly server: SqlServer;
  /** Only letters, digits, `_` and `-`, like `service`: both are written into statements. */
  readonly owner: string;
  readonly service: string;
  readonly warn: (message: string) => void;
  readonly journal: Pick<JournalTables, "generation" | "saveGeneration" | "sequence"> &
    Partial<Pick<JournalTables, "hasNewReceipts" | "lastAccepted">>;
  /** An operator has accepted a copy that was refused at this row of the journal. Nothing is served before this resolves. */
  readonly onAccepted?: (refusedAt: number, copy: DatabaseCopy) => Promise<void>;
  /** The branches and parts whose commit the database has confirmed after this row of the journal. Default: none. */
  readonly confirmedAfter?: (sequence: number) => Promise<readonly string[]>;
  /** One of them was prepared again, and has been committed again. */
  readonly onCommittedAgain?: (id: string) => void;
  /** Lists what an older copy of the database lacks. @returns a summary, in sentences */
  readonly listLost: (copy: DatabaseCopy) => string;
  /** The generation that the journal had when it was restored, and the owner under which the database had reached it. */
  readonly reached: Generation;
  /** Branches and parts that have committed since the restored copy held them prepared, and that copy's last row. */
  readonly expected?:
    | { readonly owner: string; readonly sequence: number; readonly ids: readonly string[] }
    | undefined;
  /** Whether the journal was restored from a copy. Default: false. */
  readonly isRestored?: boolean;
  /** Whether a new journal refuses a database that another journal has served. Default: it only warns. */
  readonly mustBeFirst?: boolean;
  /** The journal's directory, for the advice to reset it. Absent: the journal is shared, and can't be reset. */
  readonly directory?: string | undefined;
}

/** How far a journal has served its database. */
export interface Generation {
  readonly owner: string;
  readonly generation: number;
}

/** Journal and database do not belong together. */
export class Discontinuity extends Error {}

/** Why `nemcon serve` does not serve a database with a new journal, and the remedies. */
export function servedBeforeText(service: string, { tables }: SqlServer): string {
  return (
    `${service} has served its database with another journal, and a new journal would run committed keys again. ` +
    "Start with the earlier --journal, or name the earlier folder with --directory. If that journal is lost, restore it (docs/operate/recovery.md#a-lost-journal). " +
    "To start afresh without its keys, messages and locks, stop all processes of nemcon serve, end the transactions that they left prepared, " +
    `and run this in that database: DELETE FROM ${tables.nodes} WHERE participant = '${service}' (docs/operate/deployment.md#one-command).`
  );
}

export class Continuity {
  /**
   * Whether the generation has to rise even if nothing has committed: once in each process, and after journal and database
   * have differed. A reconnect alone does not raise it, since that would outdate a complete copy of an idle database.
   */
  mustAdvance = true;
  /** Whether the last comparison has found a database that lacks commits of this journal. */
  isReplaced = false;
  /** How often `isReplaced` has become true. */
  replacements = 0;
  private readonly options: ContinuityOptions;
  /** Confirmed commits whose marks were not seen since the server may have changed. */
  private unproven: readonly string[] = [];
  /** Whether a replay of the server's log has left a branch out; null: not known since the server may have changed. */
  private hasReplayGap: boolean | null = false;
  /** Whether an operator may have accepted a copy that this process has not refused. */
  private isNewSession = true;
  /** The older copy that is refused, by its generation, and the summary of what it lacks; null: none is. */
  private refused: { readonly generation: number; readonly summary: string } | null = null;

  constructor(options: ContinuityOptions) {
    this.options = options;
  }

  /** For the first session on what may be another server, before any branch ends there. @throws Discontinuity */
  async compareAnew(run: RunStatements): Promise<void> {
    const { owner, confirmedAfter } = this.options;
    this.unproven = [];
    this.hasReplayGap = null;
    this.isNewSession = true;
    await this.compare(run);
    if (confirmedAfter === undefined) return;
    const whole = await this.numberOf(run, sequenceRow(owner));
    // Releases that did not write this row have deleted marks all the same.
    if (whole === null && this.options.journal.generation > this.options.reached.generation) return;
    // So has such a release if it has served the database in between.
    const announced = await this.numberOf(run, announcedRow(owner));
    if (announced !== null && ((await this.numberOf(run, owner)) ?? 0) > announced) return;
    const reported = await this.numberOf(run, reportedRow(owner));
    this.unproven = await confirmedAfter(Math.max(whole ?? 0, reported ?? 0));
    if (this.unproven.length === 0) return;
    await this.commitAgain(run);
    await this.compare(run);
  }

  /** The database's generation is raised first, so a crash leaves it ahead by one at most. @throws Discontinuity */
  async compare(run: RunStatements): Promise<void> {
    const { server, owner, service, journal, directory } = this.options;
    await this.prove(run);
    let theirs = (await this.numberOf(run, owner)) ?? (await this.register(run));
    const ours = journal.generation;
    this.hasReplayGap ??= await unlessLocked(server.replayGaps?.hasGap(run) ?? Promise.resolve(false));
    if (this.hasReplayGap === true && (theirs === ours || theirs === ours + 1)) theirs = await this.setBack(run);
    if (theirs !== ours) this.mustAdvance = true;
    if (theirs >= ours && (this.isReplaced || this.isNewSession)) await this.noteAcceptance(run);
    this.noteReplaced(theirs < ours);
    if (theirs >= ours) this.refused = null;
    if (theirs === ours || theirs === ours + 1) return;
    const afresh =
      directory === undefined
        ? ""
        : ` If you have recreated it in development, stop ${service} and run: ${command("operator", "reset", directory)} (docs/use/testing.md).`;
    const what =
      theirs < ours
        ? `it is an older copy of the database that ${service} has served, or another database. Check its address.${afresh} ${await this.report(run, theirs)}`
        : `the journal of ${service} is an older copy, which may lack votes.`;
    const acceptGap = this.hasReplayGap === true ? `${server.replayGaps?.acceptSql}; ` : "";
    throw new Discontinuity(
      `${what} To go on nevertheless, end the prepared transactions named nc1:${owner}:… manually, compare the data, and run: ${acceptGap}UPDATE ${server.tables.nodes} SET generation = ${ours} WHERE owner = '${owner}' (docs/operate/recovery.md).`,
    );
  }

  /** Afterwards the marks of branches that have ended may be deleted. */
  async advance(run: RunStatements, isClosed: () => boolean): Promise<void> {
    const { server, owner, journal } = this.options;
    if (this.unproven.length > 0) throw new Error(`${server.tables.marks} has not been compared with the journal yet.`);
    const { sequence } = journal;
    journal.hasNewReceipts = false;
    const next = journal.generation + 1;
    await this.saveNumber(run, announcedRow(owner), next);
    const where = `owner = '${owner}' AND generation IN (${next - 1}, ${next})`;
    const { rowsAffected } = await run(
      statement(`UPDATE ${server.tables.nodes} SET generation = ${next} WHERE ${where}`),
    );
    if (rowsAffected !== 1) throw new Error(`its generation in ${server.tables.nodes} has changed.`);
    if (!isClosed()) await journal.saveGeneration(next);
    // A statement of its own, so that it never reaches a copy whose generation was refused.
    await this.saveNumber(run, sequenceRow(owner), sequence);
    this.mustAdvance = false;
  }

  /** The `generation` of a row of `nodes`; null: there is no such row. */
  async numberOf(run: RunStatements, owner: string): Promise<number | null> {
    const [row] = (await run(this.numberQuery(owner))).rows;
    return row === undefined ? null : Number(row[0]);
  }

  numberQuery(owner: string): ServerStatement {
    return statement(`SELECT generation FROM ${this.options.server.tables.nodes} WHERE owner = '${owner}'`);
  }

  /** Whether `compare` would find nothing, and change nothing, if the database has this generation. */
  agreesWith(generation: number): boolean {
    const isProven = this.unproven.length === 0 && this.hasReplayGap === false;
    return generation === this.options.journal.generation && isProven && !this.isReplaced;
  }

  /** Only a copy that was refused has the row of its report, and the right database may have come back in its place. */
  private async noteAcceptance(run: RunStatements): Promise<void> {
    const { owner, journal, onAccepted } = this.options;
    const refusedAt = (await this.numberOf(run, reportedRow(owner))) ?? 0;
    if (onAccepted !== undefined && refusedAt > (journal.lastAccepted ?? 0))
      await onAccepted(refusedAt, await this.copyIn(run));
    this.isNewSession = false;
  }

  private async copyIn(run: RunStatements): Promise<DatabaseCopy> {
    const { owner } = this.options;
    // In this order, a branch that somebody commits meanwhile is in one of the two.
    const [prepared, marks] = [await this.preparedOf(run, owner), await this.marksOf(run, owner)];
    const sequence = await this.numberOf(run, sequenceRow(owner));
    const inherited = sequence === null ? await this.lostOfExpected(run) : [];
    return { sequence, marks, prepared, inherited, ...(this.hasReplayGap && { hasReplayGap: true }) };
  }

  private noteReplaced(isReplaced: boolean): void {
    if (isReplaced && !this.isReplaced) this.replacements += 1;
    this.isReplaced = isReplaced;
  }

  private async saveNumber(run: RunStatements, owner: string, number: number): Promise<void> {
    const { nodes } = this.options.server.tables;
    const { rowsAffected } = await run(
      statement(`UPDATE ${nodes} SET generation = ${number} WHERE owner = '${owner}'`),
    );
    if (rowsAffected === 0) await run(statement(`INSERT INTO ${nodes} VALUES ('${owner}', '', ${number})`));
  }

  /** The engine may have forgotten these branches, and would roll them back as orphans. */
  private async commitAgain(run: RunStatements): Promise<void> {
    const { server, owner, onCommittedAgain } = this.options;
    for (const [id, name] of await this.preparedOf(run, owner)) {
      if (!this.unproven.includes(id)) continue;
      await server.finish(run, name, "commit");
      onCommittedAgain?.(id);
    }
  }

  /** Refuses a database that lacks the mark of a confirmed commit. */
  private async prove(run: RunStatements): Promise<void> {
    if (this.unproven.length === 0) return;
    const marks = await unlessLocked(this.marksOf(run, this.options.owner));
    if (marks === null) return;
    if (!this.unproven.every((id) => marks.has(id))) await this.setBack(run);
    this.unproven = [];
  }

  /** Lowers the database's generation, so that it stays refused like any older copy. @returns that generation */
  private async setBack(run: RunStatements): Promise<number> {
    const { owner, journal } = this.options;
    // A shared journal may have gone back with the database. Then this write stops the replica, and the database
    // stays as the restored journal knows it.
    await journal.saveGeneration(journal.generation);
    const generation = journal.generation - 1;
    await this.saveNumber(run, owner, generation);
    return generation;
  }

  /** Lists once what an older copy lacks. @returns the summary */
  private async report(run: RunStatements, generation: number): Promise<string> {
    const { owner, journal, listLost } = this.options;
    if (this.refused?.generation === generation) return this.refused.summary;
    try {
      const summary = listLost(await this.copyIn(run));
      await this.saveNumber(run, reportedRow(owner), journal.sequence);
      this.refused = { generation, summary };
      return summary;
    } catch (error) {
      return `What it lacks can't be read: ${(error as Error).message}.`;
    }
  }

  /**
   * Inserts this owner's row. A restored journal goes on from the generation of its copy, unless the database is older
   * than that copy, or has lost one of its branches. @returns the generation
   */
  private async register(run: RunStatements): Promise<number> {
    const { server, owner, service, journal, reached, isRestored = false, mustBeFirst = false, warn } = this.options;
    const highest = reached.generation - ((await this.lostOfExpected(run)).length > 0 ? 1 : 0);
    const generation = Math.min(highest, (await this.numberOf(run, reached.owner)) ?? 0);
    const { rows } = await run(statement(`SELECT 1 FROM ${server.tables.nodes} WHERE participant = '${service}'`));
    if (rows.length > 0 && mustBeFirst && journal.generation === 0)
      throw new Discontinuity(servedBeforeText(service, server));
    if (rows.length > 0 && !isRestored)
      warn(
        `${service} has served this database with another journal, or in another cluster. This journal is new, and knows none of the keys, messages and locks of the earlier journal. If that is a mistake, stop, and start with the earlier directory.`,
      );
    await run(statement(`INSERT INTO ${server.tables.nodes} VALUES ('${owner}', '${service}', ${generation})`));
    return generation;
  }

  /** A dump has no prepared transactions. */
  private async lostOfExpected(run: RunStatements): Promise<string[]> {
    const { expected, warn } = this.options;
    if (expected === undefined) return [];
    const prepared = await this.preparedOf(run, expected.owner);
    const ended = expected.ids.filter((id) => !prepared.has(id));
    if (ended.length === 0) return [];
    const marks = await this.marksOf(run, expected.owner);
    const absent = ended.filter((id) => !marks.has(id));
    const whole = (await this.numberOf(run, sequenceRow(expected.owner))) ?? 0;
    if (absent.length === 0 || whole <= expected.sequence) return absent;
    warn(
      `The database is newer than the restored journal, and no longer shows how these branches have ended: ${absent.join(", ")}. It has their rows, unless it comes from a dump that was taken while they were prepared.`,
    );
    return [];
  }

  /** The names of an owner's prepared branches and parts, by their ids. */
  private async preparedOf(run: RunStatements, owner: string): Promise<Map<string, string>> {
    const prefix = `nc1:${owner}:`;
    const names = (await this.options.server.prepared(run)).filter((name) => name.startsWith(prefix));
    return new Map(names.map((name) => [name.slice(prefix.length), name]));
  }

  private async marksOf(run: RunStatements, owner: string): Promise<Set<string>> {
    const { rows } = await run(
      statement(`SELECT id FROM ${this.options.server.tables.marks} WHERE owner = '${owner}'`),
    );
    return new Set(rows.map(([id]) => String(id)));
  }
}

/** A read of the marks may wait behind VACUUM FULL, which waits for prepared branches. Those have to end first. */
function unlessLocked<Result>(read: Promise<Result>): Promise<Result | null> {
  return read.catch((error: unknown) => {
    if (error instanceof Refusal) return null;
    throw error;
  });
}

/**
 * The row of `nodes` that says up to which row of the journal the database has every commit. Later commits keep their
 * marks. The column holds 22 characters.
 */
function sequenceRow(owner: string): string {
  return `row-${owner.slice(0, 18)}`;
}

/** The row that says up to which row of the journal lost commits were listed, so that an operator can accept the loss. */
function reportedRow(owner: string): string {
  return `lost${owner.slice(0, 18)}`;
}

/** The row that says up to which generation a release has served that keeps the sequence row current. */
function announcedRow(owner: string): string {
  return `next${owner.slice(0, 18)}`;
}
