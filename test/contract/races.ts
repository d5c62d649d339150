/** Generates handlers that are right by the database's own means, and races them in a seeded order. */

import * as fc from "fast-check";
import { test } from "vitest";
import { byTier, firstSeed } from "../support/counts.ts";
import { caseOf, type Implementations } from "./cases.ts";
import { databasesOf, expectCase, type SharedStage } from "./suite.ts";

const LOCK = "SELECT id FROM room FOR UPDATE";
const COUNT = "SELECT count(*) FROM booking WHERE room = 7";
const BOOK = "INSERT INTO booking SELECT id, {guest} FROM room WHERE {read} = 0";
const BOOKED_ONCE = "(SELECT count(*) FROM booking) <= 1";
const SOLD = "INSERT INTO booking SELECT id, {guest} FROM room WHERE {count} = 1";
const ALL_COUNTED = "(SELECT free FROM stock WHERE id = 1) + (SELECT count(*) FROM booking) = 10";
const READ = "SELECT free FROM stock WHERE id = 1";

/** The bodies of one family are right beside each other, each within a transaction. */
const FAMILIES = [
  {
    holds: BOOKED_ONCE,
    bodies: [
      [LOCK, COUNT, BOOK],
      ["UPDATE room SET id = id", COUNT, BOOK],
    ],
  },
  {
    holds: BOOKED_ONCE,
    only: "mysql",
    bodies: [
      [LOCK, "SELECT n FROM booked", BOOK],
      [LOCK, "SELECT bookings()", BOOK],
      [LOCK, `${COUNT} UNION ALL SELECT 9`, BOOK],
      [LOCK, `SELECT (${COUNT})`, BOOK],
      ["SELECT (SELECT count(*) FROM booking b WHERE b.room = r.id) FROM room r FOR UPDATE", BOOK],
      [LOCK, "INSERT INTO claim VALUES ({guest})"],
      [LOCK, "CALL book({guest})"],
    ],
  },
  { holds: BOOKED_ONCE, only: "postgres", bodies: [["SELECT 1 FROM pg_advisory_xact_lock(7)", COUNT, BOOK]] },
  { holds: BOOKED_ONCE, only: "gap locks", bodies: [[`${COUNT} FOR UPDATE`, BOOK]] },
  {
    holds: ALL_COUNTED,
    bodies: [
      ["UPDATE stock SET free = free - 1 WHERE id = 1", SOLD],
      [`${READ} FOR UPDATE`, "UPDATE stock SET free = {read} - 1 WHERE id = 1", SOLD],
      [READ, "UPDATE stock SET free = {read} - 1 WHERE id = 1 AND free = {read}", SOLD],
    ],
  },
];
/** What handlers do before their transaction. None of it changes what is right. */
const PRELUDES = [[], ["SELECT free FROM stock WHERE id = 2"], ["BEGIN", "INSERT INTO seen VALUES (1)", "ROLLBACK"]];

function races(features: readonly string[]) {
  return fc
    .constantFrom(...FAMILIES.filter(({ only }) => only === undefined || features.includes(only)))
    .chain(({ holds, bodies }) => {
      const request = fc.record({
        prelude: fc.constantFrom(...PRELUDES),
        body: fc.constantFrom(...bodies),
        end: fc.constantFrom("commits", "commits", "commits", "aborts", "plain"),
      });
      const order = fc.array(fc.nat(5), { minLength: 30, maxLength: 30 });
      return fc.tuple(fc.array(request, { minLength: 2, maxLength: 3 }), order).map(([requests, picks]) => {
        const queues = requests.map(({ prelude, body, end }, at) => [
          ...[...prelude, "BEGIN", ...body, "COMMIT"].map((sql) => `${at + 1}a ${sql.replace("{guest}", String(at))}`),
          ...(end === "plain" ? [] : [`${at + 1} ${end}`]),
        ]);
        const steps = [...picks.flatMap((pick) => queues[pick % queues.length]!.shift() ?? []), ...queues.flat()];
        const joined = requests.flatMap(({ end }, at) => (end === "plain" ? [] : [at + 1]));
        return caseOf({ case: "race", steps, holds, joined, retried: true });
      });
    });
}

/** Calls of one transaction follow each other, so their handlers are right without a lock. */
const calls = fc
  .tuple(fc.shuffledSubarray([1, 2], { minLength: 2 }), fc.constantFrom(...PRELUDES))
  .map(([order, prelude]) =>
    caseOf({
      case: "calls",
      steps: [1, 2].flatMap((call) =>
        [...prelude, COUNT, BOOK].map((sql) => `${call}a ${sql.replace("{guest}", "1")}`),
      ),
      holds: BOOKED_ONCE,
      joined: [1, 2],
      calls: order,
      retried: ["sqlalchemy", "django"],
      aborts: {
        request: "",
        remedy: "",
        cause: "booking|own earlier call",
        in: ["own", "sqlalchemy", "django", "spring", "rails", "laravel", "go", "xa"],
      },
    }),
  );

/** A failure prints its seed, which the variable SEED repeats. */
export function testRaces(
  stage: SharedStage,
  implementation: Implementations,
  hasGapLocks = implementation === "mysql",
): void {
  const numRuns = byTier({ quick: 4, ci: 4, soak: 200 });
  const all = fc.oneof(
    { arbitrary: races([...databasesOf(implementation), ...(hasGapLocks ? ["gap locks"] : [])]), weight: 4 },
    calls,
  );
  test("generated handlers keep their invariant in any order, with and without tickets", () =>
    fc.assert(
      fc.property(all, (given) => expectCase(stage, implementation, given, given.joined)),
      { seed: firstSeed, numRuns, endOnFailure: true, plugins: [fc.unbiased()] },
    ));
}
