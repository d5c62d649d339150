/** The report of a comparison: one HTML file without scripts, for phones too, in light or dark colours. */

import { protocols, type CostMeasure } from "../../protocols/index.ts";
import { mainProtocols } from "./contenders.ts";
import { comparedFaults, type ComparedFaultName, type Moment } from "./faults.ts";
import type { ComparedRun, RunVerdict } from "./run.ts";
import { diagramStyle, escaped } from "../../protocols/trace/index.ts";
import { commitsChart, locksChart } from "./charts.ts";
import { doubledVotesText, type Costs } from "./costs.ts";
import { explanationOf, type Explanation } from "./explanations.ts";
import { signed } from "./formulas.ts";
import {
  capitalized,
  durationText,
  isMain,
  mainFirst,
  rangeText,
  spreadText,
  titleOf,
  type Contender,
} from "./names.ts";
import { styles } from "./page-styles.ts";
import { resultsOf, type ComparedResult } from "./results.ts";
import type { Circumstances } from "./situation.ts";
import { abortsText, conclusions, isSplit } from "./summary.ts";
import { totalsTable } from "./totals-table.ts";
import type { TotalCosts } from "./totals.ts";

export interface ReportDrawing extends Contender {
  readonly fault: ComparedFaultName;
  readonly caption: string;
  readonly svg: string;
}

export type ReportRun = ComparedRun & Contender & { readonly costs?: Costs | null };

export interface Report {
  readonly runs: readonly ReportRun[];
  readonly drawings: readonly ReportDrawing[];
  readonly totals?: readonly TotalCosts[];
  /** The settings on which the figures depend. */
  readonly situation: Circumstances;
  /** The rest of what was run, and where. */
  readonly circumstances: Circumstances;
  /** null: the comparison is complete. */
  readonly cutShort: string | null;
  /** Why the figures may mislead; null: nothing is known that speaks against them. */
  readonly caution: string | null;
  /** The workload that the user chose; null: the usual one. */
  readonly workload: string | null;
  /** When the faults struck; null: each at its usual moment. */
  readonly moment: Moment | null;
}

const PRIMER =
  "A coordinator asks each database's participant to vote, and the transaction commits if all vote yes. After its yes a participant can't decide alone: it keeps the rows locked until it learns the decision, and other work on them waits. The protocols differ in who can decide. The cluster has two coordinators, so while one is lost, transactions on unlocked rows commit through the other.";

const USUAL =
  "Every protocol runs the same transactions under the same faults. A transaction must change all of its databases or none.";

/** What a cell says beside its figures. */
const marks: Readonly<Record<Exclude<RunVerdict, "valid">, string>> = {
  invalid: "databases disagree",
  unknown: "no verdict",
};

export function pageOf(report: Report): string {
  const { runs, drawings, situation, circumstances, cutShort, caution, workload } = report;
  const summaries = [
    ...summariesOf(report),
    { id: "settings", title: "Settings", html: `<dl class="situation">${termsOf(situation)}</dl>` },
  ];
  const faults = byFault(runs).map(([fault, all]) => faultSection(fault, all, report));
  const details = [...faults, ...costsSections(runs), ...totalsSections(report)];
  const measured = {
    id: "measured",
    title: "How this was measured",
    html: `<dl>${termsOf(circumstances)}</dl>`,
  };
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Commit protocols compared</title>
<style>${styles}${drawings.length === 0 ? "" : diagramStyle()}</style>
</head>
<body>
<main>
<header>
<h1>What does each commit protocol do when things break?</h1>
<p class="lead">${escaped(workload === null ? USUAL : `The transactions of ${workload}, under each protocol on a cluster of its own, with the same faults. A transaction changes all of its databases or none.`)}</p>
${[cutShort, caution].map((text) => (text === null ? "" : `<p class="warning">${escaped(text)}</p>`)).join("")}
<p class="primer">${PRIMER}</p>
</header>
${summaries.map((section) => sectionHtml("section", section)).join("\n")}
${contents([...summaries, ...details, measured])}
${details.map((section) => sectionHtml("section", section)).join("\n")}
${sectionHtml("footer", measured)}
</main>
</body>
</html>
`;
}

function termsOf(circumstances: Circumstances): string {
  return circumstances
    .map(([name, value]) => `<div><dt>${escaped(name)}</dt><dd>${escaped(value)}</dd></div>`)
    .join("");
}

interface Section {
  /** What a link to it has behind the `#`. */
  readonly id: string;
  readonly title: string;
  readonly html: string;
}

