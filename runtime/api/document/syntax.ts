/**
 * Finds what JSON.parse does not tell of a document: where a mistake is, and keys that are there twice, of which it keeps
 * the last.
 */

import { printParseErrorCode, visit } from "jsonc-parser";
import { isTooDeep, TOO_DEEP } from "../../base/values/index.ts";

/** By the name that jsonc-parser gives them. */
const mistakes: Readonly<Record<string, string>> = {
  InvalidSymbol: "this is not a JSON value: text needs double quotes",
  InvalidNumberFormat: "this is not a number",
  PropertyNameExpected: "expected a key in double quotes; is there a comma too many before it?",
  ValueExpected: "expected a value; is there a comma too many before it?",
  ColonExpected: "expected a colon after the key",
  CommaExpected: "expected a comma",
  CloseBraceExpected: "expected a comma or }",
  CloseBracketExpected: "expected a comma or ]",
  EndOfFileExpected: "expected nothing more after the end of the document",
  InvalidCommentToken: "JSON has no comments",
  UnexpectedEndOfString: "the text has no closing quote",
  InvalidCharacter: "this character must be written as an escape, such as \\n",
};

/**
 * Parses a document once. The slow parser runs only to say where a mistake is.
 *
 * @param parse as JSON.parse
 */
export function parseDocument(
  text: string,
  parse: (text: string) => unknown,
): { readonly value: unknown } | { readonly mistake: string } {
  if (isTooDeep(text)) return { mistake: TOO_DEEP };
  let value: unknown;
  try {
    value = parse(text);
  } catch (thrown) {
    if (!(thrown instanceof SyntaxError)) throw thrown;
    if (text.trim() === "") return { mistake: "it is empty; expected JSON" };
    return { mistake: syntaxMistake(text) ?? "this is not JSON" };
  }
  const mistake = keysIn(value) === keysWritten(text) ? null : syntaxMistake(text);
  return mistake === null ? { value } : { mistake };
}

/** In valid JSON each colon outside a string follows a key. */
function keysWritten(text: string): number {
  let count = 0;
  let inText = false;
  for (let at = 0; at < text.length; at += 1) {
    const letter = text[at];
    if (letter === '"') inText = !inText;
    else if (letter === "\\") at += 1;
    else if (letter === ":" && !inText) count += 1;
  }
  return count;
}

/** How many keys the objects have, other than `__proto__`. */
function keysIn(value: unknown): number {
  if (typeof value !== "object" || value === null) return 0;
  let count = 0;
  if (Array.isArray(value)) for (const item of value) count += keysIn(item);
  else for (const key of Object.keys(value)) count += Number(key !== "__proto__") + keysIn(value[key as keyof object]);
  return count;
}

/** @returns the first mistake with its line and column; null: there is none */
function syntaxMistake(text: string): string | null {
  let first: string | null = null;
  const note = (what: string, line: number, column: number): void => {
    first ??= `line ${line + 1}, column ${column + 1}: ${what}`;
  };
  const objects: Set<string>[] = [];
  visit(
    text,
    {
      onObjectBegin: () => void objects.push(new Set()),
      onObjectEnd: () => void objects.pop(),
      onObjectProperty: (key, _offset, _length, line, column) => {
        const keys = objects.at(-1);
        if (keys?.has(key) === true) note(`the key "${key}" is there twice in one object`, line, column);
        // JavaScript would not take it as a key of its own.
        if (key === "__proto__") note("this name can't be a key", line, column);
        keys?.add(key);
      },
      onError: (code, _offset, _length, line, column) =>
        note(mistakes[printParseErrorCode(code)] ?? "this is not JSON", line, column),
    },
    { disallowComments: true, allowTrailingComma: false },
  );
  return first;
}
