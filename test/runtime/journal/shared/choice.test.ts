/** When a name counts as free, and which replica of the coordinators takes it. */

import { expect, test } from "vitest";
import { wishesOfCoordinator, wishFor } from "../../../../runtime/journal/shared/choice.ts";
import { Leases, type WatchedHead } from "../../../../runtime/journal/shared/leases.ts";
import type { Head } from "../../../../runtime/journal/shared/log.ts";

const head = (number: number, more: Partial<WatchedHead> = {}): WatchedHead => ({
  name: `coordinator-${number}`,
  node: "",
  role: "coordinator",
  address: `host-${number}:1`,
  zone: "",
  state: "active",
  sequence: 1,
  holder: "h",
  base: 1,
  isConnected: true,
  free: null,
  freeMs: 0,
  hasAppended: true,
  ...more,
});

/** Looks every 200 ms unless told otherwise. @returns why the name is free after the last look */
function freeAfter(...looks: (Partial<Head> & { session?: number; afterMs?: number })[]) {
  const leases = new Leases(3_000);
  let nowMs = 0;
  return looks
    .map(
      ({ session = 1, afterMs = 200, ...more }) => leases.judge([head(1, more)], session, (nowMs += afterMs))[0]?.free,
    )
    .at(-1);
}
const times = <Look>(count: number, look: Look): Look[] => Array.from({ length: count }, () => look);

test.each([
  ["silent for a lease", times(17, {}), "lease over"],
  ["silent for less", times(16, {}), null],
  ["that has appended meanwhile", [...times(10, {}), ...times(10, { sequence: 2 })], null],
  ["while this process stood still", [{}, { afterMs: 60_000 }], null],
  ["since before the store was away", [...times(10, {}), ...times(10, { session: 2, isConnected: false })], null],
  ["that replays its journal", times(100, { state: "opening" as const }), null],
  ["that has died during its replay", times(17, { state: "opening" as const, isConnected: false }), "lease over"],
  ["whose session has ended", [{}, { isConnected: false }], "session ended"],
  ["whose session was never seen", times(2, { isConnected: false }), null],
  ["that has stopped", [{ state: "released" as const }], "released"],
])("the name of a holder %s: %#", (_, looks, free) => expect(freeAfter(...looks)).toBe(free));

const wishes = (heads: WatchedHead[], ...held: number[]) =>
  wishesOfCoordinator(
    heads,
    held.map((number) => `coordinator-${number}`),
  ).map(({ act, name }) => `${act} ${name.at(-1)}`);

test("a new replica takes a free or an adopted name, and a new one only if all holders live", () => {
  expect(wishes([])).toEqual(["take 1"]);
  expect(wishes([head(1), head(2, { state: "adopted" }), head(3, { free: "released" })])).toEqual(["take 3"]);
  expect(wishes([head(1), head(2, { state: "adopted" })])).toEqual(["oust 2"]);
  expect(wishes([head(1), head(2, { hasAppended: false })])).toEqual([]);
  expect(wishes([head(1), head(2, { state: "moving", base: 0, free: "lease over" }), head(4)])).toEqual(["take 3"]);
  // Its holder has died when it had just moved in.
  expect(wishes([head(1), head(2, { state: "moving", free: "lease over" })])).toEqual(["take 2"]);
  const damaged = [head(1, { free: "released" })];
  expect(wishesOfCoordinator(damaged, [], new Set(["coordinator-1"]))).toEqual([
    { name: "coordinator-2", act: "take" },
  ]);
});

test("one replica follows each name and adopts it, and the others only if that one does not", () => {
  const all = (second: WatchedHead) => [1, 3].map((own) => wishes([head(1), second, head(3)], own));
  expect(all(head(2))).toEqual([["follow 3"], ["follow 2"]]);
  expect(all(head(2, { free: "session ended" }))).toEqual([["follow 3"], ["follow 1", "take 2"]]);
  expect(all(head(2, { free: "session ended", freeMs: 1_000 }))[0]).toEqual(["take 2", "follow 3"]);
});

test("no new name is made while any holder opens, and none that is stale or a participant's is taken", () => {
  expect(wishes([head(1), head(2, { state: "opening" })])).toEqual([]);
  for (const more of [{ state: "stale" }, { role: "participant" }] as const)
    expect(wishes([head(1, { ...more, free: "released" })])).toEqual(["take 2"]);
});

test("a name's successor is another replica's own name, and no replica follows a name that it holds", () => {
  const adopted = (host: number) => [head(1), head(2, { state: "adopted", address: `host-${host}:1` }), head(3)];
  expect(wishes(adopted(3), 1)).toEqual(["follow 2", "follow 3"]);
  expect(wishes(adopted(3), 3, 2)).toEqual(["follow 1"]);
  expect(wishes([head(1, { free: "lease over" }), head(2)], 2, 1)).toEqual([]);
  expect(wishes([head(1, { state: "opening" }), head(2)], 1)).toEqual([]);
});

test("a holder that moves its journal in has ten leases, and a new holder inherits no session", () => {
  expect([151, 152].map((looks) => freeAfter(...times(looks, { state: "moving" as const })))).toEqual([
    null,
    "lease over",
  ]);
  expect(freeAfter({}, { holder: "next", sequence: 2, isConnected: false })).toBeNull();
  expect(freeAfter({ state: "stale" })).toBe("released");
});

test("a holder is known to live once it was seen to append, and a name is free from the look that finds it so", () => {
  const leases = new Leases(3_000);
  const looks = [{}, {}, ...times(2, { sequence: 2, state: "released" as const }), { sequence: 3 }];
  const seen = looks.flatMap((more, at) => leases.judge([head(1, more)], 1, 200 * at));
  expect(seen.map(({ hasAppended }) => hasAppended)).toEqual([false, false, true, true, true]);
  expect(seen.map(({ freeMs }) => freeMs)).toEqual([0, 0, 0, 200, 0]);
});

test("a replica that wants one name does not take it because another one is free", () => {
  expect(wishFor("coordinator-2", [head(1, { free: "released" }), head(2)]).act).toBe("follow");
});
