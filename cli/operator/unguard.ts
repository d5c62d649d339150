/** `nemcon operator unguard`: removes nemcon's triggers from a database that no participant serves any more. */

import { existsSync, realpathSync } from "node:fs";
import { removeGuards } from "../../participant/index.ts";
import { exit, NemconError } from "../../runtime/base/errors/index.ts";
import { checkJournalFormat, lockJournal } from "../../runtime/journal/index.ts";
import type { Shell } from "../shell.ts";
import { counted } from "../output.ts";

const BUSY_MS = 10_000;

/**
 * @throws NemconError JOURNAL_LOCKED where a participant serves the database: it would create the triggers again;
 * JOURNAL_FORMAT, DATABASE_UNUSABLE
 */
export function unguard(shell: Shell, named: string): void {
  const { output } = shell;
  if (!existsSync(named))
    throw new NemconError("DATABASE_UNUSABLE", `There is no database ${named}. Correct the path.`);
  const file = realpathSync(named);
  // Where there is no lock file, no participant has served this file, and a copy should not get one.
  const lock = existsSync(`${file}-lock`) ? lockJournal(file) : null;
  try {
    checkJournalFormat(file);
    const triggers = removeGuards(file, BUSY_MS);
    if (output.json) output.document({ database: file, triggers });
    else
      output.answer(
        triggers === 0
          ? `${named} has no triggers from nemcon.`
          : `Removed ${counted(triggers, "trigger")} from ${named}. A participant that serves it creates them again, unless outsideWrites is set to detected.`,
      );
    shell.exitCode = exit.done;
  } catch (cause) {
    if (cause instanceof NemconError) throw cause;
    const what = cause instanceof Error ? cause.message : String(cause);
    throw new NemconError(
      "DATABASE_UNUSABLE",
      `${named} was not changed: ${what}. Check that it is an SQLite database which this user may write, and that no other program keeps it locked.`,
      { cause },
    );
  } finally {
    lock?.release();
  }
}
