/** Recognises the statements that begin, end or subdivide a transaction. */

import { isSymbol, isWord, type Dialect, type Token } from "./tokens.ts";

/** From the weakest to the strongest. */
export const ISOLATIONS = ["read uncommitted", "read committed", "repeatable read", "serializable"] as const;
export type IsolationName = (typeof ISOLATIONS)[number];

export function isStronger(level: IsolationName, than: IsolationName): boolean {
  return ISOLATIONS.indexOf(level) > ISOLATIONS.indexOf(than);
}

export interface SavepointControl {
  readonly kind: "savepoint";
  readonly action: "set" | "release" | "rollback";
  /** As the database compares it; null: the statement does not end with one plain name. */
  readonly name: string | null;
}

export type TransactionControl =
  /** A characteristic that the statement does not name is null. */
  | {
      readonly kind: "begin" | "characteristics";
      readonly isolation: IsolationName | null;
      readonly isReadOnly: boolean | null;
    }
  | { readonly kind: "commit" | "rollback"; readonly verb: string }
  | SavepointControl
  /** No savepoint can imitate it. `ending` is its verb if it ends a transaction. */
  | { readonly kind: "other"; readonly words: string; readonly ending: string | null };

type Forms = Readonly<Record<"begin" | "end", RegExp>> & { readonly other?: RegExp };

const VERBS = ["ABORT", "BEGIN", "COMMIT", "END", "PREPARE", "RELEASE", "ROLLBACK", "SAVEPOINT", "SET", "START"];
const SAVEPOINT = /^(?:SAVEPOINT |(?:RELEASE|ROLLBACK(?: WORK| TRANSACTION)? TO) (?:SAVEPOINT )?)/;
const LEVELS = ISOLATIONS.join("|").toUpperCase();
const MYSQL_MODES = `((ISOLATION LEVEL (${LEVELS})|READ ONLY|READ WRITE|WITH CONSISTENT SNAPSHOT|,) )*`;

/** The participants of MySQL and SQLite refuse every form that is not listed here. */
const FORMS: Readonly<Record<Dialect["name"], Forms>> = {
  postgres: {
    begin: /^(BEGIN|(START|SET( LOCAL| SESSION)?) TRANSACTION) /,
    end: /^(COMMIT|END|ROLLBACK|ABORT) /,
    other:
      /^(?:(PREPARE TRANSACTION)|(COMMIT|END|ROLLBACK|ABORT)(?: PREPARED|(?: \w+)? AND CHAIN)|SET TRANSACTION SNAPSHOT|SET SESSION CHARACTERISTICS)(?= )/,
  },
  mysql: {
    begin: new RegExp(`^(BEGIN (WORK )?|(START|SET) TRANSACTION ${MYSQL_MODES})$`),
    end: /^(COMMIT|ROLLBACK) (WORK )?(AND NO CHAIN )?(NO RELEASE )?$/,
  },
  sqlite: {
    begin: /^BEGIN (DEFERRED |IMMEDIATE |EXCLUSIVE )?(TRANSACTION )?$/,
    end: /^(COMMIT|END|ROLLBACK) (TRANSACTION )?$/,
  },
};

/** @param tokens of one statement */
export function controlOf(tokens: readonly Token[], dialect: Dialect): TransactionControl | null {
  if (!isWord(tokens[0], ...VERBS)) return null;
  const verb = tokens[0]?.value ?? "";
  const words = tokens
    .map((token) => (token.kind === "word" || isSymbol(token, ",") ? `${token.value} ` : "? "))
    .join("");
  const forms = FORMS[dialect.name];
  const other = forms.other?.exec(words);
  if (other) return { kind: "other", words: other[0], ending: other[1] ?? other[2] ?? null };
  const savepoint = SAVEPOINT.exec(words);
  if (savepoint !== null) {
    const [name, ...rest] = tokens.slice(savepoint[0].split(" ").length - 1);
    const action = verb === "SAVEPOINT" ? "set" : verb === "RELEASE" ? "release" : "rollback";
    const isWellFormed = rest.length === 0 && !(dialect.name === "sqlite" && words.startsWith("ROLLBACK WORK"));
    return { kind: "savepoint", action, name: isWellFormed ? savepointName(name, dialect) : null };
  }
  if (forms.end.test(words)) return { kind: verb === "COMMIT" || verb === "END" ? "commit" : "rollback", verb };
  if (!forms.begin.test(words)) return null;
  return {
    kind: verb === "SET" ? "characteristics" : "begin",
    isolation: ISOLATIONS.find((level) => words.includes(level.toUpperCase())) ?? null,
    isReadOnly: words.includes("READ ONLY") || (words.includes("READ WRITE") ? false : null),
  };
}

function savepointName(token: Token | undefined, { name }: Dialect): string | null {
  if (token?.kind === "word")
    return token.text.replaceAll(name === "postgres" ? /[A-Z]+/g : /.+/g, (letters) => letters.toLowerCase());
  if (token?.kind !== "quoted" && token?.kind !== "string") return null;
  return name === "postgres" && token.kind === "quoted" ? token.value : token.value.toLowerCase();
}
