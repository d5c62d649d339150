/** Which tables can be an outbox, which rows make a batch, and which rows are bad. */

import { describe, expect, test } from "vitest";
import { LARGEST_ROW_BYTES, OutboxTable } from "../../../participant/outbox/table.ts";
import { limits } from "../../../runtime/base/values/index.ts";
import { Outbox, OUTBOX } from "./outbox.ts";

/** The SQL for a JSON text of so many bytes. */
const textOf = (bytes: number): string => `printf('"%.*c"', ${bytes - 2}, 'x')`;
const noQuery = (): never => expect.unreachable();

function outboxWith(...rows: readonly string[]): Outbox {
  const values = rows.map((row) => `(${row})`).join();
  return new Outbox(`${OUTBOX}; INSERT INTO outbox (topic, message_key, body) VALUES ${values}`);
}

test.each([
  ["CREATE TABLE other (id)", "there is no such table"],
  [OUTBOX.replace(", body", ""), "lacks one of the columns"],
  [OUTBOX.replace("(id ", "(n ").replace("body", "body, id"), "id is not its primary key"],
  [OUTBOX.replace("INTEGER PRIMARY KEY AUTOINCREMENT", "BIGINT PRIMARY KEY"), "no integer"],
])("%s is refused, with a definition that is accepted", async (schema, reason) => {
  const { table, bench } = new Outbox(schema);
  const why = (await table.whyUnfit()) ?? "";
  expect(why).toContain(reason);
  expect(why).not.toMatch(/\n| {2}/);
  bench.outside(`DROP TABLE IF EXISTS outbox; ${/CREATE TABLE .*/.exec(why)?.[0]}`);
  expect(await table.whyUnfit()).toBeNull();
});

test("a name with a schema is looked up and quoted in two parts", async () => {
  const asked: unknown[] = [];
  const table = new OutboxTable("mariadb", "shop.order", async ({ parameters }) => {
    asked.push(parameters);
    return { rows: [] };
  });
  await table.whyUnfit();
  expect(asked).toEqual([{ schema: "shop", name: "order" }]);
  expect(table.releasing).toContain("`shop`.`order`");
});

test("a survey finds the highest waiting id, and counts the rows that do not wait", async () => {
  const { table, bench } = new Outbox(`${OUTBOX}; INSERT INTO outbox (id) VALUES (-7), (0)`);
  expect(await table.survey()).toEqual({ highestId: 0n, parkedRows: 2 });
  expect(await table.lowestRows(10)).toEqual([]);
  bench.outside("INSERT INTO outbox (id) VALUES (3), (5)");
  expect(await table.survey()).toEqual({ highestId: 5n, parkedRows: 2 });
});

test("a row becomes a message with its texts, also from a BLOB and without a key", async () => {
  const { table } = outboxWith("'t', 'ü', '1.10'", "'u', NULL, CAST('[1]' AS BLOB)");
  expect(await table.lowestRows(10)).toEqual([
    { id: 1n, kind: "message", message: { kind: "message", topic: "t", key: "ü", body: "1.10", delayMs: 0 } },
    { id: 2n, kind: "message", message: { kind: "message", topic: "u", key: "", body: "[1]", delayMs: 0 } },
  ]);
});

test.each([
  ["no topic", "NULL, 'k', '1'", "has no topic"],
  ["no body", "'t', 'k', NULL", "is not JSON"],
  ["a key that is not UTF-8", "'t', x'ff', '1'", "not UTF-8"],
  ["one byte too many", `'t', NULL, ${textOf(LARGEST_ROW_BYTES)}`, `has ${LARGEST_ROW_BYTES + 1} bytes`],
])("a row with %s is bad", async (_, row, why) => {
  expect(await outboxWith(row).table.lowestRows(10)).toEqual([
    { id: 1n, kind: "bad", why: expect.stringContaining(why) },
  ]);
});

test("a batch ends with the row that fills half a MiB, even if that is the largest row", async () => {
  const rowOf = (bytes: number): string => `'t', NULL, ${textOf(bytes - 1)}`;
  const { table, bench } = outboxWith(...[512 * 1024 - 10, 10, 512 * 1024 - 1, LARGEST_ROW_BYTES, 10].map(rowOf));
  const batch = async () => (await table.lowestRows(10)).map(({ id, kind }) => `${id} ${kind}`);
  expect(await batch()).toEqual(["1 message", "2 message"]);
  bench.outside("DELETE FROM outbox WHERE id <= 2");
  expect(await batch()).toEqual(["3 message", "4 message"]);
});

