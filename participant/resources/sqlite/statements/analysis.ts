/** What a statement looks at: SQLite's own bytecode tells, views, subqueries and triggers included. */

import type Database from "better-sqlite3";
import type { Bound } from "./parameters.ts";
import { type Pattern, patternOf } from "./point.ts";
import { firesInBranches, containsTokens, hasHiddenRowid, type Schema, type Table } from "./schema.ts";
import { parseStatement, type Statement } from "./statement.ts";
import { sourceLimitAt } from "./source-limit.ts";
import { withRowids } from "./numbering.ts";
import { planSearches, planTrigger, type SearchPlan } from "./searches.ts";
import type { Trigger } from "./triggers.ts";
import { type Program, programsOf } from "./programs.ts";
import { checkPragmas, checkSettings, type Recursion, recursionOf, type SqliteSettings } from "./settings.ts";
import { pragmasIn } from "../../../../runtime/base/values/index.ts";
import { isSymbol, isWord, nameOf, namesIn, ROWID_NAMES, type Token, tokensOf } from "../../../sql/tokens.ts";
import { refused } from "../../../sql/refusal.ts";
import { TextCache } from "../../../sql/text-cache.ts";

export interface Analysis {
  /** Tables that the statement reads through cursors of their own. */
  readonly scanned: ReadonlySet<string>;
  /** Tables that triggers read. */
  readonly readInside: ReadonlySet<string>;
  /** Tables that the statement itself writes and searches with the same cursor: a row where the key says which. */
  readonly searched: ReadonlySet<string>;
  /** Tables that may be written, by cascades and triggers too. */
  readonly written: ReadonlySet<string>;
  readonly isReadonly: boolean;
  /** The AUTOINCREMENT tables whose high values may be read or moved, by name as written. */
  readonly marked: readonly string[];
  /** Whether it or a trigger names `sqlite_sequence`. Then all AUTOINCREMENT tables are `marked`. */
  readonly namesHighValues: boolean;
  /** Its own searches, and the whole tables of what is not understood. A trigger reports the rest when it fires. */
  readonly searches: readonly SearchPlan[];
  /** Whether an INSERT may leave a row out, or update another one instead, also within a trigger. */
  readonly mayIgnore: boolean;
  /** Its text with the first automatic rowid named (numbering.ts). */
  readonly numbered: string;
  /** Where the query of an INSERT takes a LIMIT (source-limit.ts); null: nowhere. Such an INSERT is not numbered. */
  readonly sourceLimitAt: number | null;
  readonly columns: ResultColumns;
  /** All tables on which the outcome may depend, also through foreign keys. */
  readonly reached: ReadonlySet<string>;
  /** How the user's triggers fire each other; null: the statement fires none. */
  readonly recursion: Recursion | null;
  /** Whether REPLACE may delete rows, also within a trigger. */
  readonly mayReplace: boolean;
  /** The SQL functions that it may call, also through views, defaults and triggers. */
  readonly functions: ReadonlySet<string>;
  /** Whether it names a rowid or `last_insert_rowid()`, also through views, triggers and constraints. */
  readonly namesRowids: boolean;
  /** Whether it is an INSERT into a table that has a rowid beside its primary key. */
  readonly insertsHiddenRowid: boolean;
}

export type ResultColumns = readonly { readonly name: string; readonly type: string | null }[];

export interface AnalystOptions extends SqliteSettings {
  /** Gets the tables of each new statement before that statement runs. */
  readonly onReach?: (tables: ReadonlySet<string>) => void;
}

export class Analyst {
  private readonly plain: Database.Database;
  private readonly enforcing: Database.Database;
  private readonly schema: Schema;
  private readonly options: AnalystOptions;
  private readonly known = new TextCache<Analysis>();
  private readonly parsed = new TextCache<Statement>();
  private readonly patterns = new WeakMap<Statement, Pattern | null>();

  /**
   * @param plain a connection with foreign_keys off: its programs hold what the statement and triggers say, no key checks
   * @param enforcing one with foreign_keys on: its programs hold cascades. Both have recursive_triggers on, so that no trigger is missed
   */
  constructor(plain: Database.Database, enforcing: Database.Database, schema: Schema, options: AnalystOptions = {}) {
    this.options = options;
    this.plain = plain;
    this.enforcing = enforcing;
    this.schema = schema;
  }

  /** @throws Refusal */
  parse(sql: string): Statement {
    return this.parsed.get(sql) ?? this.parsed.add(sql, parseStatement(sql));
  }

  /** The row that a statement of `parse` names by key; null where the text names none. */
  pattern(statement: Statement): Pattern | null {
    const known = this.patterns.get(statement);
    if (known !== undefined) return known;
    const pattern = patternOf(statement, this.schema);
    this.patterns.set(statement, pattern);
    return pattern;
  }

