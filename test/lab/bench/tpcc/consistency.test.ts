/** The judge of `nemcon bench --tpcc` accepts a serial run of the workload, and each of its rules can fail. */

import Database from "better-sqlite3";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { inconsistencies, noteCommit, nothingTold } from "../../../../lab/bench/tpcc/consistency.ts";
import { siteScript } from "../../../../lab/bench/tpcc/data.ts";
import { siteOf, SITES, TpccScale } from "../../../../lab/bench/tpcc/scale.ts";
import { TpccTerminal } from "../../../../lab/bench/tpcc/terminal.ts";
import { runWork, workOf, type TpccRows, type TpccVisit } from "../../../../lab/bench/tpcc/transactions.ts";

const scale = new TpccScale(300);
const sites = new Map<string, Database.Database>(SITES.map((site) => [site, new Database(":memory:")]));
const told = nothingTold();
const kinds = new Set<string>();
const read = async (sql: string) => [...sites.values()].flatMap((site) => site.prepare(sql).raw().all() as TpccRows);

function run(visit: TpccVisit, remote: string[]): string {
  kinds.add(visit.kind);
  return runWork(workOf(visit, remote), ({ sql, values }) => {
    const statement = sites.get(siteOf(visit.w))!.prepare(sql);
    if (statement.reader) return statement.raw().all(values) as TpccRows;
    statement.run(values);
    return [];
  });
}

beforeAll(() => {
  for (const [name, site] of sites) site.exec(siteScript(name, scale, 1).join(";"));
  const terminal = new TpccTerminal(8, scale, 1);
  for (let count = 0; count < 92; count += 1) {
    const visits = terminal.next();
    if (visits.some((visit) => "lines" in visit && visit.lines.at(-1)!.item > scale.items)) continue;
    const results: string[] = [];
    for (const visit of visits) results.push(run(visit, results));
    noteCommit(told, visits, results.at(-1)!);
  }
});
afterAll(() => sites.forEach((site) => site.close()));

test("all five transactions, with remote lines and payments, keep the conditions", async () => {
  expect(kinds.size).toBe(7);
  expect(await inconsistencies(read, scale, told)).toEqual([]);
});

test.each([
  ["UPDATE district SET ytd = ytd + 1", "1 9"],
  ["UPDATE district SET next_order = next_order + 1", "2 2"],
  ["DELETE FROM new_order WHERE w = 3 AND o = 8", "3 5 11"],
  ["DELETE FROM order_line WHERE w = 3 AND o = 8 AND number = 1", "4 6 7"],
  ["UPDATE history SET amount = 0 WHERE customer_w <> w", "8 9 10"],
  ["UPDATE customer SET balance = balance + 1", "10 12"],
  ["UPDATE stock SET ytd = 0", "stock"],
])("%s breaks the conditions %s", async (damage, broken) => {
  const site = sites.get(siteOf(1))!.exec(`BEGIN; ${damage}`);
  onTestFinished(() => void site.exec("ROLLBACK"));
  expect((await inconsistencies(read, scale, told)).map((text) => text.split(" ")[1]).join(" ")).toBe(broken);
});

test.each(["orders", "payments", "deliveries", "torn"] as const)("a wrong answer is found: %s", async (what) => {
  expect(await inconsistencies(read, scale, { ...told, [what]: told[what] + 1 })).toHaveLength(1);
});
