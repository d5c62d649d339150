/** `nemcon operator reset`: starts afresh after a developer has recreated a database, and takes nemcon out of SQLite files. */

import { existsSync, globSync, rmSync, statSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import type Database from "better-sqlite3";
import { hasExternalDatabase } from "../../participant/index.ts";
import { resetFile, whyNoReset } from "../../participant/reset.ts";
import { exit, usage } from "../../runtime/base/errors/index.ts";
import {
  journalFile,
  lockJournal,
  readCopy,
  readOnly,
  realFile,
  removeSideFiles,
  restoreUnderNewName,
  witnessFile,
  type JournalCopy,
} from "../../runtime/journal/index.ts";
import { command } from "../../runtime/base/text/index.ts";
import type { Shell } from "../shell.ts";
import { agreed } from "./agree.ts";

interface FoundJournal extends JournalCopy {
  readonly meta: NonNullable<JournalCopy["meta"]>;
  /** The name that clients use. */
  readonly service: string;
}

interface Found {
  /** Of participants on database servers. */
  readonly journals: readonly FoundJournal[];
  readonly coordinators: readonly FoundJournal[];
  readonly files: readonly string[];
}

const REASON = "its database was recreated";
/** No journal can count them: a service prepares its part before the participant votes. */
const STILL_PREPARED =
  "In a database that was not recreated, prepared transactions keep their locks: nemcon operator in-doubt lists them after the start.";
const ONLY_TOGETHER =
  "A coordinator and its SQLite files start afresh only together. Before you serve them again, reset the rest of them too, as by: nemcon operator reset data orders.db stock.db";

/**
 * @param targets directories of journals, and SQLite files
 * @throws NemconError USAGE; JOURNAL_LOCKED if one of the nodes is running
 */
export async function reset(
  shell: Shell,
  targets: readonly string[],
  { yes = false }: { readonly yes?: boolean },
): Promise<void> {
  const { output } = shell;
  const found = find(targets);
  const { journals, coordinators, files } = found;
  // One running node stops the command before it has changed any journal.
  for (const file of [...journals, ...coordinators].map((each) => each.file).concat(files))
    if (existsSync(`${file}-lock`)) lockJournal(file).release();
  checkFinished(files, coordinators);
  const names = [...[...journals, ...coordinators].map(({ service }) => service), ...files].join(", ");
  const caveat = journals.length === 0 ? "" : ` ${STILL_PREPARED}`;
  const rest = adviceOnRest(found);
  const text = `This deletes the idempotency keys, messages, locks and votes of ${names}, and can't be undone.${caveat}${rest && ` ${rest}`}`;
  if ((await agreed(shell, { word: "reset", text, unasked: text, reason: REASON, yes })) === null) {
    output.note("Nothing was done.");
    shell.exitCode = exit.failed;
    return;
  }
  const participants = journals.map((journal) => ({
    participant: journal.service,
    node: empty(journal),
    directory: dirname(journal.file),
  }));
  for (const file of files) resetFile(file);
  for (const { file } of coordinators) deleteJournal(file);
  if (yes && journals.length > 0) output.note(STILL_PREPARED);
  if (output.json && rest !== "") output.note(rest);
  const deleted = coordinators.map(({ file }) => dirname(file));
  if (output.json)
    output.document({
      participants,
      ...(files.length > 0 && { files }),
      ...(deleted.length > 0 && { coordinators: deleted }),
    });
  else if (rest !== "") output.answer(`Reset ${names}. ${rest}`);
  // A directory without a coordinator's journal was reset before, so nothing says which other files there are.
  else if (files.length > 0 && targets.length > files.length && coordinators.length === 0)
    output.answer(`Reset ${names}. Start nemcon again with the same command, once all its SQLite files are reset.`);
  else if (files.length > 0 ? coordinators.length > 0 : coordinators.length === 0)
    output.answer(`Reset ${names}. Start nemcon again with the same command.`);
  else output.answer(`Reset ${names}. ${ONLY_TOGETHER}`);
  shell.exitCode = exit.done;
}

/** Names the participants that are not reset, and would refuse a new coordinator. @returns "": there are none */
function adviceOnRest({ journals, coordinators, files }: Found): string {
  if (files.length === 0) return "";
  const metas = [...journals, ...files.map(readCopy)].map(({ meta }) => meta);
  const named = new Set(metas.map((meta) => meta?.succession?.service ?? meta?.node));
  const rest = [...new Set(coordinators.flatMap(servicesOf)).difference(named)].toSorted();
  // A file that was created again no longer says whose it was.
  const missing = rest.length - metas.filter((meta) => meta === null).length;
  if (missing <= 0) return "";
  const who = `${missing < rest.length ? `${missing} of ` : ""}${rest.join(", ")}`;
  return `That leaves out ${who}, which would refuse the new coordinator. Before you start nemcon, run this command again with all its SQLite files.`;
}

/** A coordinator's participants, by the names that clients use. */
function servicesOf({ participants, final }: FoundJournal): string[] {
  const services = final.filter((entry) => entry.kind === "service");
  return participants
    .filter((node) => !services.some(({ retired }) => retired.includes(node)))
    .map((node) => services.find((entry) => entry.node === node)?.service ?? node);
}

/** A coordinator refuses a file that has forgotten it, so its journal goes with those of SQLite participants. */
function find(targets: readonly string[]): Found {
  const directories = targets.filter((each) => statSync(each, { throwIfNoEntry: false })?.isDirectory() === true);
  const files = targets.filter((each) => !directories.includes(each)).map(checkedFile);
  const found = directories.flatMap((directory) => {
    const all = journalsIn(directory);
    const participants = all.filter(({ meta }) => meta.role === "participant");
    // Alone, only the folder of `serve` or `embed` stands for its coordinator. Acceptors would outlast one.
    const isInFolder = ({ file }: FoundJournal): boolean => dirname(dirname(file)) === realFile(resolve(directory));
    const goes = (each: FoundJournal): boolean =>
      each.acceptors.length === 0 && (files.length > 0 || (participants.length === 0 && isInFolder(each)));
    const taken = all.filter((each) => participants.includes(each) || goes(each));
    if (taken.length === 0 && files.length === 0)
      throw usage(
        `${directory} has no journal that can be reset. Name a participant's directory, the folder that holds it, or an SQLite file. A journal in PostgreSQL can't be reset.`,
      );
    return taken;
  });
  const { participant: journals = [], coordinator: coordinators = [] } = Object.groupBy(found, ({ meta }) => meta.role);
  return { journals, coordinators, files };
}

/** A file that was deleted has left its side files. @throws NemconError USAGE */
function checkedFile(named: string): string {
  if (!existsSync(named) && !existsSync(witnessFile(named)))
    throw usage(`${named} has no journal, since there is no such file or directory.`);
  if (!existsSync(named)) return named;
  const copy = readCopy(named);
  if (copy.meta !== null && (copy.meta.role !== "participant" || hasExternalDatabase(copy)))
    throw usage(`${named} is only a journal. Name its directory: ${command("operator", "reset", dirname(named))}`);
  return copy.file;
}

/** @throws NemconError USAGE if a transaction or a message would be lost */
function checkFinished(files: readonly string[], coordinators: readonly FoundJournal[]): void {
  for (const file of files) {
    const why = whyNoReset(file);
    if (why !== null) throw usage(`${file} was not reset, since ${why}`);
  }
  for (const { service, final } of coordinators) {
    const open = final.find((entry) => entry.kind === "record");
    if (open !== undefined)
      throw usage(
        `${service} was not reset, since a participant may still wait for the decision on ${open.transaction}. Start nemcon until nemcon operator in-doubt lists nothing. If a file is lost, run nemcon serve with --restore first.`,
      );
  }
}

function deleteJournal(file: string): void {
  // In this order, an interrupted command leaves no witness of a missing journal.
  removeSideFiles(file);
  for (const ending of ["-wal", "-shm", ""]) rmSync(file + ending, { force: true });
}

function journalsIn(directory: string): FoundJournal[] {
  const name = basename(journalFile(directory));
  // An unfinished `serve --restore` keeps journals of the store in these folders.
  return globSync([name, `*/${name}`], { cwd: directory, exclude: [`*.restore/${name}`] })
    .toSorted()
    .flatMap((path) => {
      const copy = readCopy(resolve(directory, path));
      const { file, meta } = copy;
      if (meta === null || meta.role === "acceptor") return [];
      // An application's SQLite database may have the same file name.
      if (readOnly({ file, own: false }, tablesOf).some((table) => !table.startsWith("nemcon_"))) return [];
      return [{ ...copy, meta, service: meta.succession?.service ?? meta.node }];
    });
}

/** Coordinators refuse a known node that has lost its votes, so it gets a new name, as in a restore. @returns that name */
function empty({ file, meta, final, service: participant }: FoundJournal): string {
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