  /** @throws Refusal, or SQLite's error where the text is not a statement of this schema */
  analyse(sql: string, statement: Statement): Analysis {
    const known = this.known.get(sql);
    if (known !== undefined) return known;
    const analysis = this.analyseAnew(sql, statement);
    this.options.onReach?.(analysis.reached);
    return this.known.add(sql, analysis);
  }

  private analyseAnew(sql: string, statement: Statement): Analysis {
    const { schema, options } = this;
    // After an unknown name, SQLite may have read the schema again, with all its triggers.
    const programsOn = (db: Database.Database): Program[] =>
      programsOf(db, sql, schema.roots).filter(({ trigger }) => trigger === null || firesInBranches(schema, trigger));
    const plain = programsOn(this.plain);
    const enforced = statement.verb === "select" ? plain : programsOn(this.enforcing);
    const pragmas = pragmasIn(sql);
    if (pragmas === null) checkSettings(this.plain, schema, options, enforced);
    else checkPragmas(options, pragmas, plain, enforced);
    const programs = options.foreignKeys === "off" ? plain : [...plain, ...enforced];
    const fired = programs.flatMap(({ trigger }) => schema.triggers.get(trigger ?? "") ?? []);
    this.refuse(
      statement,
      fired.flatMap(({ tokens }) => tokens),
      programs,
    );
    const written = new Set(programs.flatMap((program) => [...program.written]));
    this.refuseTables(written);
    // The look-ups of foreign keys are covered by the locks on keys, so a trigger counts without them where it can.
    const inside = programs.filter(
      (program) =>
        program.trigger !== null &&
        (plain.includes(program) || !plain.some(({ trigger }) => trigger === program.trigger)),
    );
    const readInside = inside.flatMap(readBy);
    const texts = [statement, ...fired, ...[...written].flatMap((id) => schema.tables.get(id) ?? [])].map(
      ({ tokens }) => tokens,
    );
    const mayIgnore = texts.some(ignores);
    const mayReplace = statement.verb !== "select" && texts.some(replaces);
    // SQLite also compiles a search for the children of a new parent, which could only be the branch's own.
    const onlyInserts = statement.verb === "insert" && fired.length === 0 && !mayIgnore && !mayReplace;
    const parents = [...written].flatMap((id) => schema.tables.get(id)?.foreignKeys.map(({ parent }) => parent) ?? []);
    const opened = (onlyInserts ? plain : programs).flatMap(({ scanned }) => [...scanned]);
    const own = (tables: Iterable<string> = []): Set<string> =>
      new Set([...tables].filter((id) => schema.tables.has(id)));
    const functions = new Set(programs.flatMap((program) => [...program.functions]));
    const namesHighValues = reachedNames(texts.flat(), schema).has("sqlite_sequence");
    const numberedTables = [...(namesHighValues ? schema.tables.keys() : written)].flatMap(
      (id) => schema.tables.get(id) ?? [],
    );
    // Capture reports the keys that each INSERT tries. SQLite computes a rowid a second time, after that report.
    const untold = mayIgnore && functions.has("random") ? written : ignoredUpdates(statement, fired, texts, written);
    const searches = this.searchesOf(statement, plain[0], inside, untold);
    const prepared = this.plain.prepare(sql);
    const rules = [...written].flatMap((id) => rulesOnRowsOf(schema.tables.get(id)));
    const names = reachedNames([...statement.tokens, ...fired.flatMap(({ tokens }) => tokens), ...rules], schema);
    const target = schema.tables.get(statement.target ?? "");
    return {
      scanned: own(plain[0]?.scanned),
      readInside: own(readInside),
      searched: own(plain[0]?.searched),
      written: own(written),
      isReadonly: statement.verb === "select",
      marked: numberedTables.filter(({ autoincrement }) => autoincrement).map(({ name }) => name),
      namesHighValues,
      searches,
      mayIgnore,
      numbered: withRowids(sql, statement.tokens, schema),
      sourceLimitAt: mayIgnore ? null : sourceLimitAt(statement, schema),
      columns: prepared.reader ? prepared.columns().map(({ name, type }) => ({ name, type })) : [],
      reached: own([...searches.map(({ table }) => table.id), ...written, ...opened, ...(onlyInserts ? parents : [])]),
      recursion: fired.length === 0 ? null : recursionOf(options, pragmas),
      mayReplace,
      functions,
      namesRowids: functions.has("last_insert_rowid") || !names.isDisjointFrom(ROWID_NAMES),
      insertsHiddenRowid: statement.verb === "insert" && target !== undefined && hasHiddenRowid(target),
    };
  }

