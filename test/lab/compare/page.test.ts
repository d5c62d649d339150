/** What people read off the page and its charts is what happened. */

import { parseHTML } from "linkedom";
import { expect, test } from "vitest";
import { commitsChart, locksChart } from "../../../lab/compare/charts.ts";
import { pageOf } from "../../../lab/compare/page.ts";
import { committedAt, comparedRun, lockedFor } from "./runs.ts";

function readPage(runs: Parameters<typeof pageOf>[0]["runs"]) {
  return parseHTML(
    pageOf({
      runs,
      drawings: [],
      situation: [["Databases", "SQLite"]],
      circumstances: [],
      cutShort: null,
      caution: null,
      workload: null,
      moment: null,
    }),
  ).document;
}

test("the summary has the figures of each protocol under each fault", () => {
  const document = readPage([
    comparedRun({ protocol: "2pc", fault: "coordinator-loss", ...lockedFor(7_000) }),
    comparedRun({ protocol: "paxos-commit", fault: "coordinator-loss", ...lockedFor(500) }),
    comparedRun({ protocol: "paxos-commit", fault: "partition", ...lockedFor(3_000), verdict: "unknown" }),
  ]);
  const rows = [...document.querySelectorAll(".matrix tr")].map((row) =>
    [...row.querySelectorAll("th, td")].map(({ textContent }) => textContent),
  );
  expect(rows).toEqual([
    ["", "Two-phase commit", "Paxos Commit"],
    [
      "The coordinator is lost",
      expect.stringMatching(/^rows locked for 7\.0\ss.*\d\sms$/),
      expect.stringMatching(/^rows locked for 500\sms/),
    ],
    ["The network is cut", "", expect.stringMatching(/^rows locked for 3\.0\ss.*no verdict$/)],
  ]);
});

test("the settings follow the summary, and a cell has medians and ranges on both sides of the fault", () => {
  const document = readPage([7, 5, 6].map((s) => comparedRun({ unknown: 2, ...lockedFor(s * 1_000, s * 100) })));
  expect(document.querySelector("#summary + #settings dd")?.textContent).toBe("SQLite");
  const lines = [...document.querySelectorAll(".matrix td > *")].map((each) =>
    each.textContent.replaceAll("\u00A0", " "),
  );
  expect(lines).toEqual([
    "rows locked for 6.0 s 5.0 s – 7.0 s",
    "struck participant: 6.0 s (5.0 s – 7.0 s)",
    "the others: 600 ms (500 ms – 700 ms)",
    "latency p50 10 ms, p99 10 ms",
    "6 unknown",
  ]);
});

test("the summary and the fault's section say why a protocol blocked", () => {
  const document = readPage([comparedRun({ outageMs: 5_000, ...lockedFor(5_000) })]);
  for (const place of [".matrix td p", "#fault-coordinator-loss li"])
    expect(document.querySelector(place)?.textContent).toContain("Only the coordinator may decide");
});

const mixed = (["none", "partition"] as const).flatMap((fault) => [
  ...(["paxos-commit-fast", "3pc-plain", "paxos-commit", "2pc-presumed-commit", "3pc", "2pc"] as const).map(
    (protocol) => comparedRun({ protocol, fault, verdict: protocol === "3pc-plain" ? "invalid" : "valid" }),
  ),
  comparedRun({ protocol: "2pc", journal: "shared", fault }),
]);

