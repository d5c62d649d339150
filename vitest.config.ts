/**
 * Three kinds of tests: unit (values in, values out), integration (one process), system (real processes). Which of their
 * files a run has is in tools/tiers.ts.
 */
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { BaseSequencer, parseCLI, type TestSpecification } from "vitest/node";
import { leftOut, soakOnly, tierOf } from "./tools/tiers.ts";

const system = ["test/system/**/*.test.ts", "test/released/system/**/*.test.ts", soakOnly];
const integration = "test/integration/**/*.test.ts";
/** Files that replace a module with `vi.mock`, which takes Vite's module runner and a process of their own. */
const mocking = ["test/cli/compare.test.ts", "test/runtime/link/tls.test.ts"];
/** Files that take a minute or so in CI. */
const long = /kill-at-|released\/system|system\/(bench|by-hand|compare|databases|dev|dev-page|package|way-back)\.test/;

// Only the arguments: the path of the program itself may contain anything.
const { filter: named } = parseCLI(["vitest", ...process.argv.slice(2)], { allowUnknownOptions: true });
const tier = tierOf(process.env);
const excluded = leftOut(tier, named);

// Workers and the processes that they start would each strip the types of hundreds of modules, and compile them.
process.env["NODE_COMPILE_CACHE"] ??= join(import.meta.dirname, "node_modules", ".cache", "compiled");

/**
 * Begins with the system tests, the long ones first, and ends with the unit tests: they are many and short, so that no
 * worker is idle while another one runs the last file, and a worker keeps its modules from one of them to the next.
 */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId, project }: TestSpecification): number =>
      long.test(moduleId) ? -1 : ["system", "integration", "mocking", "unit"].indexOf(project.name);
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
};

/** Node loads the sources itself, as it does for users. Under Vite's module runner simulations take a third longer. */
const native = { experimental: { viteModuleRunner: false, nodeLoader: false } };

export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    reporters: ["default", "./tools/tally-reporter.ts"],
    globalSetup: "./tools/bundle-for-tests.ts",
    // More than there are processors: tests of processes wait much.
    maxWorkers: "200%",
    projects: [
      {
        test: {
          ...common,
          ...native,
          name: "unit",
          include: ["test/**/*.test.ts"],
          exclude: [integration, ...system, ...mocking, ...excluded],
          isolate: false,
        },
      },
      { test: { ...common, name: "mocking", include: mocking, exclude: excluded } },
      { test: { ...common, ...native, name: "integration", include: [integration], exclude: excluded } },
      { test: { ...common, ...native, name: "system", include: system, exclude: excluded } },
    ],
  },
});
