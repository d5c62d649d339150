/**
 * Decides a restore: which committed transactions a copy of a node's files lacks, and how its prepared branches end.
 * Other nodes are asked first, and nothing is changed before `carryOut`.
 *
 * If a node is restored more than once, the latest restore replaces the earlier restores, and its report covers the
 * transactions of all the earlier nodes. If no node could be asked and the clock was set back, the restored node is
 * refused as `NODE_REPLACED` until the clock has passed the time of the previous restore.
 */

import { existsSync, statSync } from "node:fs";
import type * as proto from "../../proto/gen/index.ts";
import { hasExternalDatabase, restoreParticipant, type Restored } from "../../participant/index.ts";
import { previewWaiting, type RestoredMessages } from "../../participant/restore.ts";
import { isProtocolName } from "../../protocols/index.ts";
import type { Entry } from "../../runtime/engine/index.ts";
import { NemconError, usage } from "../../runtime/base/errors/index.ts";
import {
  damageOf,
  journalFile,
  movedFiles,
  readCopy,
  readReports,
  restoreUnderNewName,
  type JournalCopy,
  type Renewed,
  type StoppedJournal,
} from "../../runtime/journal/index.ts";
import { compareCoordinator } from "./coordinator-copy.ts";
import { compareParticipant } from "./participant-copy.ts";
import type { Compared, KnownDecision } from "./respondents.ts";

export interface RestoreRequest {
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
  /** For a coordinator's copy: the journals of stopped participants, which are read in place of asking them. */
  readonly stopped?: readonly StoppedJournal[];
}

/** Types and not interfaces, so that they are JSON to the compiler. */
export type CopyReport = {
  /** The name that clients use. */
  readonly service: string;
  /** Why a part of the copy's journal can't be read; "": all of it can. */
  readonly unreadable: string;
  /** Committed transactions that the copy lacks, newest first. */
  readonly missing: readonly {
    readonly transaction: string;
    readonly state: string;
    /** 0: not known. */
    readonly endedAtMs: number;
    readonly participants: readonly string[];
  }[];
  readonly complete: boolean;
  /** Why there may be more. */
  readonly gaps: readonly string[];
  /** Branches that the copy holds prepared; `decision` null: nobody knows it. */
  readonly prepared: readonly { readonly transaction: string; readonly decision: KnownDecision | null }[];
  /** true: the copy is only a journal, and the data is in a server or an application. */
  readonly external?: boolean;
};

export type RestoredReport = CopyReport & {
  /** The node's new name. */
  readonly node: string;
  /** Branches that could not be committed, with details. */
  readonly damaged: readonly (readonly [transaction: string, detail: string])[];
  /** The messages that waited in the copy; absent: none did. */
  readonly waiting?: NonNullable<Restored["waiting"]>;
  readonly positions?: NonNullable<Restored["positions"]>;
  /** What the next start does with the rows of the participant's outbox; absent: it has none. */
  readonly outbox?: NonNullable<Restored["outbox"]>;
  readonly reason: string;
  readonly restoredAt: string;
};

export interface RestorePlan {
  readonly copy: JournalCopy;
  readonly role: "coordinator" | "participant";
  readonly cluster: string;
  readonly compared: Compared;
  /** As in the request. */
  readonly decision: KnownDecision | null;
  readonly report: CopyReport;
}

/** @throws NemconError if the copy can't be restored, or a node that the request names does not answer */
export async function planRestore(asked: RestoreRequest, signal: AbortSignal): Promise<RestorePlan> {
  const file = databaseIn(asked.target);
  const copy = readCopy(file);
  const { meta } = copy;
  const role = meta?.role ?? (file === asked.target ? "participant" : "coordinator");
  const node = asked.node ?? meta?.succession?.service ?? meta?.node;
  if (node === undefined) throw usage(`${copy.file} does not say which node it belongs to: name it with --node.`);
  if (role === "acceptor")
    throw new NemconError(
      "NOT_AVAILABLE",
      `${node} is an acceptor, and a copy lacks the last votes and promises that it stored. Replace it by a new acceptor: nemcon operator reconfigure (docs/operate/recovery.md).`,
    );
  const cluster = asked.cluster ?? meta?.cluster ?? "nemcon";
  const isAsked = role === "participant" || asked.isAtGiven;
  const addresses = isAsked ? asked.at.split(",").filter((address) => address !== "") : [];
  const compare = role === "participant" ? compareParticipant : compareCoordinator;
  const applied = appliedByRestores(copy, node);
  const has = (transaction: string): boolean => applied.has(transaction) || copy.has(transaction);
  const comparing = { copy: { ...copy, has }, service: node, isDryRun: asked.isDryRun, stopped: asked.stopped ?? [] };
  const compared = await compare(signal, comparing, addresses);
  const isExternal = role === "participant" && hasExternalDatabase(copy);
  const report = { ...reportOf(node, copy, compared, asked.decision), ...(isExternal && { external: true }) };
  return { copy, role, cluster, compared, decision: asked.decision, report };
}

