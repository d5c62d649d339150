/** Three tiers of tests: unit (values in, values out), integration (one process), system (real processes). */
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

const system = "test/system/**/*.test.ts";
const integration = "test/integration/**/*.test.ts";
/** Files that take minutes in CI. */
const long = /kill-at-|conformance\/|differential|simulate\/(run|databases)|lab\/bugs/;
/** Tests that measure rates. */
const rates = ["test/system/overload.test.ts", "test/system/shares.test.ts"];

/**
 * System tests that `npm test` runs, so that it ends within minutes. CI runs all, and whoever names a file runs that.
 */
const quick = ["callers", "clients", "locks", "messages", "protocols", "queries", "transactions"].map(
  (name) => `test/system/${name}.test.ts`,
);
const isWhole = process.env["CI"] === "true" || process.argv.some((argument) => argument.includes("test/"));

/** Begins the files that take minutes first, so that no worker is idle while another one runs the last of them. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const isLong = ({ moduleId }: TestSpecification): boolean => long.test(moduleId);
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))];
  }
}

export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    // A proxy that is not there: no connection between servers, or to them, may go through it.
    env: { grpc_proxy: "http://127.0.0.1:9" },
    reporters: ["default", "./tools/tally-reporter.ts"],
    // One more than there are processors on a small machine: tests of processes wait much.
    maxWorkers: "150%",
    projects: [
      {
        test: {
          name: "unit",
          include: ["test/**/*.test.ts"],
          exclude: [integration, system],
          // Simulations take the processor and not time: on a busy machine a slow one is no failure.
          testTimeout: 300_000,
          hookTimeout: 300_000,
        },
      },
      {
        test: {
          name: "integration",
          include: [integration],
          // Tests of recovery on database servers wait much.
          exclude: isWhole ? [] : ["test/integration/databases/recovery.test.ts"],
          testTimeout: 30_000,
          hookTimeout: 30_000,
        },
      },
      {
        test: {
          name: "system",
          include: isWhole ? [system] : quick,
          exclude: rates,
          globalSetup: "./tools/bundle-for-tests.ts",
          testTimeout: 120_000,
          hookTimeout: 120_000,
          // Whole clusters, which mostly wait for disks and for each other: more than two at once do not on a small machine.
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          name: "rates",
          include: isWhole ? rates : [],
          testTimeout: 120_000,
          hookTimeout: 120_000,
          // Each alone on the machine, after all others.
          maxWorkers: 1,
          sequence: { groupOrder: 2 },
        },
      },
    ],
  },
});
