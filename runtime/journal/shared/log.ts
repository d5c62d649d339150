/**
 * The log of a node's name: rows that are only inserted, numbered without gaps. The name belongs to the holder of the last
 * row (protocols §A.19).
 */

import type { PeerRole } from "../../engine/index.ts";

/**
 * - opening: its holder replays the journal, and may be silent for long.
 * - active: its holder serves.
 * - adopted: a coordinator finishes its transactions beside those of its own name, and begins none.
 * - released: its holder has stopped.
 * - moving: its journal is a local file, on its way in or out.
 * - stale: the store has lost confirmed rows. Nobody claims the name until its journal has moved out.
 */
export type NameState = "opening" | "active" | "adopted" | "released" | "moving" | "stale";

export interface LogPosition {
  readonly sequence: number;
  /** Random, and new with each claim. It is a secret of those who can read the log. */
  readonly holder: string;
  /** The rows from this one on hold the whole journal; 0: they hold none. */
  readonly base: number;
}

export interface LogRow extends LogPosition {
  readonly body: Uint8Array;
}

/** What a holder tells of itself in each row. */
export interface HolderDetails {
  readonly role: PeerRole;
  /** The node's name in its journal, which a restore changes. */
  readonly node: string;
  readonly address: string;
  readonly zone: string;
  readonly state: NameState;
}

/** The last row of a name. */
export interface Head extends LogPosition, HolderDetails {
  readonly name: string;
  /** Whether its holder has a session. */
  readonly isConnected: boolean;
}

/** Whether the name's journal is a local file, which has to move in before anybody serves it. */
export function isInDirectory({ state, base }: Head): boolean {
  return state === "moving" && base === 0;
}

/** Before the first row. */
export const NO_ROW: LogPosition = { sequence: 0, holder: "", base: 0 };
/** What a row takes beside its body, roughly. */
export const ROW_BYTES = 200;

/** One connection to the store. A promise is rejected if the store gave no answer: the request may have had its effect. */
export interface LogStore {
  /** Rises with each new session. */
  readonly session: number;
  /** @param name null: all names of the cluster */
  heads(name: string | null): Promise<Head[]>;
  /** Some rows from this one on, in order. */
  read(name: string, from: number): Promise<LogRow[]>;
  /** The first row that is kept, and the size of the rows from `base` on. */
  extent(name: string, base: number): Promise<{ readonly first: number; readonly bytes: number }>;
  /**
   * Inserts a row, if the one before it is there and has the holder `before`. It may be repeated.
   *
   * @returns true: the row is durable; false: it is not, and never will be
   */
  append(name: string, row: LogRow & HolderDetails, before: string): Promise<boolean>;
  /** Deletes the rows from `from` on and before `to`, if `last` is there. */
  trim(name: string, from: number, to: number, last: LogPosition): Promise<void>;
  close(): void;
}

/** The connection over which a replica watches the store. */
export interface ReplicaStore extends LogStore {
  /** Makes the store ready for use. @throws NemconError DATABASE_UNUSABLE */
  setUp(): Promise<void>;
  /** How the store may lose rows that it has confirmed. */
  warnings(): Promise<string[]>;
  /** Connects once. If the address leads to another server now, all connections of this process move there. */
  followAddress(why: "routine" | "failure"): Promise<void>;
  /** Sends a text to the replicas that are connected now. It is not stored, and may be lost. */
  notify(text: string): Promise<void>;
  /** The texts that have come since the last call. */
  takeNotices(): string[];
  /** A further connection, whose session shows that this holder lives. */
  forHolder(holder: string): LogStore;
}