test("the three protocols come first everywhere, and have a summary without their variants", () => {
  const document = readPage(mixed);
  const texts = (selector: string) => [...document.querySelectorAll(selector)].map(({ textContent }) => textContent);
  const three = ["Two-phase commit", "Three-phase commit", "Paxos Commit"];
  const all = [
    ...three,
    "Two-phase commit (presumed commit)",
    "Two-phase commit with a shared journal",
    "Three-phase commit (as first published)",
    "Paxos Commit (faster variant)",
  ];
  expect(texts("#summary th[scope=col]")).toEqual(three);
  expect(texts("#summary li").join()).not.toMatch(/\(|shared/);
  expect(texts("#variants th[scope=col]")).toEqual(all);
  expect(texts("#variants li").join()).toContain("(as first published) lost changes");
  expect(texts("#fault-partition th[scope=row]")).toEqual(all);
});

test.for([
  { runs: mixed, summaries: ["The three protocols", "Variants and baselines"] },
  { runs: mixed.filter(({ protocol }) => protocol !== "3pc"), summaries: ["Summary"] },
])("the contents lead to each section, from $summaries on", ({ runs, summaries }) => {
  const document = readPage(runs);
  const links = [...document.querySelectorAll("nav a")];
  const titles = [...summaries, "Settings", "No fault", "The network is cut", "How this was measured"];
  expect(links.map(({ textContent }) => textContent)).toEqual(titles);
  expect(links.map((link) => document.querySelector(`${link.getAttribute("href")} h2`)?.textContent)).toEqual(titles);
});

test("the table of a fault has the times of databases and of clients in their columns", () => {
  const inDoubtMs = { p50: 100, p99: 150, max: 200 };
  const latencyMs = { p50: 300, p90: 350, p99: 380, max: 400 };
  const document = readPage([comparedRun({ committed: 10, aborted: 20, unknown: 30, inDoubtMs, latencyMs })]);
  const [names, values] = [...document.querySelectorAll(".figures tr")].map((row) =>
    [...row.querySelectorAll("th, td")].map(({ textContent }) => textContent?.replace("\u00A0", " ")),
  );
  expect(Object.fromEntries(names?.map((name, index) => [name, values?.[index]]) ?? [])).toMatchObject({
    committed: "10",
    aborted: "20",
    unknown: "30",
    "from vote to decision, p50": "100 ms",
    "latency, max": "400 ms",
  });
});

test("of many violations the page shows the first, and says how many there are", () => {
  const violations = Array.from({ length: 7 }, (_, row) => ({
    rule: "databases",
    transaction: null,
    what: `row ${row}`,
  }));
  const document = readPage([comparedRun({ verdict: "invalid", violations })]);
  const items = [...document.querySelectorAll(".warning li")].map(({ textContent }) => textContent);
  expect(items).toEqual(["row 0", "row 1", "row 2", "row 3", "row 4", "and 2 more"]);
});

test("a protocol's curves have the colour of its name, also where it is alone", () => {
  const document = readPage([
    comparedRun({ protocol: "2pc", fault: "coordinator-loss" }),
    comparedRun({ protocol: "paxos-commit", fault: "partition" }),
  ]);
  const styles = (within: { querySelectorAll: typeof document.querySelectorAll }, selector: string) =>
    [...within.querySelectorAll(selector)].map((each) => each.getAttribute("style")?.replace(/^[\w-]+:/, ""));
  const [first, second] = ["var(--protocol-1)", "var(--protocol-2)"];
  expect(styles(document, ".matrix .dot")).toEqual([first, second]);
  expect([...document.querySelectorAll(".charts")].map((charts) => styles(charts, "path"))).toEqual([
    [first, first],
    [second, second],
  ]);
});

const BEGAN_MS = 1_000_000;
const times = {
  beganMs: BEGAN_MS,
  struckMs: BEGAN_MS + 2_000,
  healedMs: BEGAN_MS + 4_000,
  stoppedMs: BEGAN_MS + 5_000,
  endedMs: BEGAN_MS + 6_000,
};

/** Reads a chart with one curve as people do: by the seconds below it, and by the most that its name tells. */
function readChart(svg: string) {
  const { document } = parseHTML(svg);
  const texts = [...document.querySelectorAll("text")].map((text) => ({
    x: Number(text.getAttribute("x")),
    words: text.textContent ?? "",
  }));
  const second = texts.find(({ words }) => words === "1")?.x ?? Number.NaN;
  const most = Number(
    texts
      .find(({ words }) => words.includes("at most"))
      ?.words.split(" ")
      .at(-1),
  );
  const [fault] = [...document.querySelectorAll("rect")].map((rect) =>
    ["x", "width"].map((name) => Number(rect.getAttribute(name)) / second),
  );
  const path = document.querySelector("path")?.getAttribute("d") ?? "";
  const base = Number(/^M0 (\d+)/.exec(path)?.[1]);
  const steps = [...path.matchAll(/H(\d+)V(\d+)/g)].map(([, x, y]) => ({
    seconds: Number(x) / second,
    height: base - Number(y),
  }));
  const highest = Math.max(...steps.map(({ height }) => height));
  return {
    fault,
    /** The value of the curve at a time. */
    at: (seconds: number) => ((steps.findLast((step) => step.seconds <= seconds)?.height ?? 0) / highest) * most,
  };
}

test("commits are counted for a second, and the fault is where it was", () => {
  const answers = Array.from({ length: 10 }, (_, index) => committedAt(BEGAN_MS + 2_500 + index * 50));
  const chart = readChart(commitsChart([comparedRun({ times, answers })], ["red"]));
  expect(chart.fault).toEqual([expect.closeTo(2, 1), expect.closeTo(2, 1)]);
  expect([2.2, 2.7, 3.2].map(chart.at)).toEqual([0, 20, 0].map((value) => expect.closeTo(value)));
});

test("a branch that never learned the decision has its locks to the end of the chart", () => {
  const branch = { transaction: "c.0001.00000001", protocol: "2pc", node: "bank-a" };
  const locks = [
    { ...branch, fromMs: BEGAN_MS + 1_200, untilMs: BEGAN_MS + 3_200 },
    { ...branch, fromMs: BEGAN_MS + 2_200, untilMs: null },
  ];
  const chart = readChart(locksChart([comparedRun({ times, locks })], ["red"]));
  expect([0.7, 1.7, 2.7, 3.7, 5.7].map(chart.at)).toEqual([0, 1, 2, 1, 1].map((value) => expect.closeTo(value)));
});

test("protocols that ran one after the other have their faults and commits at the same place", () => {
  const answers = [committedAt(BEGAN_MS + 2_500)];
  const later = Object.fromEntries(Object.entries(times).map(([name, atMs]) => [name, atMs + 60_000])) as typeof times;
  const runs = [
    comparedRun({ times, answers }),
    comparedRun({ protocol: "3pc", times: later, answers: [committedAt(BEGAN_MS + 62_500)] }),
  ];
  const { document } = parseHTML(commitsChart(runs, ["red", "blue"]));
  const [first, second] = [...document.querySelectorAll("path")].map((path) =>
    [...(path.getAttribute("d") ?? "").matchAll(/H(\d+)/g)].map(([, x]) => x),
  );
  expect(second).toEqual(first);
  const bands = [...document.querySelectorAll("rect")].map((rect) => rect.getAttribute("x"));
  expect(bands).toEqual([bands[0], bands[0]]);
});
