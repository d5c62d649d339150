/** The tests of one area. Stryker switches mutants inside Vite's module runner, which the project's own projects avoid. */
import { defineConfig } from "vitest/config";

export default defineConfig({
  test: {
    root: process.cwd(),
    include: process.env["MUTATION_TESTS"]?.split(",") ?? [],
    exclude: ["**/node_modules/**"],
    expect: { poll: { timeout: 40_000 } },
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
});
