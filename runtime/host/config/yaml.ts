/** Parses files of YAML. No message quotes a line of one, since it may hold a secret. */

import { createRequire } from "node:module";
import type * as library from "yaml";
import { readTextFile } from "../../base/text/index.ts";

export interface YamlFile {
  readonly document: library.Document;
  /** `bank.yaml:4:11`, for an offset in the file. */
  readonly place: (offset: number) => string;
  /** Why it is not YAML, each with its place. */
  readonly mistakes: readonly string[];
}

/** The parser is loaded with the first file, so that a server with only flags and variables stays smaller. */
export function yaml(): typeof library {
  return createRequire(import.meta.url)("yaml") as typeof library;
}

/** @throws WrongEncoding, and the errors of the file system */
export function parseYamlFile(file: string): YamlFile {
  const { LineCounter, parseDocument, visit } = yaml();
  const lines = new LineCounter();
  const text = readTextFile(file, scalarsOf);
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false });
  const place = (offset: number): string => {
    const { line, col } = lines.linePos(offset);
    return `${file}:${line}:${col}`;
  };
  // The parser puts what it has found after a colon.
  const mistakes = document.errors.map(({ pos, message }) => `${place(pos[0])}: ${message.replace(/: .*/s, "")}`);
  visit(document, {
    Alias: (_key, alias) => {
      if (alias.resolve(document) === undefined)
        mistakes.push(`${place(alias.range?.[0] ?? 0)}: no anchor has this name; put a text with * first into quotes`);
    },
  });
  // The parser's own complaints would only follow from these.
  const spaces = falseSpacesIn(text, document).map(
    (offset) => `${place(offset)}: this is a no-break space, as from a web page; replace it by a plain space`,
  );
  return { document, place, mistakes: spaces.length > 0 ? spaces : mistakes };
}

/** @returns the offsets of no-break spaces in an indentation or beside a key's colon, where YAML takes them for letters */
function falseSpacesIn(text: string, document: library.Document): number[] {
  const found = text.matchAll(/^[ -]*(?:\w[\w.-]*(?::|(?=.:)))?[\u00a0\u2007\u202f]/gm);
  let offsets = [...found].map((match) => match.index + match[0].length - 1);
  yaml().visit(document, {
    Scalar: (_key, { type, range }) => {
      if (type !== "PLAIN" && range) offsets = offsets.filter((offset) => offset < range[0] || offset >= range[1]);
    },
  });
  return offsets;
}

/** What a file holds. @throws SyntaxError, and as `parseYamlFile` */
export function yamlContentOf(file: string): unknown {
  const { document, mistakes } = parseYamlFile(file);
  if (mistakes.length > 0) throw new SyntaxError(mistakes[0]);
  return document.toJS();
}

function scalarsOf(text: string): string {
  const { parseDocument, visit } = yaml();
  let all = "";
  visit(parseDocument(text), { Scalar: (_key, { value }) => void (all += String(value)) });
  return all;
}
