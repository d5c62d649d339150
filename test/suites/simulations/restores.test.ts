/** Services that send each other messages are restored from backups, beside the simulator's other faults. */

import { expect, onTestFinished, test, vi } from "vitest";
import { Receipts } from "../../../coordinator/api/receipts.ts";
import { safeRuns } from "../../../lab/simulate/capabilities.ts";
import { describeFault } from "../../../lab/simulate/world/faults.ts";
import { SqliteTopics } from "../../../participant/tables/sqlite/topics.ts";
import { byTier, firstSeed } from "../../support/counts.ts";
import { drawRestores } from "../../lab/simulate/restores/draw.ts";
import { runRestores } from "../../lab/simulate/restores/run.ts";

const length = byTier({ quick: 2, ci: 4, soak: 280 });
/** The seed chooses the protocol, so that every second one gives CI two-phase, three-phase and Paxos Commit. */
const seeds = Array.from({ length }, (_, at) => firstSeed + 2 * at);
const planOf = (seed: number) => drawRestores(safeRuns[seed % safeRuns.length]!, seed);

test.for(seeds)("each message has its effect once, or is named as lost (SEED=%d)", async (seed) => {
  const plan = planOf(seed);
  const { violations } = await runRestores(plan);
  const story = [...plan.schedule.faults.map(describeFault), ...plan.consumers.map((each) => JSON.stringify(each))];
  expect(violations, story.join("\n")).toEqual([]);
});

/** One service is restored in a run without other faults, and the other one has sent it orders since its backup. */
function plainPlan() {
  const plan = planOf(7);
  const restore = { kind: "replaced", copiedAtMs: 1_000, atMs: 3_000, node: "P1", by: "R2" } as const;
  const consumer = { topic: "orders", does: "work", lanes: 1, most: 100, workers: 1, protocol: "2pc" } as const;
  return {
    schedule: { ...plan.schedule, faults: [restore], messages: [] },
    successors: new Map([["R2", "P1"]] as const),
    orders: [500, 2_000, 5_000].flatMap((atMs) => (["P1", "P2"] as const).map((at) => ({ atMs, at, key: "a" }))),
    consumers: [
      { ...consumer, name: "c1", sender: "P2", homes: ["P1"] },
      { ...consumer, name: "c2", sender: "P1", homes: ["P2"] },
    ] as const,
    messageKeepMs: undefined,
  };
}

test("the judge finds the loss of a consumer that does not go back", async () => {
  expect((await runRestores(plainPlan())).violations).toEqual([]);
  const planted = vi.spyOn(Receipts.prototype, "noteWork").mockReturnValue(null);
  onTestFinished(() => planted.mockRestore());
  expect((await runRestores(plainPlan())).violations).toEqual([
    { rule: "taken once", what: "order 4 of P2, at 2, has 0 effects for c1 at P1" },
  ]);
});

test("the judge finds a restored sender that gives a position to a second message", async () => {
  const planted = vi.spyOn(SqliteTopics.prototype, "last").mockImplementation(function (this: SqliteTopics, topic) {
    return this.named(topic)[0]?.messages ?? 0;
  });
  onTestFinished(() => planted.mockRestore());
  expect((await runRestores(plainPlan())).violations).toContainEqual({
    rule: "message positions",
    what: "order 5 has the position 2 of P1/orders, which order 3 has had",
  });
});
