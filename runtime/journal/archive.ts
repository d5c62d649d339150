/**
 * Outcomes that left the journal's rows and are only kept for the retention time: the table `nemcon_outcomes`. One row
 * holds the outcomes of neighbouring ids that left together, as JSON in gzip, whose checksum reveals damage: the
 * distinct outcomes, and which of them each id has. A thousand committed transactions of the same participants take a
 * few hundred bytes.
 */

import { gunzipSync, gzipSync } from "node:zlib";

import type Database from "better-sqlite3";

import { sequenceEndOf, type OutcomeRow, type ProtocolName, type TransactionId } from "../../protocols/index.ts";
import type { Archive, ArchiveChange, ExpiredPage, StoredOutcome } from "../engine/index.ts";
import { tablesOf } from "./meta.ts";

/** The last digits of an id's sequence (base 36) that a page leaves out: ids that differ only there share the page. */
const PAGE_DIGITS = 2;
const PAGE_IDS = 36 ** PAGE_DIGITS;
/** The largest number of pages that are dropped in one transaction. */
const MOST_EXPIRED = 1_000;
const MINUTE_MS = 60_000;

interface Outcome {
  readonly protocol: ProtocolName;
  readonly closed: OutcomeRow;
  /** Calendar minutes since 1970. */
  readonly minute: number;
}

interface Body {
  readonly outcomes: readonly Outcome[];
  /** Indexed by the number in an id's last digits: 0 for no outcome, else the index in `outcomes` plus 1. */
  readonly ids: readonly number[];
}

interface PageRow {
  readonly number: number;
  readonly page: string;
  readonly last: TransactionId;
  readonly body: Buffer;
}

/** Whether a journal has archived any outcome. */
export function hasArchive(database: Database.Database): boolean {
  return (
    tablesOf(database).has("nemcon_outcomes") &&
    database.prepare("SELECT 1 FROM nemcon_outcomes LIMIT 1").get() !== undefined
  );
}

/** Reads the archive at any time; `change` must be called inside the journal's transaction. */
export class SqliteArchive implements Archive {
  /** Age of the oldest page, in milliseconds; Infinity: there is none. */
  private oldestMs = Infinity;
  private newestMs = 0;
  private readonly warn: (message: string) => void;
  private readonly insert: Database.Statement<[string, number, string, Buffer]>;
  private readonly remove: Database.Statement<[number]>;
  private readonly ofPage: Database.Statement<[string], PageRow>;
  private readonly before: Database.Statement<[number], PageRow>;
  private readonly highest: Database.Statement<[string], Pick<PageRow, "last">>;
  private readonly oldest: Database.Statement<[number], ExpiredPage>;
  private readonly ages: Database.Statement<[], { readonly oldest: number | null; readonly newest: number | null }>;

  constructor(database: Database.Database, warn: (message: string) => void) {
    this.warn = warn;
    this.insert = database.prepare("INSERT INTO nemcon_outcomes (page, age, last, body) VALUES (?, ?, ?, ?)");
    this.remove = database.prepare("DELETE FROM nemcon_outcomes WHERE number = ?");
    this.ofPage = database.prepare(
      "SELECT number, page, last, body FROM nemcon_outcomes WHERE page = ? ORDER BY number DESC",
    );
    this.before = database.prepare(
      "SELECT number, page, last, body FROM nemcon_outcomes WHERE number < ? ORDER BY number DESC LIMIT 1",
    );
    this.highest = database.prepare("SELECT last FROM nemcon_outcomes WHERE page < ? ORDER BY page DESC LIMIT 1");
    this.oldest = database.prepare(
      `SELECT number, last FROM nemcon_outcomes WHERE age <= ? ORDER BY number LIMIT ${MOST_EXPIRED}`,
    );
    // The archive's age never decreases, so the first row is the oldest page.
    this.ages = database.prepare(
      `SELECT (SELECT age FROM nemcon_outcomes ORDER BY number LIMIT 1) AS oldest,
        (SELECT age FROM nemcon_outcomes ORDER BY number DESC LIMIT 1) AS newest`,
    );
    this.lookAtAges();
  }

  get ageMs(): number {
    return this.newestMs;
  }

