/** What a restored copy lacks, as JSON and as text. */

import { table, counted } from "../output.ts";
import type { CopyReport, RestoredReport, KnownDecision } from "../recovery/index.ts";
import { waitingLines } from "./waiting-messages.ts";

const EXTERNAL =
  "The copy is a journal: if the database is still the newest, the transactions that the copy lacks lose only their keys, messages and locks. If the database has gone back too, their rows may be lost as well. Branches that are still prepared there end as their coordinators decide, once the participant runs. If no coordinator knows the decision, they stay prepared as orphaned branches, whatever --decision says.";

export function reportText({ service, unreadable, missing, gaps, prepared, external }: CopyReport): string {
  const rows = missing.map(({ transaction, state, endedAtMs, participants }) => [
    transaction,
    state,
    endedAtMs === 0 ? "" : new Date(endedAtMs).toISOString(),
    participants.join(", "),
  ]);
  const lines = [
    ...(unreadable === "" ? [] : [`Only a part of the copy's journal can be read: ${unreadable}`]),
    ...(prepared.length === 0 ? [] : [preparedText(prepared, external === true)]),
    missing.length === 0
      ? `The copy of ${service} lacks no committed transaction that is known.`
      : `The copy of ${service} lacks ${counted(missing.length, "committed transaction")}:\n${table(["TRANSACTION", "STATE", "ENDED", "BRANCHES"], rows)}`,
    ...(gaps.length === 0 ? [] : [`There may be more: ${gaps.join("; ")}.`]),
    ...(external === true ? [EXTERNAL, ...atRiskText(prepared)] : []),
  ];
  return lines.join("\n");
}

export function restoredText(report: RestoredReport): string {
  const { service, node, damaged, reason, restoredAt } = report;
  return [
    reportText(report),
    `Restored at ${restoredAt} (${reason}): from its next start on, ${node} serves as ${service}.`,
    ...damaged.map(([, detail]) => detail),
    ...waitingLines(report),
  ].join("\n");
}

/** The command does not see the database. */
function atRiskText(prepared: CopyReport["prepared"]): string[] {
  const ids = prepared.flatMap(({ transaction, decision }) => (decision === "commit" ? transaction : []));
  if (ids.length === 0) return [];
  return [
    `A dump has no prepared transactions. If the database was restored from one, the rows of these committed transactions may be lost: ${ids.join(", ")}. A participant of an SQL server checks them at its start, and lists the lost ones in the alarm lost-commits.`,
  ];
}

function preparedText(prepared: CopyReport["prepared"], isExternal: boolean): string {
  const count = (decision: KnownDecision | null): number =>
    prepared.filter((each) => each.decision === decision).length;
  const unknown = count(null);
  const rest = unknown === 0 ? "" : `, and no node knows the decision on ${unknown}: give it with --decision`;
  return `It holds ${counted(prepared.length, "prepared branch", "prepared branches")}: ${count("commit")} committed since${isExternal ? "" : " and will be applied"}, ${count("abort")} aborted${rest}.`;
}
