/** Who waits for whom, as the resource answers it. A transaction's number is its start time. */

import { describe, expect, test } from "vitest";
import { describeAnswer, id, redoOf, sql, voteOf } from "../bench.ts";
import { add, callOf, keyed, openIn, openShop, prepare, read, SHOP, work } from "./shop.ts";

const WAITS = { mayWait: true };

describe.each([
  ["one update", add(1)],
  ["more", [...add(1), ...read(2)]],
])("a younger holder whose vote has brought %s", (_, operations) => {
  test.each(["at once", "after an outside write", "after a restart"])("is waited for only briefly, %s", (when) => {
    const bench = openShop();
    const redo = redoOf(prepare(bench, 5, operations));
    if (when === "after a restart") bench.restart({ [id(5)]: redo });
    if (when === "after an outside write") bench.outside("INSERT INTO checked (n) VALUES (1)");
    expect(work(bench, 4, add(1), WAITS)).toEqual({ kind: "blocked", by: [id(5)], isBrief: true });
    expect(voteOf(prepare(bench, 3, add(1), WAITS))).toBe("CONFLICT");
    expect(prepare(bench, 6, add(1), WAITS)).toEqual({ kind: "blocked", by: [id(5)], isBrief: false });
    expect(openIn(bench)).toEqual(["5 prepared 1"]);
  });
});

test("a younger holder whose work came before its vote is waited for", () => {
  const bench = openShop();
  work(bench, 5, add(1));
  prepare(bench, 5, null);
  expect(prepare(bench, 4, add(1), WAITS)).toEqual({ kind: "blocked", by: [id(5)], isBrief: false });
  expect(work(bench, 4, add(1))).toMatchObject({ reason: "CONFLICT", usable: false });
});

test("younger holders that work give way with all their rows, and hear to whom", () => {
  const bench = openShop();
  for (const number of [5, 6]) work(bench, number, [...read(1), ...add(number - 3)]);
  expect(voteOf(work(bench, 4, add(1)))).toBe("ok");
  expect(openIn(bench)).toEqual(["4 active 1", "5 active 0", "6 active 0"]);
  expect(describeAnswer(work(bench, 5, read(3)))).toContain(`CONFLICT: The transaction ${id(4)}, which began earlier`);
  expect(voteOf(prepare(bench, 7, add(2)))).toBe("yes");
});

test("a waiting call runs again only once the locks that it lacked are free", () => {
  const bench = openShop();
  work(bench, 1, add(1, "checked"));
  const call = callOf("work", 2, add(1, "checked"), WAITS);
  const answer = () => voteOf(bench.resource.execute([call])[0]!);
  expect([answer(), answer(), bench.resource.ways.alone]).toEqual(["blocked", "blocked", 2]);
  bench.abort(id(1));
  expect([bench.resource.hasReleased(), answer()]).toEqual([true, "ok"]);
});

test("the end of a single update lets waiting calls run again", () => {
  const bench = openShop();
  prepare(bench, 1, add(1));
  expect(bench.resource.hasReleased()).toBe(false);
  bench.commit(id(1));
  expect(bench.resource.hasReleased()).toBe(true);
});

test("a key in use is told apart from a lock of nemcon's own tables", () => {
  const bench = openShop();
  const lease = [{ kind: "lease", lock: "l", holder: "h", keepMs: 1, token: 0 } as const];
  work(bench, 1, lease, { heading: keyed("a", "") });
  expect(voteOf(work(bench, 2, lease))).toBe("CONFLICT");
  expect(voteOf(work(bench, 3, read(1), { heading: keyed("a", "") }))).toBe("KEY_IN_PROGRESS");
});

describe("a failure that another branch may take away is a wait", () => {
  test.each([
    [
      "a unique value that it frees",
      "UPDATE checked SET tag = 'c' WHERE id = 1",
      "INSERT INTO checked VALUES (5, 0, 'a')",
    ],
    ["a key that it deletes", "DELETE FROM checked WHERE id = 1", "INSERT INTO checked VALUES (1, 0, NULL)"],
    ["a value of an index on an expression", "DELETE FROM named", "INSERT INTO named VALUES ('ANN')"],
    ["a parent that it inserts", "INSERT INTO stock VALUES (9, 0)", "INSERT INTO sale VALUES (1, 9)"],
    ["a child that it deletes", "DELETE FROM kept", "DELETE FROM stock WHERE id = 3"],
    ["a row that it changes", "UPDATE checked SET n = -5 WHERE id = 1", "UPDATE checked SET n = n + 100 WHERE id = 1"],
  ])("%s", (_, first, second) => {
    const bench = openShop(`${SHOP}; CREATE TABLE named (name); CREATE UNIQUE INDEX lower ON named (lower(name));
      CREATE TABLE kept (item REFERENCES stock ON DELETE RESTRICT); INSERT INTO named VALUES ('ann'); INSERT INTO kept VALUES (3)`);
    work(bench, 1, sql(first));
    expect(prepare(bench, 2, sql(second), WAITS)).toMatchObject({ kind: "blocked", by: [id(1)] });
    prepare(bench, 1, null);
    bench.commit(id(1));
    expect(voteOf(prepare(bench, 2, sql(second)))).toBe("yes");
  });

  test.each([
    ["a CHECK beside a delete", "DELETE FROM checked WHERE id = 1", "INSERT INTO checked VALUES (5, 100, NULL)"],
    [
      "a unique value beside an update",
      "UPDATE checked SET n = 1 WHERE id = 2",
      "INSERT INTO checked VALUES (5, 0, 'a')",
    ],
  ])("and %s is a failure", (_, first, second) => {
    const bench = openShop();
    work(bench, 1, sql(first));
    expect(voteOf(prepare(bench, 2, sql(second), WAITS))).toBe("CONSTRAINT");
  });

  test("and a unique value is a failure beside a delete in another table that the call writes", () => {
    const bench = openShop();
    work(bench, 1, sql("DELETE FROM stock WHERE id = 3"));
    const operations = [...add(1), ...sql("INSERT INTO CHECKED VALUES (5, 0, 'a')")];
    expect(voteOf(prepare(bench, 2, operations, WAITS))).toBe("CONSTRAINT");
  });

  test("and a missing parent stays missing while the branch that heard of it is open", () => {
    const bench = openShop();
    work(bench, 1, sql("INSERT INTO sale VALUES (1, 9)"));
    expect(voteOf(prepare(bench, 2, sql("INSERT INTO stock VALUES (9, 0)")))).toBe("CONFLICT");
  });
});

test("a conflict names its first lock, how many more there are, and all holders in their order", () => {
  const bench = openShop();
  work(bench, 2, add(1));
  work(bench, 1, add(2));
  expect(describeAnswer(prepare(bench, 3, add(1)))).toContain(
    `the row 1 of stock is locked by the transaction ${id(2)},`,
  );
  expect(describeAnswer(prepare(bench, 3, [...add(1), ...add(2)]))).toContain(
    `the row 1 of stock (and 1 more) is locked by the transaction ${id(1)}, ${id(2)},`,
  );
});
