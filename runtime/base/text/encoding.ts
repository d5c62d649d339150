/** Bytes as text, for every file and body that nemcon takes. Bytes that are not valid are refused, and never replaced. */

import { isUtf8 } from "node:buffer";

/** Its message has the place and the encoding, and the caller adds what was read. */
export class WrongEncoding extends Error {
  override readonly name = "WrongEncoding";
}

export interface DecodeOptions {
  /** The encoding that the sender declares. */
  readonly charset?: string | undefined;
  /** What the reader takes from a text, such as all but its comments. Bytes outside of that need not be valid. */
  readonly usedOf?: ((text: string) => string) | undefined;
}

/** The parameter `charset` of a Content-Type. */
export function charsetOf(contentType: string | null | undefined): string | undefined {
  return /;\s*charset\s*=\s*"?([\w.:-]+)/i.exec(contentType ?? "")?.[1];
}

/** The text without its byte order mark. @throws WrongEncoding */
export function decodeText(bytes: Uint8Array, { charset, usedOf }: DecodeOptions = {}): string {
  const encoding = encodingOf(bytes, charset);
  if (encoding === "utf-8" && isUtf8(bytes)) return utf8.decode(bytes);
  const text = decoded(bytes, encoding, "whole");
  if (text !== null) return text;
  const damaged = new TextDecoder(encoding).decode(bytes);
  if (usedOf?.(damaged).includes("\uFFFD") === false) return damaged;
  const lines = validStartOf(bytes, encoding).split(/\r\n?|\n/);
  const place = `line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`;
  const guess = encoding === "utf-8" ? ", but perhaps Windows-1252 or ISO-8859-1" : "";
  throw new WrongEncoding(`${place}: this is not ${encoding.toUpperCase()}${guess}; convert the text to UTF-8`);
}

const utf8 = new TextDecoder();

function encodingOf(bytes: Uint8Array, charset: string | undefined): string {
  const [first, second, third, fourth] = bytes;
  if ((first === 0 && second === 0) || (third === 0 && fourth === 0))
    throw new WrongEncoding("line 1, column 1: this is UTF-32, or no text; convert the text to UTF-8");
  if (first === 0xef && second === 0xbb && third === 0xbf) return "utf-8";
  // All formats here begin with a character of ASCII, of which UTF-16 has one byte zero.
  if ((first === 0xff && second === 0xfe) || second === 0) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || first === 0) return "utf-16be";
  if (charset === undefined || /^(utf-?(8|16.*)|(us-)?ascii)$/i.test(charset)) return "utf-8";
  const declared = knownEncoding(charset) ?? "utf-8";
  // HTTP libraries declare ISO-8859-1 by default, also for UTF-8. Real text in it is hardly ever valid UTF-8.
  return declared === "windows-1252" && isUtf8(bytes) ? "utf-8" : declared;
}

function knownEncoding(charset: string): string | null {
  try {
    return new TextDecoder(charset).encoding;
  } catch {
    return null;
  }
}

/** @param part `start`: the bytes may end within a character @returns null: they are not valid */
function decoded(bytes: Uint8Array, encoding: string, part: "whole" | "start"): string | null {
  const decoder = new TextDecoder(encoding, { fatal: true });
  try {
    return decoder.decode(bytes, { stream: part === "start" });
  } catch {
    return null;
  }
}

/** The text before the first fault, by bisection: a decoder does not say where it failed. */
function validStartOf(bytes: Uint8Array, encoding: string): string {
  let [text, valid, invalid] = ["", 0, bytes.length + 1];
  while (invalid - valid > 1) {
    const middle = (valid + invalid) >>> 1;
    const start = decoded(bytes.subarray(0, middle), encoding, "start");
    if (start === null) invalid = middle;
    else [text, valid] = [start, middle];
  }
  return text;
}
