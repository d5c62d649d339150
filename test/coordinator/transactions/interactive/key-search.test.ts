/** The search for a key without a home: all participants are asked, and none can hold up a begin for long. */

import { expect, test } from "vitest";
import { Stage } from "../../stage/stage.ts";
import { EARLIER_ID, KEY, resultOf, sender, stored, WAITING } from "../../stage/values.ts";

const usedAt = (service: string) => stored([EARLIER_ID, new Uint8Array(0), resultOf(service), null]);
const foundAt = (...services: string[]) => ({
  transaction: EARLIER_ID,
  answer: { results: new Map(services.map((service) => [service, resultOf(service)])) },
});
const begin = (stage: Stage) => stage.calls.begin(sender("ann"), "2pc", { key: KEY });

test("the answers of all participants are put together", async () => {
  const stage = new Stage();
  for (const service of ["b", "c"] as const) stage[service].recalls(usedAt(service));
  const { timerCount } = stage;
  expect(await stage.settled(begin(stage))).toMatchObject(foundAt("b", "c"));
  expect(stage.keyQuestions).toMatchObject(["a@1", "b@1", "c@1"].map((to) => ({ to, timeoutMs: 2_000 })));
  expect(stage.timerCount).toBe(timerCount);
});

test("after 250 ms the answers so far count", async () => {
  const stage = new Stage();
  stage.a.recalls(usedAt("a"));
  stage.b.neverRecalls();
  const beginning = begin(stage);
  expect(await stage.settled(beginning, 249)).toBe(WAITING);
  expect(await stage.settled(beginning, 1)).toMatchObject(foundAt("a"));
});

test("nobody waits for a silent participant, and it gets one question at a time", async () => {
  const stage = new Stage();
  const questionCount = () =>
    new Set(stage.keyQuestions.filter(({ to }) => to === "a@1").map(({ transaction }) => transaction)).size;
  stage.a.neverRecalls();
  for (const count of [1, 2]) {
    await stage.settled(begin(stage), 2_000);
    expect(questionCount()).toBe(count);
  }
  for (const _ of [1, 2]) expect(await stage.settled(begin(stage))).toMatchObject({ kind: "opened" });
  expect(questionCount()).toBe(3);
});

test("a participant that has refused a question is still waited for", async () => {
  const stage = new Stage();
  stage.a.failsRecall("KEY_IN_PROGRESS");
  expect(await stage.settled(begin(stage))).toMatchObject({ kind: "opened" });
  stage.a.neverRecalls();
  expect(await stage.settled(begin(stage))).toBe(WAITING);
});

test("a participant that was silent about a key is asked and waited for again, once it has answered", async () => {
  const stage = new Stage();
  stage.a.neverRecalls();
  await stage.settled(begin(stage), 2_000);
  stage.a.recalls(stored());
  await stage.settled(begin(stage));
  stage.a.neverRecalls();
  const beginning = begin(stage);
  expect(await stage.settled(beginning)).toBe(WAITING);
  stage.a.recalls(usedAt("a"));
  await stage.catchUp();
  expect(await stage.settled(beginning)).toMatchObject(foundAt("a"));
});
