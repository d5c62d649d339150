/** Fair shares: equal parts, and what some leave is divided among the rest. */

import { expect, test } from "vitest";
import { Shares } from "../../../coordinator/admission/shares.ts";

test.each([
  ["alone", {}, 12],
  ["beside one who needs all", { greedy: 100 }, 6],
  ["beside one who needs little", { modest: 2 }, 10],
  ["beside both", { greedy: 100, modest: 2 }, 5],
  ["as one of them", { greedy: 100, modest: 2, own: 50 }, 5],
])("%s", (_where, used, share) => {
  const shares = new Shares();
  for (const [caller, amount] of Object.entries(used)) shares.add(caller, amount);
  expect(shares.shareOf("own", 12)).toBe(share);
});

test("whoever has given back all that it used leaves its part to the others", () => {
  const shares = new Shares();
  for (const amount of [5, -5]) shares.add("gone", amount);
  expect([shares.isShared("own"), shares.shareOf("own", 12)]).toEqual([false, 12]);
});
