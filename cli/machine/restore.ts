/** `nemcon serve --restore`: asks the operator, restores all journals of the journal database, and reports on each. */

import type { ServedDatabases } from "../../runtime/config/index.ts";
import { exit, NemconError, usage } from "../../runtime/errors/index.ts";
import { agreed } from "../operator/agree.ts";
import type { Shell } from "../shell.ts";
import { logLineText, reportText } from "./restore-report.ts";
import { StoreRestore, type LogLine } from "./store-restore.ts";

export interface RestoreOptions {
  readonly reason?: string;
  readonly yes?: boolean;
  readonly decision?: "commit" | "abort";
  readonly waitingMessages?: "park" | "deliver";
}

const LOSS =
  "This gives up the outcomes, idempotency keys, messages and locks that are newer than the journal database's backup.";

export async function restoreJournals(shell: Shell, served: ServedDatabases, options: RestoreOptions): Promise<void> {
  const { output, signal } = shell;
  const { reason: given = null, yes = false, decision = null, waitingMessages = "park" } = options;
  if (served.coordinator.journal === "")
    throw usage("--restore needs --journal. For a journal in a directory, see: nemcon operator restore --help");
  const reason = await agreed(shell, { word: "restore", text: LOSS, unasked: LOSS, reason: given, yes });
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
  const restore = new StoreRestore({ served, reason, decision, waitingMessages, onError, signal });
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
