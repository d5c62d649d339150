/**
 * A journal's metadata: the table `nemcon_meta`, one row for each key, as text that any SQLite tool shows. A checksum
 * covers its keys, since a damaged incarnation would lead to duplicate tokens and ids. Other keys are ignored: a SQLite
 * participant counts outside writes there.
 *
 * Each migration changes the key `last migration`. The key `used tables` lists the tables that get triggers. The keys
 * `writes TABLE` count outside writes; they are compared only within one run, and every release ignores them when it
 * opens the journal. `gated incarnation` is the last start that obeys `operator migrate`.
 */

import type Database from "better-sqlite3";

import { randomInt, randomUUID } from "node:crypto";
import { crc32 } from "node:zlib";

import type { PeerRole, IncarnationStart, JournalHistory, Succession } from "../engine/index.ts";
import { damagedJournalError } from "./errors.ts";

/**
 * The format of all tables `nemcon_…` in the database, of the witness, and of a row's first five bytes. The rest of a row
 * has a format of its own (codec.ts).
 */
export const JOURNAL_FORMAT = 1;
/**
 * The same tables, of a participant whose database may have votes that they lack. Only releases up to 0.24.0 wrote it, and
 * participant/lacking-votes.ts migrates it. The next format is 3.
 */
export const LACKING_FORMAT = 2;

export interface JournalIdentity {
  readonly cluster: string;
  readonly node: string;
  readonly role: PeerRole;
}

export interface Meta extends JournalIdentity {
  /** The service that the node took over; null: it is the first node of its service. */
  readonly succession: Succession | null;
  readonly format: number;
  /** The journal's id, a UUID made with it. */
  readonly log: string;
  /** Grows with each start. 0: the node has never started. */
  readonly incarnation: number;
  /** The starts of the latest incarnations, the earliest first. Peers compare them with what they have seen. */
  readonly starts: readonly IncarnationStart[];
  /** The first row that is kept, and the checksum of the row before it. */
  readonly anchor: { readonly sequence: number; readonly chain: number };
  /** Milliseconds since 1970. */
  readonly createdMs: number;
}

/** Metadata for a journal without rows whose node never started. */
export function newMeta(identity: JournalIdentity, succession: Succession | null, log: string = randomUUID()): Meta {
  const { cluster, node, role } = identity;
  return {
    cluster,
    node,
    role,
    succession,
    format: JOURNAL_FORMAT,
    log,
    incarnation: 0,
    starts: [],
    anchor: { sequence: 1, chain: origin(log) },
    createdMs: succession?.sinceMs ?? Date.now(),
  };
}

/** Starts that are kept. After more of them between two links, a peer can't find the start that it saw and compare. */
const STARTS = 100;

/** The metadata with one more start. @param sequence the last row @param step what is added to the incarnation */
export function withNextStart(meta: Meta, sequence: number, step: number): Meta {
  const incarnation = meta.incarnation + step;
  const starts = [...meta.starts, { incarnation, boot: randomInt(2 ** 32), sequence }].slice(-STARTS);
  return { ...meta, incarnation, starts };
}

/** An incarnation has four base-36 digits in an id. Tags lie in the lower half, and above what a count from 1 reaches. */
const TAGS = { from: 36 ** 3, count: 17 * 36 ** 3 } as const;

/** The first incarnation of a coordinator's journal. It tells that journal's ids from those of another cluster. */
export function tagOf({ log }: Pick<Meta, "log">): number {
  return TAGS.from + (crc32(log) % TAGS.count);
}

/** The rows of `nemcon_meta`. */
export type MetaValues = Readonly<Partial<Record<string, string>>>;

export const META_KEYS = [
  "anchorChain",
  "anchorSequence",
  "cluster",
  "created",
  "format",
  "incarnation",
  "log",
  "node",
  "role",
  "service",
  "starts",
] as const;
type Key = (typeof META_KEYS)[number];

/** The chain value of a journal's first row, made from the journal's id: rows of another journal do not match it. */
export function origin(log: string): number {
  return crc32(log);
}

