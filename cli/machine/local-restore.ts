/**
 * `nemcon serve --restore` with local journals. It restores those that a start would refuse. Their restores have to ask
 * the other nodes, so it runs these where no client looks for them.
 */

import { existsSync, mkdirSync } from "node:fs";
import { serveCoordinator } from "../../coordinator/index.ts";
import { lacksItsJournal } from "../../participant/database-probes.ts";
import { serveParticipant } from "../../participant/index.ts";
import {
  carryOut,
  isRetired,
  planRestore,
  whyStale,
  type RestoredReport,
  type RestoreRequest,
} from "../recovery/index.ts";
import type { ParticipantConfig, ServedDatabases } from "../../runtime/host/config/index.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import {
  isEmpty,
  journalFile,
  lockJournal,
  readCopy,
  readStopped,
  type StoppedJournal,
} from "../../runtime/journal/index.ts";
import { openLog } from "../../runtime/base/telemetry/logs/index.ts";
import type { RunningPort } from "../../runtime/server/index.ts";
import { databaseKindOf } from "../../runtime/base/values/index.ts";
import { checkDecided, UNLISTED, type LogLine, type StoreRestoreOptions } from "./store-restore.ts";

interface LocalJournal extends StoppedJournal {
  /** The name that clients use. */
  readonly service: string;
}

export interface LocalPlan {
  readonly coordinator: LocalJournal;
  readonly participants: readonly LocalJournal[];
  /** Why each journal is restored, by the name of its service. */
  readonly causes: ReadonlyMap<string, string>;
  readonly retired: readonly string[];
}

const ALL_TOGETHER = "no node would be refused, so all files are taken to have gone back together";

/** Changes nothing. @throws NemconError USAGE, JOURNAL_LOCKED, JOURNAL_FOREIGN */
export async function planLocalRestore(served: ServedDatabases): Promise<LocalPlan> {
  const { node, cluster, directory } = served.coordinator;
  const read = (service: string, role: "coordinator" | "participant", file: string): LocalJournal => {
    if (existsSync(`${file}-lock`)) lockJournal(file).release();
    return { ...readStopped(file, { cluster, node: service, role }), service };
  };
  const coordinator = read(node, "coordinator", journalFile(directory));
  const all = served.participants.map((config) => read(config.node, "participant", fileOf(config)));
  const retired = all.filter((each) => isRetired(each.service, each, [coordinator]));
  const participants = all.filter((each) => !retired.includes(each));
  const journals = [coordinator, ...participants];
  const causes = new Map<string, string>();
  for (const journal of journals) {
    const cause = whyStale(journal.service, journal, journals.toSpliced(journals.indexOf(journal), 1));
    if (cause !== null) causes.set(journal.service, cause);
  }
  for (const config of served.participants)
    if (await lacksItsJournal(config)) {
      causes.set(config.node, "its journal is lost");
      if (coordinator.meta === null) causes.set(node, "its journal is lost");
    }
  if (causes.size === 0) for (const { meta, service } of journals) if (meta !== null) causes.set(service, ALL_TOGETHER);
  if (causes.size === 0) throw usage("nemcon has never served these databases, so there is nothing to restore.");
  return { coordinator, participants, causes, retired: retired.map(({ service }) => service) };
}

/** A second run continues an interrupted one, since it finds the journals that are still stale. */
export async function restoreLocally(plan: LocalPlan, options: StoreRestoreOptions): Promise<RestoredReport[]> {
  const { served, decision, reason, waitingMessages, onError, signal } = options;
  const stream = { write: (text: string) => onError(JSON.parse(text) as LogLine) };
  const { log } = openLog({ level: "error", bindings: {}, stream });
  const { cluster, directory } = served.coordinator;
  const request = { isAtGiven: true, cluster, decision, isDryRun: false };
  const restore = async (asked: readonly Pick<RestoreRequest, "target" | "node" | "at" | "stopped">[]) => {
    const plans = await Promise.all(asked.map((each) => planRestore({ ...request, ...each }, signal)));
    if (decision === null) checkDecided(plans);
    return plans.map((each) => carryOut(each, reason, waitingMessages));
  };
  const reports: RestoredReport[] = [];
  if (plan.causes.has(plan.coordinator.service)) {
    mkdirSync(directory, { recursive: true });
    const asked = { target: directory, node: plan.coordinator.service, at: "", stopped: plan.participants };
    reports.push(...(await restore([asked])));
  }
  const stale = plan.participants.filter(({ service }) => plan.causes.has(service));
  if (stale.length === 0) return reports;
  const current = served.participants.filter(({ node }) => !plan.causes.has(node) && !plan.retired.includes(node));
  const servedTogether = current.map(({ node }) => node);
  const optionsOf = (node: string) => ({ log: log.child({ node }), servedTogether });
  const running: RunningPort[] = [];
  try {
    const coordinator = await serveCoordinator(
      { ...served.coordinator, ...UNLISTED },
      optionsOf(served.coordinator.node),
    );
    running.push(coordinator);
    const at = coordinator.address;
    // A coordinator tells no outcome before its peers have confirmed its journal.
    for (const config of current)
      running.push(
        await serveParticipant({ ...config, ...UNLISTED, outbox: "", coordinators: [at] }, optionsOf(config.node)),
      );
    await Promise.all(running.slice(1).map(({ ready }) => ready));
    reports.push(...(await restore(stale.map(({ file, service }) => ({ target: file, node: service, at })))));
    return reports;
  } finally {
    await Promise.all(running.map((each) => each.close()));
  }
}

/** The transactions of a lost coordinator that a participant still holds prepared, and that no journal has committed. */
export function leftInDoubt({ coordinator, participants }: LocalPlan, restores: readonly RestoredReport[]): string[] {
  if (!restores.some(({ service }) => service === coordinator.service)) return [];
  const hasCommitted = (id: string): boolean => [coordinator, ...participants].some(({ commits }) => commits.has(id));
  const prepared = participants.flatMap(({ file }) => (isEmpty(file) ? [] : readCopy(file).prepared));
  return [...new Set(prepared.map(({ transaction }) => transaction))].filter((id) => !hasCommitted(id));
}

/** @throws NemconError USAGE */
function fileOf({ database, directory, node }: ParticipantConfig): string {
  if (databaseKindOf(database) !== "sqlite") return journalFile(directory);
  if (isEmpty(database)) throw usage(`There is no database ${database}. Put the backup of ${node} there first.`);
  return database;
}
