/**
 * Moves the committed rows of an outbox table into their topics. Each batch is an ordinary transaction that deletes the
 * rows and adds their messages. The mover remembers no position, so it can stop anywhere.
 */

import { isError } from "../../runtime/base/errors/index.ts";
import type { Log } from "../../runtime/base/telemetry/logs/index.ts";
import type { Metric } from "../../runtime/base/telemetry/metrics/index.ts";
import type { BranchOperation, MessageOperation, SqlOperation } from "../../runtime/base/values/index.ts";
import { Backlog } from "./backlog.ts";
import type { OutboxRestores } from "./restores.ts";
import type { OutboxRow, OutboxTable } from "./table.ts";

export interface MoverPorts {
  readonly table: OutboxTable;
  readonly restores: OutboxRestores;
  /** Runs one transaction at this participant, and returns when it is applied. @throws if it may not have committed */
  readonly commit: (statements: readonly SqlOperation[], operations: readonly BranchOperation[]) => Promise<void>;
  /** Whether all consumers would know the message if they have had it before. */
  readonly isRepeatable: (message: MessageOperation) => boolean;
  readonly isUp: () => boolean;
  /** How often this process has found an older copy in its database's place. */
  readonly replacements: () => number;
  /** A monotonic clock. */
  readonly nowMs: () => number;
  /** Returns after that time, or when the signal is aborted. */
  readonly pause: (pauseMs: number, signal: AbortSignal) => Promise<void>;
  readonly log: Pick<Log, "warn" | "error">;
}

/** The pause after a batch that has emptied the table. It doubles while no row comes. */
const SHORTEST_PAUSE_MS = 20;
const RESTING_PAUSE_MS = 700;
const LONGEST_RETRY_MS = 2_000;
/** How often the table's definition and totals are read. */
const SURVEY_MS = 10_000;
/** Conflicts, restarts and an application that is creating its table pass within this time, and are not logged. */
const WARN_AFTER_MS = 3_000;
const WARN_AGAIN_MS = 600_000;
/** How many bad rows of a batch are logged with their reasons. */
const LOGGED_BAD_ROWS = 10;

class UnfitTable extends Error {}

export class OutboxMover {
  private readonly ports: MoverPorts;
  private readonly stopped = new AbortController();
  private readonly backlog: Backlog;
  /** It halves after a failure, since a smaller batch may fit a limit or a nearly full store. */
  private batchRows: number;
  private surveyedMs = Number.NEGATIVE_INFINITY;
  private parkedRows = 0;
  private notedReplacements = 0;
  /** The highest id that a restore may have brought back; null: no restore is being dealt with. */
  private restoredThrough: bigint | null = null;
  private hasWarnedOfRestore = false;
  private trouble: {
    readonly sinceMs: number;
    logged: { readonly what: string; readonly atMs: number } | null;
  } | null = null;

  constructor(ports: MoverPorts) {
    this.ports = ports;
    this.backlog = new Backlog(ports.nowMs());
    this.batchRows = ports.table.mostRows;
  }

  /** Works until `close`. */
  async run(): Promise<void> {
    const { signal } = this.stopped;
    let pauseMs = 0;
    while (!signal.aborted) {
      try {
        const handled = await this.turn();
        pauseMs = handled === "more" ? 0 : handled === "all" ? SHORTEST_PAUSE_MS : doubled(pauseMs, RESTING_PAUSE_MS);
      } catch (thrown) {
        if (signal.aborted) return;
        this.noteFailure(thrown);
        pauseMs = doubled(pauseMs, LONGEST_RETRY_MS);
      }
      if (pauseMs > 0) await this.ports.pause(pauseMs, signal);
    }
  }

  close(): void {
    this.stopped.abort();
  }

  metrics(): Metric[] {
    const gauge = (name: string, help: string, value: number): Metric => ({
      name,
      type: "gauge",
      help,
      samples: [{ labels: {}, value }],
    });
    const lagSeconds = this.backlog.lagMs(this.ports.nowMs()) / 1_000;
    return [
      gauge("nemcon_outbox_lag_seconds", "How long the outbox's oldest row is known to have waited.", lagSeconds),
      gauge("nemcon_outbox_parked_rows", "Rows that are parked in the outbox.", this.parkedRows),
    ];
  }

  /** @returns how many of the waiting rows it has handled; "more" if others may wait behind them */
  private async turn(): Promise<"none" | "all" | "more"> {
    if (!(await this.getReady())) return "none";
    const { table, restores, commit } = this.ports;
    const asked = this.batchRows;
    const rows = await table.lowestRows(asked);
    // The query may have waited while an operator accepted an older copy.
    if (this.ports.replacements() > this.notedReplacements) return "more";
    this.backlog.noteLowest(rows[0]?.id ?? null, this.ports.nowMs());
    const { restoredThrough } = this;
    const restored = restoredThrough === null ? [] : rows.filter(({ id }) => id <= restoredThrough);
    if (restored.length > 0) await this.settleRestored(restored);
    else if (restoredThrough === null) await this.move(rows);
    else {
      await commit([], [restores.settling()]);
      this.restoredThrough = null;
    }
    if (restoredThrough === null) this.backlog.noteMoved(rows.at(-1)?.id ?? 0n);
    this.batchRows = Math.min(2 * asked, table.mostRows);
    this.noteSuccess();
    return rows.length === 0 ? "none" : rows.length === asked ? "more" : "all";
  }

