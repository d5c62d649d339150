/** The manual's table of aborts is written from the contract's cases, and its rules have their numbers. */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { IMPLEMENTATIONS, rules, type Implementation } from "./cases.ts";

const pathOf = (file: string) => fileURLToPath(new URL(`../../${file}`, import.meta.url));

/** The first group that is complete names its members. */
const GROUPS: [string, readonly Implementation[]][] = [
  ["everywhere", IMPLEMENTATIONS],
  ["PostgreSQL", ["own", "branch", "sqlalchemy", "django", "shared", "spring", "rails", "laravel", "go"]],
  ["Node", ["own", "branch", "mysql"]],
  ["Python", ["sqlalchemy", "django", "shared"]],
  ["own route", ["own", "sqlalchemy", "django"]],
  ["branch route", ["branch", "mysql", "shared"]],
  ["Node's own route", ["own"]],
  ["Node's branch route", ["branch", "mysql"]],
  ["Spring", ["spring"]],
  ["Rails", ["rails"]],
  ["Laravel", ["laravel"]],
  ["Go", ["go"]],
  ["parts on MySQL", ["xa"]],
];

function whereOf(implementations: readonly Implementation[]): string {
  const left = new Set(implementations);
  const named = GROUPS.filter(
    ([, all]) => all.every((each) => left.has(each)) && all.every((each) => left.delete(each)),
  );
  return [...named.map(([name]) => name), ...left].join(", ");
}

function tableOf(head: string[], rows: string[][]): string {
  const widths = head.map((_, at) => Math.max(...[head, ...rows].map((row) => row[at]!.length)));
  const lines = [head, widths.map((width) => "-".repeat(width)), ...rows];
  return lines.map((row) => `| ${row.map((cell, at) => cell.padEnd(widths[at]!)).join(" | ")} |\n`).join("");
}

test("the reference lists every abort that the contract allows", async () => {
  const aborts = rules.flatMap(({ cases, elsewhere }) => [...cases.flatMap((each) => each.aborts ?? []), ...elsewhere]);
  const rows = [...Map.groupBy(aborts, ({ request }) => request)].map(([request, all]) => [
    request,
    whereOf(all.flatMap((each) => each.in)),
    all[0]!.remedy,
  ]);
  const page = pathOf("docs/reference/joined-requests.md");
  const [written] = readFileSync(page, "utf8").split(/(?<=-->\n)/);
  await expect(`${written}\n${tableOf(["the request", "where", "what to do"], rows)}`).toMatchFileSnapshot(page);
});

test("an abort without steps names a file that tests it", () => {
  expect(rules.flatMap(({ elsewhere }) => elsewhere).filter((each) => !existsSync(pathOf(each.test)))).toEqual([]);
});

test("the page has as many numbered rules as the contract, whose files have those numbers", () => {
  const page = readFileSync(pathOf("docs/internals/enlist.md"), "utf8");
  const numbers = rules.map((_, at) => at + 1);
  expect(page.match(/^\d+(?=\. \*\*)/gm)?.map(Number)).toEqual(numbers);
  const files = readdirSync(pathOf("test/contract/cases")).toSorted();
  expect(files.map((file) => Number.parseInt(file))).toEqual(numbers);
});
