/** Public API of the benchmark: its list of cases, the harness that runs them, and the tables of its report. */

export { allCases, casesNamed } from "./cases.ts";
export type { BenchCase } from "./harness/case.ts";
export { runCases, type BenchReport } from "./harness/run.ts";
export { markdownOf, notesOf, tablesOf } from "./harness/tables.ts";
