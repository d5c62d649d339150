/** The logs in PostgreSQL: the tables nemcon.log and nemcon.names (docs/internals/formats.md). */

import { hash } from "node:crypto";
import type { Client, DatabaseError, QueryResult } from "pg";
import {
  Connector,
  LOG_TABLES,
  publicationWarning,
  readPostgresAddress,
  replayWarning,
  REPLICATION,
  sharesSessions,
  standbyWarning,
  type ReplicationFacts,
} from "../../databases/drivers/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import { TurnBatch } from "./batch.ts";
import {
  ROW_BYTES,
  type Head,
  type HolderDetails,
  type LogPosition,
  type LogRow,
  type LogStore,
  type ReplicaStore,
} from "./log.ts";

const FOUND = "SELECT to_regnamespace('nemcon') IS NOT NULL AS schema, to_regclass('nemcon.log') IS NOT NULL AS log";
const FACTS = `${REPLICATION}, current_setting('fsync') = 'off' AS unsynced`;
/**
 * Without enable_seqscan = off, a plan that was made for a nearly empty log reads all of it at each append. Without
 * lock_timeout, abandoned sessions would pile up behind an append that waits for a standby.
 */
const SETTINGS = `SELECT extract(epoch FROM pg_postmaster_start_time())::text AS server,
  set_config('client_min_messages', 'warning', false), set_config('application_name', $1, false), set_config('enable_seqscan', 'off', false),
  set_config('enable_bitmapscan', 'off', false), set_config('jit', 'off', false),
  set_config('statement_timeout', '0', false), set_config('lock_timeout', '1s', false),
  set_config('default_transaction_isolation', 'read committed', false),
  set_config('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END, false)`;

const OWN = "cluster = $1 AND name = $2";
const POSITION = "sequence::float8, holder, base::float8";
const HEADS = `
  SELECT name, head.*, 'nemcon-journal ' || left(encode(sha256(convert_to(holder, 'UTF8')), 'hex'), 12)
    IN (SELECT application_name FROM pg_stat_activity WHERE application_name IS NOT NULL AND datname = current_database()) AS "isConnected"
  FROM nemcon.names, LATERAL (SELECT ${POSITION}, role, node, address, zone, state FROM nemcon.log
    WHERE log.cluster = names.cluster AND log.name = names.name ORDER BY log.sequence DESC LIMIT 1) head
  WHERE cluster = $1 AND name = coalesce($2, name) ORDER BY name COLLATE "C"`;
/** At least two rows, since the reader has the first one already. */
const readOf = (name: string, from: string): string => `
  SELECT ${POSITION}, body
  FROM (SELECT *, sum(octet_length(body)) OVER (ORDER BY sequence) AS bytes
    FROM (SELECT * FROM nemcon.log WHERE cluster = $1 AND name = ${name} AND sequence >= ${from} ORDER BY sequence LIMIT 2000) first) log
  WHERE bytes <= ${4 * 1024 * 1024} OR sequence <= ${from} + 1 ORDER BY log.sequence`;
const READ = readOf("$2", "$3");
const READ_ALL = `SELECT place::int, found.* FROM unnest($2::text[], $3::bigint[]) WITH ORDINALITY wanted (log_name, start, place),
  LATERAL (${readOf("log_name", "start")}) found`;
const EXTENT = `SELECT coalesce(min(sequence), 1)::float8 AS first,
  coalesce(sum(octet_length(body) + ${ROW_BYTES}) FILTER (WHERE sequence >= $3), 0)::float8 AS bytes FROM nemcon.log WHERE ${OWN}`;
/**
 * A repetition writes the holder's own row again, and so waits for a synchronous standby again. A name is inserted once,
 * with its first row: after the first rows were deleted it keeps anybody from beginning the log anew.
 */
const APPEND = `
  WITH named AS (INSERT INTO nemcon.names SELECT $1, $2 WHERE $3::bigint = 1 ON CONFLICT DO NOTHING RETURNING 1)
  INSERT INTO nemcon.log SELECT $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11 WHERE EXISTS (TABLE named) OR EXISTS (
    SELECT FROM nemcon.log WHERE ${OWN} AND sequence = greatest($3 - 1, 1) AND holder = CASE $3 WHEN 1 THEN $4 ELSE $12 END FOR KEY SHARE)
  ON CONFLICT (cluster, name, sequence) DO UPDATE SET holder = excluded.holder WHERE log.holder = excluded.holder`;