test.each(["deleting", "parking"] as const)("%s a batch of which a row is gone changes no row", async (change) => {
  const outbox = outboxWith("'t', 'k', '1'", "'t', 'k', '2'");
  const rows = await outbox.table.lowestRows(10);
  outbox.bench.outside("DELETE FROM outbox WHERE id = 2");
  expect(() => outbox.commit(outbox.table[change](rows))).toThrow("EXPECTATION_FAILED");
  expect(outbox.ids()).toEqual([1]);
});

test.each(["sqlite", "postgres", "mariadb"] as const)(
  "on %s the largest batch fills a branch, and its statements expect every row",
  (kind) => {
    const table = new OutboxTable(kind, "outbox", noQuery);
    const ids = Array.from({ length: table.mostRows }, (_, at) => BigInt(at + 1));
    const statements = table.deleting(ids.map((id) => ({ id, kind: "bad", why: "" })));
    expect(statements.length + ids.length).toBe(limits.operationsPerBranch);
    expect(statements.reduce((rows, { expectRows }) => rows + (expectRows ?? 0), 0)).toBe(ids.length);
    const named = kind === "postgres" ? [[{ type: "array", items: ids }]] : ids.map((id) => [id]);
    expect(statements.map(({ parameters }) => parameters)).toEqual(named);
  },
);

test("after a batch of large rows only a few rows are measured, and more again once they are small", async () => {
  const small = Array.from({ length: 30 }, () => "'t', NULL, '1'");
  const outbox = outboxWith(`'t', NULL, ${textOf(512 * 1024)}`, ...small);
  const lengths: number[] = [];
  while (outbox.ids().length > 0) {
    const rows = await outbox.table.lowestRows(100);
    lengths.push(rows.length);
    outbox.commit(outbox.table.deleting(rows));
  }
  expect(lengths).toEqual([1, 2, 4, 8, 16]);
});

describe("a table without AUTOINCREMENT", () => {
  const PLAIN = OUTBOX.replace(" AUTOINCREMENT", "");

  test.each(["'u', 'k', '1'", "'t', NULL, '1'", "'t', 'k', '2'"])(
    "keeps the new row (%s) that has got the id of a row in a batch",
    async (values) => {
      const outbox = new Outbox(`${PLAIN}; INSERT INTO outbox VALUES (1, 't', 'k', '1')`);
      await outbox.table.whyUnfit();
      const deleting = outbox.table.deleting(await outbox.table.lowestRows(10));
      outbox.commit(deleting);
      outbox.bench.outside(`INSERT INTO outbox VALUES (NULL, ${values})`);
      expect(() => outbox.commit(deleting)).toThrow("EXPECTATION_FAILED");
      expect(outbox.ids()).toEqual([1]);
    },
  );

  test("sends the rows that follow a parked one, also if it has only just lost AUTOINCREMENT", async () => {
    const outbox = new Outbox();
    await outbox.step();
    outbox.bench.outside(`DROP TABLE outbox; ${PLAIN}`);
    for (const body of ["{", 2, 3]) {
      outbox.insert(body);
      await outbox.steps(2);
    }
    expect([outbox.sent(), outbox.metric("parked_rows")]).toEqual([[2, 3], 1]);
    expect(outbox.logged[0]?.text).toContain("under the topic prefix");
    outbox.bench.outside(`UPDATE outbox SET body = '1'; ${outbox.table.releasing}`);
    await outbox.step();
    expect(outbox.sent()).toEqual([2, 3, 1]);
  });

  test("is refused while it has ids below 1, which new rows would follow", async () => {
    const { table, bench } = new Outbox(`${PLAIN}; INSERT INTO outbox VALUES (-7, 't', 'k', '1')`);
    expect(await table.whyUnfit()).toContain("ids below 1");
    bench.outside("UPDATE outbox SET id = 7");
    expect(await table.whyUnfit()).toBeNull();
  });

  test("shows no lag while each turn finds a new row under the same id", async () => {
    const outbox = new Outbox(PLAIN);
    for (const body of [1, 2, 3]) {
      outbox.insert(body);
      await outbox.stepAfter(5_000);
    }
    expect([outbox.sent(), outbox.metric("lag_seconds")]).toEqual([[1, 2, 3], 0]);
  });
});
