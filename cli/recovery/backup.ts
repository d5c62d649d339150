/**
 * Takes a backup of a node's files that `planRestore` accepts, and refuses those that must never be restored.
 *
 * The copy shows the database at one moment, and keeps the rowids, the page size and WAL mode. It must pass SQLite's
 * `integrity_check`, or `quick_check` if an index needs a function of the application. Its journal must pass its
 * checksums, and include the last row that the node's `-witness` file records.
 */

import { existsSync, realpathSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { hasExternalDatabase } from "../../participant/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { isEmpty, makeNewFile, movedFiles, readCopy, JournalSnapshot } from "../../runtime/journal/index.ts";
import { isUrl } from "../../runtime/base/values/index.ts";
import { databaseIn } from "./restore.ts";

export interface BackupRequest {
  /** A participant's SQLite database, or a node's directory. */
  readonly source: string;
  /** The file to make. */
  readonly copy: string;
}

/** A type and not an interface, so that it is JSON to the compiler. */
export type BackupReport = {
  /** The name that clients use. */
  readonly service: string;
  readonly node: string;
  readonly role: "coordinator" | "participant";
  readonly cluster: string;
  /** The file that was copied, whose place the copy takes at a restore. */
  readonly database: string;
  readonly copy: string;
  readonly bytes: number;
  /** The moment that the copy shows, in ISO 8601. */
  readonly takenAt: string;
  /** true: the copy is only a journal, and the data is in a server or an application. */
  readonly external: boolean;
};

const IN_POSTGRES =
  "Back up that PostgreSQL with its own tools, including the schema nemcon. To restore from there, see docs/operate/recovery.md#a-restored-store.";

/**
 * @param onProgress gets the share that is copied, from 0 to 1
 * @throws NemconError, or the signal's reason; there is no copy then
 */
export async function backUp(
  { source, copy }: BackupRequest,
  signal: AbortSignal,
  onProgress: (share: number) => void,
): Promise<BackupReport> {
  const database = findDatabase(source);
  const snapshot = new JournalSnapshot(realpathSync(database));
  try {
    const { meta, bytes, takenAtMs } = snapshot;
    if (meta === null) throw noJournal(database);
    const { node, role, cluster } = meta;
    const service = meta.succession?.service ?? node;
    if (role === "acceptor")
      throw refused(
        `${node} is an acceptor, and has no backups: a copy would lack its last votes and promises, and could change a decision. If it is lost, replace it by a new acceptor: nemcon operator reconfigure (docs/operate/recovery.md).`,
      );
    // Such a journal needs no witness.
    if (meta.incarnation === 0)
      throw refused(
        `${service} has not started on ${database} yet, so a copy could be started in its place without a restore. Start it first.`,
      );
    const external = await makeNewFile(copy, bytes, async (partial) => {
      await snapshot.copyTo(partial, signal, onProgress);
      if (role === "coordinator" && readCopy(partial).participants.length === 0)
        throw refused(
          `No participant has linked with ${service} yet, so no peer could tell that a copy is stale (docs/operate/recovery.md#what-no-node-can-notice). Back it up after its first transaction.`,
        );
      return role === "participant" && hasExternalDatabase({ file: partial });
    });
    const takenAt = new Date(takenAtMs).toISOString();
    return { service, node, role, cluster, database, copy, bytes, takenAt, external };
  } finally {
    snapshot.close();
  }
}

function findDatabase(source: string): string {
  // The address is not repeated, since it may have a password.
  if (isUrl(source) && !existsSync(source))
    throw refused(
      `A backup is taken of files, and this is an address. For a participant of a database server or an application, name its directory. With \`journal\`, a node's journal is in PostgreSQL. ${IN_POSTGRES}`,
    );
  if (!existsSync(source)) throw noJournal(source);
  const file = databaseIn(source);
  const isCached = isEmpty(file) ? hasMoved(source, file) : isCache(realpathSync(file));
  if (isCached)
    throw refused(`${source} is only a cache: its node runs with \`journal\`, which is in PostgreSQL. ${IN_POSTGRES}`);
  if (isEmpty(file)) throw noJournal(source);
  return file;
}

function hasMoved(source: string, file: string): boolean {
  if (!statSync(source).isDirectory()) return false;
  return [join(source, "cache"), ...Object.values(movedFiles(file))].some((each) => existsSync(each));
}

/** A replica builds a journal in `cache/NUMBER/NAME/`, and locks that number (runtime/journal/shared/cache.ts). */
function isCache(file: string): boolean {
  const numbered = dirname(dirname(file));
  return /[\\/]cache[\\/]\d+$/.test(numbered) && existsSync(`${numbered}-lock`);
}

function refused(message: string): NemconError {
  return new NemconError("NOT_AVAILABLE", message);
}

function noJournal(source: string): NemconError {
  return new NemconError(
    "DATABASE_UNUSABLE",
    `There is no journal at ${source}. Name the SQLite database that a participant serves, or the directory of one coordinator or other participant.`,
  );
}
