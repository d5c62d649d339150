/** Writes a report in Markdown. */

import type { ReportContents } from "./report.ts";
import type { PrintedTable } from "./tables.ts";

const GIB = 1024 ** 3;

/** @param nemcon its version @param command the command that repeats the run */
export function pageOf(contents: ReportContents, nemcon: string, command: string): string {
  const { summary, sections, warnings, compared, violations } = contents;
  const { startedAt, elapsedSeconds, machine, workload, rounds, seconds } = contents.facts;
  const { data = `Each table has ${workload.records.toLocaleString("en-US")} rows` } = contents;
  const blocks = [
    `# ${contents.title}`,
    `${contents.about} All servers and the client share ${machine.cores} cores.`,
    summary === undefined || summary.rows.length === 0 ? "" : aligned(summary),
    "This command wrote the report, and repeats the run:",
    fenced(command, "sh"),
    bullets([
      `nemcon ${nemcon}, ${startedAt.slice(0, 10)}, ${Math.round(elapsedSeconds)} s`,
      `${machine.cpu}, ${machine.cores} cores, ${(machine.memoryBytes / GIB).toFixed(0)} GiB, ${machine.system}`,
      `data on ${machine.fileSystem ?? "a file system that the system does not name"}`,
      `Node ${machine.node}, SQLite ${machine.sqlite}, grpc-js ${machine.grpc}`,
    ]),
    ...(warnings.length === 0 ? [] : ["**Warnings:**", bullets(warnings)]),
    ...sections.flatMap(({ title, about = "", chart = "", tables, notes = [] }) => [
      `## ${title}`,
      about,
      chart === "" ? "" : fenced(chart, "text"),
      ...tables.map(aligned),
      bullets(notes),
    ]),
    "## How it is measured",
    bullets([
      `${data}, and the seed is ${workload.seed}. Rates and times are medians of ${rounds === 1 ? "one round" : `${rounds} rounds`} of ${seconds} s. lab/bench/README.md explains each row.`,
      `The answers of every measurement are compared with the databases: ${compared.toLocaleString("en-US")} in this run${violations.length === 0 ? ", and all agree" : ""}. One answer that does not agree makes a run invalid.`,
    ]),
    ...(violations.length === 0 ? [] : ["**Invalid:**", bullets(violations)]),
  ];
  return `${blocks.filter((block) => block !== "").join("\n\n")}\n`;
}

function bullets(lines: readonly string[]): string {
  return lines.map((line) => `- ${line}`).join("\n");
}

function fenced(text: string, language: string): string {
  return `\`\`\`${language}\n${text}\n\`\`\``;
}

function aligned({ head, rows }: PrintedTable): string {
  const widths = head.map((_, column) => Math.max(3, ...[head, ...rows].map((row) => (row[column] ?? "").length)));
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(" | ")} |`;
  return [line(head), line(widths.map((width) => "-".repeat(width))), ...rows.map(line)].join("\n");
}