  /** Deals with restores, and surveys the table if that is due. @returns false: the database takes no work */
  private async getReady(): Promise<boolean> {
    const { table, restores, commit, isUp } = this.ports;
    if (!restores.isRegistered && !restores.mustPark) await commit([], [restores.settling()]);
    const replacements = this.ports.replacements();
    if (replacements > this.notedReplacements) {
      await commit([], [restores.noting()]);
      this.restoredThrough = null;
      this.notedReplacements = replacements;
    }
    // The participant logs the outage itself.
    if (!isUp()) return false;
    const { mustPark } = restores;
    const isNewRestore = mustPark && this.restoredThrough === null;
    if (!mustPark) this.restoredThrough = null;
    if (!isNewRestore && this.ports.nowMs() - this.surveyedMs < SURVEY_MS) return true;
    await this.checkTable();
    const { highestId, parkedRows } = await table.survey();
    this.surveyedMs = this.ports.nowMs();
    this.parkedRows = parkedRows;
    this.backlog.noteRow(highestId, this.surveyedMs);
    if (isNewRestore) this.restoredThrough = highestId;
    if (isNewRestore) this.hasWarnedOfRestore = false;
    return true;
  }

  private async checkTable(): Promise<void> {
    const { table, log } = this.ports;
    const wasInOrder = table.disorder === null;
    const unfit = await table.whyUnfit();
    if (unfit !== null) throw new UnfitTable(unfit);
    if (wasInOrder && table.disorder !== null) log.warn(table.disorder);
  }

  private async move(rows: readonly OutboxRow[]): Promise<void> {
    const { table, commit, log } = this.ports;
    const good = rows.filter((row) => row.kind === "message");
    const bad = rows.filter((row) => row.kind === "bad");
    const messages = good.map(({ message }) => message);
    if (good.length > 0) await commit(table.deleting(good), messages);
    if (bad.length === 0) return;
    await this.park(bad);
    const { remedy } = table;
    for (const { id, why } of bad.slice(0, LOGGED_BAD_ROWS))
      log.error(`The row ${id} of the outbox ${table.name} is parked ${table.parkedUnder(id)}. ${why} ${remedy}`);
    if (bad.length > LOGGED_BAD_ROWS)
      log.error(`In all, ${bad.length} rows of this batch of the outbox ${table.name} are parked. ${remedy}`);
  }

  private async settleRestored(rows: readonly OutboxRow[]): Promise<void> {
    const { table, isRepeatable, log } = this.ports;
    const repeatable = new Set(rows.filter((row) => row.kind === "message" && isRepeatable(row.message)));
    if (repeatable.size < rows.length) {
      if (!this.hasWarnedOfRestore)
        log.warn(
          `A restore may have brought rows of the outbox ${table.name} back that were sent already, so its rows up to the id ${this.restoredThrough} are parked ${table.parkedUnder(null)}, except those that an inbox would know by their nemconId. Delete those that have had their effect, and send the others by: ${table.releasing}`,
        );
      this.hasWarnedOfRestore = true;
      await this.park(rows.filter((row) => !repeatable.has(row)));
    }
    await this.move([...repeatable]);
  }

  private async park(rows: readonly OutboxRow[]): Promise<void> {
    // A migration may have changed how this table parks.
    await this.checkTable();
    await this.ports.commit(this.ports.table.parking(rows), []);
    this.surveyedMs = Number.NEGATIVE_INFINITY;
  }

  private noteFailure(thrown: unknown): void {
    const { table, log } = this.ports;
    const nowMs = this.ports.nowMs();
    this.batchRows = Math.ceil(this.batchRows / 2);
    this.surveyedMs = Number.NEGATIVE_INFINITY;
    const trouble = (this.trouble ??= { sinceMs: nowMs, logged: null });
    const why = isError(thrown) ? thrown.message : String(thrown);
    // Ids and sizes differ from try to try.
    const what = why.replaceAll(/\S*\d\S*/g, "");
    const isKnown = trouble.logged?.what === what && nowMs - trouble.logged.atMs < WARN_AGAIN_MS;
    if (isKnown || nowMs - trouble.sinceMs < WARN_AFTER_MS) return;
    trouble.logged = { what, atMs: nowMs };
    log.error(
      thrown instanceof UnfitTable ? why : `The rows of the outbox ${table.name} wait, and none is lost. ${why}`,
    );
  }

  private noteSuccess(): void {
    const { table, log } = this.ports;
    if (this.trouble?.logged) log.warn(`The rows of the outbox ${table.name} are being moved.`);
    this.trouble = null;
  }
}

function doubled(pauseMs: number, mostMs: number): number {
  return Math.min(Math.max(2 * pauseMs, SHORTEST_PAUSE_MS), mostMs);
}
