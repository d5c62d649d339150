/**
 * Each part in PostgreSQL is a database transaction of its own, and does not see what the other parts of its transaction
 * have written. This finds the tables where that may have changed a result.
 */

/** Runs a query with one text as `$1`, which every ORM can do. @returns its one value */
export type TextQuery = (sql: string, value: string) => Promise<string>;

const FIRST_PART = " /* first part */";
/**
 * Joins with the ticket in $1, and selects the part's last statement. A comment at its end says that the transaction has
 * no prepared part yet, which saves a round trip. A ticket's number does not tell: tickets are used in any order.
 */
export const JOINED = `ending || CASE WHEN EXISTS (
  SELECT FROM pg_prepared_xact() WHERE gid LIKE 'nc1:%/%' AND strpos(ending, rtrim(gid, '0123456789')) > 0
) THEN '' ELSE '${FIRST_PART}' END AS last FROM nemcon.join($1) ending`;

const OTHERS = "SELECT gid FROM pg_prepared_xact() WHERE starts_with(gid, $1)";

/**
 * Makes `held` the locks of the prepared transactions named in $1. Arrays stand in the place of joins, since the planner takes
 * these functions for tiny tables, and would compare all locks with each other.
 */
const HELD = `
WITH locks AS (SELECT * FROM pg_locks), held AS (SELECT DISTINCT locktype, relation, classid, mode FROM locks
  WHERE pid IS NULL AND virtualtransaction = ANY (ARRAY(SELECT virtualtransaction FROM locks WHERE pid IS NULL
    AND transactionid = ANY (ARRAY(SELECT transaction FROM pg_prepared_xact() WHERE gid = ANY (string_to_array($1, ' ')))))))`;

/** The tables that those transactions have used. */
const THEIR_USE = `${HELD}
SELECT c.oid::text AS id, c.oid::regclass::text AS name, bool_or(held.mode IN ('RowExclusiveLock', 'AccessExclusiveLock')) AS "isWritten"
FROM held JOIN pg_class c ON c.oid = held.relation WHERE relkind = 'r' AND relnamespace <> 'nemcon'::regnamespace GROUP BY c.oid`;

/**
 * The tables that the running parts whose names begin with $1 have written. A part has deleted its ticket's row, and
 * so is the row's xmax.
 */
const WRITTEN_BY_RUNNING = `
WITH locks AS (SELECT * FROM pg_locks WHERE pid <> pg_backend_pid())
SELECT oid::text AS id, oid::regclass::text AS name, true AS "isWritten" FROM pg_class
WHERE relkind = 'r' AND relnamespace <> 'nemcon'::regnamespace AND oid = ANY (ARRAY(
  SELECT relation FROM locks WHERE mode = 'RowExclusiveLock' AND pid = ANY (ARRAY(
    SELECT pid FROM locks WHERE mode = 'ExclusiveLock' AND transactionid = ANY (ARRAY(
      SELECT xmax FROM nemcon.tickets WHERE starts_with('nc1:' || owner || ':' || id, $1)))))))`;

/** A rollback to a savepoint releases locks, and leaves the counts of scans. An INSERT alone scans nothing. */
const OWN_USE = `
SELECT t::text AS id, t::regclass::text AS name,
  count(mode) FILTER (WHERE mode <> 'RowExclusiveLock' OR NOT current_setting('track_counts')::boolean) > 0 AS "isRead",
  pg_stat_get_xact_numscans(t) + (SELECT coalesce(sum(pg_stat_get_xact_numscans(indexrelid)), 0) FROM pg_index WHERE indrelid = t) AS scans
FROM unnest(string_to_array($1, ' ')::oid[]) t LEFT JOIN pg_locks ON relation = t AND pid = pg_backend_pid() GROUP BY t`;

/** Stands in the place of a table's name. */
export const ADVISORY_LOCK = "an advisory lock";
/** Python's parts mark their inserts with advisory locks of this class. */
const INSERT_MARK = 1852140899;

/** What the prepared transactions named in $1 have locked, and whether this session uses it too, as through a view. */
const THEIR_LOCKS = `${HELD}
SELECT coalesce(c.oid::regclass::text, '${ADVISORY_LOCK}') AS name,
  EXISTS (SELECT FROM locks WHERE pid = pg_backend_pid() AND relation = c.oid AND mode = 'RowShareLock') AS "isUsed"
FROM held LEFT JOIN pg_class c ON c.oid = held.relation
WHERE held.locktype = 'advisory' AND held.classid <> ${INSERT_MARK}
  OR held.mode <> 'AccessShareLock' AND relkind IN ('r', 'p', 'v') AND relnamespace <> 'nemcon'::regnamespace`;

interface TableUse {
  readonly id: string;
  readonly name: string;
  readonly isWritten: boolean | null;
}

interface OwnUse extends Omit<TableUse, "isWritten"> {
  readonly isRead: boolean;
  readonly scans: number;
}

export function unseenChanges(table: string): string {
  if (table === ADVISORY_LOCK)
    return "A call of this transaction tries an advisory lock that an earlier call may hold.";
  return `Two calls of this transaction use the table ${table}, and one can't see what the other has changed.`;
}

export class OtherParts {
  /** A table that an earlier part has written; null: none. */
  firstWritten: string | null = null;
  private readonly query: TextQuery;
  private readonly name: string;
  /** The names of a transaction's parts differ in the number after this. */
  private readonly prefix: string;
  private readonly isFirst: boolean;
  private earlier: readonly string[] = [];
  /** This session's scans, at the start, of each table that an earlier part has written. */
  private readonly scansBefore = new Map<string, number>();

