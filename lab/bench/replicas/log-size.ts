/** The size of a shared journal's log, and of the journal that it holds. */

import type { StartedServer } from "../processes/processes.ts";
import type { BankCluster } from "./banks.ts";
import type { BenchDatabase } from "../databases/connections.ts";

export interface LogSize {
  /** The part of the holder's SQLite file that is in use. */
  readonly journalBytes: number;
  /** The rows that are not deleted, and the size of their bodies. */
  readonly liveRows: number;
  readonly liveBytes: number;
  /** The rows that were ever appended. */
  readonly appendedRows: number;
  /** The table's files, with indexes and with the space of deleted rows. */
  readonly diskBytes: number;
}

const LOG = `SELECT min(name) AS name, count(*)::float8 AS "liveRows", sum(octet_length(body))::float8 AS "liveBytes",
  max(sequence)::float8 AS "appendedRows", pg_total_relation_size('nemcon.log')::float8 AS "diskBytes" FROM nemcon.log`;
const JOURNAL =
  "SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size";

/** @param database one that has the log of a single name */
export async function sizeOfLog(
  cluster: BankCluster,
  database: BenchDatabase,
  holder: StartedServer,
): Promise<LogSize> {
  type Row = Omit<LogSize, "journalBytes"> & { readonly name: string };
  const [{ name, ...size }] = (await database.rows<Row>(LOG)) as [Row];
  return { ...size, journalBytes: cluster.askCache(holder, name, JOURNAL) };
}
