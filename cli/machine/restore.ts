/** `nemcon serve --restore`: asks the operator, restores the journals of a store or the stale local ones, and reports on each. */

import type { ServedDatabases } from "../../runtime/host/config/index.ts";
import { exit, NemconError } from "../../runtime/base/errors/index.ts";
import { agreed } from "../operator/agree.ts";
import type { Shell } from "../shell.ts";
import { leftInDoubt, planLocalRestore, restoreLocally, type LocalPlan } from "./local-restore.ts";
import { previewRestore } from "./restore-preview.ts";
import { localReportText, logLineText, previewText, reportText } from "./restore-report.ts";
import { StoreRestore, type LogLine } from "./store-restore.ts";

export interface RestoreOptions {
  readonly dryRun?: boolean;
  readonly reason?: string;
  readonly yes?: boolean;
  readonly decision?: "commit" | "abort";
  readonly waitingMessages?: "park" | "deliver";
}

const LOSS =
  "This gives up the outcomes, idempotency keys, messages and locks that are newer than the journal database's backup.";

export async function restoreJournals(shell: Shell, served: ServedDatabases, options: RestoreOptions): Promise<void> {
  const { output, signal } = shell;
  const { dryRun = false, reason: given = null, yes = false, decision = null, waitingMessages = "park" } = options;
  const local = served.coordinator.journal === "" ? await planLocalRestore(served) : null;
  const text = local === null ? LOSS : lossOf(local, waitingMessages);
  const reason = dryRun
    ? "a dry run"
    : await agreed(shell, { word: "restore", text, unasked: text, reason: given, yes });
  if (reason === null) {
    output.note("Nothing was done.");
    shell.exitCode = exit.failed;
    return;
  }
  // A restore asks coordinators as a client, and clients take their certificate from the environment.
  const { certificate, key, authority } = served.coordinator.tls;
  Object.assign(process.env, {
    NEMCON_TLS_CERTIFICATE: certificate,
    NEMCON_TLS_KEY: key,
    NEMCON_TLS_AUTHORITY: authority,
  });
  const errors: LogLine[] = [];
  const onError = (line: LogLine): void => {
    errors.push(line);
    output.note(logLineText(line));
  };
  const asked = { served, reason, decision, waitingMessages, onError, signal };
  if (dryRun) {
    const previewing = previewRestore(local, asked).catch((cause: unknown) => {
      if (NemconError.is(cause)) throw cause;
      throw new NemconError("JOURNAL_UNAVAILABLE", `The journals can't be compared: ${String(cause)}.`, { cause });
    });
    const restores = await output.progress("comparing the journals", previewing);
    if (output.json) output.document({ restores, dryRun: true });
    else output.answer(previewText(text, restores, served));
    shell.exitCode = exit.done;
    return;
  }
  if (local !== null) {
    const restores = await output.progress("restoring the journals", restoreLocally(local, asked));
    const { retired } = local;
    const inDoubt = leftInDoubt(local, restores);
    if (output.json) output.document({ restores, inDoubt, ...(retired.length > 0 && { retired }), errors });
    else output.answer(localReportText(restores, inDoubt, served.coordinator.node));
    shell.exitCode = exit.done;
    return;
  }
  const restore = new StoreRestore(asked);
  const restoring = restore.run().catch((cause: unknown) => {
    if (NemconError.is(cause)) throw cause;
    const message = `The restore is not complete: ${String(cause)}. Run the command again in the same directory.`;
    throw new NemconError("JOURNAL_UNAVAILABLE", message, { cause });
  });
  const report = await output.progress("restoring the journals", restoring);
  if (output.json) output.document({ ...report, errors });
  else output.answer(reportText(report));
  restore.finish();
  shell.exitCode = exit.done;
}

function lossOf({ causes, participants }: LocalPlan, waitingMessages: "park" | "deliver"): string {
  const restored = Array.from(causes, ([service, cause]) => `${service} (${cause})`).join(", ");
  const loss = `This restores ${restored}. It gives up what the lost files had beyond these, so use the newest files if they still exist.`;
  if (!participants.some(({ service }) => causes.has(service))) return loss;
  const fate =
    waitingMessages === "park"
      ? "are parked if they might take effect twice, unless they are delayed or their consumer is new"
      : "are delivered";
  return `${loss} Messages that wait in a copy may have been handled since, and ${fate}.`;
}
