/** The parts of `nemcon bench --tpcc`. Parts of the same way share their databases and processes. */

export type TpccWay = "plain" | "functions" | "statements" | "postgres";

export interface TpccPart {
  readonly part: string;
  readonly way: TpccWay;
  readonly terminals: number;
}

export const WAY_TITLES: Readonly<Record<TpccWay, string>> = {
  plain: "plain better-sqlite3, forced and not atomic",
  functions: "with nemcon on SQLite, functions as operations",
  statements: "with nemcon on SQLite, statement by statement",
  postgres: "with nemcon on PostgreSQL, statement by statement",
};

/** The parts of a pair take turns. A synchronous driver runs one transaction at a time, for whichever terminal. */
export const PAIRS: readonly (readonly TpccPart[])[] = [
  [
    { part: "plain", way: "plain", terminals: 8 },
    { part: "functions", way: "functions", terminals: 8 },
  ],
  [
    { part: "statements", way: "statements", terminals: 8 },
    { part: "postgres", way: "postgres", terminals: 8 },
  ],
  [
    { part: "crowded", way: "statements", terminals: 32 },
    { part: "postgres-crowded", way: "postgres", terminals: 32 },
  ],
];