/** APPEND for the rows of several names, each after a row of the same holder. So each row is fenced by itself. */
const APPEND_ALL = `
  INSERT INTO nemcon.log SELECT $1, name, sequence, holder, base, role, node, address, zone, state, body
  FROM json_populate_recordset(NULL::nemcon.log, $2) added, LATERAL (SELECT FROM nemcon.log before WHERE before.cluster = $1
    AND before.name = added.name AND before.sequence = added.sequence - 1 AND before.holder = added.holder FOR KEY SHARE) found
  ON CONFLICT DO NOTHING RETURNING holder`;
const TRIM = `DELETE FROM nemcon.log WHERE ${OWN} AND sequence >= $3 AND sequence < $4
  AND EXISTS (SELECT FROM nemcon.log WHERE ${OWN} AND sequence = $5 AND holder = $6)`;

/** How long the store may take to answer, in milliseconds. A holder gives up earlier, after its lease. */
const ANSWER_MS = 10_000;
const [NO_RIGHT, LOCK_TIMEOUT] = ["42501", "55P03"];

const CHANNEL = "nemcon_replicas";
/** The longest payload of NOTIFY, and how many notices may wait for a look. */
const NOTICE_BYTES = 7_999;
export const MOST_NOTICES = 1_000;
/** Rows up to this size share a statement with those of the same turn. PostgreSQL would force them one after the other. */
const SHORT_BYTES = 16_384;
/** How long a holder waits for its row on another holder's session, in milliseconds. */
const SHARED_MS = 100;

export interface LogRead {
  readonly name: string;
  readonly from: number;
}

interface ShortAppend {
  readonly store: PostgresStore;
  readonly row: LogRow & HolderDetails & { readonly name: string };
}

/** The connections of one process. All lead to one server: an old primary may go on answering after a failover. */
interface Connections {
  readonly connector: Connector;
  /** Each with the start time of its server. */
  readonly open: Map<PostgresStore, string>;
  /** Its answer has the holders whose rows are durable. */
  readonly shortAppends: TurnBatch<ShortAppend, readonly string[]>;
}

/** What people see of a holder, in `nemcon members` and in pg_stat_activity. */
export function shortHolder(holder: string): string {
  return hash("sha256", holder).slice(0, 12);
}

export class PostgresStore implements ReplicaStore {
  session = 0;
  private readonly connections: Connections;
  private readonly cluster: string;
  private readonly name: string;
  private connecting: Promise<Client> | null = null;
  private client: Client | null = null;
  private isClosed = false;
  private isRunning = false;
  private usedMs = 0;
  /** null: it does not listen. */
  private notices: string[] | null = null;
  /** The server has stopped waiting for its synchronous standby during the current statement. */
  private isUnreplicated = false;

  private constructor(connections: Connections, cluster: string, name: string) {
    this.connections = connections;
    this.cluster = cluster;
    this.name = name;
  }

  /** It connects with its first request. @throws NemconError CONFIG_INVALID */
  static at(url: string, cluster: string): PostgresStore {
    const connections = {
      connector: new Connector(readPostgresAddress(url)),
      open: new Map(),
      shortAppends: new TurnBatch((all: readonly ShortAppend[]) => PostgresStore.appendAll(all)),
    };
    const store = new PostgresStore(connections, cluster, "nemcon-journal");
    store.notices = [];
    return store;
  }

  /** A further connection, whose session shows that this holder lives. */
  forHolder(holder: string): PostgresStore {
    return new PostgresStore(this.connections, this.cluster, `nemcon-journal ${shortHolder(holder)}`);
  }

