/** Parts on SQLite: requests that run on the application's own connection (docs/use/sqlite.md#parts). */

import type { CallOperation } from "./values.ts";

/** The longest text of a part's rows, in which each byte of a text or a BLOB takes two characters. */
export const PART_CHARACTERS = 32 * 1024 * 1024;

/** The statements that an application runs around its request. */
export interface PartScript {
  readonly first: readonly string[];
  /** The last of these returns one more statement, which returns the body of the request that closes the part. */
  readonly last: readonly string[];
  /** In lower case. The application refuses statements that write these, since the rows do not show every such write. */
  readonly searchIndexes: readonly string[];
}

export type PartAct =
  /**
   * `onOpened` is not called while another request of the transaction has its part open. With `blocksCommit`, the service
   * itself keeps a handler's COMMIT from its connection.
   */
  | { readonly kind: "open"; readonly blocksCommit?: boolean; readonly onOpened: (script: PartScript) => void }
  | { readonly kind: "close"; readonly rows: string };

/**
 * The participants of one process that take parts, by name. Each offers an act as an operation while `use` runs. Only that
 * operation's random name passes the coordinator, so rows never leave the process, and no other process can hand any in.
 */
export type PartHosts = Map<
  string,
  <Result>(act: PartAct, use: (call: CallOperation) => Promise<Result>) => Promise<Result>
>;
