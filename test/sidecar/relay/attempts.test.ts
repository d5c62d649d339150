/** Which failures use up a message's attempts, and when it is sent again. */

import { expect, test } from "vitest";
import { Attempts, type Trouble } from "../../../sidecar/relay/attempts.ts";
import { WINDOW_WEIGHT, type Pending } from "../../../sidecar/relay/window.ts";

const threw = { kind: "unavailable", why: "500", mayBeMessage: true } as const;
const pendingAt = (position: number, weight = 1): Pending => ({
  message: { position, key: "", body: "1", transaction: "t", atMs: 0 },
  origin: "new",
  weight,
});

function open(options = { atOnce: 4, attempts: 2 }) {
  const attempts = new Attempts(options);
  const clock = { nowMs: 0 };
  /** Waits until one of them is due. */
  const begin = (...heads: Pending[]) => {
    for (; clock.nowMs < 1e6; clock.nowMs += 50) {
      const attempt = attempts.begin(heads, clock.nowMs);
      if (attempt !== null) return attempt;
    }
    return expect.unreachable();
  };
  const fail = (pending: Pending, trouble: Trouble = threw) =>
    attempts.noteFailed(begin(pending), trouble, clock.nowMs);
  const witness = () => attempts.noteAccepted(begin(pendingAt(99)), clock.nowMs);
  const waitFor = (step: () => unknown) => {
    const beforeMs = clock.nowMs;
    step();
    return clock.nowMs - beforeMs;
  };
  return { attempts, clock, begin, fail, witness, waitFor };
}

test.each([threw, { kind: "refused", why: "422" } as const])(
  "each attempt that $why uses up needs a new later success",
  (trouble) => {
    const { fail, witness } = open();
    const bad = pendingAt(1);
    const round = () => (witness(), [fail(bad, trouble), fail(bad, trouble)]);
    expect([round(), round(), round()].flat()).toEqual([false, false, false, false, true, false]);
  },
);

test("a request that was sent before the failure is no later success", () => {
  const { attempts, clock, begin, fail } = open({ atOnce: 4, attempts: 1 });
  const bad = pendingAt(1);
  const [first, early] = [begin(bad), begin(pendingAt(2))];
  attempts.noteFailed(first, threw, 0);
  attempts.noteAccepted(early, clock.nowMs);
  expect(fail(bad)).toBe(false);
});

test("a receiver that asks for patience parks nothing, and the pauses double up to 30 seconds", () => {
  const { fail, witness, waitFor } = open();
  const busy = pendingAt(1);
  const pauses = Array.from({ length: 12 }, () => {
    witness();
    return waitFor(() => expect(fail(busy, { kind: "unavailable", why: "503" })).toBe(false));
  });
  expect(pauses).toEqual([0, 100, 200, 400, 800, 1_600, 3_200, 6_400, 12_800, 25_600, 30_000, 30_000]);
});

test("Retry-After holds for all messages", () => {
  const { fail, witness, waitFor } = open();
  fail(pendingAt(1), { kind: "unavailable", why: "429", retryAfterMs: 7_000 });
  expect(waitFor(witness)).toBe(7_000);
});

test("messages without a later success take turns, up to a second apart", () => {
  const { attempts, clock, begin, fail } = open();
  const heads = [1, 2, 3].map((position) => pendingAt(position));
  for (const head of heads) fail(head);
  expect([999, 1_000].map((nowMs) => attempts.failing(heads[0]!, nowMs))).toMatchObject([
    null,
    { count: 1, why: "500" },
  ]);
  const probes = Array.from({ length: 6 }, () => {
    const probe = begin(...heads);
    attempts.noteFailed(probe, threw, clock.nowMs);
    return `${probe.pending.message.position} at ${clock.nowMs}`;
  });
  expect(probes).toEqual(["1 at 100", "2 at 300", "3 at 700", "1 at 1500", "2 at 2500", "3 at 3500"]);
});

test("retries leave half of the requests to new messages, and the lowest position goes first", () => {
  const { attempts, clock, begin, fail, witness } = open();
  const heads = new Set([3, 1, 2, 4, 5, 8, 6, 7].map((position) => pendingAt(position)));
  for (const head of [...heads].slice(0, 5)) fail(head);
  witness();
  clock.nowMs = 1_000;
  const order: number[] = [];
  const next = () => {
    const attempt = begin(...heads);
    heads.delete(attempt.pending);
    order.push(attempt.pending.message.position);
    return attempt;
  };
  const [one, two, six] = [next(), next(), next()];
  attempts.noteAccepted(six, clock.nowMs);
  attempts.noteAccepted(one, clock.nowMs);
  attempts.noteFailed(two, threw, clock.nowMs);
  while (heads.size > 0) next();
  expect(order).toEqual([1, 2, 6, 3, 4, 7, 8, 5]);
});

