/** The report of a comparison: one HTML file without scripts, for phones too, in light or dark colours. */

import { palette } from "../../service/http/index.ts";
import { mainProtocols } from "./contenders.ts";
import { comparedFaults, type ComparedFaultName } from "./faults.ts";
import type { ComparedRun, RunVerdict } from "./run.ts";
import { diagramStyle, escaped } from "../../trace/index.ts";
import { commitsChart, inDoubtChart } from "./charts.ts";
import {
  abortsText,
  capitalized,
  conclusions,
  durationText,
  isMain,
  isSplit,
  mainFirst,
  titleOf,
  type Contender,
} from "./summary.ts";

export interface ReportDrawing extends Contender {
  readonly fault: ComparedFaultName;
  readonly caption: string;
  readonly svg: string;
}

export type ReportRun = ComparedRun & Contender;

export interface Report {
  readonly runs: readonly ReportRun[];
  readonly drawings: readonly ReportDrawing[];
  /** What was run and where, as names and values. */
  readonly circumstances: readonly (readonly [name: string, value: string])[];
  /** null: the comparison is complete. */
  readonly cutShort: string | null;
  /** Why the figures may mislead; null: nothing is known that speaks against them. */
  readonly caution: string | null;
  /** The workload that the user chose; null: the usual one. */
  readonly workload: string | null;
}

const USUAL =
  "Every protocol runs the same transactions, on the same servers, under the same faults. A transaction changes rows in two of three databases, and must change both or neither.";

const SHARED =
  "With a shared journal the coordinators are replicas over PostgreSQL, and one takes over from another. This variant ran alone, on servers of its own, which favours it on a busy machine.";

/** What a cell says beside its figures. */
const marks: Readonly<Record<Exclude<RunVerdict, "valid">, string>> = {
  invalid: "databases disagree",
  unknown: "no verdict",
};

