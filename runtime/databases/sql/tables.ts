/** Finds the tables that statements read, lock and write. Views, functions and triggers are not looked into. */

import { assignmentsAt, isOverwrite } from "./assignments.ts";
import { isSymbol, isWord, nameOf, type Token } from "./tokens.ts";

/** Tables are named in lower case, and without their schema. */
export interface TableFacts {
  /** The tables that it reads without a lock. */
  readonly reads: readonly string[];
  /** The tables whose rows it locks by a clause such as FOR UPDATE. */
  readonly locks: readonly string[];
  readonly writes: readonly string[];
  /** The tables in whose existing rows it stores values that do not follow from those rows. */
  readonly overwrites: readonly string[];
  readonly hasLockingClause: boolean;
}

/** A statement, or what stands in one pair of parentheses. */
interface Level {
  /** Whether FROM names tables here. It does not in EXTRACT(YEAR FROM day). */
  isStatement: boolean;
  readonly sources: string[];
  readonly targets: string[];
  overwrites: boolean;
  /** The list that a comma or a JOIN continues; null: the current clause names no tables. */
  list: string[] | null;
  /** The list to which the next name belongs. */
  next: string[] | null;
  /** `weak`: FOR KEY SHARE, which lets updates pass. `named`: the clause has OF. */
  lock: "none" | "all" | "named" | "weak";
}

const BEFORE_NAME = new Set("ONLY LATERAL TABLE LOW_PRIORITY HIGH_PRIORITY DELAYED IGNORE OR INTO".split(" "));
const AFTER_TABLES = new Set(
  "WHERE GROUP HAVING WINDOW ORDER LIMIT OFFSET FETCH UNION EXCEPT INTERSECT RETURNING VALUES WITH".split(" "),
);

/** @param statements whose names are quoted (names.ts) */
export function tablesIn(statements: readonly (readonly Token[])[]): TableFacts {
  const levels = statements.flatMap((tokens) => new TableWalk(tokens).levels);
  const isCovered = ({ lock, sources }: Level): boolean => lock === "all" || (lock === "named" && sources.length === 1);
  return {
    reads: [...new Set(levels.flatMap((level) => (isCovered(level) ? [] : level.sources)))],
    locks: [...new Set(levels.flatMap(({ lock, sources }) => (lock === "none" ? [] : sources)))],
    writes: [...new Set(levels.flatMap(({ targets }) => targets))],
    overwrites: [...new Set(levels.flatMap(({ overwrites, targets }) => (overwrites ? targets : [])))],
    hasLockingClause: levels.some(({ lock }) => lock !== "none"),
  };
}

class TableWalk {
  readonly levels: Level[] = [];
  private readonly tokens: readonly Token[];
  private readonly around: Level[] = [];
  /** Assignments hold no further ones, and malformed text must not be read again for each SET in it. */
  private endOfAssignments = 0;
  private level = this.newLevel();

  constructor(tokens: readonly Token[]) {
    this.tokens = tokens;
    for (const [at, token] of tokens.entries()) {
      if (token.kind === "symbol") this.readSymbol(token.value);
      // Of schema.table only the last name counts.
      else if (token.kind === "quoted" && isSymbol(tokens[at + 1], ".")) continue;
      else if (token.kind !== "word" || !this.readKeyword(token.value, at)) this.readName(at);
    }
  }

  private newLevel(): Level {
    const level: Level = {
      isStatement: false,
      sources: [],
      targets: [],
      overwrites: false,
      list: null,
      next: null,
      lock: "none",
    };
    this.levels.push(level);
    return level;
  }

  private readSymbol(symbol: string): void {
    const { level } = this;
    if (symbol === ",") level.next = level.list;
    if (symbol === ")" || symbol === "]") this.level = this.around.pop() ?? level;
    if (symbol !== "(" && symbol !== "[") return;
    this.around.push(level);
    this.level = this.newLevel();
    // Parentheses in place of a table hold a join, unless a SELECT follows.
    this.beginList(level.next);
    level.next = null;
  }

