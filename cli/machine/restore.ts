/** `nemcon serve --restore`: asks the operator, restores all journals of the journal database, and reports on each. */

import type { RestoredReport } from "../../recovery/index.ts";
import type { ServedDatabases } from "../../runtime/config/index.ts";
import { exit, NemconError, usage } from "../../runtime/errors/index.ts";
import { openLog } from "../../runtime/logs/index.ts";
import { agreed } from "../operator/agree.ts";
import type { Shell } from "../shell.ts";
import { StoreRestore } from "./store-restore.ts";

export interface RestoreOptions {
  readonly reason?: string;
  readonly yes?: boolean;
  readonly decision?: "commit" | "abort";
}

const LOSS =
  "This gives up the outcomes, idempotency keys, messages and locks that are newer than the journal database's backup.";

export async function restoreJournals(shell: Shell, served: ServedDatabases, options: RestoreOptions): Promise<void> {
  const { output, signal } = shell;
  const { reason: given = null, yes = false, decision = null } = options;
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
  const { log, flush } = openLog({ level: "error", bindings: {} });
  const restoring = new StoreRestore({ served, reason, decision, log, signal }).run().catch((cause: unknown) => {
    if (NemconError.is(cause)) throw cause;
    const message = `The restore is not complete: ${String(cause)}. Run the command again in the same directory.`;
    throw new NemconError("JOURNAL_UNAVAILABLE", message, { cause });
  });
  const restores = await output.progress("restoring the journals", restoring).finally(flush);
  const next = "Start the processes as usual. Then see what still waits with: nemcon operator in-doubt";
  if (output.json) output.document({ restores });
  else output.answer([...restores.flatMap(linesOf), next].join("\n"));
  shell.exitCode = exit.done;
}

function linesOf({ service, node, unreadable, missing, prepared }: RestoredReport): string[] {
  return [
    `Restored the journal of ${service}, whose internal name is now ${node}.`,
    ...(unreadable === "" ? [] : [`  Only a part of it could be read: ${unreadable}`]),
    ...missing.map(({ transaction }) => `  It lacks the committed transaction ${transaction}.`),
    ...prepared.map(({ transaction, decision }) => `  ${transaction} was prepared, and is recorded as: ${decision}.`),
  ];
}
