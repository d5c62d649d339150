/**
 * The clauses of CREATE TABLE and CREATE INDEX that a planned write is known to handle. SQLite does not see a planned row
 * before the commit, so any other clause, also one of a later SQLite, leaves all writes of its table to SQLite.
 */

import { isSymbol, isWord, type Token } from "../../../sql/tokens.ts";

/** These words end a column's type. */
const CLAUSE_WORDS =
  "AS CHECK COLLATE CONSTRAINT DEFAULT DEFERRABLE GENERATED NOT NULL PRIMARY REFERENCES UNIQUE".split(" ");
const CONSTRAINT_WORDS = ["CHECK", "CONSTRAINT", "FOREIGN", "PRIMARY", "UNIQUE"];
const ACTIONS = ["CASCADE", "NO ACTION", "RESTRICT", "SET DEFAULT", "SET NULL"];

/** @param tokens a CREATE TABLE, as SQLite stores it */
export function isPlannableTable(tokens: readonly Token[]): boolean {
  const text = new Definition(tokens);
  if (!text.accept("CREATE TABLE") || !text.acceptName()) return false;
  if (!text.acceptList(() => (text.isAt(...CONSTRAINT_WORDS) ? acceptConstraint(text) : acceptColumn(text))))
    return false;
  while (text.accept("WITHOUT ROWID", "STRICT")) text.accept(",");
  return text.isAtEnd;
}

/** @param tokens a CREATE INDEX, as SQLite stores it */
export function isPlannableIndex(tokens: readonly Token[]): boolean {
  const text = new Definition(tokens);
  const hasHead = text.accept("CREATE INDEX", "CREATE UNIQUE INDEX") && text.acceptName() && text.accept("ON");
  return hasHead && text.acceptName() && acceptColumnNames(text) && text.isAtEnd;
}

/** A list without collations, so that each index compares as its columns do. */
function acceptColumnNames(text: Definition): boolean {
  return text.acceptList(() => {
    const hasName = text.acceptName();
    text.accept("ASC", "DESC");
    return hasName;
  });
}

function acceptConstraint(text: Definition): boolean {
  if (text.accept("CONSTRAINT")) text.acceptName();
  if (text.accept("PRIMARY KEY", "UNIQUE")) return acceptColumnNames(text);
  return text.accept("FOREIGN KEY") && acceptColumnNames(text) && acceptReference(text);
}

function acceptColumn(text: Definition): boolean {
  if (!text.acceptName()) return false;
  while (!text.isAt(...CLAUSE_WORDS) && text.acceptName());
  text.acceptParentheses();
  while (!text.isAt(",", ")")) if (!acceptColumnClause(text)) return false;
  return true;
}

function acceptColumnClause(text: Definition): boolean {
  if (text.accept("CONSTRAINT")) return text.acceptName();
  if (text.accept("COLLATE")) return text.acceptName("BINARY", "NOCASE", "RTRIM");
  if (text.accept("DEFAULT")) return acceptDefault(text);
  if (!text.accept("PRIMARY KEY")) return text.accept("NOT NULL", "NULL", "UNIQUE") || acceptReference(text);
  text.accept("ASC", "DESC");
  text.accept("AUTOINCREMENT");
  return true;
}

/** Any default will do here, since an INSERT that needs one is planned only for a plain value. */
function acceptDefault(text: Definition): boolean {
  text.accept("+", "-");
  return text.acceptParentheses() || text.acceptValue();
}

function acceptReference(text: Definition): boolean {
  if (!text.accept("REFERENCES") || !text.acceptName()) return false;
  if (text.isAt("(") && !acceptColumnNames(text)) return false;
  while (text.accept("ON DELETE", "ON UPDATE")) if (!text.accept(...ACTIONS)) return false;
  if (text.accept("DEFERRABLE", "NOT DEFERRABLE")) text.accept("INITIALLY DEFERRED", "INITIALLY IMMEDIATE");
  return true;
}

/** A position in a definition's tokens. Each `accept…` moves past what it finds, and says whether it has found it. */
class Definition {
  private readonly tokens: readonly Token[];
  private at = 0;

  constructor(tokens: readonly Token[]) {
    this.tokens = tokens;
  }

  get isAtEnd(): boolean {
    return this.at === this.tokens.length;
  }

  /** @param phrases each has words and symbols, with spaces between them */
  isAt(...phrases: readonly string[]): boolean {
    return this.lengthOf(phrases) > 0;
  }

  accept(...phrases: readonly string[]): boolean {
    return this.advance(this.lengthOf(phrases));
  }

  /** @param allowed in upper case; none: any name */
  acceptName(...allowed: readonly string[]): boolean {
    const { kind, value = "" } = this.tokens[this.at] ?? {};
    const isName = kind === "word" || kind === "quoted" || kind === "string";
    return isName && (allowed.length === 0 || allowed.includes(value.toUpperCase())) && this.advance(1);
  }

  acceptValue(): boolean {
    return !this.isAtEnd && this.tokens[this.at]?.kind !== "symbol" && this.advance(1);
  }

  /** Parentheses with anything in them. */
  acceptParentheses(): boolean {
    if (!this.accept("(")) return false;
    while (!this.isAtEnd && !this.accept(")")) if (!this.acceptParentheses()) this.advance(1);
    return true;
  }

  /** Parentheses with items, and commas between them. */
  acceptList(acceptItem: () => boolean): boolean {
    if (!this.accept("(")) return false;
    do if (!acceptItem()) return false;
    while (this.accept(","));
    return this.accept(")");
  }

  private lengthOf(phrases: readonly string[]): number {
    const isThere = (word: string, offset: number): boolean =>
      isWord(this.tokens[this.at + offset], word) || isSymbol(this.tokens[this.at + offset], word);
    return phrases.map((phrase) => phrase.split(" ")).find((words) => words.every(isThere))?.length ?? 0;
  }

  private advance(count: number): boolean {
    this.at += count;
    return count > 0;
  }
}
