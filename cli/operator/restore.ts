/** `nemcon operator restore`: takes a copy of a node's files into service where the newest files are lost. */

import { statSync } from "node:fs";
import { hasExternalDatabase, restoreParticipant, type Restored } from "../../participant/index.ts";
import { protocols, type ProtocolName } from "../../protocols/index.ts";
import type { Entry } from "../../runtime/engine/index.ts";
import { exit, NemconError } from "../../runtime/errors/index.ts";
import {
  damageOf,
  journalFile,
  readCopy,
  readReports,
  restoreUnderNewName,
  type JournalCopy,
  type Renewed,
} from "../../runtime/journal/index.ts";
import type { CommittedRead } from "../../runtime/link/index.ts";
import { usage } from "../arguments.ts";
import type { Shell } from "../shell.ts";
import { agreed } from "./agree.ts";
import { compareCoordinator } from "./begun.ts";
import { compareParticipant } from "./missing.ts";
import { reportText, restoredText, type CopyReport, type RestoredReport } from "./report.ts";
import type { Compared, KnownDecision } from "./respondents.ts";
import { counted } from "../output.ts";

export interface Restore {
  /** A participant's database, or a coordinator's directory. */
  readonly target: string;
  /**
   * `host:port` of other nodes, separated by commas. For a participant's copy: each coordinator that is left, or other
   * participants; "": none is left.
   */
  readonly at: string;
  /** Whether the operator gave `at`. The default is the address of a coordinator, perhaps of the lost one. */
  readonly isAtGiven: boolean;
  /** The name that clients use; null: the one in the copy. */
  readonly node: string | null;
  readonly cluster: string | null;
  /** How prepared branches end where no node knows the decision; null: not given. */
  readonly decision: KnownDecision | null;
  /** true: shows what the restore would do, and changes nothing. */
  readonly isDryRun: boolean;
  /** null: the operator is asked for it on a terminal. */
  readonly reason: string | null;
  readonly yes: boolean;
}

/** Takes a copy into service. Needs a reason, and a confirmation after it was shown what the copy lacks. */
export async function restore(shell: Shell, asked: Restore): Promise<void> {
  const { output } = shell;
  const file = databaseIn(asked.target);
  const copy = readCopy(file);
  const { meta } = copy;
  const role = meta?.role ?? (file === asked.target ? "participant" : "coordinator");
  const node = asked.node ?? meta?.succession?.service ?? meta?.node;
  if (node === undefined) throw usage(`${copy.file} does not say which node it belongs to: name it with --node.`);
  if (role === "acceptor")
    throw new NemconError(
      "NOT_AVAILABLE",
      `${node} is an acceptor, and a copy lacks the last votes and promises that it stored. Replace it by a new acceptor: nemcon operator reconfigure (docs/reference/recovery.md).`,
    );
  const cluster = asked.cluster ?? meta?.cluster ?? "nemcon";
  const isAsked = role === "participant" || asked.isAtGiven;
  const addresses = isAsked ? asked.at.split(",").filter((address) => address !== "") : [];
  const compare = role === "participant" ? compareParticipant : compareCoordinator;
  const comparing = { copy, service: node, isDryRun: asked.isDryRun };
  const compared = await output.progress("asking other nodes", compare(shell, comparing, addresses));
  const isExternal = role === "participant" && hasExternalDatabase(copy);
  const report = { ...reportOf(node, copy, compared, asked.decision), ...(isExternal && { external: true }) };
  if (asked.isDryRun) {
    if (output.json) output.document({ ...report, dryRun: true });
    else output.answer(`${reportText(report)}\nNothing was changed.`);
    shell.exitCode = exit.done;
    return;
  }
  checkDecided(compared, asked.decision, isExternal);
  const reason = await agreed(shell, {
    word: "restore",
    text: [reportText(report), ABOUT[role](node)].join("\n"),
    unasked: `This gives up ${isExternal ? `the keys, messages and locks that ${node} committed` : `everything that ${node} committed or voted`} after the copy was made; --dry-run shows it.`,
    reason: asked.reason,
    yes: asked.yes,
  });
  if (reason === null) {
    output.note("Nothing was done.");
    shell.exitCode = exit.failed;
    return;
  }
  const restoredAt = new Date().toISOString();
  const finished = (renewed: Renewed, damaged: ReadonlyMap<string, string> = new Map()): RestoredReport => ({
    ...report,
    node: renewed.node,
    damaged: [...damaged],
    reason,
    restoredAt,
  });
  const renewal = { cluster, node, reason, before: compared.before };
  let done: RestoredReport;
  if (role === "participant") {
    const final = [...copy.final, ...damageIn(copy, compared, asked.decision)];
    const commits = new Set(report.prepared.flatMap((each) => (each.decision === "commit" ? [each.transaction] : [])));
    const undecided = new Set([...compared.prepared].flatMap(([id, known]) => (known === null ? [id] : [])));
    const keep = (each: Restored): string =>
      JSON.stringify({ ...finished(each, each.damaged), inheritance: each.inheritance });
    const restored = restoreParticipant({ ...copy, final }, renewal, commits, keep, undecided);
    done = finished(restored, restored.damaged);
  } else {
    const final = [...copy.final, ...compared.missing.flatMap(outcomeOf)];
    const keep = (renewed: Renewed): string => JSON.stringify(finished(renewed));
    done = finished(restoreUnderNewName({ ...copy, final }, { ...renewal, role, report: keep }));
  }
  if (output.json) output.document(done);
  else
    output.answer(
      `${restoredText(done)}\nStart it as usual. To see this list again: nemcon operator restore ${asked.target} --list`,
    );
  shell.exitCode = exit.done;
}

