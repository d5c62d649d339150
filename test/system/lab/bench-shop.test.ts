/** `nemcon bench --shop` at its smallest, on real processes and PostgreSQL servers. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { BenchReport } from "../../../lab/bench/index.ts";
import type { ProductionResults } from "../../../lab/bench/production/figures.ts";
import type { ShopResults } from "../../../lab/bench/shop/figures.ts";
import { freshDirectory, nemconAlone } from "../../cli/nemcon.ts";
import { isMissing } from "../../support/database-servers.ts";

test.skipIf(isMissing("postgres"))("every situation has its figure, and the books agree with the answers", async () => {
  const page = join(freshDirectory(), "page.md");
  const command = "bench --shop --overload-seconds 1.5 --quick";
  const { code, stdout, stderr } = await nemconAlone([...command.split(" "), "--profile", "--json", "--write", page]);
  expect(code, stdout + stderr).toBe(0);
  expect(stderr).toContain("9 of 9");
  const { verdict, figures, measurements, profiles, overloadSeconds } = JSON.parse(stdout) as BenchReport<ShopResults>;
  expect({ verdict, overloadSeconds }).toEqual({ verdict: "valid", overloadSeconds: 1.5 });
  expect(figures.map(({ name }) => name).join(" ")).toBe(
    "shop-overload shop-plain shop-mutual shop-transfers shop-hot shop-random shop-slow shop-flow shop-burst shop-gateway",
  );

  const random = measurements.find(({ situation, way }) => situation === "random" && way === "enlisted")!;
  for (const cpuMs of Object.values(random.cpuMsPerCommit)) expect(cpuMs).toBeGreaterThan(0);
  const burst = measurements.find(({ situation }) => situation === "burst")!;
  expect(burst.committed + burst.aborted + burst.unknown).toBe(500);
  const { memory = [] } = measurements.find(({ load }) => load === 4)!;
  expect(memory.filter(({ earlyMiB, lateMiB }) => earlyMiB > 0 && lateMiB > 0)).toHaveLength(6);

  expect(profiles.map(({ process }) => process).join(" ")).toBe(
    "load coordinator orders orders-enlisted stock stock-enlisted",
  );
  expect(readFileSync(page, "utf8")).toContain(`nemcon ${command} --rows 10000 `);
});

test.skipIf(isMissing("postgres"))(
  "in production, each figure divides the README's code by the fair limit",
  async () => {
    const command = "bench --shop --production --only hot,latency --quick --seconds 0.1 --rows 100 --json";
    const { code, stdout, stderr } = await nemconAlone(command.split(" "));
    expect(code, stdout + stderr).toBe(0);
    const { verdict, figures, measurements } = JSON.parse(stdout) as BenchReport<ProductionResults>;
    const of = (situation: string, way: string) =>
      measurements.find((each) => each.situation === situation && each.way === way)!;
    expect(verdict).toBe("valid");
    for (const { committed } of measurements) expect(committed).toBeGreaterThan(0);
    expect(figures).toMatchObject([
      { name: "production-hot", rounds: [of("hot", "readme").perSecond / of("hot", "fair").perSecond] },
      {
        name: "production-latency",
        rounds: [of("latency", "readme").latencyMs.p50 / of("latency", "fair").latencyMs.p50],
      },
    ]);
  },
);
