/**
 * Takes an operator's steps for a restored store (docs/operate/recovery.md) for all its names: each journal moves out, is
 * restored, and moves in again. The files in the directory show how far an interrupted run has come.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { serveCoordinator } from "../../coordinator/index.ts";
import { serveParticipant } from "../../participant/index.ts";
import { carryOut, planRestore, type KnownDecision, type RestoredReport, type RestorePlan } from "../recovery/index.ts";
import type { ServedDatabases } from "../../runtime/host/config/index.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import { isEmpty, journalFile, movedFiles, retiredIn } from "../../runtime/journal/index.ts";
import { openLog } from "../../runtime/base/telemetry/logs/index.ts";
import type { RunningPort } from "../../runtime/server/index.ts";
import { isInDirectory, moveOut, PostgresStore, readStored, type Head } from "../../runtime/journal/shared/index.ts";
import { counted } from "../output.ts";
import { copyJournal, type JournalTarget, type JournalTargets } from "./journal-copy.ts";
import { OpenCommits, type CheckedCommits } from "./open-commits.ts";
import { RestoreProgress, undecidedIn, type UndecidedTransaction } from "./restore-progress.ts";

export interface StoreRestoreOptions {
  readonly served: ServedDatabases;
  readonly reason: string;
  readonly decision: KnownDecision | null;
  readonly waitingMessages: "park" | "deliver";
  /** Called for each error or alarm that a node logs. */
  readonly onError: (line: LogLine) => void;
  readonly signal: AbortSignal;
}

export type LogLine = {
  readonly node: string;
  readonly msg: string;
  readonly alarm?: string;
  readonly transaction?: string;
};

export type StoreRestoreReport = CheckedCommits & {
  readonly restores: readonly RestoredReport[];
  /** The participants that were not restored; absent: there are none. */
  readonly retired?: readonly string[];
  /** The transactions whose keys, messages and locks have ended by the operator's decision. */
  readonly undecided: readonly UndecidedTransaction[];
};

/**
 * The nodes run only to answer the restore and to move in, so they listen where no client looks for them. The store keeps
 * the zone of a journal's last holder, which tells a later run that no server has used the journal since.
 */
export const UNLISTED = { listen: "127.0.0.1:0", address: "", probes: "", callers: "", zone: "nemcon-restore" };
const POLL_MS = 50;
/** The SQLSTATE of a missing table. */
const NO_TABLE = "42P01";

export class StoreRestore {
  private readonly options: StoreRestoreOptions;
  private readonly running: RunningPort[] = [];
  private readonly progress: RestoreProgress;
  private readonly openCommits: OpenCommits;

  constructor(options: StoreRestoreOptions) {
    this.options = options;
    this.progress = new RestoreProgress(options.served.directory);
    this.openCommits = new OpenCommits(this.progress, options.signal);
  }

  /** @throws NemconError USAGE, JOURNAL_LOCKED; Error if the store gives no answer */
  async run(): Promise<StoreRestoreReport> {
    const { served } = this.options;
    const { progress } = this;
    const { log } = openLog({ level: "error", bindings: {}, stream: { write: (text) => this.onLogged(text) } });
    const { heads, retired } = await this.heads();
    this.resume(heads);
    const names = heads.filter(({ role }) => role === "coordinator").map(({ name }) => name);
    const participants = served.participants.filter(({ node }) => heads.some(({ name }) => name === node));
    const servedTogether = participants.map(({ node }) => node);
    const optionsOf = (node: string) => ({ log: log.child({ node }), servedTogether });
    const placeOf = (node: string) => ({ ...UNLISTED, node, directory: this.directoryOf(node) });
    // A journal that a process still holds refuses to move, and should do so before any other has moved.
    for (const { name } of heads.toSorted((one, other) => Number(other.isConnected) - Number(one.isConnected)))
      await this.moveOut(name);
    for (const { name } of retired.filter((head) => !isInDirectory(head))) await this.setAside(name);
    try {
      await this.restore(names, []);
      const addresses = new Map<string, string>();
      for (const name of names) {
        const running = await serveCoordinator({ ...served.coordinator, ...placeOf(name) }, optionsOf(name));
        this.running.push(running);
        addresses.set(name, running.address);
      }
      await this.untilMovedIn(names);
      const coordinators = [...addresses.values()];
      // A second restore of a participant would list the commits of the first one as missing.
      const unrestored = servedTogether.filter((name) => !progress.has(name));
      await this.restore(unrestored, coordinators);
      for (const config of participants)
        this.running.push(
          await serveParticipant(
            { ...config, ...placeOf(config.node), outbox: "", coordinators },
            optionsOf(config.node),
          ),
        );
      await this.untilMovedIn(servedTogether);
      const checked = await this.openCommits.settle(addresses);
      const { journals } = progress;
      const undecided = new Map(
        journals.flatMap((each) => each.undecided).map((each) => [each.transaction + each.decision, each]),
      );
      return {
        restores: journals.map(({ report }) => report),
        undecided: [...undecided.values()],
        ...(retired.length > 0 && { retired: retired.map(({ name }) => name) }),
        ...checked,
      };
    } finally {
      await Promise.all(this.running.map((each) => each.close()));
    }
  }

