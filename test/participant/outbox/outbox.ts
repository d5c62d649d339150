/** A mover on a real SQLite file and its resource, in virtual time. A test acts while the mover pauses. */

import { onTestFinished } from "vitest";
import { OutboxMover } from "../../../participant/outbox/mover.ts";
import { OutboxRestores } from "../../../participant/outbox/restores.ts";
import { OutboxTable } from "../../../participant/outbox/table.ts";
import { openReader } from "../../../participant/resources/sqlite/queries/query.ts";
import type { BranchOperation } from "../../../runtime/base/values/index.ts";
import { Bench, id } from "../resources/sqlite/bench.ts";

/** A table without checks, as an ORM creates it. */
export const OUTBOX = "CREATE TABLE outbox (id INTEGER PRIMARY KEY AUTOINCREMENT, topic, message_key, body)";

/** A mover that takes so many turns without a pause is busy for ever. */
const MOST_TURNS = 50;

export class Outbox {
  readonly bench: Bench;
  readonly table: OutboxTable;
  readonly restores: OutboxRestores;
  readonly logged: { readonly level: "warn" | "error"; readonly text: string }[] = [];
  /** How many rows each committed transaction has deleted or parked; 0 for a transaction that only sets a fence. */
  readonly batches: number[] = [];
  nowMs = 1_000_000;
  isUp = true;
  replacements = 0;
  /** Each of these three may throw. */
  beforeQuery: (statement: string) => void = () => undefined;
  beforeCommit: (rows: number) => void = () => undefined;
  afterCommit: () => void = () => undefined;

  private running: { readonly mover: OutboxMover; readonly ended: Promise<void> } | null = null;
  private paused: { readonly pauseMs: number; readonly resume: () => void } | null = null;
  private onPause: (pauseMs: number) => void = () => undefined;
  private turns = 0;
  private transactions = 0;

  constructor(schema = OUTBOX) {
    this.bench = new Bench(schema);
    const reader = openReader(this.bench.file, 0);
    this.table = new OutboxTable("sqlite", "outbox", async (operation, limits) => {
      this.beforeQuery(operation.statement);
      return reader.query(operation, limits);
    });
    this.restores = new OutboxRestores(this.bench.resource.tables);
    onTestFinished(async () => {
      await this.stop();
      reader.close();
      this.bench.close();
    });
  }

  /** Starts the mover, or lets its pause pass. @returns the length of its next pause */
  step(): Promise<number> {
    const next = new Promise<number>((resolve) => (this.onPause = resolve));
    this.turns = 0;
    this.nowMs += this.paused?.pauseMs ?? 0;
    this.paused?.resume();
    this.running ??= this.start();
    return Promise.race([next, this.running.ended.then(() => Number.NaN)]);
  }

  /** @returns the length of each pause */
  async steps(count: number): Promise<number[]> {
    const pauses: number[] = [];
    while (pauses.length < count) pauses.push(await this.step());
    return pauses;
  }

  /** Takes the next step exactly so long after the last one. */
  stepAfter(afterMs: number): Promise<number> {
    this.nowMs += afterMs - (this.paused?.pauseMs ?? 0);
    return this.step();
  }

  /** The next step starts another mover, as after a restart of the process. */
  async stop(): Promise<void> {
    this.running?.mover.close();
    await this.running?.ended;
    this.running = null;
    this.paused = null;
    this.replacements = 0;
  }

  /** Commits a row for the topic `t` with each body. */
  insert(...bodies: readonly (string | number)[]): void {
    const rows = bodies.map((body) => `('t', '${body}')`);
    this.bench.outside(`INSERT INTO outbox (topic, body) VALUES ${rows.join()}`);
  }

  ids(): number[] {
    return this.bench.rows("SELECT id FROM outbox ORDER BY id").flat().map(Number);
  }

  /** The bodies in the topic, in its order. */
  sent(): number[] {
    return this.bench.rows("SELECT body FROM nemcon_messages ORDER BY position").flat().map(Number);
  }

  metric(name: "lag_seconds" | "parked_rows"): unknown {
    const metric = this.running?.mover.metrics().find((each) => each.name === `nemcon_outbox_${name}`);
    return metric?.type === "gauge" ? metric.samples[0]?.value : undefined;
  }

  commit(operations: readonly BranchOperation[]): void {
    this.transactions += 1;
    this.bench.run(id(this.transactions), operations);
  }

  private start(): NonNullable<Outbox["running"]> {
    const logAt = (level: "warn" | "error") => (text: unknown) => void this.logged.push({ level, text: String(text) });
    const mover = new OutboxMover({
      table: this.table,
      restores: this.restores,
      commit: async (statements, operations) => {
        this.beforeCommit(statements.length);
        this.commit([...statements, ...operations]);
        this.batches.push(statements.length);
        this.afterCommit();
      },
      isRepeatable: ({ body }) => body === "22",
      isUp: () => {
        this.turns += 1;
        if (this.turns > MOST_TURNS) mover.close();
        return this.isUp;
      },
      replacements: () => this.replacements,
      nowMs: () => this.nowMs,
      pause: (pauseMs, signal) =>
        new Promise((resolve) => {
          const resume = (): void => {
            signal.removeEventListener("abort", resume);
            resolve();
          };
          signal.addEventListener("abort", resume);
          if (signal.aborted) resume();
          this.paused = { pauseMs, resume };
          this.onPause(pauseMs);
        }),
      log: { warn: logAt("warn"), error: logAt("error") },
    });
    return { mover, ended: mover.run() };
  }
}

/** The numbers from 1 to `last`. */
export function upTo(last: number): number[] {
  return Array.from({ length: last }, (_, at) => at + 1);
}
