/**
 * The judges see every planted bug in the schedule of a kept seed, which the shipped machines pass. docs/reference/lab.md has
 * what was found from seeds drawn at random: `HUNT=1 npx vitest run test/lab/bugs.test.ts` writes that table anew, and
 * `HUNT=explorer` the rows of the explorer, whose bugs are explore/planted.test.ts's.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Bug } from "../../lab/bugs/bug.ts";
import { bugs, withBug, plantedModel } from "../../lab/bugs/plant.ts";
import { exploreMachines } from "../../lab/explore/machines/index.ts";
import { found, type RuleName } from "../../lab/simulate/checks/judges.ts";
import { runSchedule } from "../../lab/simulate/run.ts";
import { drawSchedule } from "../../lab/simulate/schedule/schedule.ts";
import type { Schedule } from "../../lab/simulate/schedule/scheduled.ts";
import { keptSeed } from "./kept-seeds.ts";

const { HUNT } = process.env;
const writesTable = HUNT !== undefined && HUNT !== "seeds";
const isRandom = HUNT !== "explorer";
const SEEDS = 300_000;
const BEGIN = "<!-- bugs: HUNT=1 npx vitest run test/lab/bugs.test.ts -->";
const END = "<!-- /bugs -->";
const page = new URL("../../docs/reference/lab.md", import.meta.url);

interface Found {
  readonly rule: RuleName;
  readonly seed: number;
  readonly schedules: number;
}

function scheduleOf({ protocol, mixed, workload, faults }: Bug, seed: number): Schedule {
  return drawSchedule(mixed === true ? "mixed" : protocol, seed, {
    ...(workload && { workload }),
    ...(faults && { faults }),
  });
}

/** The first of these rules that the schedule of a seed breaks with the bug. */
function brokenBy(bug: Bug, rules: readonly RuleName[], seed: number): Promise<RuleName | null> {
  return withBug(bug.name, bug.mixed === true ? "mixed" : bug.protocol, async (options) => {
    const { violations } = await runSchedule(scheduleOf(bug, seed), { ...options, until: rules });
    return found(violations, rules)?.rule ?? null;
  });
}

async function hunt(bug: Bug, first: number): Promise<Found | null> {
  for (let seed = first; seed < first + SEEDS; seed += 1) {
    const rule = await brokenBy(bug, bug.seenBy, seed);
    if (rule !== null) return { rule, seed, schedules: seed - first + 1 };
  }
  return null;
}

/** The cells of docs/reference/lab.md: rule, seed and schedules, or steps and states. */
async function cellsOf(bug: Bug): Promise<readonly string[]> {
  if (bug.foundBy === "explorer") {
    const { violations, distinct } = await exploreMachines(plantedModel(bug), { untilBroken: true });
    const steps = (violations[0]?.trace.length ?? 0) - 1;
    return [violations[0]?.rule ?? "", `${steps} steps`, `${distinct.toLocaleString("en-US")} states`];
  }
  const first = Math.floor(Math.random() * 1_000_000);
  const so = await hunt(bug, first);
  return [so?.rule ?? "", String(so?.seed ?? ""), so?.schedules.toLocaleString("en-US") ?? ""];
}

test("there are at least thirty, and their names differ", () => {
  expect(new Set(bugs.map(({ name }) => name)).size).toBe(bugs.length);
  expect(bugs.length).toBeGreaterThanOrEqual(30);
});

// Those of the explorer are found in explore/planted.test.ts.
test.skipIf(writesTable).each(bugs.filter(({ foundBy }) => foundBy === undefined))("$name: $what", async (bug) => {
  const expectSeen = async (name: string, rules: readonly RuleName[]): Promise<void> => {
    const seed = await keptSeed("bugs", name, async (each) => (await brokenBy(bug, rules, each)) !== null);
    const { violations } = await runSchedule(scheduleOf(bug, seed));
    expect(violations, `seed ${seed} without the bug`).toEqual([]);
  };
  await expectSeen(bug.name, bug.seenBy);
  if (bug.writeAhead === true) await expectSeen(`${bug.name}, write-ahead`, ["write-ahead"]);
});

function tableOf(text: string): Map<string, string[]> {
  const table = text.slice(text.indexOf(BEGIN), text.indexOf(END));
  const rows = [...table.matchAll(/^\| `([^`]+)`.*$/gm)];
  return new Map(
    rows.map(([row, name = ""]) => [
      name,
      row
        .slice(1, -1)
        .split("|")
        .map((cell) => cell.trim()),
    ]),
  );
}

test("the table of docs/reference/lab.md has each of them", () => {
  expect([...tableOf(readFileSync(page, "utf8")).keys()]).toEqual(bugs.map(({ name }) => name));
});

test.runIf(writesTable)(
  "writes the table of docs/reference/lab.md",
  async () => {
    const text = readFileSync(page, "utf8");
    const before = tableOf(text);
    const rows: string[][] = [["bug", "protocol", "what is wrong", "rule", "seed", "schedules"]];
    for (const bug of bugs) {
      const { name, protocol, mixed, what, foundBy } = bug;
      const kept = isRandom || foundBy === "explorer" ? undefined : before.get(name)?.slice(3);
      const cells = kept ?? (await cellsOf(bug));
      expect(cells, name).not.toContain("");
      rows.push([`\`${name}\``, `\`${protocol}\`${mixed === true ? ", mixed" : ""}`, what, ...cells]);
    }
    const widths = rows[0]?.map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0))) ?? [];
    const line = (row: readonly string[], fill = " ") =>
      `| ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0, fill)).join(" | ")} |`;
    const [head = [], ...rest] = rows;
    const dashes = line(
      head.map(() => "-"),
      "-",
    );
    const table = [line(head), dashes, ...rest.map((row) => line(row))].join("\n");
    writeFileSync(
      page,
      `${text.slice(0, text.indexOf(BEGIN))}${BEGIN}\n\n${table}\n\n${text.slice(text.indexOf(END))}`,
    );
  },
  3_600_000,
);
