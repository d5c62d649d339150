/** The package mariadb, on which Prisma's adapter for MySQL is built. */

import { NemconError } from "../../../runtime/base/errors/index.ts";
import { propertyOf } from "../properties.ts";

export type MariadbSend = (sql: string | object, values?: unknown) => Promise<unknown>;
export const SENDERS = ["query", "execute", "batch"] as const;
export type MariadbSender = (typeof SENDERS)[number];

export interface PooledMariadbConnection extends Record<MariadbSender, MariadbSend> {
  release(): Promise<void>;
  destroy(): void;
  on(event: "error", listener: (error: unknown) => void): unknown;
  off(event: "error", listener: (error: unknown) => void): unknown;
}

export interface MariadbPool extends Record<MariadbSender, MariadbSend> {
  readonly closed: boolean;
  getConnection(): Promise<PooledMariadbConnection>;
  importFile(...given: unknown[]): Promise<void>;
  end(): unknown;
  toString(): string;
}

/** @returns null: it is no pool of this package @throws NemconError INVALID_REQUEST */
export function mariadbPoolOf(target: object): MariadbPool | null {
  if (typeof propertyOf(target, "taskQueueSize") !== "function") return null;
  const pool = target as MariadbPool;
  if (/^poolPromise\(.*limit=\d+/.test(pool.toString())) return pool;
  throw new NemconError("INVALID_REQUEST", "Of the package mariadb, enlist takes the pool with promises of version 3.");
}

/** Only its description tells the option connectionLimit. */
export function mariadbLimitOf(pool: MariadbPool): unknown {
  return /limit=(\d+)/.exec(pool.toString())?.[1];
}
