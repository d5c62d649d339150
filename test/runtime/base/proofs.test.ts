/** For how long a service's proof that it joins spares the probe (docs/use/calls.md#the-probe). */

import { expect, test } from "vitest";
import { Proofs } from "../../../runtime/base/values/index.ts";

function proving() {
  const clock = { nowMs: 0 };
  const proofs = new Proofs({ nowMs: () => clock.nowMs });
  /** @returns whether a probe was sent */
  const probes = async (participant: string, address: string, failure = "TICKET_REFUSED") => {
    let isSent = false;
    await proofs.check(participant, address, "ticket", async () => ((isSent = true), { status: 400, failure }));
    return isSent;
  };
  return { clock, proofs, probes };
}

test("a proof lasts ten seconds, for its participant and address alone", async () => {
  const { clock, probes } = proving();
  await probes("a", "one");
  clock.nowMs = 9_999;
  expect([await probes("a", "one"), await probes("a", "two"), await probes("b", "one")]).toEqual([false, true, true]);
  clock.nowMs = 10_000;
  expect([await probes("a", "one"), await probes("a", "two")]).toEqual([true, false]);
});

test("another failure is no proof", async () => {
  const { probes } = proving();
  expect([await probes("a", "one", "OVERLOADED"), await probes("a", "one")]).toEqual([true, true]);
});

test("an abort ends the proofs of its participant, or all if it names none", async () => {
  const { proofs, probes } = proving();
  const both = async () => [await probes("a", "one"), await probes("b", "two")];
  await both();
  proofs.end("a");
  expect(await both()).toEqual([true, false]);
  proofs.end(null);
  expect(await both()).toEqual([true, true]);
});

test("after an abort each call is probed for ten seconds, since only some of the service's routes may join", async () => {
  const { clock, proofs, probes } = proving();
  proofs.end("a");
  clock.nowMs = 9_999;
  expect([await probes("a", "one"), await probes("a", "one")]).toEqual([true, true]);
  clock.nowMs = 10_000;
  expect([await probes("a", "one"), await probes("a", "one")]).toEqual([true, false]);
});
