/** Three tiers of tests: unit (values in, values out), integration (one process), system (real processes). */
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

const system = "test/system/**/*.test.ts";
const integration = "test/integration/**/*.test.ts";
/** Files that take minutes in CI. */
const long = /kill-at-|conformance\/|differential|simulate\/(run|databases)|lab\/bugs/;
const systemFiles = (...names: string[]): string[] => names.map((name) => `test/system/${name}.test.ts`);
/**
 * System tests that run with nothing beside them. Beside another cluster under load, a transaction can take seven times
 * as long on two processors. So these are the tests that measure rates or bound latencies, and the benchmark, whose many
 * processes would slow any other test.
 */
const alone = systemFiles(
  "bench",
  "compare",
  "deployment",
  "one-failure",
  "overload",
  "popular-rows",
  "queries",
  "shares",
);

/**
 * System tests that `npm test` runs, so that it ends within minutes. CI runs all, and a file that is named is run.
 */
const quick = systemFiles("locks", "messages", "protocols", "transactions");
/** Other tests that `npm test` leaves out, since they start many processes, wait for database servers, or search long. */
const slow = [
  "test/cli/{child,compare,compile-cache,lock,messages,serve,simulate,tx}.test.ts",
  "test/conformance/crash-points.test.ts",
  "test/lab/bugs.test.ts",
  "test/lab/simulate/{any-coordinator,databases-messages,databases-money,mistakes,replacement}.test.ts",
  "test/participant/resources/sqlite/planned.test.ts",
  "test/tools/spec.test.ts",
  "test/runtime/{journal/crash,link/processes}.test.ts",
  "test/integration/databases/{application,convoys,last-resource,recovery}.test.ts",
];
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
    // The default of one second would bound a latency in every test that only waits for something.
    expect: { poll: { timeout: 20_000 } },
    reporters: ["default", "./tools/tally-reporter.ts"],
    // One more than there are processors on a small machine: tests of processes wait much.
    maxWorkers: "150%",
    projects: [
      {
        test: {
          name: "unit",
          include: ["test/**/*.test.ts"],
          exclude: [integration, system, ...(isWhole ? [] : slow)],
          // Simulations take the processor and not time: on a busy machine a slow one is no failure.
          testTimeout: 300_000,
          hookTimeout: 300_000,
        },
      },
      {
        test: {
          name: "integration",
          include: [integration],
          exclude: isWhole ? [] : slow,
          testTimeout: 30_000,
          hookTimeout: 30_000,
        },
      },
      {
        test: {
          name: "system",
          include: isWhole ? [system] : quick,
          exclude: alone,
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
          name: "alone",
          include: isWhole ? alone : [],
          globalSetup: "./tools/bundle-for-tests.ts",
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