export function createTables(database: Database.Database): void {
  database.exec(
    `CREATE TABLE IF NOT EXISTS nemcon_meta (key TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
     CREATE TABLE IF NOT EXISTS nemcon_journal (sequence INTEGER PRIMARY KEY, body BLOB NOT NULL) STRICT;
     CREATE TABLE IF NOT EXISTS nemcon_outcomes (number INTEGER PRIMARY KEY, page TEXT NOT NULL, age INTEGER NOT NULL, last TEXT NOT NULL, body BLOB NOT NULL) STRICT;
     CREATE INDEX IF NOT EXISTS nemcon_outcomes_page ON nemcon_outcomes (page);`,
  );
}

export const TABLES: readonly string[] = ["nemcon_meta", "nemcon_journal", "nemcon_outcomes"];

export function tablesOf(database: Database.Database): ReadonlySet<string> {
  const names = database.prepare<[], string>("SELECT name FROM sqlite_schema WHERE type = 'table'").pluck().all();
  return new Set(names);
}

/** Writes the metadata inside the caller's transaction. */
export class MetaWriter {
  private readonly upsert: Database.Statement<[string, string]>;

  constructor(database: Database.Database) {
    this.upsert = database.prepare(
      "INSERT INTO nemcon_meta (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value WHERE value <> excluded.value",
    );
  }

  write(meta: Meta): void {
    const values = valuesOf(meta);
    for (const key of META_KEYS) this.upsert.run(key, values[key]);
    this.upsert.run("checksum", checksumOver(META_KEYS, values));
  }
}

export function readMetaValues(database: Database.Database): MetaValues {
  return Object.fromEntries(database.prepare<[], [string, string]>("SELECT key, value FROM nemcon_meta").raw().all());
}

export interface StoredHistory extends JournalHistory, Pick<Meta, "createdMs"> {
  readonly isRestored: boolean;
}

/** Checks nothing, so that a replica can follow a journal in a format that it could not open. */
export function historyIn(database: Database.Database): StoredHistory {
  const { log = "", starts = "", created = "", anchorSequence, node, service } = readMetaValues(database);
  const last = database.prepare<[], number | null>("SELECT max(sequence) FROM nemcon_journal").pluck().get();
  return {
    log,
    starts: startsOf(starts),
    sequence: last ?? Number(anchorSequence) - 1,
    createdMs: Date.parse(created),
    isRestored: node !== service,
  };
}

/** @throws NemconError JOURNAL_DAMAGED */
export function metaOf(values: MetaValues, file: string): Meta {
  if (Object.keys(values).length === 0) throw damagedJournalError(file, "nemcon_meta is empty");
  if (!isComplete(values)) throw damagedJournalError(file, "keys are missing from nemcon_meta");
  if (checksumOver(META_KEYS, values) !== values.checksum)
    throw damagedJournalError(file, "nemcon_meta fails its checksum");
  return {
    format: Number(values.format),
    cluster: values.cluster,
    node: values.node,
    role: values.role as PeerRole,
    log: values.log,
    // A node that replaces another gets a new journal, so both have the same date.
    succession:
      values.service === values.node ? null : { service: values.service, sinceMs: Date.parse(values.created) },
    incarnation: Number(values.incarnation),
    starts: startsOf(values.starts),
    anchor: { sequence: Number(values.anchorSequence), chain: Number(values.anchorChain) },
    createdMs: Date.parse(values.created),
  };
}

function valuesOf(meta: Meta): Record<Key, string> {
  return {
    anchorChain: String(meta.anchor.chain),
    anchorSequence: String(meta.anchor.sequence),
    cluster: meta.cluster,
    created: new Date(meta.createdMs).toISOString(),
    format: String(meta.format),
    incarnation: String(meta.incarnation),
    log: meta.log,
    node: meta.node,
    role: meta.role,
    service: meta.succession?.service ?? meta.node,
    starts: meta.starts.map(({ incarnation, boot, sequence }) => `${incarnation}:${boot}:${sequence}`).join(" "),
  };
}

function startsOf(text: string): IncarnationStart[] {
  return text
    .split(" ")
    .filter((part) => part !== "")
    .map((part) => part.split(":").map(Number))
    .map(([incarnation = 0, boot = 0, sequence = 0]) => ({ incarnation, boot, sequence }));
}

function isComplete(values: MetaValues): values is Record<Key | "checksum", string> {
  return [...META_KEYS, "checksum"].every((key) => values[key] !== undefined);
}

export function checksumOver(keys: readonly string[], values: MetaValues): string {
  return crc32(keys.map((key) => `${key}=${values[key]}\n`).join(""))
    .toString(16)
    .padStart(8, "0");
}
