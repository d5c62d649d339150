/** `nemcon operator backup`: copies a node's files, and says what else a restore needs. */

import { backUp, type BackupReport, type BackupRequest } from "../recovery/index.ts";
import { exit } from "../../runtime/base/errors/index.ts";
import { counted } from "../output.ts";
import type { Shell } from "../shell.ts";

export async function backup(shell: Shell, asked: BackupRequest): Promise<void> {
  const { output, signal } = shell;
  const copying = backUp(asked, signal, (share) =>
    output.status(share < 1 ? `copying … ${Math.floor(share * 100)} %` : "verifying the copy …"),
  );
  const report = await copying
    .catch((cause: unknown) => {
      if (cause !== signal.reason) throw cause;
      return null;
    })
    .finally(() => output.status(""));
  if (report === null) {
    output.note(`Stopped: ${asked.copy} was not made.`);
    shell.exitCode = exit.failed;
    return;
  }
  if (output.json) output.document(report);
  else output.answer(textOf(report));
  shell.exitCode = exit.done;
}

function textOf({ service, role, database, copy, bytes, takenAt, external }: BackupReport): string {
  return [
    `Backed up the ${role} ${service} as of ${takenAt} to ${copy} (${counted(bytes, "byte")}, verified).`,
    ...(external
      ? [
          "This is only its journal. Back up its database or application now, with nemcon's tables: a database that is older than this copy is refused.",
        ]
      : []),
    `If its files are lost, put the copy at ${database}, without the old -wal and -shm files, and run nemcon serve once with --restore. For a single server, see: nemcon operator restore --help`,
  ].join("\n");
}
