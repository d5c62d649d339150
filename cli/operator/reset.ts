/** `nemcon operator reset`: gives participants an empty journal, after a developer has recreated their databases. */

import { globSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import type Database from "better-sqlite3";
import { exit, usage } from "../../runtime/errors/index.ts";
import {
  journalFile,
  lockJournal,
  readCopy,
  readOnly,
  restoreUnderNewName,
  type JournalCopy,
} from "../../runtime/journal/index.ts";
import type { Shell } from "../shell.ts";
import { agreed } from "./agree.ts";

interface FoundJournal extends JournalCopy {
  readonly meta: NonNullable<JournalCopy["meta"]>;
  /** The name that clients use. */
  readonly participant: string;
}

const REASON = "its database was recreated";
/** No journal can count them: a service prepares its part before the participant votes. */
const STILL_PREPARED =
  "In a database that was not recreated, prepared transactions keep their locks: nemcon operator in-doubt lists them after the start.";

/** @throws NemconError USAGE; JOURNAL_LOCKED if one of the participants is running */
export async function reset(
  shell: Shell,
  directory: string,
  { yes = false }: { readonly yes?: boolean },
): Promise<void> {
  const { output } = shell;
  const journals = journalsIn(directory);
  if (journals.length === 0)
    throw usage(
      `${directory} has no journal of a participant on a database server. Name the participant's directory, or the folder that holds it. A journal in PostgreSQL or in an SQLite database can't be reset.`,
    );
  // One running participant stops the command before it has changed any journal.
  for (const { file } of journals) lockJournal(file).release();
  const names = journals.map(({ participant }) => participant).join(", ");
  const text = `This deletes the idempotency keys, messages, locks and votes of ${names}, and can't be undone. ${STILL_PREPARED}`;
  if ((await agreed(shell, { word: "reset", text, unasked: text, reason: REASON, yes })) === null) {
    output.note("Nothing was done.");
    shell.exitCode = exit.failed;
    return;
  }
  const participants = journals.map((journal) => ({
    participant: journal.participant,
    node: empty(journal),
    directory: dirname(journal.file),
  }));
  if (yes) output.note(STILL_PREPARED);
  if (output.json) output.document({ participants });
  else output.answer(`Reset ${names}. Start nemcon again with the same command.`);
  shell.exitCode = exit.done;
}

function journalsIn(directory: string): FoundJournal[] {
  const name = basename(journalFile(directory));
  // An unfinished `serve --restore` keeps journals of the store in these folders.
  return globSync([name, `*/${name}`], { cwd: directory, exclude: [`*.restore/${name}`] })
    .toSorted()
    .flatMap((path) => {
      const copy = readCopy(resolve(directory, path));
      const { file, meta } = copy;
      if (meta?.role !== "participant") return [];
      // An application's SQLite database may have the same file name.
      if (readOnly({ file, own: false }, tablesOf).some((table) => !table.startsWith("nemcon_"))) return [];
      return [{ ...copy, meta, participant: meta.succession?.service ?? meta.node }];
    });
}

/** Coordinators refuse a known node that has lost its votes, so it gets a new name, as in a restore. @returns that name */
function empty({ file, meta, final, participant }: FoundJournal): string {
  const services = final.filter((entry) => entry.kind === "service");
  const earlier = services.flatMap(({ service, retired }) => (service === participant ? retired : []));
  const before = { nodes: earlier, sinceMs: 0 };
  return restoreUnderNewName(
    { file, meta, final: services },
    { cluster: meta.cluster, role: "participant", node: participant, reason: REASON, before },
    (database, renew) =>
      database
        .transaction(() => {
          for (const table of tablesOf(database)) database.exec(`DROP TABLE "${table}"`);
          renew();
        })
        .immediate(),
  ).node;
}

function tablesOf(database: Database.Database): string[] {
  const query = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*'";
  return database.prepare<[], string>(query).pluck().all();
}
