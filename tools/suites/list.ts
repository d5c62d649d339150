/**
 * The suites: the tests that start many processes or other languages' programs, or search long, each subject in a
 * folder of `test/suites/`. Every other test outside `test/soak/` belongs to the core.
 */

import assert from "node:assert/strict";

/** What `.ci/install` installs beside the database servers and the small tools, which every part gets. */
type Need =
  | "chromium"
  | "go"
  | "helm"
  | "java"
  | "linters"
  | "litestream"
  | "newest"
  | "node"
  | "php"
  | "prometheus"
  | "python"
  | "ruby"
  | "shells";

export interface Suite {
  readonly name: string;
  readonly needs: readonly Need[];
  /** The code whose change makes `.ci/run` run the suite again. tools/suites/inputs.ts adds what its tests name. */
  readonly about: readonly string[];
}

/** What each package speaks to: the runs, and the tickets with their SQL. */
const JOINING = [
  "runtime/api/runs",
  "participant/resources/external/tickets.ts",
  "participant/resources/sql-common/tickets.ts",
  "participant/resources/postgres",
  "participant/resources/mariadb",
];
/** The versions of the other languages' libraries and of the ORMs. */
const LIBRARIES = "test/node/enlist/packages";
const PACKAGES = ["go", "java", "php", "composer.json", "python", "ruby", "node/enlist"];
const NODES = ["protocols", "coordinator", "participant", "acceptor", "runtime", "proto"];

/** What makes the package that `npm pack` gives. */
const BUILD = [
  "bin",
  "tsconfig.base.json",
  "tsconfig.json",
  ...["bundle.ts", "commonjs.ts", "join-modules.ts", "prepare.cjs", "reachable.ts"].map((file) => `tools/${file}`),
];

export const suites: readonly Suite[] = [
  { name: "go", needs: ["go"], about: ["go", LIBRARIES, ...JOINING] },
  { name: "java", needs: ["java"], about: ["java", LIBRARIES, ...JOINING] },
  { name: "node", needs: ["go", "node", "python"], about: ["node", LIBRARIES, ...JOINING, "runtime/databases"] },
  { name: "php-ruby", needs: ["php", "ruby", "newest"], about: ["php", "composer.json", "ruby", ...JOINING] },
  { name: "python", needs: ["python"], about: ["python", LIBRARIES, ...JOINING] },
  {
    name: "stacks",
    needs: ["go", "java", "node", "php", "python", "ruby", "chromium"],
    about: [...PACKAGES, LIBRARIES, ...JOINING, "sidecar/proxy", "lab/testing", "examples/proxy"],
  },
  { name: "databases", needs: [], about: ["participant", "runtime/databases", "runtime/journal"] },
  { name: "sqlite", needs: [], about: ["participant", "protocols", "runtime", "proto"] },
  { name: "simulations", needs: [], about: ["lab", "cli", "node/client", "sidecar", ...NODES] },
  { name: "released", needs: [], about: ["cli", "node/client", ...NODES] },
  { name: "sidecar", needs: [], about: ["sidecar", "node/client", "cli", ...NODES] },
  { name: "protocols", needs: [], about: [...NODES, "tools/spec", "tools/spec.ts"] },
  { name: "recovery", needs: ["litestream"], about: ["cli", ...NODES] },
  { name: "replicas", needs: ["prometheus"], about: ["cli", ...NODES] },
  { name: "servers", needs: [], about: ["node/client", "node/embedded", ...NODES] },
  {
    name: "deployment",
    needs: ["chromium", "helm", "prometheus", "node"],
    about: ["deploy", "cli", "node", "lab/testing", "examples/shop", ...BUILD, ...NODES],
  },
  { name: "lab", needs: ["chromium"], about: ["lab", "cli"] },
  // Benchmarks keep dozens of processes busy, each in a session of its own. Linux shares the processors among sessions, so
  // another test beside them would starve.
  { name: "bench", needs: [], about: ["lab/bench", "cli"] },
  {
    name: "manual",
    needs: ["node", "prometheus", "shells"],
    about: ["examples", "cli", "lab", "node/client", "protocols", "runtime/api"],
  },
];

const OTHER_NEEDS: Readonly<Record<string, readonly Need[]>> = {
  checks: ["linters", "php", "python", "ruby"],
  core: ["go", "java", "node", "php", "python", "ruby", "prometheus"],
};

export const folderOf = ({ name }: Suite): string => `test/suites/${name}`;

/** @param part `checks`, `core`, or a suite's name */
export function needsOf(part: string): readonly Need[] {
  const needs = OTHER_NEEDS[part] ?? suites.find(({ name }) => name === part)?.needs;
  assert(needs !== undefined, `There is no part ${part}.`);
  return needs;
}
