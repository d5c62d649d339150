/** Schedules of the simulator over shipped journals, and a database with the shipped SQLite resource at each participant. */

import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { expect } from "vitest";
import { type ScheduleOutcome, type RunOptions, runSchedule } from "../../../lab/simulate/run.ts";
import { drawSchedule } from "../../../lab/simulate/schedule/schedule.ts";
import type { Schedule, WorkloadKind } from "../../../lab/simulate/schedule/scheduled.ts";
import { shrink } from "../../../lab/simulate/shrink.ts";
import { describeSchedule } from "../../../lab/simulate/schedule/story.ts";
import { JournalStore } from "../../../lab/testing/store.ts";
import { SqlStore, ways } from "./sql-store.ts";
import type { Tier } from "../../../tools/tiers.ts";
import { byTier, firstSeed } from "../../support/counts.ts";

/** About ten rows: the tail moves all the time. */
const JOURNAL_BYTES = 2_000;

/** What the nodes of one run keep; the files of the run before are closed. */
export class Databases {
  private readonly folder = fs.mkdtempSync(path.join(os.tmpdir(), "nemcon-databases-"));
  private readonly stores = new Map<string, SqlStore | JournalStore>();
  private made = 0;

  readonly options: RunOptions = {
    store: (node) => {
      this.stores.get(node)?.close();
      this.made += 1;
      const store = storeOf(path.join(this.folder, `${node}-${this.made}.db`), node);
      this.stores.set(node, store);
      return store;
    },
  };

  async run(schedule: Schedule): Promise<ScheduleOutcome> {
    const outcome = await runSchedule(schedule, this.options);
    for (const store of this.stores.values()) if (store instanceof SqlStore) expect(store.faults).toEqual([]);
    return outcome;
  }

  close(): void {
    for (const store of this.stores.values()) store.close();
    fs.rmSync(this.folder, { recursive: true });
  }
}

/** By the first letter of its name a node is a participant, an acceptor (S: a spare one) or a coordinator. */
function storeOf(file: string, node: string): SqlStore | JournalStore {
  if (!node.startsWith("P")) return new JournalStore(file, node, node.startsWith("C") ? "coordinator" : "acceptor");
  return new SqlStore(file, node, ways[Number(node.slice(1)) % ways.length] ?? "planned");
}

/**
 * Drawn as `nemcon simulate` draws it; but nodes keep their own directory, which no store can change for another one, and
 * no participant is lost for good, since each database is looked at in the end.
 */
export function drawOverDatabases(workload: WorkloadKind, seed: number): Schedule {
  const drawn = drawSchedule("mixed", seed, { workload });
  return {
    ...drawn,
    setup: { ...drawn.setup, journalBytes: drawn.setup.journalBytes ?? JOURNAL_BYTES },
    faults: drawn.faults.filter(({ kind }) => kind !== "directory" && kind !== "retired"),
  };
}

/**
 * The first rule that is broken, and what it takes to break it; null: none is.
 *
 * @param count how many schedules are run in each tier
 */
export async function brokenOverDatabases(
  workload: WorkloadKind,
  count: Readonly<Record<Tier, number>> = { quick: 6, ci: 6, soak: 300 },
): Promise<string | null> {
  const { env } = process;
  const first = Number(env["NEMCON_DATABASES_SEED"] ?? firstSeed);
  const runs = Number(env["NEMCON_DATABASES_RUNS"] ?? byTier(count));
  for (let seed = first; seed < first + runs; seed += 1) {
    const again = `NEMCON_DATABASES_SEED=${seed} NEMCON_DATABASES_RUNS=1 npx vitest run test/lab/simulate/databases-${workload}`;
    const databases = new Databases();
    try {
      const schedule = drawOverDatabases(workload, seed);
      const { violations } = await databases.run(schedule);
      const [broken] = violations;
      if (broken === undefined) continue;
      const shrunk = await shrink(schedule, broken.rule, databases.options);
      const story = describeSchedule(shrunk.schedule).join("\n");
      return `${broken.rule}: ${broken.what}\n${story}\nRun it again: ${again}`;
    } catch (thrown) {
      throw new Error(`A node could not go on. Run it again: ${again}`, { cause: thrown });
    } finally {
      databases.close();
    }
  }
  return null;
}
