/** The calls of one turn see nothing of each other. */

import { expect, test } from "vitest";
import { describeAnswer, id, sql } from "../bench.ts";
import { openBench } from "../open-bench.ts";

const SHOP = `CREATE TABLE customer (id INTEGER PRIMARY KEY); INSERT INTO customer VALUES (1);
  CREATE TABLE stock (id INTEGER PRIMARY KEY, units INTEGER CHECK (units >= 0)); INSERT INTO stock VALUES (1, 100), (100, 0);
  CREATE TABLE sale (id INTEGER PRIMARY KEY, customer INTEGER REFERENCES customer DEFERRABLE INITIALLY DEFERRED)`;

test("a branch that votes no leaves nothing that a later branch of its turn commits", () => {
  const bench = openBench(SHOP);
  const order = (units: number, customer: number) =>
    sql(`UPDATE stock SET units = units - ${units} WHERE id = 1`, `INSERT INTO sale (customer) VALUES (${customer})`);
  const votes = bench.prepareAll(
    [order(30, 9), order(1, 1)].map((operations, at) => ({ transaction: id(at), operations })),
  );
  expect(votes.map(describeAnswer)).toEqual([expect.stringMatching(/^CONSTRAINT/), "yes"]);
  bench.commit(id(1));
  expect(bench.rows("SELECT units FROM stock WHERE id = 1")).toEqual([[99n]]);
});

test("an automatic id follows the committed rows, and not a delete of its turn", () => {
  const bench = openBench(SHOP);
  const works = ["DELETE FROM stock WHERE id = 100", "INSERT INTO stock (units) VALUES (5)"];
  bench.prepareAll(works.map((work, at) => ({ transaction: id(at), operations: sql(work) })));
  bench.abort(id(0));
  bench.commit(id(1));
  expect(bench.rows("SELECT id FROM stock").join()).toBe("1,100,101");
});
