/** The contract's cases, as they are written in cases/ (docs/internals/enlist.md). */

import { readdirSync, readFileSync } from "node:fs";
import { parse } from "yaml";
import { z } from "zod";
import { inSoak } from "../support/counts.ts";

/**
 * `own` and `branch` are Node's routes on PostgreSQL, and `mysql` is its branch route on MariaDB and MySQL.
 * `shared` is the branch route of SQLAlchemy and Django. `xa` is any stack's part on MySQL.
 */
export const IMPLEMENTATIONS = [
  "own",
  "branch",
  "mysql",
  "sqlalchemy",
  "django",
  "shared",
  "spring",
  "rails",
  "laravel",
  "go",
  "xa",
] as const;
export type Implementation = (typeof IMPLEMENTATIONS)[number];

/** Several: a request may abort or run again where any of them may. */
export type Implementations = Implementation | readonly Implementation[];

export const isAmong = (own: Implementations, list: readonly Implementation[] = []): boolean =>
  [own].flat().some((each) => list.includes(each));

const implementations = z.array(z.enum(IMPLEMENTATIONS));

/** A row of the manual's table. */
const abort = z.strictObject({
  request: z.string(),
  remedy: z.string(),
  in: implementations.default([...IMPLEMENTATIONS]),
});

const contractCase = z.strictObject({
  case: z.string(),
  /** `2b SQL` runs on the connection b of request 2. `2 answers`, `2 commits` and `2 aborts` end that request. */
  steps: z.array(z.string()),
  /** A condition on the tables at the end. Without one, results and tables must be those of a run without a ticket. */
  holds: z.string().optional(),
  /** The bodies of the messages that exist at the end, in their order. Only cases of rule 8 have it. */
  sent: z.array(z.number()).optional(),
  /** The requests that always have a ticket. The others run with and without one. */
  joined: z.array(z.number()).default([]),
  /** The requests are calls of one transaction, whose tickets are used in this order. */
  calls: z.array(z.number()).optional(),
  /** `mysql` includes `xa`, which is only for parts on MySQL. */
  database: z.enum(["postgres", "mysql", "xa"]).optional(),
  /** It is right only at repeatable read or above. */
  needsGapLocks: z.boolean().default(false),
  /** In place of `holds`, for a part on MySQL at repeatable read. */
  holdsOnOneSnapshot: z.string().optional(),
  /** Where a request may lose a conflict, and run again. */
  retried: z.union([z.literal(true), implementations]).default([]),
  /** Where it may abort, with a cause that matches. Everywhere else it must commit. */
  aborts: abort.extend({ cause: z.string() }).optional(),
});

const rule = z.strictObject({
  rule: z.string(),
  cases: z.array(contractCase).default([]),
  /** Aborts that steps can't express, since they are about a driver or a framework. */
  elsewhere: z.array(abort.extend({ test: z.string() })).default([]),
});

export type ContractCase = z.infer<typeof contractCase>;

const folder = new URL("cases/", import.meta.url);
export const rules = readdirSync(folder)
  .toSorted()
  .map((file) => rule.parse(parse(readFileSync(new URL(file, folder), "utf8"))));

/**
 * The cases for a variant of an implementation that runs all of them elsewhere: the first ones of each rule, and in the
 * soak all.
 */
export function firstCases(count = 1, all = rules): typeof rules {
  return inSoak ? all : all.map((each) => ({ ...each, cases: each.cases.slice(0, count) }));
}

export function caseNamed(name: string): ContractCase {
  return rules.flatMap(({ cases }) => cases).find((each) => each.case === name)!;
}

export function caseOf(written: z.input<typeof contractCase>): ContractCase {
  return contractCase.parse(written);
}