/** Prints again what was reported when copies were taken into service as this database, the latest first. */
export function listRestores(shell: Shell, target: string): void {
  const { output } = shell;
  const restores = readReports(databaseIn(target)).map((text) => {
    // The inheritance is for the participant, and has callers' arguments in it.
    const { inheritance: _, ...report } = JSON.parse(text) as RestoredReport & Pick<Restored, "inheritance">;
    return report;
  });
  if (output.json) output.document({ restores });
  else if (restores.length === 0) output.answer(`${target} was never restored with nemcon operator restore.`);
  else output.answer(restores.map(restoredText).join("\n\n"));
  shell.exitCode = exit.done;
}

/** The database that holds the journal: the target itself, or the one in a coordinator's directory. */
function databaseIn(target: string): string {
  return statSync(target, { throwIfNoEntry: false })?.isDirectory() === true ? journalFile(target) : target;
}

const ABOUT = {
  participant: (node: string) =>
    `Clients go on using the name ${node}, and its configuration stays. Other nodes know it under a new name; they refuse the lost node if it comes back, and no longer wait for it.`,
  coordinator: (node: string) =>
    `Its configuration stays, and its transaction ids begin with a new name. It will answer for the transactions listed here, too. Branches in doubt of ${node} whose decision neither the copy nor another node has wait for an operator: see nemcon operator in-doubt. If the newest files may still be found, wait for them.`,
} as const;

/** The entry by which a restored coordinator knows a transaction that the copy lacks. */
function outcomeOf({ transaction, protocol, state, nodes, endedAtMs }: CommittedRead): readonly Entry[] {
  if (state === "heuristic" || !isProtocol(protocol)) return [];
  const committed = { outcome: "committed", reason: null, detail: "", result: null, until: "retention" } as const;
  const outcome = { ...committed, participants: nodes };
  return [{ kind: "closed", transaction, protocol, outcome, atMs: Number(endedAtMs) }];
}

function isProtocol(name: string): name is ProtocolName {
  return Object.hasOwn(protocols, name);
}

/**
 * Records of heuristic outcomes: branches that an operator had ended by hand, against a decision that was or may have
 * been the other one.
 */
function damageIn({ forced }: JournalCopy, compared: Compared, decision: KnownDecision | null): readonly Entry[] {
  return forced.flatMap((branch) => {
    const decided = compared.forced.get(branch.transaction) ?? decision;
    return decided === null ? [] : damageOf(branch, decided);
  });
}

/** @throws NemconError USAGE where no node knows the decision on a branch and --decision is not given */
function checkDecided({ prepared, forced }: Compared, decision: KnownDecision | null, isExternal: boolean): void {
  const unknown = [...prepared, ...forced].filter(([, known]) => known === null).map(([transaction]) => transaction);
  if (unknown.length > 0 && decision === null)
    throw usage(
      `The copy holds ${counted(unknown.length, "branch", "branches")} in doubt whose decision no node knows: ${unknown.join(", ")}. ` +
        "Name all coordinators with --at, or say how they end with --decision commit or abort." +
        (isExternal
          ? " That ends only their keys, messages and locks, not their part in the database (docs/reference/recovery.md)."
          : ""),
    );
}

function reportOf(service: string, copy: JournalCopy, compared: Compared, decision: KnownDecision | null): CopyReport {
  const { missing, prepared, gaps } = compared;
  return {
    service,
    unreadable: copy.damage,
    missing: missing.map(({ transaction, state, endedAtMs, participants }) => ({
      transaction,
      state,
      endedAtMs: Number(endedAtMs),
      participants: [...participants],
    })),
    complete: gaps.length === 0,
    gaps: [...gaps],
    prepared: [...prepared].map(([transaction, known]) => ({ transaction, decision: known ?? decision })),
  };
}
