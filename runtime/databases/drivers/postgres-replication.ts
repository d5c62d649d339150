/** Warnings about a PostgreSQL's replication: standbys whose promotion can lose writes, and subscribers that nemcon stops. */

/** A connection that receives the write-ahead log. */
export interface WalReceiver {
  readonly pid: number;
  readonly name: string;
  readonly isLogical: boolean;
  /** null, like `syncState`: the role lacks pg_read_all_stats. */
  readonly state: string | null;
  readonly syncState: string | null;
  readonly hasReplayed: boolean;
  /** How far it has replayed; null: as far as it has received, or that is not known. */
  readonly backlogFrom: string | null;
}

export interface ReplicationFacts {
  /** The role that has asked, quoted for a statement. */
  readonly role: string;
  /** The setting synchronous_standby_names. */
  readonly standbyNames: string;
  readonly receivers: readonly WalReceiver[];
  /** Those of this database that include nemcon's tables, or will once the tables are created. */
  readonly publications: readonly string[];
}

/** Returns `ReplicationFacts` as JSON in the column `replication`. It needs no rights, and locks no table. */
export const REPLICATION = `
  SELECT json_build_object(
    'role', quote_ident(current_user),
    'standbyNames', current_setting('synchronous_standby_names'),
    'receivers', ARRAY(SELECT json_build_object('name', sender.application_name, 'isLogical', datid IS NOT NULL,
        'state', sender.state, 'syncState', sync_state, 'hasReplayed', replay_lsn IS NOT NULL,
        'pid', pid, 'backlogFrom', CASE WHEN replay_lsn < flush_lsn THEN replay_lsn END)
      FROM pg_stat_replication sender JOIN pg_stat_activity USING (pid) ORDER BY sender.application_name),
    'publications', ARRAY(SELECT pubname FROM pg_publication WHERE puballtables ORDER BY 1))::text AS replication`;

/** These programs receive the log as a standby does, and can't be promoted. */
const BACKUP_TOOLS = /^(pg_basebackup|pg_receivewal|barman_receive_wal|barman_streaming_backup)$/;

/** @param lost what a failover would lose, in words @returns null: every connected standby has each confirmed write */
export function standbyWarning({ standbyNames, receivers }: ReplicationFacts, lost: string): string | null {
  const { count, names } = readStandbyNames(standbyNames);
  const candidates = receivers.filter(
    ({ name, state }) =>
      name !== "pg_basebackup" && state !== "backup" && (names.includes("*") || names.includes(name.toLowerCase())),
  );
  // Where more receivers may confirm a commit than must, any of them can be behind, except one that has priority.
  const isAwaited = (each: WalReceiver): boolean =>
    each.syncState === "sync" || (candidates.includes(each) && candidates.length <= count);
  const behind = receivers.filter((each) => isStandby(each) && !isAwaited(each));
  if (behind.length === 0) return null;
  const list = [...new Set(behind.map(({ name }) => name))].join(", ");
  const remedy = behind.every((each) => candidates.includes(each))
    ? `Commits wait for only ${count} of the ${candidates.length} in synchronous_standby_names: promote only a standby that has received the most, or raise that number`
    : "Name it in synchronous_standby_names, or never promote it";
  return `PostgreSQL has a standby that is not synchronous (${list}): a failover to it can lose ${lost}. ${remedy} (docs/use/databases.md).`;
}

export function isStandby({ name, isLogical, state, hasReplayed }: WalReceiver): boolean {
  return !isLogical && (hasReplayed || (state !== "backup" && !BACKUP_TOOLS.test(name)));
}

/** Reads `a, b`, `2 (a, b)`, `FIRST 2 (a, b)` and `ANY 2 (a, b)`. The server ignores case, also within quotes. */
function readStandbyNames(setting: string): { readonly count: number; readonly names: readonly string[] } {
  const [, count = "1", list = setting] = /^\s*(?:FIRST|ANY)?\s*(\d+)\s*\((.*)\)\s*$/is.exec(setting) ?? [];
  const names = [...list.matchAll(/"((?:[^"]|"")*)"|[^\s,]+/g)].map(([plain, quoted]) =>
    (quoted?.replaceAll('""', '"') ?? plain).toLowerCase(),
  );
  return { count: Number(count), names };
}

/**
 * A subscriber stops at the first change of a table that it lacks, and goes on once it has the table.
 *
 * @param tables the statements that create the node's tables if they are missing
 */
export function publicationWarning({ publications }: ReplicationFacts, tables: readonly string[]): string | null {
  if (publications.length === 0) return null;
  const statements = ["CREATE SCHEMA IF NOT EXISTS nemcon", ...tables].join("; ").replaceAll(/\s+/g, " ");
  return `PostgreSQL has a publication FOR ALL TABLES (${publications.join(", ")}), which includes nemcon's tables: a subscriber that lacks them stops replicating. If the subscribers lack these tables, run at each subscriber: ${statements};`;
}
