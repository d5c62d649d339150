/**
 * What `nemcon serve --restore` has learnt from each journal. A restored journal no longer shows that, so a file keeps it
 * until the report is complete, and a run that continues an interrupted one reports the same.
 */

import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { KnownDecision, RestoredReport, RestorePlan } from "../recovery/index.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import type { JournalCopy } from "../../runtime/journal/index.ts";

/** Types and not interfaces, so that they are JSON to the compiler. */
export type UndecidedTransaction = { readonly transaction: string; readonly decision: KnownDecision | null };

export type RestoredJournal = {
  readonly report: RestoredReport;
  /** The node's internal name in the backup. */
  readonly formerNode: string;
  readonly undecided: readonly UndecidedTransaction[];
  /** A coordinator's commits whose acknowledgements the backup lacks, each with the internal names of its participants. */
  readonly openCommits: Readonly<Record<string, readonly string[]>>;
  /** Those of the coordinators' open commits that a participant has. */
  readonly commits: readonly string[];
};

export class RestoreProgress {
  private readonly file: string;
  private readonly byName = new Map<string, RestoredJournal>();

  constructor(directory: string) {
    this.file = join(directory, "restore.json");
  }

  get journals(): RestoredJournal[] {
    return [...this.byName.values()];
  }

  has(name: string): boolean {
    return this.byName.has(name);
  }

  /** @param isCurrent whether a journal is still as the interrupted run has left it @throws NemconError USAGE */
  resume(isCurrent: (report: RestoredReport) => boolean): void {
    if (!existsSync(this.file)) return;
    try {
      for (const journal of JSON.parse(readFileSync(this.file, "utf8")) as RestoredJournal[])
        if (isCurrent(journal.report)) this.byName.set(journal.report.service, journal);
    } catch {
      throw usage(`${this.file} can't be read. Load the backup again, and name an empty folder with --directory.`);
    }
    this.save();
  }

  /** Coordinators come first, since a participant's copy is asked for their open commits. */
  add(plan: RestorePlan, report: RestoredReport): void {
    const { copy, decision } = plan;
    const open = this.journals.flatMap(({ openCommits }) => Object.keys(openCommits));
    this.byName.set(report.service, {
      report,
      formerNode: copy.meta?.node ?? "",
      undecided: undecidedIn(plan).map((transaction) => ({ transaction, decision })),
      openCommits: { ...this.byName.get(report.service)?.openCommits, ...openCommitsIn(copy) },
      commits: open.filter((transaction) => hasCommit(plan, transaction)),
    });
    this.save();
  }

  finish(): void {
    rmSync(this.file, { force: true });
  }

  private save(): void {
    const { file } = this;
    writeFileSync(`${file}.new`, JSON.stringify(this.journals), { flush: true, mode: 0o600 });
    renameSync(`${file}.new`, file);
  }
}

export function undecidedIn({ compared }: RestorePlan): string[] {
  return [...compared.prepared, ...compared.forced].flatMap(([transaction, known]) =>
    known === null ? transaction : [],
  );
}

function openCommitsIn({ final }: JournalCopy): RestoredJournal["openCommits"] {
  const commits: Record<string, readonly string[]> = {};
  for (const entry of final) {
    if (entry.kind !== "record") continue;
    const { record } = entry;
    const isCommit = record.kind === "commit" || (record.kind === "decided" && record.decision === "commit");
    if (isCommit) commits[entry.transaction] = record.participants;
  }
  return commits;
}

/** The operator's --decision proves nothing, and neither does a copy that can't be read to its end. */
function hasCommit({ copy, compared }: RestorePlan, transaction: string): boolean {
  return copy.damage === "" && (copy.has(transaction) || compared.prepared.get(transaction) === "commit");
}
