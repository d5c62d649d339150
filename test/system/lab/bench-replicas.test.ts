/** `nemcon bench --replicas` at tiny sizes, on real processes and PostgreSQL servers. */

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { BenchReport } from "../../../lab/bench/index.ts";
import type { ReplicaResults } from "../../../lab/bench/replicas/figures.ts";
import { nemconAlone } from "../../cli/nemcon.ts";
import { isMissing } from "../../support/database-servers.ts";
import { withoutProgress } from "./progress.ts";

test.skipIf(isMissing("postgres"))(
  "each part runs at the size that was asked for, and its answers are true",
  async () => {
    const directory = mkdtempSync(join(tmpdir(), "nemcon-bench-test-"));
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
    const page = join(directory, "page.md");
    const sizes = ["--keys", "300", "--transactions", "700", "--quick", "--seconds", "0.1", "--rows", "1000"];
    const more = ["--profile", "--json", "--write", page];
    const { code, stdout, stderr } = await nemconAlone(["bench", "--replicas", ...sizes, ...more]);
    expect({ code, stderr: withoutProgress(stderr) }, stdout).toEqual({ code: 0, stderr: "" });
    const { verdict, figures, measurements, takeovers, log, profiles } = JSON.parse(
      stdout,
    ) as BenchReport<ReplicaResults>;
    expect(verdict).toBe("valid");
    expect(figures.map(({ name }) => name).join(" ")).toBe(
      "rate rate-keyed cpu-4-to-1 cpu-4-to-2 takeover serve-active serve-standby idle-connections idle-transactions takeover-aged log log-in-doubt disk-in-doubt",
    );

    expect(measurements.map((each) => `${each.journals} ${each.work} ${each.cpuMicros.coordinators.length}`)).toEqual([
      "local plain 1",
      "shared plain 1",
      "local keyed 1",
      "shared keyed 1",
      "shared plain 1",
      "shared plain 2",
      "shared plain 4",
    ]);
    for (const { committed } of measurements) expect(committed).toBeGreaterThan(0);

    // With the key of the request after the takeover.
    expect(takeovers).toMatchObject([{ keys: 301 }]);

    const { transactions, sizes: last } = log!.samples.at(-1)!;
    expect(transactions).toBe(700);
    for (const size of Object.values(last)) for (const value of Object.values(size)) expect(value).toBeGreaterThan(0);

    expect(profiles.map(({ process }) => process)).toEqual(["load", "coordinator", "bank-1", "bank-2"]);
    expect(readFileSync(page, "utf8")).toContain(`nemcon bench --replicas ${sizes.join(" ")}`);
  },
);
