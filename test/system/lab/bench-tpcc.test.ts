/** `nemcon bench --tpcc` at its smallest, on real processes and PostgreSQL. */

import { expect, test } from "vitest";
import type { BenchReport } from "../../../lab/bench/index.ts";
import type { TpccResults } from "../../../lab/bench/tpcc/figures.ts";
import { nemconAlone } from "../../cli/nemcon.ts";
import { isMissing } from "../../support/database-servers.ts";

test.skipIf(isMissing("postgres"))("each way keeps the data consistent, and is divided by its baseline", async () => {
  const command = "bench --tpcc --quick --seconds 0.1 --rows 1000 --only plain,functions,statements,postgres --json";
  const { code, stdout, stderr } = await nemconAlone(command.split(" "));
  expect(code, stdout + stderr).toBe(0);
  const { verdict, figures, measurements } = JSON.parse(stdout) as BenchReport<TpccResults>;
  const rate = (part: string) => measurements.find((each) => each.part === part)!.perSecond;
  expect(verdict).toBe("valid");
  expect(Math.min(...measurements.map(({ committed }) => committed))).toBeGreaterThan(0);
  expect(measurements.flatMap(({ reasons }) => Object.keys(reasons)).join()).not.toMatch(/FAILED|CONSTRAINT|INTERNAL/);
  expect(figures).toMatchObject([
    { name: "tpcc-statements", target: 1.1, rounds: [rate("statements") / rate("postgres")] },
    { name: "tpcc-crowded", target: 1.4, reached: null },
    { name: "tpcc-functions", target: 0.25, rounds: [rate("functions") / rate("plain")] },
    { name: "tpcc-reruns", target: 0.3, reached: null },
  ]);
});
