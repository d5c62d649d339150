/** The code under mutation tests, and for each area the tests that run in one process and are nearest to it. */

export interface Area {
  /** Folders and files whose mutants are tested. */
  readonly sources: readonly string[];
  /** Folders and files of tests. A mutant meets only those tests that reach its code. */
  readonly tests: readonly string[];
}

const machines = ["test/runtime/engine", "test/coordinator/ids"];
const databases = "test/integration/databases";

/** Long tests of other code, which no area runs: each mutant that survives would cost all their time. */
export const tooLong = ["test/coordinator/ids/ids.test.ts", "test/coordinator/admission/admission.test.ts"];

export const areas: Readonly<Record<string, Area>> = {
  protocols: {
    sources: ["protocols"],
    tests: ["test/protocols", "test/participant/unforced-votes.test.ts", "test/coordinator/convoys", ...machines],
  },
  engine: {
    sources: ["runtime/engine", "participant/participant.ts", "participant/unforced-votes.ts"],
    tests: [
      "test/runtime/engine",
      "test/participant/unforced-votes.test.ts",
      "test/coordinator/ids",
      "test/coordinator/failures.test.ts",
      "test/protocols/two-phase",
    ],
  },
  "shared-journal": {
    sources: ["runtime/shared-journal"],
    tests: ["test/runtime/shared-journal", "test/lab/simulate/takeovers.test.ts", `${databases}/shared-log.test.ts`],
  },
  external: {
    sources: ["participant/resources/external"],
    tests: [
      "test/participant/resources/external",
      "test/participant/unforced-votes.test.ts",
      "test/runtime/engine/external-commit.test.ts",
      "test/lab/simulate/tickets.test.ts",
    ],
  },
  transactions: {
    sources: ["coordinator/transactions", "coordinator/convoys"],
    tests: ["test/coordinator"],
  },
  orm: {
    sources: ["orm"],
    tests: ["test/orm", `${databases}/enlist`, `${databases}/pinned-branch.test.ts`],
  },
};

/** The pattern for the files with this ending in a folder, or the file itself. */
export function patternOf(path: string, ending: string): string {
  return /\.ts(:\d+-\d+)?$/.test(path) ? path : `${path}/**/*${ending}`;
}