function contents(sections: readonly Section[]): string {
  const items = sections.map(({ id, title }) => `<li><a href="#${id}">${escaped(title)}</a></li>`);
  return `<nav id="contents" aria-label="Contents"><ol>${items.join("")}</ol></nav>`;
}

function sectionHtml(element: "section" | "footer", { id, title, html }: Section): string {
  return `<${element} id="${id}">
<div class="heading"><h2>${escaped(title)}</h2><a href="#contents">Contents</a></div>
${html}
</${element}>`;
}

function titlesOf(runs: readonly ReportRun[]): string[] {
  return [...new Set(mainFirst(runs).map(titleOf))];
}

/** In the order in which the faults were tried. */
function byFault(
  runs: readonly ReportRun[],
): (readonly [fault: ComparedFaultName, results: readonly ComparedResult[]])[] {
  return [...Map.groupBy(resultsOf(runs), ({ fault }) => fault)];
}

const LEGEND =
  "The large figure is the longest time for which a transaction kept rows locked at any participant. Where a fault strikes a participant, as when it is cut off or killed, both sides are also given. Latency is the time until any answer, also an abort or the client's timeout. If runs were repeated, each figure is their median, with the range beside it. Unless a cell says otherwise, all databases agree, and nearly all transactions committed.";

/** The three protocols get a summary of their own, if all of them ran and others did too. */
function summariesOf(report: Report): Section[] {
  const { runs, workload } = report;
  const summary = (sentences: readonly string[], note: string, shown: readonly ReportRun[]): string =>
    `${matrix(shown, report)}
<p class="soft">${note}</p>
<ul class="conclusions">${sentences.map((text) => `<li>${escaped(text)}</li>`).join("")}</ul>`;
  const ofAll = conclusions(mainFirst(runs), workload);
  const main = runs.filter(isMain);
  const hasAllThree = mainProtocols.every((name) => main.some(({ protocol }) => protocol === name));
  if (!hasAllThree || main.length === runs.length)
    return [{ id: "summary", title: "Summary", html: summary(ofAll, LEGEND, runs) }];
  const ofMain = conclusions(mainFirst(main), workload);
  const further = ofAll.filter((text) => !ofMain.includes(text));
  return [
    { id: "summary", title: "The three protocols", html: summary(ofMain, LEGEND, main) },
    {
      id: "variants",
      title: "Variants and baselines",
      html: summary(further, "The same figures, with the three protocols first for comparison.", runs),
    },
  ];
}

/** A summary with more protocols has no room for reasons, which each fault's section also has. */
const MOST_EXPLAINED = 3;

/** A row for each fault, and a column for each protocol. On a phone the columns are lines below each other. */
function matrix(all: readonly ReportRun[], report: Report): string {
  const titles = titlesOf(all);
  const head = titles.map((title, index) => `<th scope="col">${dot(index)}${escaped(title)}</th>`).join("");
  const rows = byFault(all).map(([fault, runs]) => {
    const cells = titles.map((title) => {
      const run = runs.find((each) => titleOf(each) === title);
      if (run === undefined) return "<td></td>";
      const reason = titles.length > MOST_EXPLAINED ? "" : explain(run, report).reason;
      const caveat = run.fault === "none" ? doubledVotesText(costsOf(title, all)) : "";
      return cell(run, report.workload, `${reason} ${caveat}`.trim());
    });
    return `<tr><th scope="row">${escaped(capitalized(comparedFaults[fault].title))}</th>${cells.join("")}</tr>`;
  });
  const names = titles.map((title, index) => `.matrix td:nth-of-type(${index + 1}){--name:"${title}"}`);
  return `<style>${names.join("")}</style>
<div class="scroll"><table class="matrix"><thead><tr><th></th>${head}</tr></thead><tbody>${rows.join("")}</tbody></table></div>`;
}

/** A smaller share of commits is worth a word. */
const NEARLY_ALL = 0.97;

