/** The window of a relay, under drawn orders of reads, failures and deliveries. */

import { expect, test } from "vitest";
import { randomFor } from "../../../lab/random.ts";
import { Window, WINDOW_WEIGHT } from "../../../sidecar/relay/window.ts";
import { byTier, firstSeed } from "../../support/counts.ts";

/** Ten such messages fill a window. */
const body = "x".repeat((8 * 1024 * WINDOW_WEIGHT) / 10);
const messageOf = (position: number, key: string) => ({ position, key, body, transaction: "t", atMs: 0 });
const PAGE = 4;

test("each message comes once and in its key's order, no cursor passes one, and few are in memory", () => {
  for (let seed = firstSeed; seed < firstSeed + byTier({ quick: 20, ci: 50, soak: 2_000 }); seed += 1) {
    const random = randomFor(seed);
    const topic = Array.from({ length: 200 }, (_, at) => messageOf(at + 1, random.pick(["", "a", "a", "b", "c"])));
    const left = new Set(topic);
    let failing = "a";
    const window = new Window(({ message }) => message.key === failing);
    /** Reads now, and returns the function by which the answer arrives. */
    const read = (after: number, isNew: boolean) => {
      const messages = topic.slice(after, after + random.between(1, PAGE));
      const page = { messages, through: after + messages.length };
      return () => (isNew ? window.addNew(page) : window.addReread(after, page));
    };
    const answers: ((() => void) | null)[] = [null, null];
    for (let steps = 0; left.size > 0; steps += 1) {
      if (steps === 100_000) expect.unreachable(`seed ${seed} is stuck`);
      if (window.hasRoom) answers[0] ??= read(window.readThrough, true);
      if (window.rereadAfter !== null) answers[1] ??= read(window.rereadAfter, false);
      answers.splice(random.between(0, 3), 1, null)[0]?.();
      if (random.chance(0.02)) failing = random.pick(["a", "b", "c"]);
      if (random.chance(0.3)) window.makeRoom();
      const head = window.heads().find(({ message }) => message.key !== failing && random.chance(0.2));
      if (head === undefined) continue;
      const { message } = head;
      const first = left.values().find((each) => (message.key === "" ? each === message : each.key === message.key));
      expect(message.position, `seed ${seed}`).toBe(first?.position);
      expect(window.doneThrough).toBeLessThan(left.values().next().value!.position);
      expect(window.size).toBeLessThan(2 * (10 + PAGE));
      left.delete(message);
      window.remove(head);
    }
    expect(window.size).toBe(0);
  }
});

test("a backlog of a failing key is passed without being kept, and is read again only when that key moves", () => {
  let isFailing = true;
  const window = new Window(() => isFailing);
  for (let position = 1; position <= 1_000; position += 1) {
    window.makeRoom();
    expect([window.hasRoom, window.size]).toEqual([true, position <= 10 ? position - 1 : 1]);
    window.addNew({ messages: [messageOf(position, "a")], through: position });
  }
  expect([window.rereadAfter, window.doneThrough]).toEqual([null, 0]);
  isFailing = false;
  window.remove(window.heads()[0]!);
  expect([window.rereadAfter, window.doneThrough]).toEqual([1, 1]);
  window.addReread(1, { messages: [], through: 1_200 });
  expect([window.rereadAfter, window.doneThrough]).toEqual([null, 1_000]);
});

test("a retried message waits for its key, is added once, and holds no cursor back", () => {
  const window = new Window(() => false);
  window.addNew({ messages: [messageOf(7, "a")], through: 9 });
  expect(window.hasRetries).toBe(false);
  for (const position of [2, 2]) window.addRetry(messageOf(position, "a"));
  expect([window.size, window.heads().length, window.doneThrough, window.hasRetries]).toEqual([2, 1, 6, true]);
});

/** A window with a message for each letter, of which the first is failing. */
function openWindow(keys: string) {
  const window = new Window(({ message }) => message.position === 1);
  const messages = keys.split("").map((key, at) => messageOf(at + 1, key));
  window.addNew({ messages, through: messages.length });
  const head = (key: string) => window.heads().find(({ message }) => message.key === key)!;
  const deliver = (key: string) => window.remove(head(key));
  const reread = (after: number, through: number) =>
    window.addReread(after, { messages: messages.slice(after, through), through });
  return { window, head, deliver, reread };
}

test("a key catches up from the end of its failures until its next message has not been overtaken", () => {
  const { head, deliver } = openWindow("aaaccbac");
  deliver("b");
  const states = ["c", "a", "a", "a"].map((key) => (deliver(key), head(key).isCatchingUp === true));
  expect(states).toEqual([false, true, true, false]);
});

test("a key that catches up keeps its reread messages, and gives up its new ones if the window is full", () => {
  const { window, head, deliver, reread } = openWindow(`${"a".repeat(12)}b`);
  const addNew = (keys: string) => {
    const messages = keys.split("").map((key, at) => messageOf(window.readThrough + at + 1, key));
    window.addNew({ messages, through: window.readThrough + messages.length });
    window.makeRoom();
    return [window.size, window.rereadAfter];
  };
  window.makeRoom();
  deliver("b");
  deliver("a");
  reread(1, 13);
  expect(head("a").isCatchingUp).toBe(true);
  expect(addNew("aa")).toEqual([13, null]);
  expect(addNew("b".repeat(10))).toEqual([21, null]);
  expect(addNew("")).toEqual([21, null]);
  deliver("a");
  deliver("a");
  expect(window.rereadAfter).toBe(13);
});

test("a key that catches up keeps its first message in a full window", () => {
  const { window, deliver } = openWindow(`${"a".repeat(12)}b`);
  deliver("b");
  deliver("a");
  window.makeRoom();
  expect([window.size, window.rereadAfter]).toEqual([1, 2]);
});

test("a retried message that is evicted makes nothing before it be read again", () => {
  const window = new Window(() => true);
  window.addNew({ messages: [messageOf(5, "a")], through: 5 });
  window.addRetry(messageOf(2, "a"));
  window.addNew({ messages: Array.from({ length: 10 }, (_, at) => messageOf(6 + at, "a")), through: 15 });
  window.makeRoom();
  window.remove(window.heads()[0]!);
  expect(window.rereadAfter).toBe(5);
});

test("a key that fails again gives up the reread messages that fill the window", () => {
  let failing = 1;
  const window = new Window(({ message }) => message.position === failing);
  const messages = Array.from({ length: 11 }, (_, at) => messageOf(at + 1, "a"));
  window.addNew({ messages, through: 11 });
  window.makeRoom();
  window.remove(window.heads()[0]!);
  window.addReread(1, { messages: messages.slice(1), through: 11 });
  failing = 2;
  window.makeRoom();
  expect(window.size).toBe(1);
});
