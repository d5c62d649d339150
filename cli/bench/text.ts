/** What `nemcon bench` prints for people. */

import type { ReportContents } from "../../lab/bench/index.ts";
import { table, type Output } from "../output.ts";

export function reportText(output: Output, contents: ReportContents): string {
  const { facts, sections, warnings, compared, violations } = contents;
  const { machine, rounds, seconds } = facts;
  return [
    `${machine.cpu}, ${machine.cores} cores, ${machine.fileSystem ?? "unknown file system"}, Node ${machine.node}; ${rounds === 1 ? "one round" : `${rounds} rounds`} of ${seconds} s`,
    ...sections.flatMap(({ tables, notes = [] }) => [
      ...tables.map(({ head, rows }) => table(head, rows)),
      notes.join("\n"),
    ]),
    warnings.map((line) => `${output.style("yellow", "warning")}  ${line}`).join("\n"),
    violations.length === 0
      ? `${output.style("green", "VALID")}: all ${compared.toLocaleString("en-US")} answers agree with the databases.`
      : `${output.style("red", "INVALID")}: ${violations.join("; ")}`,
  ]
    .filter((block) => block !== "")
    .join("\n\n");
}