function cell(result: ComparedResult, workload: string | null, reason: string): string {
  const { verdict, runs, counted, lockedMs, lockedAtStruckMs, lockedAtOthersMs, submitted, committed, unknown } =
    result;
  const alike = runs.filter((run) => run.verdict === verdict);
  const isOfWorkload = verdict === "invalid" && !alike.some((run) => isSplit(run, workload));
  const text = verdict === "valid" ? "" : isOfWorkload ? "a condition does not hold" : marks[verdict];
  const share = submitted === 0 ? 1 : committed / submitted;
  const remarks = [
    share < NEARLY_ALL && `${Math.round(share * 100)} % committed`,
    unknown > 0 && `${unknown} unknown`,
    counted < runs.length && `${counted} of ${runs.length} runs`,
  ].filter(Boolean);
  return [
    `<td><strong><small>rows locked for</small> ${durationText(lockedMs.median)} <small>${rangeText(lockedMs)}</small></strong>`,
    lockedAtStruckMs === null ? "" : `<span class="side">struck participant: ${spreadText(lockedAtStruckMs)}</span>`,
    lockedAtOthersMs === null ? "" : `<span class="side">the others: ${spreadText(lockedAtOthersMs)}</span>`,
    result.outageMs === null ? "" : `<span>in an outage of ${durationText(result.outageMs.median)}</span>`,
    `<span>latency p50 ${durationText(result.latencyP50Ms.median)}, p99 ${durationText(result.latencyP99Ms.median)}</span>`,
    remarks.length === 0 ? "" : `<em class="soft">${remarks.join(", ")}</em>`,
    text === "" ? "" : `<em class="${verdict}" title="${escaped(alike[0]?.why ?? "")}">${text}</em>`,
    reason === "" ? "" : `<p>${escaped(reason)}</p>`,
    "</td>",
  ].join("");
}

function explain(result: ComparedResult, { runs, moment }: Report): Explanation {
  return explanationOf(result, moment, costsOf(titleOf(result), runs));
}

function explanationItem(result: ComparedResult, report: Report): string {
  const { observed, reason } = explain(result, report);
  return `<li><strong>${escaped(titleOf(result))}.</strong> ${escaped(`${observed} ${reason}`)}</li>`;
}

function costsOf(title: string, runs: readonly ReportRun[]): Costs | null {
  return runs.find((run) => titleOf(run) === title && run.costs)?.costs ?? null;
}

const costNames: Readonly<Record<CostMeasure, string>> = {
  messages: "messages",
  messageDelays: "message delays",
  forcedWrites: "forced writes",
};

const COSTS =
  "These are medians over the commits that no fault touched, counted as in Gray and Lamport's “Consensus on Transaction Commit”: without work, clients' requests, acknowledgements of the decision, messages that only serve the client's answer or let acceptors forget, and writes after the decision. A forced write waits for the disk, and message delays count the messages that must follow one another. N is the number of participants that vote, and F the number of acceptors that may fail. The paper leaves out three-phase commit, whose formulas follow the same rules.";

function costsSections(runs: readonly ReportRun[]): Section[] {
  const rows = titlesOf(runs).flatMap((title) => {
    const costs = costsOf(title, runs);
    if (!costs) return [];
    const { branches, failures, commits, measures } = costs;
    const ofPaxos = measures.some(({ formula }) => formula.includes("F")) ? `, F = ${failures}` : "";
    const head = `<th scope="rowgroup" rowspan="${measures.length}">${escaped(title)}<br><span class="soft">N = ${branches}${ofPaxos}; ${commits} commits</span></th>`;
    return measures.map(({ measure, measured, formula, byFormula, differences }, at) => {
      const reasons = differences.map(({ by, why }) => `${signed(by)}: ${escaped(why)}`);
      const cells = [
        costNames[measure],
        measured,
        [...new Set([formula, String(byFormula)])].join(" = "),
        reasons.join("<br>"),
      ];
      return `<tr>${at === 0 ? head : ""}${cells.map((text) => `<td>${text}</td>`).join("")}</tr>`;
    });
  });
  const html = `<p class="soft">${COSTS}</p>
<div class="scroll"><table class="figures costs"><thead><tr><th></th><th></th><th>measured</th><th>formula</th><th>why they differ</th></tr></thead><tbody>${rows.join("")}</tbody></table></div>`;
  return rows.length === 0 ? [] : [{ id: "costs", title: "What a commit costs", html }];
}

function totalsSections({ totals = [] }: Report): Section[] {
  if (totals.length === 0) return [];
  const { caption, head, rows, notes } = totalsTable(totals);
  const html = `<p class="soft">${escaped(caption)}</p>
<div class="scroll"><table class="figures totals"><thead>${rowOf("th", head)}</thead><tbody>${rows.map((row) => rowOf("td", row)).join("")}</tbody></table></div>
<p class="soft">${notes.map(escaped).join("<br>")}</p>`;
  return [{ id: "totals", title: "What a whole transaction costs", html }];
}

function rowOf(element: "th" | "td", cells: readonly string[]): string {
  return `<tr>${cells.map((text) => `<${element}>${escaped(text)}</${element}>`).join("")}</tr>`;
}

