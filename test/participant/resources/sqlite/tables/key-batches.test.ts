import Database from "better-sqlite3";
import { expect, test } from "vitest";
import type { KeyRow } from "../../../../../participant/tables/sqlite/keys.ts";
import { SqliteTables } from "../../../../../participant/tables/sqlite/tables.ts";

const values = { transaction: "t", payload: Buffer.of(1), results: Buffer.of(2), value: "", age: 5 };

function tablesWith(rows: readonly KeyRow[]): SqliteTables {
  const tables = new SqliteTables(new Database(":memory:"), () => 0, "");
  tables.create();
  tables.keys.add(rows, values.age);
  return tables;
}

test.each(["nothing", "caller", "results", "value"])("keys that are written together may differ in: %s", (field) => {
  const rows = Array.from({ length: 41 }, (_, at) => ({
    key: { caller: field === "caller" ? `c${at}` : "", key: `ä${at}` },
    values: {
      ...values,
      results: field === "results" ? Buffer.of(at) : values.results,
      value: field === "value" ? `${at}` : "",
    },
  }));
  const tables = tablesWith(rows);
  expect(rows.map(({ key }) => ({ key, values: tables.get("keys", key) }))).toEqual(rows);
  tables.keys.deleteOld(values.age, Date.now());
  expect(tables.keys.bytes).toBe(0);
});