  /** Creates the tables if they are missing. @throws NemconError DATABASE_UNUSABLE */
  async setUp(): Promise<void> {
    const other = this.forHolder("");
    const idOver = (store: PostgresStore) => async () =>
      (await store.run<{ id: number }>("SELECT pg_backend_pid() AS id")).rows[0]?.id;
    if (await sharesSessions(idOver(this), idOver(other)).finally(() => other.close()))
      throw unusable(
        "its address leads to a pooler that shares sessions, such as PgBouncer with pool_mode = transaction. Name the server itself, or a pool with pool_mode = session",
      );
    try {
      const [found] = (await this.run<{ schema: boolean; log: boolean }>(FOUND)).rows;
      // Replicas start together, and IF NOT EXISTS does not see what another transaction creates.
      const lock = "SELECT pg_advisory_xact_lock(hashtextextended('nemcon.log', 0));";
      const schema = found?.schema === true ? "" : "CREATE SCHEMA IF NOT EXISTS nemcon;";
      if (found?.log !== true) await this.run(lock + schema + LOG_TABLES);
      await this.run("UPDATE nemcon.log SET holder = holder WHERE false; DELETE FROM nemcon.log WHERE false");
      await this.run(
        "INSERT INTO nemcon.log TABLE nemcon.log LIMIT 0; INSERT INTO nemcon.names TABLE nemcon.names LIMIT 0",
      );
    } catch (error) {
      if ((error as DatabaseError).code !== NO_RIGHT) throw error;
      throw unusable(
        `${(error as Error).message}. Its role needs to create the tables nemcon.log and nemcon.names, or all rights on them: CREATE SCHEMA IF NOT EXISTS nemcon; GRANT USAGE, CREATE ON SCHEMA nemcon TO its_role`,
      );
    }
  }

  /** How the server may lose rows that it has confirmed, and whose replication its tables may stop. */
  async warnings(): Promise<string[]> {
    const [facts] = (await this.run<{ unsynced: boolean; replication: string }>(FACTS)).rows;
    const replication = JSON.parse(String(facts?.replication)) as ReplicationFacts;
    return [
      facts?.unsynced === true &&
        "The journal's PostgreSQL has fsync = off: a power cut can lose votes and decisions. Run ALTER SYSTEM SET fsync = on.",
      ...[standbyWarning(replication, "votes and decisions"), publicationWarning(replication, [LOG_TABLES.trim()])].map(
        (text) => text !== null && `The journal's ${text}`,
      ),
    ].filter((text) => text !== false);
  }

  /** The `warnings`, and those that take seconds to find. */
  async examine(): Promise<string[]> {
    const replay = await replayWarning(async () => {
      const [facts] = (await this.run<{ replication: string }>(REPLICATION)).rows;
      return JSON.parse(String(facts?.replication)) as ReplicationFacts;
    });
    return [...(await this.warnings()), ...(replay === null ? [] : [`The journal's ${replay}`])];
  }

  async followAddress(): Promise<void> {
    const other = this.forHolder("");
    await other.run("SELECT 1");
    // With a farewell, or a server with TLS would log each of these connections as broken.
    const late = setTimeout(() => other.close(), ANSWER_MS).unref();
    await other.client?.end().finally(() => (clearTimeout(late), other.close()));
  }

  async notify(text: string): Promise<void> {
    if (Buffer.byteLength(text) <= NOTICE_BYTES) await this.run(`SELECT pg_notify('${CHANNEL}', $1)`, [text]);
  }

  takeNotices(): string[] {
    return this.notices?.splice(0) ?? [];
  }

  async heads(name: string | null): Promise<Head[]> {
    return (await this.run<Head>(HEADS, [this.cluster, name], "heads")).rows;
  }

  async read(name: string, from: number): Promise<LogRow[]> {
    return (await this.run<LogRow>(READ, [this.cluster, name, from], "read")).rows;
  }

  async readAll(reads: readonly LogRead[]): Promise<Map<LogRead, LogRow[]>> {
    const values = [this.cluster, reads.map(({ name }) => name), reads.map(({ from }) => from)];
    const { rows } = await this.run<LogRow & { place: number }>(READ_ALL, values, "read-all");
    const byPlace = Map.groupBy(
      rows.toSorted((one, other) => one.sequence - other.sequence),
      ({ place }) => place,
    );
    return new Map(reads.map((read, at) => [read, byPlace.get(at + 1) ?? []]));
  }

  async extent(name: string, base: number): ReturnType<LogStore["extent"]> {
    const { rows } = await this.run<{ first: number; bytes: number }>(EXTENT, [this.cluster, name, base]);
    return rows[0] ?? { first: 1, bytes: 0 };
  }