  /** @param last what `JOINED` has returned */
  constructor(query: TextQuery, last: string) {
    this.query = query;
    this.name = /'(nc1:[^']*\/\d+)'/.exec(last)?.[1] ?? "";
    this.prefix = this.name.replace(/\d+$/, "");
    this.isFirst = last.endsWith(FIRST_PART);
  }

  /**
   * To be called before the part's first statement.
   *
   * @param withRunning whether parts count that are not prepared yet, such as that of a service which is called back
   */
  async noteEarlier(withRunning = false): Promise<void> {
    if (!this.isFirst) this.earlier = await this.prepared();
    const hasRunning = withRunning && Number(this.name.slice(this.prefix.length)) > this.earlier.length + 1;
    if (this.isFirst && !hasRunning) return;
    const used = await this.rows<TableUse>(THEIR_USE, this.earlier);
    if (hasRunning) used.push(...(await this.rows<TableUse>(WRITTEN_BY_RUNNING, [this.prefix])));
    this.firstWritten = used.find(({ isWritten }) => isWritten)?.name ?? null;
    const written = writtenOf(used);
    for (const { id, scans } of await this.rows<OwnUse>(OWN_USE, written)) this.scansBefore.set(id, scans);
  }

  /** To be called before the part is prepared. @returns a table that it has read after an earlier part's change */
  async sharedWithEarlier(): Promise<string | null> {
    const own = await this.rows<OwnUse>(OWN_USE, [...this.scansBefore.keys()]);
    return own.find(({ id, isRead, scans }) => isRead || scans !== this.scansBefore.get(id))?.name ?? null;
  }

  /**
   * @param tried the names of what this part has tried to lock without waiting
   * @returns a table, or `ADVISORY_LOCK`, where it may have taken an earlier part's lock for another transaction's
   */
  async lockedByEarlier(tried: ReadonlySet<string>): Promise<string | null> {
    if (tried.size === 0) return null;
    const held = await this.rows<{ readonly name: string; readonly isUsed: boolean }>(THEIR_LOCKS, this.earlier);
    return held.find(({ name, isUsed }) => isUsed || tried.has(bareName(name)))?.name ?? null;
  }

  /** For a part that will not be prepared. @returns a table that it has read, and that a part within it has changed */
  async changedByLater(hasRead: (table: string) => boolean): Promise<string | null> {
    const written = writtenOf(await this.rows<TableUse>(THEIR_USE, await this.later()));
    return (
      (await this.rows<OwnUse>(OWN_USE, written)).find(({ name, isRead }) => isRead || hasRead(bareName(name)))?.name ??
      null
    );
  }

  /**
   * Fails if the transaction has a prepared part here. It takes the place of `listing` before a PREPARE whose answer nobody
   * waits for. null: there were such parts from the start.
   */
  get refusal(): string | null {
    return this.isFirst ? `SELECT 1 / (1 - least(count(*), 1)) FROM (${this.listing}) others` : null;
  }

  /** Has a row for each prepared part. It travels behind the PREPARE, so the usual part needs no further round trip. */
  get listing(): string {
    return `SELECT 1 FROM pg_prepared_xact() WHERE starts_with(gid, '${this.prefix}')`;
  }

  /**
   * @param listed the rows of `listing`
   * @param hasInvited whether the later parts may have run within this one, and not only beside it
   * @param hasRead whether its statements have read a table of this name. A rollback has released the lock of such a read
   * @returns a table that the prepared part shares with one that was prepared after its start
   */
  async sharedWithLater(
    listed: number | undefined,
    hasInvited = true,
    hasRead: (table: string) => boolean = () => false,
  ): Promise<string | null> {
    if (listed === this.earlier.length + 1) return null;
    const theirs = await this.rows<TableUse>(THEIR_USE, await this.later());
    const missed = theirs.find(({ name, isWritten }) => isWritten === true && hasRead(bareName(name)));
    if (missed !== undefined || !hasInvited) return missed?.name ?? null;
    const own = await this.rows<TableUse>(THEIR_USE, [this.name]);
    const isShared = ({ id, isWritten }: TableUse): boolean =>
      theirs.some((other) => other.id === id && (isWritten === true || other.isWritten === true));
    return own.find(isShared)?.name ?? null;
  }

  private async later(): Promise<string[]> {
    return (await this.prepared()).filter((name) => name !== this.name && !this.earlier.includes(name));
  }

  private async prepared(): Promise<string[]> {
    return (await this.rows<{ readonly gid: string }>(OTHERS, [this.prefix])).map(({ gid }) => gid);
  }

  private async rows<Row>(sql: string, list: readonly string[]): Promise<Row[]> {
    if (list.length === 0) return [];
    const asJson = `SELECT coalesce(json_agg(found), '[]')::text FROM (${sql}) found`;
    return JSON.parse(await this.query(asJson, list.join(" "))) as Row[];
  }
}

function writtenOf(tables: readonly TableUse[]): string[] {
  return tables.filter(({ isWritten }) => isWritten).map(({ id }) => id);
}

/** As the facts of a statement name a table. */
function bareName(table: string): string {
  return table.replaceAll(/^.*\.|"/g, "").toLowerCase();
}
