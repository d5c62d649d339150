/**
 * Journals in the formats of earlier releases. They are read as they are, as today's values, and rewritten when their
 * node starts. No code outside this folder knows an earlier format (docs/internals/formats.md).
 */

import type { EarlierFormat } from "./earlier-format.ts";
import { release55c67ae } from "./55c67ae/index.ts";

export { earlierSignature } from "./55c67ae/signature.ts";
export type { EarlierFormat } from "./earlier-format.ts";
export { rewriteJournal } from "./rewrite.ts";

export const earlierFormats: readonly EarlierFormat[] = [release55c67ae];