  async append(name: string, row: LogRow & HolderDetails, before: string): Promise<boolean> {
    const { sequence, holder, base, role, node, address, zone, state, body } = row;
    const mayShare = body.length <= SHORT_BYTES && before === holder && this.connections.open.has(this);
    if (
      mayShare &&
      (await this.appendWithOthers({ name, sequence, holder, base, role, node, address, zone, state, body }))
    )
      return true;
    const values = [this.cluster, name, sequence, holder, base, role, node, address, zone, state, body, before];
    return (await this.run(APPEND, values, "append")).rowCount === 1;
  }

  /**
   * An append may be repeated. So a holder that gets no quick confirmation appends on its own session, and neither a stuck
   * session nor a locked log of a neighbour costs it its lease. @returns false: the row may be missing
   */
  private async appendWithOthers(row: ShortAppend["row"]): Promise<boolean> {
    const late = Promise.withResolvers<readonly string[]>();
    // An answer that has arrived is read first: this process may be the one that was held up.
    const timer = setTimeout(() => setImmediate(late.resolve, []), SHARED_MS);
    const appending = this.connections.shortAppends.add({ store: this, row });
    const appended = await Promise.race([appending, late.promise]).finally(() => clearTimeout(timer));
    return (this.isRunning ? await appending : appended).includes(row.holder);
  }

  /** The sessions take turns, so that none stays idle for long. */
  private static async appendAll(all: readonly ShortAppend[]): Promise<readonly string[]> {
    const [store, other] = all.map((each) => each.store).toSorted((a, b) => a.usedMs - b.usedMs);
    if (store === undefined || other === undefined) return [];
    const rows = all.map(({ row }) => ({ ...row, body: `\\x${Buffer.from(row.body).toString("hex")}` }));
    const values = [store.cluster, JSON.stringify(rows)];
    const answer = await store.run<{ holder: string }>(APPEND_ALL, values, "append-all").catch(() => null);
    return answer?.rows.map(({ holder }) => holder) ?? [];
  }

  async trim(name: string, from: number, to: number, last: LogPosition): Promise<void> {
    await this.run(TRIM, [this.cluster, name, from, to, last.sequence, last.holder]);
  }

  close(): void {
    this.isClosed = true;
    this.hangUp();
  }

  private hangUp(): void {
    this.connections.open.delete(this);
    this.client?.connection.stream.destroy();
    [this.client, this.connecting] = [null, null];
  }

  /** @param plan the name under which the session keeps the statement's plan */
  private async run<Row extends object>(text: string, values?: unknown[], plan?: string): Promise<QueryResult<Row>> {
    const late = setTimeout(() => this.hangUp(), ANSWER_MS);
    this.isRunning = true;
    this.usedMs = performance.now();
    try {
      const client = await (this.connecting ??= this.connect());
      this.isUnreplicated = false as boolean;
      const result = await client.query<Row>({ text, ...(values && { values }), ...(plan && { name: plan }) });
      if (this.isUnreplicated) throw new Error("its synchronous standby has not confirmed a write");
      return result;
    } catch (error) {
      this.hangUp();
      if ((error as DatabaseError).code !== LOCK_TIMEOUT) throw error;
      throw new Error("an earlier write still waits, as for a synchronous standby that is unavailable", {
        cause: error,
      });
    } finally {
      this.isRunning = false;
      clearTimeout(late);
    }
  }

  private async connect(): Promise<Client> {
    const { connector, open } = this.connections;
    const { client } = await connector.open({ name: this.name, settings: {} });
    this.client = client;
    if (this.isClosed) throw new Error("the connection is closed");
    client.on("notice", ({ routine }) => (this.isUnreplicated ||= routine === "SyncRepWaitForLSN"));
    const server = (await client.query<{ server: string }>(SETTINGS, [this.name])).rows[0]?.server ?? "";
    for (const [other, itsServer] of open) if (itsServer !== server) other.hangUp();
    open.set(this, server);
    // Its next row then needs its own session, and connects again.
    client.once("end", () => void (this.client === client && open.delete(this)));
    const { notices } = this;
    if (notices !== null) {
      client.on("notification", ({ payload = "" }) => void (notices.length < MOST_NOTICES && notices.push(payload)));
      await client.query(`LISTEN ${CHANNEL}`);
    }
    this.session += 1;
    return client;
  }
}

function unusable(why: string): NemconError {
  return new NemconError(
    "DATABASE_UNUSABLE",
    `The journal can't be stored in this PostgreSQL: ${why} (docs/operate/deployment.md#replicas).`,
  );
}
