/** `nemcon operator move-out`: takes a stopped node's journal from the shared store into a directory. */

import { exit, NemconError, usage } from "../../runtime/base/errors/index.ts";
import { moveOut } from "../../runtime/journal/shared/index.ts";
import { databaseKindOf } from "../../runtime/base/values/index.ts";
import type { Shell } from "../shell.ts";

export interface MoveOut {
  readonly journal: string;
  readonly node: string;
  readonly cluster: string;
}

const LEASE_MS = 3_000;

export async function moveJournalOut(
  shell: Shell,
  directory: string,
  { journal: url, node: name, cluster }: MoveOut,
): Promise<void> {
  const { output } = shell;
  if (databaseKindOf(url) !== "postgres")
    throw usage(
      "--journal must be the address of the PostgreSQL database with the journal, like postgres://user@host/name.",
    );
  const moving = moveOut({ url, cluster, name, directory, leaseMs: LEASE_MS }).catch((cause: unknown) => {
    if (NemconError.is(cause)) throw cause;
    throw new NemconError(
      "JOURNAL_UNAVAILABLE",
      `The journal can't be read: ${(cause as Error).message}. Run the command again.`,
      { cause },
    );
  });
  const { isStale } = await output.progress(`reading the journal of ${name}`, moving);
  if (output.json) output.document({ node: name, directory, ...(isStale && { stale: true }) });
  else if (isStale)
    output.answer(
      `The journal of ${name} is in ${directory} now. Its store had lost confirmed writes, so restore it before you start it: nemcon operator restore ${directory} (docs/operate/recovery.md#a-restored-store).`,
    );
  else
    output.answer(
      `The journal of ${name} is in ${directory} now. Start it on that directory with --node ${name}: without --journal it stays there, and with it the journal moves in again.`,
    );
  shell.exitCode = exit.done;
}
