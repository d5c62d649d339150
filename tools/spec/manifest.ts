/** Reads protocols/spec/expected.json: what TLC must find in each configuration. */

import { readFileSync } from "node:fs";
import { z } from "zod";

const named = {
  /** The path of the .tla file below protocols/spec/, without the ending. */
  module: z.string(),
  /** The path of the .cfg file, without the ending. It is also the name of the entry. */
  config: z.string(),
  /** CI runs this one: of each module the smallest configuration, and a mutation. The soak runs the others. */
  sample: z.literal(true).optional(),
};

const holds = z.strictObject({
  ...named,
  distinct: z.int().positive(),
  /** How many levels of the search hold a state. The initial states are the first level. */
  depth: z.int().positive(),
  /** This configuration takes minutes, and runs only with `--all`. */
  large: z.literal(true).optional(),
  /**
   * Actions that can't happen in this configuration. All others must happen, since otherwise the rules about them are
   * not tested.
   */
  idle: z.array(z.string()).optional(),
  /** The system in lab/explore that has the same number of states, with the options of `nemcon explore`. */
  explore: z
    .strictObject({
      spec: z.enum(["tcommit", "two-phase", "paxos-commit"]),
      rms: z.int().positive(),
      acceptors: z.int().positive().optional(),
      ballots: z.int().positive().optional(),
    })
    .optional(),
});

const fails = z.strictObject({
  ...named,
  /** The property that the planted error violates. */
  violates: z.string(),
  /** How many states the shortest counterexample has, with the initial one. */
  depth: z.int().positive(),
});

export type Holds = z.infer<typeof holds>;
export type Fails = z.infer<typeof fails>;
export type Expected = Holds | Fails;

const manifest = z.array(z.union([holds, fails]));

/** @param file path of expected.json. @throws if the file is missing or wrong */
export function readManifest(file: string): readonly Expected[] {
  return manifest.parse(JSON.parse(readFileSync(file, "utf8")));
}