test.each(["retries", "keys that catch up"])("%s pay for the time that they take from waiting messages", (group) => {
  const { attempts, clock, begin, fail, witness } = open();
  const heldUp = [1, 2, 3, 4].map((position) => ({ ...pendingAt(position), isCatchingUp: true }));
  if (group === "retries") for (const head of heldUp) fail(head);
  witness();
  const waiting = pendingAt(9);
  const goesAt = (nowMs: number) => attempts.begin([heldUp[3]!, waiting], nowMs)?.pending.message.position;
  clock.nowMs = 1_000;
  const [one, two, spare] = [begin(heldUp[0]!, waiting), begin(heldUp[1]!, waiting), begin(heldUp[2]!)];
  expect(goesAt(1_000)).toBe(9);
  attempts.noteAccepted(one, 2_000);
  attempts.noteFailed(two, threw, 2_000);
  attempts.noteAccepted(spare, 2_000);
  // Two seconds are a tenth of what four requests have in five seconds.
  expect([5_999, 6_000].map(goesAt)).toEqual([9, 4]);
});

test("beyond their shares, keys that catch up go after those that keep up, and before retries", () => {
  const { clock, begin, fail, witness } = open({ atOnce: 2, attempts: 2 });
  const catchingUp = [3, 4].map((position) => ({ ...pendingAt(position), isCatchingUp: true }));
  const heads = new Set([pendingAt(1), pendingAt(2), ...catchingUp, pendingAt(5)]);
  for (const head of [...heads].slice(0, 2)) fail(head);
  witness();
  clock.nowMs = 1_000;
  const order = Array.from({ length: 5 }, () => {
    const { pending } = begin(...heads);
    heads.delete(pending);
    return pending.message.position;
  });
  expect(order).toEqual([1, 3, 5, 4, 2]);
});

test("the retry that has been due for longest goes first", () => {
  const { clock, begin, fail, witness } = open();
  const heads = [1, 2, 3].map((position) => pendingAt(position));
  for (const index of [1, 2, 0]) {
    fail(heads[index]!);
    clock.nowMs += 10;
  }
  witness();
  clock.nowMs = 1_000;
  expect(begin(...heads).pending).toBe(heads[1]);
});

test.each([
  [WINDOW_WEIGHT / 2 - 1, 0],
  [WINDOW_WEIGHT / 2, 1_000],
])("beside failed messages of the weight %i a new one waits for %i ms", (weight, waitMs) => {
  const { clock, begin, fail } = open();
  const [failed, fresh] = [pendingAt(1, weight), pendingAt(2)];
  fail(failed);
  while (begin(failed, fresh).pending !== fresh);
  expect(clock.nowMs).toBe(waitMs);
});

test("a message that the receiver may have had before costs no other message an attempt", () => {
  const { attempts, clock, begin, fail } = open({ atOnce: 4, attempts: 1 });
  attempts.repeatsThrough = 5;
  const [bad, unanswered] = [pendingAt(1), pendingAt(7)];
  fail(bad);
  fail(unanswered);
  const witnesses = [pendingAt(5), unanswered, { ...pendingAt(8), origin: "retry" } as const, pendingAt(6)];
  expect(witnesses.map((each) => (attempts.noteAccepted(begin(each), clock.nowMs), fail(bad)))).toEqual([
    false,
    false,
    false,
    true,
  ]);
});

test("retries beside repeats do not lengthen the pauses between the attempts", () => {
  const { attempts, clock, begin, fail, witness, waitFor } = open({ atOnce: 4, attempts: 10 });
  attempts.repeatsThrough = 5;
  const bad = pendingAt(1);
  for (let retries = 0; retries < 12; retries += 1) {
    fail(bad);
    attempts.noteAccepted(begin(pendingAt(5)), clock.nowMs);
  }
  const pauses = Array.from({ length: 4 }, () => {
    witness();
    return waitFor(() => fail(bad));
  });
  expect(pauses).toEqual([30_000, 200, 400, 800]);
});

test("an operator's retry has one attempt, which an outage does not use up", () => {
  const { fail } = open();
  const retried = { ...pendingAt(1), origin: "retry" } as const;
  expect([fail(retried, { kind: "unavailable", why: "503" }), fail(retried)]).toEqual([false, true]);
});