  /** @param untold tables that are read in a way that no program shows */
  private searchesOf(
    statement: Statement,
    main: Program | undefined,
    inside: readonly Program[],
    untold: Iterable<string>,
  ): SearchPlan[] {
    const { schema } = this;
    const planned = planSearches(statement.tokens, schema)?.plans;
    const isPlanned = (id: string): boolean =>
      planned !== undefined &&
      (planned.some(({ table }) => table.id === id) || (statement.verb === "insert" && id === statement.target));
    const unplanned = inside.filter((program) => {
      const trigger = schema.triggers.get(program.trigger ?? "");
      return trigger === undefined || planTrigger(trigger, schema) === null;
    });
    const whole = new Set([...readBy(main).filter((id) => !isPlanned(id)), ...unplanned.flatMap(readBy), ...untold]);
    const tables = [...whole].flatMap((id) => schema.tables.get(id) ?? []);
    return [...(planned ?? []), ...tables.map((table) => ({ table, terms: [], joins: [] }))];
  }

  /** @param triggers the tokens of all triggers that the statement may fire */
  private refuse(statement: Statement, triggers: readonly Token[], programs: readonly Program[]): void {
    const { schema } = this;
    const writer = programs.find(({ writtenVirtual }) => writtenVirtual.size > 0);
    if (writer !== undefined)
      throw refused(
        `The ${writer.trigger === null ? "statement" : `trigger ${writer.trigger}`} writes to a virtual table, whose changes nemcon can't see or undo. A search index follows its table only through triggers on INSERT and DELETE, and optionally on UPDATE, that write nothing else and read only new and old (docs/use/sqlite.md#search-indexes).`,
      );
    if (programs.some(({ writesElsewhere }) => writesElsewhere))
      throw refused("Only tables of the file itself can be changed.");
    const opened = programs.flatMap(({ scanned, written }) => [...scanned, ...written]);
    const reserved = [...statement.tokens.map(nameOf), ...opened].find((name) => name?.startsWith("nemcon_"));
    if (reserved !== undefined)
      throw refused(`${reserved} belongs to nemcon's journal and can't be used in statements.`);
    const storage = opened.find((id) => schema.virtualTables.has(id));
    if (storage !== undefined)
      throw refused(
        `${storage} is named like the storage of a virtual table, which only that table's module may use. If it is a table of your own, rename it.`,
      );
    if (programs.every(({ openedVirtual }) => openedVirtual.size === 0)) return;
    const names = [...reachedNames([...statement.tokens, ...triggers], schema)];
    const virtual = names.find((name) => schema.virtualTables.has(name));
    if (virtual !== undefined)
      throw refused(
        `${virtual} is a virtual table: what a branch reads there can't be locked. Read it with a query outside the transaction.`,
      );
    if (names.some((name) => /^(pragma_\w+|dbstat|sqlite_\w+)$/.test(name) && !SCHEMA_TABLES.test(name)))
      throw refused("A branch may not read pragmas or SQLite's own tables: nothing there can be locked.");
  }

  private refuseTables(written: ReadonlySet<string>): void {
    for (const id of written) {
      const reason = this.schema.tables.get(id)?.refusal;
      if (reason) throw refused(reason);
    }
  }
}

/** These show only the schema, which libraries inspect within their first request. A migration aborts open branches. */
const SCHEMA_TABLES = /^(sqlite_(schema|master)|pragma_((table|index)_x?info|(index|foreign_key)_list))$/;

/** The CHECKs and the conditions of unique indexes of a table with a hidden rowid, among its other tokens. */
function rulesOnRowsOf(table: Table | undefined): Token[] {
  if (table === undefined || !hasHiddenRowid(table)) return [];
  return [...table.tokens, ...table.unique.flatMap(({ condition }) => tokensOf(condition))];
}

function readBy(program: Program | undefined): string[] {
  return program === undefined ? [] : [...program.scanned, ...program.searched];
}

/** The tables in which an UPDATE may leave a row alone, because some other row is in its way. */
function ignoredUpdates(
  statement: Statement,
  fired: readonly Trigger[],
  texts: readonly (readonly Token[])[],
  written: Iterable<string>,
): Iterable<string> {
  const updates = statement.verb === "update" || fired.some(({ body }) => containsTokens(body, "UPDATE"));
  return updates && texts.some((tokens) => containsTokens(tokens, "IGNORE")) ? written : [];
}

function ignores(tokens: readonly Token[]): boolean {
  return tokens.some((token) => isWord(token, "IGNORE")) || containsTokens(tokens, "ON", "CONFLICT");
}

function replaces(tokens: readonly Token[]): boolean {
  return tokens.some((token, at) => isWord(token, "REPLACE") && !isSymbol(tokens[at + 1], "("));
}

/** As better-sqlite3 takes them. */
export function bindings(bound: Bound): unknown[] {
  return Object.keys(bound.named).length > 0 ? [...bound.nameless, bound.named] : [...bound.nameless];
}

/** Every name that the text could reach, through views too: more than it does reach, never fewer. */
function reachedNames(tokens: readonly Token[], schema: Schema): Set<string> {
  const names = namesIn(tokens);
  for (const name of names) for (const inner of namesIn(schema.views.get(name) ?? [])) names.add(inner);
  return names;
}
