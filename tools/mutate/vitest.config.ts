/** Starts one worker, which takes its tests from Stryker (worker.ts). Node loads the sources itself, as in other tests. */
import { defineConfig } from "vitest/config";

export default defineConfig({
  test: {
    root: process.cwd(),
    include: ["tools/mutate/jobs.ts"],
    runner: "./tools/mutate/worker.ts",
    isolate: false,
    experimental: { viteModuleRunner: false, nodeLoader: false },
    // A mutant must not write its output into a snapshot.
    update: "none",
    silent: true,
    disableConsoleIntercept: true,
    expect: { poll: { timeout: 40_000 } },
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
});
