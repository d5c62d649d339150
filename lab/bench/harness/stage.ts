/** The directory, processes and servers that the cases of one family share. All of them end with the stage. */

import { mkdirSync } from "node:fs";
import { Processes } from "../processes/processes.ts";
import type { TimedProcess } from "../processes/usage.ts";

export interface StagePlan {
  readonly directory: string;
  /** The directory that the user chose. Other users, such as PostgreSQL's, can't enter the run's own. */
  readonly parentDirectory: string;
  /** Where each Node process writes its CPU profile; null: none does. */
  readonly profiles: string | null;
  /** The rows of each table from which transactions draw, and the seed of their draws. */
  readonly workload: { readonly records: number; readonly seed: number };
  readonly progress: (what: string) => void;
}

export class Stage {
  readonly plan: StagePlan;
  readonly processes: Processes;
  /** The database servers, whose CPU time counts for the way that has the turn. */
  readonly servers: TimedProcess[] = [];
  private readonly started = new Map<unknown, Promise<unknown>>();
  private readonly closers = new AsyncDisposableStack();

  constructor(plan: StagePlan) {
    mkdirSync(plan.directory, { recursive: true });
    this.plan = plan;
    this.processes = new Processes(plan.directory, plan.profiles);
  }

  /** Starts something at its first use. */
  once<Started>(key: unknown, start: () => Promise<Started>): Promise<Started> {
    return this.started.getOrInsertComputed(key, start) as Promise<Started>;
  }

  /** Call this before the start that it undoes. @throws once the stage has ended, so that nothing starts after that */
  atEnd(close: () => void | Promise<void>): void {
    this.closers.defer(close);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.processes.stop();
    await this.closers.disposeAsync();
  }
}
