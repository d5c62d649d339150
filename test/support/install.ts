/**
 * `node test/support/install.ts LANGUAGE…` installs the libraries of test/node/enlist/packages/. Tests do that by
 * themselves, but on a bare machine each worker would do it at the same time, and within a test's time limit.
 */

import { join } from "node:path";
import { QUICK_GO } from "../../tools/quick-go.ts";
import { javaLibraries, nodeModules, pythonOrms, runIn } from "./orms.ts";

const GO_PACKAGES = ["net/http", "github.com/lib/pq", "github.com/jmoiron/sqlx", "gorm.io/driver/postgres"];
const packages = join(import.meta.dirname, "../node/enlist/packages");

const installers: Readonly<Record<string, () => Promise<unknown>>> = {
  go: () => runIn(packages, ["go", "build", ...GO_PACKAGES], { ...QUICK_GO, GOGC: "400" }),
  java: async () => {
    for (const stack of ["", "boot-3", "boot-4", "boot-advice", "grpc", "too-old"]) await javaLibraries(stack);
  },
  node: nodeModules,
  python: pythonOrms,
};

await Promise.all(process.argv.slice(2).map((language) => installers[language]!()));