/** The prepared branches that earlier restores of this copy have committed. Its journal may have no outcome for them. */
function appliedByRestores({ file, meta }: JournalCopy, service: string): ReadonlySet<string> {
  if (meta?.role !== "participant" || meta.succession === null) return new Set();
  const reports = restoresOf(file).filter((report) => report.service === service);
  const damaged = new Set(reports.flatMap((report) => report.damaged.map(([transaction]) => transaction)));
  const committed = reports.flatMap(({ prepared }) => prepared.filter(({ decision }) => decision === "commit"));
  return new Set(committed.map(({ transaction }) => transaction)).difference(damaged);
}

/** What `carryOut` would report of the messages that wait in the copy. */
export function waitingOf({ copy, role }: RestorePlan, waitingMessages: "park" | "deliver" = "park"): RestoredMessages {
  return role === "participant" ? previewWaiting(copy, waitingMessages) : {};
}

/** Gives the copy a new identity behind the old name, with the decisions of the plan. */
export function carryOut(
  { copy, role, cluster, compared, decision, report }: RestorePlan,
  reason: string,
  waitingMessages: "park" | "deliver" = "park",
): RestoredReport {
  const restoredAt = new Date().toISOString();
  const finished = (
    renewed: Renewed & RestoredMessages,
    damaged: ReadonlyMap<string, string> = new Map(),
  ): RestoredReport => ({
    ...report,
    node: renewed.node,
    damaged: [...damaged],
    ...(renewed.waiting && { waiting: renewed.waiting }),
    ...(renewed.positions && { positions: renewed.positions }),
    ...(renewed.outbox && { outbox: renewed.outbox }),
    reason,
    restoredAt,
  });
  const renewal = { cluster, node: report.service, reason, before: compared.before };
  if (role === "coordinator") {
    const final = [...copy.final, ...compared.services, ...compared.missing.flatMap(outcomeOf)];
    const keep = (renewed: Renewed): string => JSON.stringify(finished(renewed));
    return finished(restoreUnderNewName({ ...copy, final }, { ...renewal, role, report: keep }));
  }
  const final = [...copy.final, ...damageIn(copy, compared, decision)];
  const commits = new Set(report.prepared.flatMap((each) => (each.decision === "commit" ? [each.transaction] : [])));
  const undecided = new Set([...compared.prepared].flatMap(([id, known]) => (known === null ? [id] : [])));
  const keep = (each: Restored): string =>
    JSON.stringify({ ...finished(each, each.damaged), inheritance: each.inheritance });
  const restored = restoreParticipant({ ...copy, final }, renewal, commits, keep, undecided, waitingMessages);
  return finished(restored, restored.damaged);
}

/** The reports of all restores of this database, the latest first. */
export function restoresOf(target: string): RestoredReport[] {
  const file = databaseIn(target);
  const { moved } = movedFiles(file);
  return readReports(!existsSync(file) && existsSync(moved) ? moved : file).map((text) => {
    // The inheritance is for the participant, and has callers' arguments in it.
    const { inheritance: _, ...report } = JSON.parse(text) as RestoredReport & Pick<Restored, "inheritance">;
    return report;
  });
}

/** The database that holds the journal: the target itself, or the one in a coordinator's directory. */
export function databaseIn(target: string): string {
  return statSync(target, { throwIfNoEntry: false })?.isDirectory() === true ? journalFile(target) : target;
}

/** The entry by which a restored coordinator knows a transaction that the copy lacks. */
function outcomeOf({ transaction, protocol, state, nodes, endedAtMs }: proto.Committed__Output): readonly Entry[] {
  if (state === "heuristic" || !isProtocolName(protocol)) return [];
  const committed = { outcome: "committed", reason: null, detail: "", result: null, until: "retention" } as const;
  const outcome = { ...committed, participants: nodes };
  return [{ kind: "closed", transaction, protocol, outcome, atMs: Number(endedAtMs) }];
}

/**
 * Records of heuristic outcomes: branches that an operator had ended manually, against a decision that was or may have
 * been the other one.
 */
function damageIn({ forced }: JournalCopy, compared: Compared, decision: KnownDecision | null): readonly Entry[] {
  return forced.flatMap((branch) => {
    const decided = compared.forced.get(branch.transaction) ?? decision;
    return decided === null ? [] : damageOf(branch, decided);
  });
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
