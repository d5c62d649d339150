/** Files of text, as editors and shells save them. */

import { readFileSync } from "node:fs";
import { decodeText, type DecodeOptions } from "./encoding.ts";

/**
 * Lines of the result end with LF or CR LF, which every parser here takes.
 *
 * @param file a path, or a descriptor such as that of stdin
 * @throws WrongEncoding, and the errors of the file system
 */
export function readTextFile(file: string | number, usedOf?: DecodeOptions["usedOf"]): string {
  const text = decodeText(readFileSync(file), { usedOf: usedOf && ((damaged) => usedOf(withLineFeeds(damaged))) });
  return withLineFeeds(text);
}

/** A CR ends lines only in a text that has no LF. Elsewhere it may be data, as in a literal of SQL. */
function withLineFeeds(text: string): string {
  return text.includes("\n") ? text : text.replaceAll("\r", "\n");
}

/** Certificates or a key, as OpenSSL takes them. It skips what is between their blocks. @throws as `readTextFile` */
export function readPemFile(file: string): Buffer {
  return Buffer.from(readTextFile(file, (text) => text.match(/-----BEGIN[^]*?-----END/g)?.join("") ?? ""));
}
