/**
 * Three kinds of tests: unit (values in, values out), integration (one process), system (real processes). Which of their
 * files a run has is in tools/tiers.ts.
 */
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { BaseSequencer, parseCLI, type TestSpecification } from "vitest/node";
import { leftOut, tierOf } from "./tools/tiers.ts";

const system = ["test/system/**/*.test.ts", "test/released/system/**/*.test.ts", "test/soak/**/*.test.ts"];
const integration = "test/integration/**/*.test.ts";
/**
 * Files that get a process of their own, and Vite's module runner: they replace a module with `vi.mock`, or install
 * OpenTelemetry or patch `fetch` for the whole process.
 */
const isolated = [
  "test/cli/compare.test.ts",
  "test/integration/databases/enlisted-calls.test.ts",
  "test/runtime/net/tls.test.ts",
  "test/system/deployment/telemetry.test.ts",
];
/**
 * Benchmarks keep dozens of processes busy, each in a session of its own. Linux shares the processors among sessions, so a
 * test beside them would starve. They run before all other files.
 */
const benchmarks = "test/system/lab/bench*.test.ts";
/** The last files of their projects: long ones that mostly wait for timeouts of the product. */
const last = /system\/\w+\/(compare|dev-page|flood)\.test/;

// Only the arguments: the path of the program itself may contain anything.
const { filter: named } = parseCLI(["vitest", ...process.argv.slice(2)], { allowUnknownOptions: true });
const tier = tierOf(process.env);
const excluded = leftOut(tier, named);

// Workers and the processes that they start would each strip the types of hundreds of modules, and compile them.
process.env["NODE_COMPILE_CACHE"] ??= join(import.meta.dirname, "node_modules", ".cache", "compiled");

/**
 * Runs the unit tests last, and right before them the system tests that wait much, so that the two overlap. Unit tests are
 * also many and short, so that no worker is idle while another one runs the last file.
 */
class ProcessesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId, project }: TestSpecification): number =>
      2 * ["isolated", "integration", "system", "unit"].indexOf(project.name) + (last.test(moduleId) ? 1 : 0);
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b));
  }
}

const common = {
  // A proxy that is not there: no connection between servers, or to them, may go through it.
  env: { grpc_proxy: "http://127.0.0.1:9" },
  // These limits end a test that hangs. They are no bounds: on a busy machine a slow test is no failure.
  expect: { poll: { timeout: 40_000 } },
  testTimeout: tier === "soak" ? 3_600_000 : 300_000,
  hookTimeout: 300_000,
  sequence: { groupOrder: 2 },
};

/**
 * Node loads the sources itself, as it does for users: under Vite's module runner simulations take a third longer. A worker
 * keeps its modules from one file to the next, since they take more than a second to load.
 */
const native = {
  isolate: false,
  experimental: { viteModuleRunner: false, nodeLoader: false },
  setupFiles: ["./test/support/shared-worker.ts"],
};

export default defineConfig({
  test: {
    sequence: { sequencer: ProcessesFirst },
    reporters: ["default", ["./tools/overdue-reporter.ts", { everyMinutes: 5 }], "./tools/tally-reporter.ts"],
    globalSetup: "./tools/bundle-for-tests.ts",
    // More than there are processors, since tests also wait for the disk and for timeouts.
    maxWorkers: availableParallelism() + (tier === "quick" ? 1 : 2),
    projects: [
      {
        test: {
          ...common,
          ...native,
          name: "unit",
          include: ["test/**/*.test.ts"],
          exclude: [integration, ...system, ...isolated, ...excluded],
        },
      },
      { test: { ...common, name: "isolated", include: isolated, exclude: excluded } },
      {
        test: {
          ...common,
          ...native,
          name: "integration",
          include: [integration],
          exclude: [...isolated, ...excluded],
        },
      },
      {
        test: {
          ...common,
          ...native,
          name: "system",
          include: system,
          exclude: [benchmarks, ...isolated, ...excluded],
        },
      },
      {
        test: {
          ...common,
          ...native,
          name: "benchmarks",
          include: [benchmarks],
          exclude: excluded,
          sequence: { groupOrder: 1 },
          maxWorkers: availableParallelism() + 1,
          testTimeout: 3 * common.testTimeout,
        },
      },
    ],
  },
});