  /** Copies each journal that `run` would restore into this folder, and changes none. @throws as `run` */
  async copyJournals(folder: string): Promise<JournalTargets> {
    const { heads } = await this.heads();
    const { journal, cluster } = this.options.served.coordinator;
    const store = PostgresStore.at(journal, cluster);
    const coordinators: JournalTarget[] = [];
    const participants: JournalTarget[] = [];
    try {
      for (const { name, role } of heads) {
        const target = await this.readJournal(name, store, (file) => copyJournal(file, join(folder, name)));
        if (target === null)
          throw usage(`The journal of ${name} has moved out. Run this in the folder of the unfinished restore.`);
        (role === "coordinator" ? coordinators : participants).push({ node: name, target });
      }
      return { coordinators, participants };
    } finally {
      store.close();
    }
  }

  /** To be called when the operator has the report. */
  finish(): void {
    this.progress.finish();
  }

  /** @throws NemconError USAGE if an interrupted run has taken out a journal that the store has again */
  private resume(heads: readonly Head[]): void {
    const twice = heads.find(({ name, base }) => base > 0 && !isEmpty(journalFile(this.directoryOf(name))));
    if (twice !== undefined)
      throw usage(
        `${this.directoryOf(twice.name)} is from an unfinished restore, and a backup was loaded since. To restore that backup, name an empty folder with --directory.`,
      );
    this.progress.resume(({ service, node }) => {
      const head = heads.find(({ name, zone }) => name === service && zone === UNLISTED.zone);
      // The store learns the new name just after the move.
      return this.isOutside(service) || head?.node === node || head?.state === "moving";
    });
  }

  private onLogged(text: string): void {
    const line = JSON.parse(text) as LogLine;
    const isRefuted = line.alarm === "heuristic" && this.openCommits.isComplete(line.transaction ?? "");
    if (!isRefuted) this.options.onError(line);
  }

  private async heads(): Promise<{ readonly heads: Head[]; readonly retired: Head[] }> {
    const { coordinator, participants } = this.options.served;
    const store = PostgresStore.at(coordinator.journal, coordinator.cluster);
    const heads = await store
      .heads(null)
      .catch((error: NodeJS.ErrnoException) => {
        if (error.code !== NO_TABLE) throw error;
        return [];
      })
      .finally(() => store.close());
    if (heads.every(({ role }) => role !== "coordinator"))
      throw usage(`The journal database has no journals of the cluster ${coordinator.cluster}. Load its backup first.`);
    const unnamed = heads.filter(
      ({ name, role }) => role === "participant" && participants.every(({ node }) => node !== name),
    );
    const retired = await this.retired(heads);
    const missing = unnamed.filter(({ name }) => !retired.includes(name));
    if (missing.length > 0)
      throw usage(
        `The journal database also has the journals of ${missing.map(({ name }) => name).join(", ")}. Add each as NAME=DATABASE, since all journals are restored together. If a database was removed after the backup, give its former address, and retire it again afterwards.`,
      );
    const isRetired = ({ name }: Head): boolean => retired.includes(name);
    return { heads: heads.filter((head) => !isRetired(head)), retired: heads.filter(isRetired) };
  }

