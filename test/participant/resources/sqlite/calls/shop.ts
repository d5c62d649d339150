/** A small file, and calls with all that the engine puts into them. */

import type { SqliteSettings } from "../../../../../participant/resources/sqlite/index.ts";
import type { ResourceAnswer, ResourceCall } from "../../../../../runtime/engine/index.ts";
import {
  type BranchOperation,
  packWork,
  withHeading,
  type WorkHeading,
} from "../../../../../runtime/base/values/index.ts";
import { type Bench, id, sql } from "../bench.ts";
import { openBench } from "../open-bench.ts";

/** Statements on `stock` are planned, and those on `checked` are tried out. */
export const SHOP = `CREATE TABLE stock (id INTEGER PRIMARY KEY, n INTEGER); INSERT INTO stock VALUES (1, 0), (2, 0), (3, 0);
  CREATE TABLE checked (id INTEGER PRIMARY KEY, n INTEGER CHECK (n < 100), tag UNIQUE); INSERT INTO checked VALUES (1, 0, 'a'), (2, 0, 'b');
  CREATE TABLE sale (id INTEGER PRIMARY KEY, item INTEGER REFERENCES stock);
  CREATE TABLE late (id INTEGER PRIMARY KEY, item INTEGER REFERENCES stock DEFERRABLE INITIALLY DEFERRED)`;

/** Opens a file whose tables have their guards. New guards count as an outside write, which would hide the usual way. */
export function openShop(script = SHOP, settings: SqliteSettings = {}): Bench {
  const bench = openBench(script, settings);
  const tables = bench.rows(
    "SELECT name FROM pragma_table_list WHERE type = 'table' AND name NOT LIKE 'nemcon%' AND name NOT LIKE 'sqlite%'",
  );
  bench.run(id(0), sql(`SELECT 1 FROM ${tables.join()}`));
  Object.assign(bench.resource.ways, { planned: 0, alone: 0 });
  bench.resource.hasReleased();
  return bench;
}

/** Lets another program act once within the next turn, after its snapshot has begun. */
export function duringTurn(bench: Bench, act: () => void): void {
  let isDue = true;
  Object.defineProperty(bench, "shortage", {
    get: () => {
      if (isDue) act();
      isDue = false;
      return null;
    },
  });
}

export const add = (row: number, table = "stock") => sql(`UPDATE ${table} SET n = n + 1 WHERE id = ${row}`);
export const read = (row: number, table = "stock") => sql(`SELECT n FROM ${table} WHERE id = ${row}`);
export const native = (text: string) => sql(text).map((operation) => ({ ...operation, native: "query" as const }));
export const send = (body: number): BranchOperation[] => [
  { kind: "message", topic: "t", key: "k", body: `${body}`, delayMs: 0 },
];
export const keyed = (key: string, payload = "request"): WorkHeading => ({
  kind: "key",
  caller: "c",
  key,
  payload: Buffer.from(payload),
});

interface CallOptions {
  readonly mayWait?: boolean;
  readonly heading?: WorkHeading;
  readonly holds?: boolean;
}

/** A call of the transaction with this number, which is also its start time. */
export function callOf(
  act: "work" | "prepare",
  number: number,
  operations: readonly BranchOperation[] | null,
  { mayWait = false, heading, holds = false }: CallOptions = {},
): ResourceCall {
  const packed = operations === null ? null : packWork(operations);
  const work = heading === undefined || packed === null ? packed : withHeading(heading, packed);
  const request = act === "work" ? { act, item: 7, work: work! } : { act, work, ...(holds ? { holds } : {}) };
  return { transaction: id(number), began: number, mayWait, request };
}

type CallParts = Parameters<typeof callOf> extends [unknown, ...infer Rest] ? Rest : never;

export const work = (bench: Bench, ...parts: CallParts): ResourceAnswer =>
  bench.resource.execute([callOf("work", ...parts)])[0]!;
export const prepare = (bench: Bench, ...parts: CallParts): ResourceAnswer =>
  bench.vote([callOf("prepare", ...parts)])[0]!;

/** The open branches, as "NUMBER PHASE ROWS". */
export const openIn = (bench: Bench): string[] =>
  bench.resource.openBranches.map(
    ({ transaction, phase, rows }) => `${Number.parseInt(transaction.slice(-8), 36)} ${phase} ${rows}`,
  );
