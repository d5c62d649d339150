/** The manual's tables of aborts are written from the contract's cases, and its rules have their numbers. */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { IMPLEMENTATIONS, rules, type Implementation } from "./cases.ts";

const pathOf = (file: string) => fileURLToPath(new URL(`../../${file}`, import.meta.url));

type Places = Readonly<Record<string, readonly Implementation[]>>;

const ON_POSTGRES = IMPLEMENTATIONS.filter((each) => each !== "mysql" && each !== "xa");
const COMMON: Places = { everywhere: IMPLEMENTATIONS, "on PostgreSQL": ON_POSTGRES, "in parts on MySQL": ["xa"] };
/** Each page has the aborts that the pages before it lack. The first complete place names its members. */
const PAGES: Readonly<Record<string, Places>> = {
  "docs/reference/joined-requests.md": COMMON,
  "node/enlist/README.md": {
    "on both routes": ["own", "branch", "mysql"],
    "on the own route": ["own"],
    "on the branch route": ["branch", "mysql"],
    "on PostgreSQL's branch route": ["branch"],
    "on MySQL and MariaDB": ["mysql"],
  },
  "python/README.md": {
    always: ["sqlalchemy", "django", "shared"],
    "on its own connection": ["sqlalchemy", "django"],
    "in a shared session": ["shared"],
    "with SQLAlchemy": ["sqlalchemy"],
    "with Django": ["django"],
  },
  "ruby/README.md": { always: ["rails"] },
  "php/README.md": { always: ["laravel"] },
  "java/README.md": { always: ["spring"] },
  "go/README.md": { always: ["go"] },
};

/** Takes the members of each place that it names out of `left`. */
function whereOf(left: Set<Implementation>, places: Places): string {
  const named = Object.entries(places).filter(
    ([, all]) => all.every((each) => left.has(each)) && all.every((each) => left.delete(each)),
  );
  return named.map(([name]) => name).join(", and ");
}

/** The cases' links are those of the first page. */
function linkedFrom(page: string, text: string): string {
  return text.replaceAll(/(?<=\]\()([^)#]*)/g, (target) => {
    const file = posix.join("docs/reference", target || "joined-requests.md");
    return file === page ? "" : posix.relative(posix.dirname(page), file);
  });
}

function tableOf(head: string[], rows: string[][]): string {
  const widths = head.map((_, at) => Math.max(...[head, ...rows].map((row) => row[at]!.length)));
  const lines = [head, widths.map((width) => "-".repeat(width)), ...rows];
  return lines.map((row) => `| ${row.map((cell, at) => cell.padEnd(widths[at]!)).join(" | ")} |\n`).join("");
}

test("the manual lists every abort that the contract allows", async () => {
  const aborts = rules.flatMap(({ cases, elsewhere }) => [...cases.flatMap((each) => each.aborts ?? []), ...elsewhere]);
  const rows = [...Map.groupBy(aborts, ({ request }) => request)].map(([request, all]) => ({
    request,
    remedy: all[0]!.remedy,
    left: new Set(all.flatMap((each) => each.in)),
  }));
  for (const [page, places] of Object.entries(PAGES)) {
    const order = Object.keys(places);
    const own = rows
      .map(({ request, remedy, left }) => [linkedFrom(page, request), whereOf(left, places), linkedFrom(page, remedy)])
      .filter(([, where]) => where !== "")
      .toSorted(([, one], [, other]) => order.indexOf(one!) - order.indexOf(other!));
    const [head, ...body] = [["the request", "where", "what to do"], ...own].map((row) =>
      order.length === 1 ? row.toSpliced(1, 1) : row,
    );
    const [written] = readFileSync(pathOf(page), "utf8").split(/(?<=test\/contract -u -->\n)/);
    await expect(`${written}\n${tableOf(head!, body)}`).toMatchFileSnapshot(pathOf(page));
  }
  expect(rows.filter(({ left }) => left.size > 0)).toEqual([]);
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
