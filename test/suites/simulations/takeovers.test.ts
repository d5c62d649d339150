/** Replicas over a shared journal, in virtual time. Their planted bugs are in bugs.test.ts. */
import { expect, test } from "vitest";
import { runTakeoverBatch, runTakeovers } from "../../../lab/takeovers/index.ts";
import { firstSeed, inCi, inSoak } from "../../support/counts.ts";

test.runIf(inCi)("a holder that wakes with work beside its successor breaks no rule, the same each time", async () => {
  const result = await runTakeovers(4);
  expect(result.violations).toEqual([]);
  expect(Object.keys(result.counts)).toEqual(
    expect.arrayContaining(["fenced holder wakes with work", "append among deleted rows", "read of deleted rows"]),
  );
  expect(result.counts["commit"]).toBeGreaterThan(5);
  expect(await runTakeovers(4)).toEqual(result);
});

test.runIf(inCi)("fresh seeds break no rule, and meet every fault", async () => {
  const { broken, counts } = await runTakeoverBatch({ seed: firstSeed, schedules: inSoak ? 300 : 16 });
  expect(broken).toBeNull();
  expect(Object.keys(counts)).toEqual(
    expect.arrayContaining([
      ...["slow", "lost", "unanswered", "late"].map((fate) => `${fate} request`),
      "pause",
      "kill",
      "stop",
      "cut",
      "failover",
      "append repeated",
      "session refused",
      "hello refused",
      "lock taken",
      "partial cut",
      "outage",
      "rewind with an alarm",
      "rewind without a loss",
    ]),
  );
});