export function pageOf({ runs, drawings, circumstances, cutShort, caution, workload }: Report): string {
  const titles = titlesOf(runs);
  const summaries = summariesOf(runs, workload);
  const faults = byFault(runs).map(([fault, all]) => faultSection(fault, all, { titles, drawings, workload }));
  const measured = {
    id: "measured",
    title: "How this was measured",
    html: `<dl>${circumstances.map(([name, value]) => `<div><dt>${escaped(name)}</dt><dd>${escaped(value)}</dd></div>`).join("")}</dl>`,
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
${runs.some(({ journal }) => journal === "shared") ? `<p class="soft">${SHARED}</p>` : ""}${[cutShort, caution].map((text) => (text === null ? "" : `<p class="warning">${escaped(text)}</p>`)).join("")}
</header>
${contents([...summaries, ...faults, measured])}
${[...summaries, ...faults].map((section) => sectionHtml("section", section)).join("\n")}
${sectionHtml("footer", measured)}
</main>
</body>
</html>
`;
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
function byFault(runs: readonly ReportRun[]): (readonly [fault: ComparedFaultName, runs: readonly ReportRun[]])[] {
  return [...Map.groupBy(runs, ({ fault }) => fault)];
}

const LEGEND =
  "The large figure is the longest time that rows stayed locked because a database had voted to commit and was waiting for the decision. The small figures are the latency that clients saw, as p50 / p99. Unless a cell says otherwise, all databases agree, and nearly all transactions committed.";

/** The three protocols get a summary of their own, if all of them ran and others did too. */
function summariesOf(runs: readonly ReportRun[], workload: string | null): Section[] {
  const summary = (sentences: readonly string[], note: string, shown: readonly ReportRun[]): string =>
    `<ul class="conclusions">${sentences.map((text) => `<li>${escaped(text)}</li>`).join("")}</ul>
<p class="soft">${note}</p>
${matrix(shown, workload)}`;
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

/** A row for each fault, and a column for each protocol. On a phone the columns are lines below each other. */
function matrix(all: readonly ReportRun[], workload: string | null): string {
  const titles = titlesOf(all);
  const head = titles.map((title, index) => `<th scope="col">${dot(index)}${escaped(title)}</th>`).join("");
  const rows = byFault(all).map(([fault, runs]) => {
    const cells = titles.map((title) => {
      const run = runs.find((each) => titleOf(each) === title);
      return run === undefined ? "<td></td>" : cell(run, workload);
    });
    return `<tr><th scope="row">${escaped(capitalized(comparedFaults[fault].title))}</th>${cells.join("")}</tr>`;
  });
  const names = titles.map((title, index) => `.matrix td:nth-of-type(${index + 1}){--name:"${title}"}`);
  return `<style>${names.join("")}</style>
<div class="scroll"><table class="matrix"><thead><tr><th></th>${head}</tr></thead><tbody>${rows.join("")}</tbody></table></div>`;
}

/** A smaller share of commits is worth a word. */
const NEARLY_ALL = 0.97;

function cell(run: ComparedRun, workload: string | null): string {
  const { verdict, why, inDoubtMs, latencyMs, submitted, committed } = run;
  const { p50, p99 } = latencyMs;
  const text =
    verdict === "invalid" && !isSplit(run, workload)
      ? "a condition does not hold"
      : verdict === "valid"
        ? ""
        : marks[verdict];
  const share = submitted === 0 ? 1 : committed / submitted;
  const mark = [
    share < NEARLY_ALL ? `<em class="soft">${Math.round(share * 100)} % committed</em>` : "",
    text === "" ? "" : `<em class="${verdict}" title="${escaped(why)}">${text}</em>`,
  ].join("");
  return `<td><strong>${durationText(inDoubtMs.max)}</strong><span>${durationText(p50)} / ${durationText(p99)}</span>${mark}</td>`;
}

function faultSection(
  fault: ComparedFaultName,
  runs: readonly ReportRun[],
  { titles, drawings, workload }: Pick<Report, "drawings" | "workload"> & { readonly titles: readonly string[] },
): Section {
  const { title, what } = comparedFaults[fault];
  const inOrder = titles.flatMap((name) => runs.find((run) => titleOf(run) === name) ?? []);
  const colours = inOrder.map((run) => colourOf(titles.indexOf(titleOf(run))));
  const own = mainFirst(drawings.filter((drawing) => drawing.fault === fault));
  const html = `<p>${escaped(`${capitalized(what)}.`)}</p>
<div class="charts">
<figure><figcaption>Branches in doubt, which wait for the decision with their rows locked</figcaption>${inDoubtChart(inOrder, colours)}</figure>
<figure><figcaption>Commits a second</figcaption>${commitsChart(inOrder, colours)}</figure>
</div>
${comparedFaults[fault].at === null ? "" : `<p class="soft">${AIMED}</p>`}
<div class="scroll"><table class="figures"><thead><tr><th></th><th>committed</th><th>aborted</th><th>unknown</th><th>time in doubt, p50</th><th>latency, max</th></tr></thead><tbody>${inOrder.map(figuresRow).join("")}</tbody></table></div>
${abortList(inOrder)}
${inOrder.flatMap((run) => violationList(run, workload)).join("")}
${own.length === 0 || fault === "none" ? "" : `<p class="soft">${DRAWN}</p>`}
${own.map(({ caption, svg }) => `<details><summary>${escaped(caption)}</summary><div class="scroll">${svg}</div></details>`).join("\n")}`;
  return { id: `fault-${fault}`, title: capitalized(title), html };
}

/** What the charts show besides a fault that aims at a moment of the commit. */
const AIMED =
  "Some links are slowed shortly before the fault, so that it strikes while messages are in flight. Branches in doubt therefore rise before the shaded time. The cluster has a second coordinator, through which transactions on unlocked rows can still commit.";

/** What the diagrams of a fault leave out. */
const DRAWN =
  "For each kind of protocol that held locks for a second or more, a diagram shows the transaction that held them longest, until the last database knew the decision. Repeated messages are drawn once.";

function figuresRow(run: ReportRun): string {
  const { committed, aborted, unknown, inDoubtMs, latencyMs } = run;
  const cells = [
    ...[committed, aborted, unknown].map((count) => count.toLocaleString("en-US")),
    ...[inDoubtMs.p50, latencyMs.max].map(durationText),
  ];
  return `<tr><th scope="row">${escaped(titleOf(run))}</th>${cells.map((text) => `<td>${text}</td>`).join("")}</tr>`;
}

/** Why transactions aborted under a fault; docs/reference/errors.md explains the reasons. */
function abortList(runs: readonly ReportRun[]): string {
  const reasons = runs.flatMap((run) => {
    const text = abortsText(run);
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

const styles = `${palette}
a{color:var(--focus)}
nav ol{columns:13rem;margin:16px 0 0;padding:10px 16px;list-style:none;background:var(--card);border-radius:12px;font-size:.875rem}
nav a{display:block;padding:3px 0;break-inside:avoid}
.heading{display:flex;justify-content:space-between;align-items:baseline;gap:16px}.heading a{font-size:.875rem}
#summary h2{margin-top:24px}
.conclusions{padding-left:1.2em;max-width:50rem}.conclusions li{margin:6px 0}
.matrix{width:100%;margin:16px 0 4px}
.matrix th{text-align:left;font-weight:600;padding:10px 10px 10px 0;vertical-align:top}
.matrix thead th{color:var(--soft);font-size:.875rem;padding:0 8px 8px 11px;vertical-align:bottom}
.matrix td{padding:8px;border:3px solid var(--paper);background:var(--card);border-radius:12px;vertical-align:top}
.matrix strong{display:block;font-size:1.3rem;line-height:1.2}
.matrix span{display:block;color:var(--soft);font-size:.75rem;white-space:nowrap}
em{display:block;font-style:normal;font-size:.8125rem;font-weight:600}.invalid{color:var(--bad)}.unknown{color:var(--unsure)}
.dot{display:inline-block;width:.7em;height:.7em;border-radius:50%;margin-right:.45em}
.charts{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,420px),1fr));gap:16px}
figure{margin:0}.chart{width:100%;height:auto;font-size:12px;fill:var(--soft)}
.chart path{fill:var(--curve);fill-opacity:.3;stroke:var(--curve)}.outage{fill:var(--outage)}
.figures{margin:12px 0;font-size:.875rem}
.figures th,.figures td{text-align:right;padding:5px 0 5px 14px;border-bottom:1px solid var(--faint)}
.figures th:first-child{text-align:left;padding-left:0}.figures td{white-space:nowrap}
details{margin:8px 0}summary{cursor:pointer;padding:4px 0}
.warning{border-left:4px solid var(--bad);background:var(--card);padding:8px 16px;margin:12px 0;border-radius:4px}
dl{display:grid;gap:8px 24px;grid-template-columns:repeat(auto-fit,minmax(min(100%,260px),1fr))}
dt{margin:0}dd{margin:0;overflow-wrap:anywhere}
@media (max-width:760px){main{padding:16px 12px 48px}nav ol{columns:2}
.matrix,.matrix tbody,.matrix tr,.matrix th{display:block}.matrix thead{display:none}.matrix th{padding:16px 0 4px}
.matrix td{display:grid;grid-template-columns:1fr 4rem 8rem;align-items:baseline;gap:0 8px;border-width:0 0 2px;border-radius:0;padding:5px 8px}
.matrix td::before{content:var(--name);font-size:.875rem}.matrix td:empty{display:none}
.matrix strong{font-size:1rem;text-align:right}.matrix span{text-align:right}.matrix em{grid-column:1/-1}
.figures{font-size:.75rem}.figures th,.figures td{padding-left:5px}.figures thead th{font-weight:400}}
`;
