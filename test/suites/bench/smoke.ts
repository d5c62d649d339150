/** Runs cases of `nemcon bench` at their smallest. */

import { chmodSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import type { BenchReport } from "../../../lab/bench/index.ts";
import { freshDirectory, nemconAlone } from "../../cli/nemcon.ts";
import { condaPrograms, serversFolder } from "../../support/conda.ts";
import { inCi } from "../../support/counts.ts";

export const SMALLEST = ["bench", "--quick", "--seconds", "0.1", "--rows", "1000", "--json"];

/** Expects that each way commits, that its data is right, and that no file is left. Only CI has every toolchain. */
export async function smoke(...flags: string[]): Promise<BenchReport> {
  const directory = freshDirectory();
  // Under root, PostgreSQL runs as another user.
  chmodSync(directory, 0o755);
  const environment = { MYSQLD: join(condaPrograms("mysql-server") ?? "", "mysqld"), XDG_CACHE_HOME: serversFolder };
  const { code, stdout, stderr } = await nemconAlone([...SMALLEST, "--directory", directory, ...flags], {
    environment,
  });
  expect(code, stdout + stderr).toBe(0);
  const report = JSON.parse(stdout) as BenchReport;
  expect(report).toMatchObject({ verdict: "valid", cutShort: null, ...(inCi && { skipped: [] }) });
  expect(report.measurements.filter(({ committed }) => committed === 0)).toEqual([]);
  expect(readdirSync(directory)).toEqual([]);
  return report;
}