  get(id: TransactionId): StoredOutcome | "unreadable" | undefined {
    if (this.oldestMs === Infinity) return undefined;
    const place = placeOf(id);
    for (const row of this.ofPage.iterate(pageOf(id))) {
      const body = this.read(row);
      if (body === null) return "unreadable";
      const outcome = body.outcomes[(body.ids[place] ?? 0) - 1];
      if (outcome !== undefined) return keptOf(outcome);
    }
    return undefined;
  }

  *entries(): Generator<readonly [TransactionId, StoredOutcome | "unreadable"]> {
    for (let row = this.before.get(Number.MAX_SAFE_INTEGER); row !== undefined; row = this.before.get(row.number)) {
      const { page, last } = row;
      const body = this.read(row);
      if (body === null) {
        yield [last, "unreadable"];
        continue;
      }
      const { outcomes, ids } = body;
      for (let place = ids.length - 1; place >= 0; place -= 1) {
        const outcome = outcomes[(ids[place] ?? 0) - 1];
        if (outcome !== undefined) yield [idOf(page, place), keptOf(outcome)];
      }
    }
  }

  lastBefore(id: TransactionId): TransactionId {
    return this.highest.get(pageOf(id))?.last ?? "";
  }

  expired(ageMs: number): readonly ExpiredPage[] {
    return this.oldestMs > ageMs ? [] : this.oldest.all(ageMs);
  }

  /** @throws SqliteError */
  change({ add, ageMs, drop }: ArchiveChange): void {
    for (const { number } of drop) this.remove.run(number);
    const pages = Map.groupBy(add, ([id]) => pageOf(id));
    for (const [page, outcomes] of pages) {
      const { last, body } = pack(page, outcomes);
      this.insert.run(page, Math.floor(ageMs), last, body);
    }
    if (drop.length > 0 || pages.size > 0) this.lookAtAges();
  }

  private lookAtAges(): void {
    const { oldest, newest } = this.ages.get() ?? { oldest: null, newest: null };
    this.oldestMs = oldest ?? Infinity;
    this.newestMs = newest ?? this.newestMs;
  }

  private read({ number, page, body }: PageRow): Body | null {
    try {
      return JSON.parse(gunzipSync(body).toString()) as Body;
    } catch (thrown) {
      this.warn(
        `Outcomes of transactions ${idOf(page, 0)} to ${idOf(page, PAGE_IDS - 1)} can't be read, and are reported as forgotten: row ${number} of nemcon_outcomes is damaged (${String(thrown)}). Nothing else depends on this row; check the disk.`,
      );
      return null;
    }
  }
}

function pack(
  page: string,
  add: readonly (readonly [TransactionId, StoredOutcome])[],
): { last: TransactionId; body: Buffer } {
  const ids = Array<number>(PAGE_IDS).fill(0);
  const outcomes: Outcome[] = [];
  const places = new Map<string, number>();
  // Transactions of one turn that ended alike share one object.
  const known = new Map<StoredOutcome, number>();
  for (const [id, kept] of add) {
    let at = known.get(kept);
    if (at === undefined) {
      const { protocol, closed, atMs } = kept;
      const outcome: Outcome = { protocol, closed, minute: Math.floor(atMs / MINUTE_MS) };
      const text = JSON.stringify(outcome);
      at = places.get(text) ?? outcomes.push(outcome);
      places.set(text, at);
      known.set(kept, at);
    }
    ids[placeOf(id)] = at;
  }
  const last = idOf(
    page,
    ids.findLastIndex((at) => at > 0),
  );
  return { last, body: gzipSync(JSON.stringify({ outcomes, ids } satisfies Body), { level: 1 }) };
}

function keptOf({ protocol, closed, minute }: Outcome): StoredOutcome {
  return { protocol, closed, atMs: minute * MINUTE_MS, sequence: 0 };
}

/** The id without the last digits of its sequence: the name of its page. */
function pageOf(id: TransactionId): string {
  const end = sequenceEndOf(id);
  return id.slice(0, end - PAGE_DIGITS) + id.slice(end);
}

/** The last digits of an id's sequence as a number: its place in the page. */
function placeOf(id: TransactionId): number {
  const end = sequenceEndOf(id);
  return Number.parseInt(id.slice(end - PAGE_DIGITS, end), 36);
}

function idOf(page: string, place: number): TransactionId {
  const end = sequenceEndOf(page);
  return page.slice(0, end) + place.toString(36).padStart(PAGE_DIGITS, "0") + page.slice(end);
}
