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
  const text = decoded(bytes, encodingOf(bytes, charset), usedOf);
  // Zero bytes are valid in UTF-8, but no format here begins with them.
  if (!text.slice(0, 2).includes("\0")) return text;
  throw new WrongEncoding("line 1: this is UTF-32, or UTF-16 without a byte order mark; convert the text to UTF-8");
}

const UTF_8 = new TextDecoder("utf-8", { fatal: true });

function decoded(bytes: Uint8Array, encoding: string, usedOf: DecodeOptions["usedOf"]): string {
  try {
    return (encoding === "utf-8" ? UTF_8 : new TextDecoder(encoding, { fatal: true })).decode(bytes);
  } catch {
    const damaged = new TextDecoder(encoding).decode(bytes);
    if (usedOf?.(damaged).includes("\uFFFD") === false) return damaged;
    const line = damaged.slice(0, damaged.indexOf("\uFFFD")).split(/\r\n?|\n/).length;
    throw new WrongEncoding(`line ${line}: this is not ${encoding.toUpperCase()}; convert the text to UTF-8`);
  }
}

const MARKS = [
  ["utf-8", [0xef, 0xbb, 0xbf]],
  ["utf-16le", [0xff, 0xfe]],
  ["utf-16be", [0xfe, 0xff]],
] as const;

/** That of the byte order mark, else the declared one, else UTF-8. */
function encodingOf(bytes: Uint8Array, charset = "utf-8"): string {
  const [marked] = MARKS.find(([, mark]) => mark.every((byte, at) => bytes[at] === byte)) ?? [];
  const encoding = marked ?? knownEncoding(charset);
  // HTTP libraries declare ISO-8859-1 by default, also for UTF-8. Real text in it is hardly ever valid UTF-8.
  return encoding === "windows-1252" && isUtf8(bytes) ? "utf-8" : encoding;
}

function knownEncoding(charset: string): string {
  try {
    return /^(utf-8|(us-)?ascii)$/i.test(charset) ? "utf-8" : new TextDecoder(charset).encoding;
  } catch {
    return "utf-8";
  }
}
