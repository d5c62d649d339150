/**
 * The core is the project `core`, and each suite of tools/suites/list.ts is a project too. A suite runs only if the command
 * names its project, or files. Which of the core's files a run has is in tools/tiers.ts.
 */
import { availableParallelism } from "node:os";
import { join, relative } from "node:path";
import { defineConfig } from "vitest/config";
import { BaseSequencer, parseCLI, type TestSpecification } from "vitest/node";
import { QUICK_GO } from "./tools/quick-go.ts";
import { folderOf, suites } from "./tools/suites/list.ts";
import { leftOut, limitMsOf, tierOf } from "./tools/tiers.ts";

/**
 * Files that get a process of their own, and Vite's module runner: they replace a module with `vi.mock`, or install
 * OpenTelemetry or patch `fetch` for the whole process.
 */
const isolated = [
  "test/cli/compare.test.ts",
  "test/runtime/net/tls.test.ts",
  "test/system/enlisted-calls.test.ts",
  "test/system/telemetry.test.ts",
];

// Only the arguments: the path of the program itself may contain anything.
const { filter: named, options } = parseCLI(["vitest", ...process.argv.slice(2)], { allowUnknownOptions: true });
const tier = tierOf(process.env);
const excluded = leftOut(tier, named);
const mayRunSuites = named.length > 0 || options.project !== undefined;

// Workers and the processes that they start would each strip the types of hundreds of modules, and compile them.
process.env["NODE_COMPILE_CACHE"] ??= join(import.meta.dirname, "node_modules", ".cache", "compiled");

/** Files that are short and run for long. Vitest would take them last, since it goes by size on a fresh clone. */
const LONG =
  /\/(integration|system)\/|contract|callers|kill|start-page|faults|package\.|production|transfers|orders|three-databases/;

/** Runs long files first, so that no worker is idle at the end. */
class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number =>
      LONG.test(relative(import.meta.dirname, moduleId)) ? 0 : 1;
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b));
  }
}

const common = {
  // A proxy that is not there: no connection between servers, or to them, may go through it.
  env: { grpc_proxy: "http://127.0.0.1:9", ...QUICK_GO },
  expect: { poll: { timeout: 40_000 } },
  testTimeout: limitMsOf(tier),
  hookTimeout: limitMsOf(tier),
};

/**
 * Node loads the sources itself, as it does for users: under Vite's module runner simulations take a third longer. A worker
 * keeps its modules from one file to the next, since they take more than a second to load.
 */
const native = {
  ...common,
  isolate: false,
  experimental: { viteModuleRunner: false, nodeLoader: false },
  setupFiles: ["./test/support/shared-worker.ts"],
};

export default defineConfig({
  test: {
    sequence: { sequencer: LongFirst },
    reporters: [
      "default",
      "./tools/failure-reporter.ts",
      ["./tools/overdue-reporter.ts", { everyMinutes: 3 }],
      "./tools/tally-reporter.ts",
    ],
    // Where something is broken for all tests, each of them may wait for a minute before it fails.
    bail: tier === "ci" ? 10 : 0,
    globalSetup: "./tools/bundle-for-tests.ts",
    // More than there are processors, since tests also wait for the disk and for timeouts.
    maxWorkers: availableParallelism() + (tier === "quick" ? 1 : 2),
    projects: [
      {
        test: {
          ...native,
          name: "core",
          include: ["test/**/*.test.ts"],
          exclude: ["test/suites", ...isolated, ...excluded],
        },
      },
      { test: { ...common, name: "isolated", include: isolated, exclude: excluded } },
      ...(mayRunSuites ? suites : []).map((suite) => ({
        test: { ...native, name: suite.name, include: [`${folderOf(suite)}/**/*.test.ts`] },
      })),
    ],
  },
});