  private readName(at: number): void {
    const { level, tokens } = this;
    const name = nameOf(tokens[at]);
    const isVariable = isSymbol(tokens[at - 1], "@");
    const isFunction = level.next === level.list && isSymbol(tokens[at + 1], "(");
    if (name !== null && !isVariable && !isFunction) level.next?.push(name);
    level.next = null;
  }

  /** @returns false: the word is a name */
  private readKeyword(word: string, at: number): boolean {
    const { level, tokens } = this;
    const [before, after] = [tokens[at - 1], tokens[at + 1]];
    const isFirst = before === undefined || isSymbol(before, "(");
    if (word === "TABLE" && (isFirst || isWord(before, "UNION", "ALL") || isSymbol(before, ")")))
      level.next = level.sources;
    else if (level.next !== null && (BEFORE_NAME.has(word) || isWord(before, "OR"))) return true;
    else if (word === "SELECT" || word === "PERFORM") this.beginStatement(null);
    else if (word === "JOIN" || word === "STRAIGHT_JOIN") level.next = level.list;
    else if (word === "FROM") this.readFrom(at);
    else if (word === "USING" && !isSymbol(after, "(")) this.beginList(level.sources);
    else if (word === "UPDATE" || word === "SHARE") return this.readUpdateOrLock(at);
    else if (word === "INTO" || (at === 0 && (word === "INSERT" || word === "REPLACE"))) {
      this.beginStatement(null);
      level.next = level.targets;
    } else if (word === "TRUNCATE" && at === 0) this.beginStatement(level.targets);
    else if (word === "SET" && (level.list === level.targets || isWord(before, "UPDATE")))
      this.readAssignments(at + 1, "excluded");
    else if (AFTER_TABLES.has(word)) this.beginList(null);
    else return false;
    return true;
  }

  private readFrom(at: number): void {
    const { level, tokens } = this;
    const isDelete = isWord(tokens[at - 1], "DELETE") || (isWord(tokens[0], "DELETE") && this.around.length === 0);
    if (isDelete && !level.isStatement) this.beginStatement(level.targets);
    else if (level.isStatement && !isWord(tokens[at - 1], "DISTINCT")) this.beginList(level.sources);
  }

  private readUpdateOrLock(at: number): boolean {
    const { level, tokens } = this;
    const isShare = isWord(tokens[at], "SHARE");
    if (isWord(tokens[at - 2], "DUPLICATE")) {
      // MySQL may name the proposed row: VALUES (1) AS new ON DUPLICATE KEY UPDATE.
      this.readAssignments(at + 1, (isWord(tokens[at - 5], "AS") ? nameOf(tokens[at - 4]) : null) ?? "excluded");
    } else if (
      isWord(tokens[at - 1], "FOR", "KEY") ||
      (isWord(tokens[at - 2], "LOCK") && isWord(tokens[at - 1], "IN"))
    ) {
      level.lock = isWord(tokens[at + 1], "OF") ? "named" : "all";
      if (isShare && isWord(tokens[at - 1], "KEY")) level.lock = "weak";
      this.beginList(null);
    } else if (isShare || level.isStatement || isWord(tokens[at - 1], "ON")) return false;
    else this.beginStatement(level.targets);
    return true;
  }

  private readAssignments(from: number, proposed: string): void {
    if (from < this.endOfAssignments) return;
    const { items, end } = assignmentsAt(this.tokens, from);
    this.endOfAssignments = end;
    this.level.overwrites ||= isOverwrite(items, proposed);
    this.beginList(null);
  }

  private beginStatement(list: string[] | null): void {
    this.level.isStatement = true;
    this.beginList(list);
  }

  private beginList(list: string[] | null): void {
    this.level.list = list;
    this.level.next = list;
  }
}