function faultSection(fault: ComparedFaultName, runs: readonly ComparedResult[], report: Report): Section {
  const { drawings, workload } = report;
  const titles = titlesOf(report.runs);
  const { title, what } = comparedFaults[fault];
  const inOrder = titles.flatMap((name) => runs.find((run) => titleOf(run) === name) ?? []);
  const colours = inOrder.map((run) => colourOf(titles.indexOf(titleOf(run))));
  const charted = inOrder.map(({ typical }) => typical);
  const isRepeated = inOrder.some((each) => each.runs.length > 1);
  const own = mainFirst(drawings.filter((drawing) => drawing.fault === fault));
  const legends = new Set(own.flatMap(({ protocol }) => protocols[protocol].legend ?? []));
  const html = `<p>${escaped(`${capitalized(what)}.`)}${isRepeated ? REPEATED : ""}</p>
<ul class="conclusions">${inOrder.map((result) => explanationItem(result, report)).join("")}</ul>
<div class="charts">
<figure><figcaption>Transactions that keep rows locked, counted at each participant</figcaption>${locksChart(charted, colours)}</figure>
<figure><figcaption>Commits a second</figcaption>${commitsChart(charted, colours)}</figure>
</div>
${comparedFaults[fault].at === null ? "" : `<p class="soft">${AIMED}</p>`}
<div class="scroll"><table class="figures"><thead><tr><th></th><th>committed</th><th>aborted</th><th>unknown</th><th>from vote to decision, p50</th><th>latency, p50</th><th>latency, p99</th><th>latency, max</th></tr></thead><tbody>${inOrder.map(figuresRow).join("")}</tbody></table></div>
${abortList(inOrder)}
${inOrder
  .flatMap((each) => each.runs)
  .flatMap((run) => violationList(run, workload))
  .join("")}
${own.length === 0 || fault === "none" ? "" : `<p class="soft">${DRAWN}</p>`}
${Array.from(legends, (legend) => `<p class="soft">${escaped(legend)}</p>`).join("")}
${own.map(({ caption, svg }) => `<details><summary>${escaped(caption)}</summary><div class="scroll">${svg}</div></details>`).join("\n")}`;
  return { id: `fault-${fault}`, title: capitalized(title), html };
}

const REPEATED =
  " The charts show the run with each protocol's median lock, and the table counts the outcomes of all runs. A run with a longer outage has more transactions.";

/** What the charts show besides a fault that aims at a moment of the commit. */
const AIMED =
  "A message or a client's commit is delayed shortly before the fault, so that it strikes at the chosen moment. Locks therefore rise before the shaded time, and the longest lock includes that delay.";

/** What the diagrams of a fault leave out. */
const DRAWN =
  "For each kind of protocol, a diagram shows the transaction that held its locks longest in any run, until the last database knew the decision. Time is not to scale, and repeated messages are drawn once.";

function figuresRow(run: ComparedResult): string {
  const { committed, aborted, unknown, latencyP50Ms, latencyP99Ms, latencyMaxMs, typical } = run;
  const cells = [
    ...[committed, aborted, unknown].map((count) => count.toLocaleString("en-US")),
    durationText(typical.inDoubtMs.p50),
    ...[latencyP50Ms, latencyP99Ms, latencyMaxMs].map(spreadText),
  ];
  return `<tr><th scope="row">${escaped(titleOf(run))}</th>${cells.map((text) => `<td>${text}</td>`).join("")}</tr>`;
}

/** Why transactions aborted under a fault; docs/reference/errors.md explains the reasons. */
function abortList(runs: readonly ComparedResult[]): string {
  const reasons = runs.flatMap((run) => {
    const text = abortsText(...run.runs);
    return text === "" ? [] : [`${titleOf(run)}: ${text}`];
  });
  return reasons.length === 0 ? "" : `<p class="soft">Reasons for aborts. ${escaped(reasons.join("; "))}.</p>`;
}

/** How many violations of a run the page lists. */
const SHOWN = 5;

function violationList(run: ReportRun, workload: string | null): string[] {
  const { violations } = run;
  if (violations.length === 0) return [];
  const items = violations.slice(0, SHOWN).map(({ what }) => `<li>${escaped(what)}</li>`);
  const more = violations.length > SHOWN ? `<li>and ${violations.length - SHOWN} more</li>` : "";
  return [
    `<div class="warning"><p>${escaped(titleOf(run))}: ${isSplit(run, workload) ? "the databases disagree" : "a condition does not hold"}.</p><ul>${items.join("")}${more}</ul></div>`,
  ];
}

function dot(index: number): string {
  return `<i class="dot" style="background:${colourOf(index)}"></i>`;
}

const COLOURS = 7;

function colourOf(index: number): string {
  return `var(--protocol-${(index % COLOURS) + 1})`;
}
