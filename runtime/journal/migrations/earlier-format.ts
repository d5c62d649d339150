/** What has to be known of an earlier format to read a journal in it. */

import type Database from "better-sqlite3";

import type { Entry } from "../../engine/index.ts";
import type { Meta, MetaValues } from "../meta.ts";

export interface EarlierFormat {
  /** The release that wrote it, for people. */
  readonly release: string;
  /** The journal's tables. */
  readonly tables: readonly string[];
  /** The rows of `nemcon_meta` as today's; null: they are not of this format, or are damaged. */
  metaValues(values: MetaValues): MetaValues | null;
  /** Makes a function that reads an undamaged row as today's entries. That function throws UnreadableBytes. */
  rowReader(database: Database.Database, meta: Meta): (body: Uint8Array) => Entry[];
}
