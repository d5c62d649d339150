/** The search for a key without a home: all participants are asked, and none can hold up a begin for long. */

import { expect, test } from "vitest";
import { KeySearch } from "../../../../coordinator/transactions/key-search.ts";
import type { Recalled } from "../../../../coordinator/transactions/keyed.ts";
import { Timeline } from "../../../../lab/simulate/world/timeline.ts";
import { KEY, RESULT, settled, WAITING } from "./stage.ts";

const usedAt = (node: string) => ({ transaction: "t", value: "", results: new Map([[node, RESULT]]) });
const missing = (isSilent: boolean) =>
  ({ participant: "a", reason: "OVERLOADED", why: "", isDown: false, isSilent }) as const;

function setUp() {
  const timeline = new Timeline();
  const questions: { at: readonly string[]; ms: number; answer: (recalled: Partial<Recalled>) => void }[] = [];
  const ask = (_key: unknown, at: readonly string[], ms: number) =>
    new Promise<Recalled>((resolve) => {
      questions.push({ at, ms, answer: (some) => resolve({ used: null, unused: [], missing: null, ...some }) });
    });
  const search = new KeySearch({ ask }, timeline);
  return { timeline, questions, find: (...at: string[]) => search.find(KEY, at) };
}

test("the answers of all participants are put together", async () => {
  const { questions, find, timeline } = setUp();
  const finding = find("a", "b", "c");
  expect(questions).toMatchObject(["a", "b", "c"].map((node) => ({ at: [node], ms: 2_000 })));
  for (const [at, used] of [null, usedAt("b"), usedAt("c")].entries()) questions[at]?.answer({ used });
  expect(await settled(finding)).toEqual({
    ...usedAt("b"),
    results: new Map([
      ["b", RESULT],
      ["c", RESULT],
    ]),
  });
  // `run` asks its condition after each timer that fires, and once more at the end.
  expect(await timeline.run(1_000, () => timeline.nowMs < 1_000)).toBe(false);
});

test("after 250 ms the answers so far count", async () => {
  const { timeline, questions, find } = setUp();
  const finding = find("a", "b");
  questions[0]?.answer({ used: usedAt("a") });
  await timeline.run(249);
  expect(await settled(finding)).toBe(WAITING);
  await timeline.run(250);
  expect(await settled(finding)).toEqual(usedAt("a"));
});

test("nobody waits for a silent participant, and it gets one question at a time", async () => {
  const { questions, find } = setUp();
  for (const count of [1, 2]) {
    const finding = find("a");
    expect(questions).toHaveLength(count);
    questions.at(-1)?.answer({ missing: missing(true) });
    await settled(finding);
    await settled(new Promise(() => undefined));
  }
  expect([await settled(find("a")), await settled(find("a"))]).toEqual([null, null]);
  expect(questions).toHaveLength(3);
});

test("a participant that has refused a question is still waited for", async () => {
  const { questions, find } = setUp();
  const finding = find("a");
  questions[0]?.answer({ missing: missing(false) });
  expect(await settled(finding)).toBeNull();
  expect(await settled(find("a"))).toBe(WAITING);
});
