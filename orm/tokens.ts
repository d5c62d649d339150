/** Splits PostgreSQL's SQL into statements and tokens, so that no word in a string or a comment counts. */

import { endOfComment } from "../runtime/values/index.ts";

const TOKEN =
  /--[^\n\r]*|\/\*|[eE]'(?:[^'\\]|\\[^]|'')*'?|'[^']*'?|"[^"]*"?|(\$(?:[A-Za-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$)[^]*?(?:\1|$)|([A-Za-z_\u0080-\uffff][\w$\u0080-\uffff]*)|\$?\d+|\S/g;

/** @returns the tokens of each statement that has any. Words are in upper case, and what is quoted keeps its quotes */
export function statementsIn(sql: string): string[][] {
  const statements: string[][] = [];
  let tokens: string[] = [];
  // The body of a function in standard SQL has semicolons, and ends with END.
  let isInBody = false;
  TOKEN.lastIndex = 0;
  for (let match = TOKEN.exec(sql); match !== null; match = TOKEN.exec(sql)) {
    const [token, previous] = [match[2]?.toUpperCase() ?? match[0], tokens.at(-1)];
    if (token === "/*") TOKEN.lastIndex = endOfComment(sql, TOKEN.lastIndex);
    else if (token === ";" && !isInBody) tokens = [];
    else if (!token.startsWith("--") && tokens.push(token) === 1) statements.push(tokens);
    if (token === "ATOMIC" && previous === "BEGIN" && tokens[0] === "CREATE") isInBody = true;
    if (token === "END" && (previous === ";" || previous === "ATOMIC")) isInBody = false;
  }
  return statements;
}
