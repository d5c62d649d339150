/** What waits for a journal that answers later, and in which order it goes on. */
import { expect, test } from "vitest";
import { Durability } from "../../../../runtime/engine/index.ts";
import { SlowStore } from "../scripted.ts";

test("each function runs when the writes before it are durable, and at once if they are", () => {
  const store = new SlowStore();
  const durability = new Durability(store);
  const ran: number[] = [];
  for (const count of [0, 1, 2, 3]) {
    store.writtenCount = count;
    durability.after(() => ran.push(count));
  }
  expect(ran).toEqual([0]);
  store.reach(2);
  expect(ran).toEqual([0, 1, 2]);
});

test("a function never overtakes an earlier one", () => {
  const store = new SlowStore();
  const durability = new Durability(store);
  const ran: string[] = [];
  store.writtenCount = 1;
  durability.after(() => durability.after(() => ran.push("later")));
  durability.after(() => ran.push("earlier"));
  store.reach();
  expect(ran).toEqual(["earlier", "later"]);
});

test("a caller's answer waits for the writes before it", async () => {
  const store = new SlowStore();
  const durability = new Durability(store);
  const told: string[] = [];
  store.writtenCount = 1;
  void durability.answer("answer").then((answer) => told.push(answer));
  void durability.reached().then(() => told.push("reached"));
  await Promise.resolve();
  expect(told).toEqual([]);
  store.reach();
  await Promise.resolve();
  expect(told).toEqual(["answer", "reached"]);
});
