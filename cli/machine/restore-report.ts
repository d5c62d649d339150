/** What `nemcon serve --restore` tells the operator, in sentences. */

import type { RestoredReport } from "../recovery/index.ts";
import type { ServedDatabases } from "../../runtime/host/config/index.ts";
import { reportText as copyText, restoredText } from "../operator/report.ts";
import { waitingLines } from "../operator/waiting-messages.ts";
import { counted } from "../output.ts";
import type { PreviewReport } from "./restore-preview.ts";
import type { LogLine, StoreRestoreReport } from "./store-restore.ts";

/** The fields that a sentence has already, or that say nothing about the error. */
const USUAL_FIELDS = ["level", "time", "pid", "component", "node", "msg", "alarm", "transaction"];

const LOST_WITH_THEM =
  "A restored SQLite file has also lost the idempotency keys of the transactions that it lacks, so a retry of one would repeat its work in the other files.";
const IN_DOUBT =
  "They keep their locks. End each one that stays in doubt after the start, once at each participant that holds it: nemcon operator resolve ID --at NAME@ADDRESS --decision abort";

export function reportText({ restores, settled, unsettled, undecided, retired = [] }: StoreRestoreReport): string {
  const forced = (decision: string): string[] =>
    undecided.flatMap((each) => (each.decision === decision ? each.transaction : []));
  return [
    ...restores.flatMap(journalLines),
    ...retired.map((name) => `Skipped ${name}, which is retired. Its journal is no longer in the journal database.`),
    "Messages and stored results that are newer than the backup are lost. On PostgreSQL, MariaDB and MySQL a retry of such a request is refused with KEY_EXPIRED; elsewhere it would run again.",
    ...section(
      "These transactions were committing during the backup:",
      settled,
      "They are committed, and all restored journals have them. nemcon tx show calls them heuristic and settled, which raises no alert. Check their rows only if you have restored the database of a service too, or have ended one of them manually since the backup.",
    ),
    ...undecidedSection(forced("abort"), "dropped their keys, messages and locks"),
    ...undecidedSection(forced("commit"), "stored the keys, messages and locks that the backup has of them"),
    ...section(
      "These transactions need your attention:",
      unsettled.map(({ transaction, state, detail }) => `${transaction} is ${state}: ${detail}`),
      "The alert NemconDataNeedsRepair fires for each that is or becomes heuristic. Check its data at each participant, and then run nemcon operator forget (docs/operate/recovery.md#heuristic-outcomes).",
    ),
    "",
    "Transactions that began after the backup may still be prepared, and lock rows. Start the processes as usual, and then list them with: nemcon operator in-doubt --at ADDRESS",
  ].join("\n");
}

/** A restored coordinator learns what it lacks from the participants, so only their lists mean lost rows. */
export function localReportText(
  restores: readonly RestoredReport[],
  inDoubt: readonly string[],
  coordinator: string,
): string {
  const textOf = (report: RestoredReport): string =>
    report.service === coordinator
      ? `Restored ${coordinator}, which has learnt ${counted(report.missing.length, "commit")} from the participants' journals.`
      : restoredText(report);
  return [
    ...restores.map(textOf),
    ...(restores.some(({ service }) => service !== coordinator) ? [LOST_WITH_THEM] : []),
    ...(inDoubt.length > 0
      ? [`These transactions are prepared, and no file has committed them: ${inDoubt.join(", ")}. ${IN_DOUBT}`]
      : []),
    "Start nemcon serve as usual. Then list the transactions that still need you with: nemcon operator in-doubt --at ADDRESS",
  ].join("\n\n");
}

/** @param loss what the restore would ask the operator to confirm */
export function previewText(
  loss: string,
  reports: readonly PreviewReport[],
  { participants }: ServedDatabases,
): string {
  const textOf = (report: PreviewReport): string =>
    participants.some(({ node }) => node === report.service)
      ? [copyText(report), ...waitingLines(report, false)].join("\n")
      : `${report.service} would be restored, and learn ${counted(report.missing.length, "commit")} from the participants' journals.`;
  return [loss, ...reports.map(textOf), "Nothing was changed."].join("\n\n");
}

/** Further fields follow the sentence, since an alarm may list its transactions there. */
export function logLineText(line: LogLine): string {
  const { node, msg, alarm, transaction } = line;
  const what = alarm === undefined ? "reports an error" : `raises the alarm ${alarm}`;
  const fields = Object.entries(line).filter(([name]) => !USUAL_FIELDS.includes(name));
  return [
    `${node} ${what}${transaction === undefined ? "" : ` for ${transaction}`}: ${msg}`,
    ...fields.map(([name, value]) => `  ${name}: ${JSON.stringify(value)}`),
  ].join("\n");
}

function journalLines(report: RestoredReport): string[] {
  const { service, node, unreadable, missing } = report;
  return [
    `Restored the journal of ${service}, whose internal name is now ${node}.`,
    ...(unreadable === "" ? [] : [`  Only a part of it could be read: ${unreadable}`]),
    ...missing.map(({ transaction }) => `  It lacks the committed transaction ${transaction}.`),
    ...waitingLines(report).map((line) => `  ${line}`),
  ];
}

function undecidedSection(transactions: readonly string[], effect: string): string[] {
  return section(
    "The backup has no decision for these transactions:",
    transactions,
    `They may have committed or aborted since: only your tables show which, and nemcon tx show answers RECORD_LOST. --decision has changed none of their rows. It has ${effect}. One that is still prepared in a database keeps its locks until you end it (docs/operate/recovery.md#orphaned-branches).`,
  );
}

function section(title: string, items: readonly string[], explanation: string): string[] {
  return items.length === 0 ? [] : ["", title, ...items.map((item) => `  ${item}`), explanation];
}