  /** The participants that a coordinator of the backup knows as retired. */
  private async retired(heads: readonly Head[]): Promise<string[]> {
    const { journal, cluster } = this.options.served.coordinator;
    const store = PostgresStore.at(journal, cluster);
    const retired: string[] = [];
    try {
      for (const { name } of heads.filter(({ role }) => role === "coordinator"))
        retired.push(...((await this.readJournal(name, store, retiredIn)) ?? []));
      return retired;
    } finally {
      store.close();
    }
  }

  /** Reads a journal in the store, or where an interrupted run has left it. @returns null: it is in neither place */
  private async readJournal<Result>(
    name: string,
    store: PostgresStore,
    read: (file: string) => Result,
  ): Promise<Result | null> {
    const file = journalFile(this.directoryOf(name));
    const outside = [file, movedFiles(file).moving, movedFiles(file).leaving].find((each) => !isEmpty(each));
    const stored = await readStored(name, store, journalFile(`${this.directoryOf(name)}.read`), read);
    return stored ?? (outside === undefined ? null : read(outside));
  }

  /** In the store a retired journal would still be stale, and would stop a process whose command names it again. */
  private async setAside(name: string): Promise<void> {
    const { coordinator, directory } = this.options.served;
    const { journal: url, cluster, times } = coordinator;
    await moveOut({
      url,
      cluster,
      name,
      directory: join(directory, `${name}.retired-${Date.now()}`),
      leaseMs: times.leaseMs,
    });
  }

  private async moveOut(name: string): Promise<void> {
    const { journal: url, cluster, times } = this.options.served.coordinator;
    if (this.isOutside(name)) return;
    await moveOut({ url, cluster, name, directory: this.directoryOf(name), leaseMs: times.leaseMs });
  }

  /** @param asked the addresses of the nodes that know the decisions */
  private async restore(names: readonly string[], asked: readonly string[]): Promise<void> {
    const { decision, reason, waitingMessages, signal } = this.options;
    const request = { at: asked.join(), isAtGiven: true, node: null, cluster: null, decision, isDryRun: false };
    // A journal that has begun to move in was restored by an earlier run.
    const targets = names.map((name) => this.directoryOf(name)).filter((each) => !isEmpty(journalFile(each)));
    const plans = await Promise.all(targets.map((target) => planRestore({ ...request, target }, signal)));
    if (decision === null) checkDecided(plans);
    for (const plan of plans) this.progress.add(plan, carryOut(plan, reason, waitingMessages));
  }

  private async untilMovedIn(names: readonly string[]): Promise<void> {
    while (names.some((name) => this.isOutside(name))) await delay(POLL_MS, null, { signal: this.options.signal });
  }

  private isOutside(name: string): boolean {
    const file = journalFile(this.directoryOf(name));
    return !isEmpty(file) || existsSync(movedFiles(file).moving);
  }

  /** It is apart from the nodes' own folders, from which a normal start would move a journal in without restoring it. */
  private directoryOf(name: string): string {
    return join(this.options.served.directory, `${name}.restore`);
  }
}

/** One --decision applies to all journals, so the operator sees the transactions of all. @throws NemconError USAGE */
export function checkDecided(plans: readonly RestorePlan[]): void {
  const undecided = new Set(plans.flatMap(undecidedIn));
  if (undecided.size === 0) return;
  const scope = plans.some(({ report }) => report.external === true)
    ? " That ends only their keys, messages and locks, not their part in a PostgreSQL or MySQL database (docs/operate/recovery.md#a-lost-journal)."
    : "";
  throw usage(
    `The backup has no decision for ${counted(undecided.size, "transaction", "transactions")} in doubt: ${[...undecided].join(", ")}. ` +
      `Run the command again in the same directory, with --decision commit or abort (docs/operate/recovery.md#in-doubt).${scope}`,
  );
}
