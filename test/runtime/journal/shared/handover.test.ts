/** When a holder releases its name to another replica. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { Handover } from "../../../../runtime/journal/shared/handover.ts";

const [LEASE_MS, LOOK_MS] = [3_000, 200];

/** A holder and a standby, each of which lacks some of the needs a, b and c. */
function pair(lacks: { holder: string; standby: string }, knownHolder = "secret") {
  const inboxes = { holder: [] as string[], standby: [] as string[] };
  let nowMs = 0;
  const check = vi.fn<(who: keyof typeof lacks, needs: readonly string[]) => Promise<string[]>>(async (who, needs) =>
    needs.filter((need) => lacks[who].includes(need)),
  );
  const replica = (who: keyof typeof lacks) =>
    new Handover({
      leaseMs: LEASE_MS,
      nowMs: () => nowMs,
      store: {
        notify: async (text) => Object.values(inboxes).forEach((inbox) => inbox.push(text)),
        takeNotices: () => inboxes[who].splice(0),
      },
      reach: {
        patienceMs: LEASE_MS,
        needs: () => (who === "holder" ? ["a", "b", "c"] : []),
        lacks: (needs) => check(who, needs),
      },
    });
  const [holder, standby] = [replica("holder"), replica("standby")];
  const isDueWithin = async (leases: number): Promise<boolean> => {
    for (const untilMs = nowMs + leases * LEASE_MS; nowMs < untilMs && !holder.isDue; nowMs += LOOK_MS) {
      await holder.step("secret", []);
      await standby.step(null, [{ holder: knownHolder }]);
      await nextTurn();
    }
    return holder.isDue;
  };
  return { holder, standby, isDueWithin, inboxes, check };
}

test.each([
  { holder: "a", standby: "", moves: true },
  { holder: "ab", standby: "b", moves: true },
  { holder: "a", standby: "a", moves: false },
  { holder: "ab", standby: "c", moves: false },
])("a holder lacks $holder and its standby $standby: the name moves: $moves", async ({ moves, ...lacks }) => {
  const { holder, standby, isDueWithin } = pair(lacks);
  expect(await isDueWithin(5)).toBe(moves);
  expect([holder.hasDeclined("secret"), standby.hasDeclined("secret"), holder.isUnrivalled]).toEqual([
    moves,
    false,
    !moves,
  ]);
});

test("a standby that would serve no better leaves a released name only to one that has made an offer", async () => {
  const rival = pair({ holder: "a", standby: "" });
  await rival.isDueWithin(0.2);
  const { standby, isDueWithin, inboxes } = pair({ holder: "a", standby: "a" });
  await isDueWithin(1);
  expect(standby.hasDeclined("secret")).toBe(false);
  inboxes.standby.push(...rival.inboxes.holder);
  await isDueWithin(1);
  expect(standby.hasDeclined("secret")).toBe(true);
  await isDueWithin(1.5);
  expect(standby.hasDeclined("secret")).toBe(false);
});

test.each([
  { who: "holder", between: "" },
  { who: "standby", between: "a" },
] as const)("offers that a change at the $who interrupts count anew", async ({ who, between }) => {
  const lacks = { holder: "a", standby: "" };
  const { isDueWithin } = pair(lacks);
  const usual = lacks[who];
  for (let round = 0; round < 3; round += 1) {
    lacks[who] = usual;
    expect(await isDueWithin(0.7)).toBe(false);
    lacks[who] = between;
    expect(await isDueWithin(who === "holder" ? 0.7 : 3)).toBe(false);
  }
});

test("a notice counts only with the secret of the name's holder", async () => {
  const { standby, isDueWithin } = pair({ holder: "a", standby: "a" }, "another");
  expect([await isDueWithin(5), standby.hasDeclined("another")]).toEqual([false, false]);
});

test("offers count anew when the holder regains one of several needs", async () => {
  const lacks = { holder: "ab", standby: "" };
  const { isDueWithin } = pair(lacks);
  await isDueWithin(0.7);
  lacks.holder = "a";
  expect([await isDueWithin(1), await isDueWithin(1)]).toEqual([false, true]);
});

test("late offers do not move a name whose holder lacks nothing any more", async () => {
  const lacks = { holder: "a", standby: "" };
  const { isDueWithin, inboxes } = pair(lacks);
  await isDueWithin(0.2);
  const offers = [...inboxes.holder];
  expect(offers).toEqual([expect.stringContaining("offer")]);
  inboxes.holder.push("about another holder");
  lacks.holder = "";
  for (let round = 0; round < 4; round += 1) {
    expect(await isDueWithin(0.7)).toBe(false);
    inboxes.holder.push(...offers);
  }
});

test.each([
  { who: "standby", leases: 0.5 },
  { who: "holder", leases: 2.5 },
] as const)("a standby no longer declines $leases leases after the $who has recovered", async ({ who, leases }) => {
  const lacks = { holder: "a", standby: "a" };
  const rival = pair({ holder: "a", standby: "" });
  await rival.isDueWithin(0.2);
  const { holder, standby, isDueWithin, inboxes } = pair(lacks);
  await isDueWithin(3);
  lacks[who] = "";
  await isDueWithin(leases - 0.1);
  inboxes.standby.push(...rival.inboxes.holder);
  await isDueWithin(0.1);
  expect([standby.hasDeclined("secret"), holder.isUnrivalled]).toEqual([false, who === "holder"]);
});

test("a holder checks three times in a lease, one check at a time, and only for the name that it has", async () => {
  const { holder, isDueWithin, check } = pair({ holder: "", standby: "" });
  await isDueWithin(2);
  const slow = Promise.withResolvers<string[]>();
  check.mockReturnValue(slow.promise);
  await isDueWithin(1);
  await holder.step(null, []);
  slow.resolve(["a"]);
  await nextTurn();
  expect([check.mock.calls.length, holder.lacking]).toEqual([7, []]);
});

test("a standby knows for two leases what a holder has said that it lacks", async () => {
  const lacks = { holder: "ab", standby: "ab" };
  const { standby, isDueWithin } = pair(lacks);
  expect(standby.lackedBy("secret")).toEqual([]);
  await isDueWithin(1);
  lacks.holder = "";
  await isDueWithin(1.5);
  expect(standby.lackedBy("secret")).toEqual(["a", "b"]);
  await isDueWithin(1);
  expect(standby.lackedBy("secret")).toEqual([]);
});
