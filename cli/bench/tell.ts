/** What `nemcon bench` prints for people. */

import {
  checksOf,
  postgresTables,
  replicasTables,
  said,
  type BenchReport,
  type PostgresReport,
  type ReplicasReport,
} from "../../lab/bench/index.ts";
import { table, type Output } from "../output.ts";

export function reportText(output: Output, report: BenchReport): string {
  const { rates, cpu, limits, figures, profile, functions, batches, disturbed, invalid } = said(report);
  const tables = [rates, cpu, limits, figures, profile, functions];
  return [
    heading(report),
    ...tables.filter(({ rows }) => rows.length > 0).map(({ head, rows }) => table(head, rows)),
    ...(batches === null ? [] : [batches]),
    ...(disturbed === null ? [] : [disturbed]),
    ...invalid.map((line) => `${output.style("yellow", "invalid")}  ${line}`),
    verdict(output, report.measurements),
  ].join("\n\n");
}

export function postgresText(output: Output, report: PostgresReport): string {
  return [
    heading(report),
    ...postgresTables(report).map(({ head, rows }) => table(head, rows)),
    report.figures.map(({ name, meaning }) => `${name}: ${meaning}`).join("\n"),
    verdict(output, [
      ...report.measurements.map((each) => ({ ...each, name: each.way })),
      ...report.sidecar.map((each) => ({ ...each, name: "sidecar" })),
    ]),
  ].join("\n\n");
}

export function replicasText(output: Output, report: ReplicasReport): string {
  return [
    heading(report),
    ...replicasTables(report).map(({ head, rows }) => table(head, rows)),
    report.figures.map(({ name, meaning }) => `${name}: ${meaning}`).join("\n"),
    verdict(output, checksOf(report)),
  ].join("\n\n");
}

function heading({ machine, rounds, seconds }: BenchReport | PostgresReport | ReplicasReport): string {
  return `${machine.cpu}, ${machine.cores} cores, ${machine.fileSystem ?? "unknown file system"}, Node ${machine.node}; ${rounds === 1 ? "one round" : `${rounds} rounds`} of ${seconds} s`;
}

function verdict(
  output: Output,
  measurements: readonly Pick<BenchReport["measurements"][number], "name" | "compared" | "violations">[],
): string {
  const compared = measurements.reduce((sum, each) => sum + each.compared, 0);
  const wrong = measurements.flatMap(({ name, violations }) => violations.map((text) => `${name}: ${text}`));
  return wrong.length === 0
    ? `${output.style("green", "VALID")}: all ${compared.toLocaleString("en-US")} answers agree with the databases.`
    : `${output.style("red", "INVALID")}: ${wrong.join("; ")}`;
}
