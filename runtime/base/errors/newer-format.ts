/** Refuses data of a newer version in the same words, whichever format it is (docs/internals/formats.md). */

import { NemconError } from "./error.ts";

export const WRITTEN_BY_NEWER =
  "A newer version of nemcon wrote it: run that version, or a later one (docs/operate/upgrading.md).";

/** The format of the files that people write: configuration, cluster, callers and operations. */
const FILE_FORMAT = 1;

/** @param what the subject of the sentence @param newest the newest format that this version reads */
export function newerFormatText(what: string, found: number, newest: number): string {
  return `${what} has format ${found}, and this version reads ${newest} at most. ${WRITTEN_BY_NEWER}`;
}

/**
 * Checks the top-level key `format` of such a file. Only a number counts: a caller or an operation may have this name.
 *
 * @returns whether the key names the format, and is no part of the content
 * @throws NemconError CONFIG_INVALID
 */
export function checkFileFormat(file: string, format: unknown): boolean {
  if (typeof format === "number" && format > FILE_FORMAT)
    throw new NemconError("CONFIG_INVALID", newerFormatText(file, format, FILE_FORMAT), { details: { file } });
  return format === FILE_FORMAT;
}

/** The parsed content of such a file without its format. @throws NemconError CONFIG_INVALID */
export function withoutFileFormat(file: string, content: unknown): unknown {
  if (typeof content !== "object" || content === null || !("format" in content)) return content;
  const { format, ...rest } = content;
  return checkFileFormat(file, format) ? rest : content;
}
