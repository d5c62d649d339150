/** A leader for a convoy's member gets its promises only after the convoy's decision is known (protocols §C.10-3). */

import { expect, test } from "vitest";
import { memberOutcome } from "../../../coordinator/convoys/outcomes.ts";
import { ConvoyPromises } from "../../../coordinator/convoys/promises.ts";
import type { Answer, ConvoyPromise } from "../../../protocols/index.ts";
import type { Engine, Envelope, WriteHooks } from "../../../runtime/engine/index.ts";
import { ABORTED, COMMITTED, EngineMemory, fake, row } from "../transactions/fakes.ts";

const PENDING: Answer = { outcome: "pending", state: "preparing", participants: [] };
/** What the member's machine gets: the commit, or a promise without votes. */
const [AS_COMMIT, AS_ABORT] = ["A1 a forgotten", "A1 a phase-1b"];

function setUp() {
  const [memory, hooks] = [new EngineMemory(), new Map<string, WriteHooks>()];
  const asked: { id: string; answer: (answer: Answer) => void }[] = [];
  const delivered: string[] = [];
  const promises = new ConvoyPromises(
    fake<Engine>({
      ...memory.engine,
      ask: (id: string, _: string, answer: (answer: Answer) => void) => asked.push({ id, answer }),
      hook: (id: string, hook: WriteHooks) => hooks.set(id, hook),
      deliver: (from: string, envelopes: Envelope[]) =>
        delivered.push(...envelopes.map(({ transaction, body }) => `${from} ${transaction} ${body.kind}`)),
    }),
  );
  for (const member of ["a", "b"]) memory.open(member, "preparing", { participants: [] });
  const body = fake<ConvoyPromise>({ kind: "convoy-promise", convoy: "convoy" });
  const take = (from = "A1", transaction = "a") => promises.take(from, { transaction, protocol: "paxos-commit", body });
  return { memory, hooks, asked, delivered, promises, take };
}

test("a promise for a member that nobody leads here is dropped", () => {
  const { take, asked, delivered } = setUp();
  take("A1", "ended");
  expect([asked, delivered]).toEqual([[], []]);
});

test("a member that runs alone gets its promise at once, since its convoy has aborted", () => {
  const { take, asked, delivered, memory, hooks } = setUp();
  memory.open("a", "preparing");
  take();
  expect([asked, delivered, hooks.size]).toEqual([[], [AS_ABORT], 0]);
});

test("the convoy is asked for once, and then each acceptor's promise for each member is passed on once", () => {
  const { take, asked, delivered, promises, memory } = setUp();
  for (const _ of [1, 2]) take("A1", "a");
  take("A2", "a");
  take("A1", "b");
  expect([asked.map(({ id }) => id), delivered]).toEqual([["convoy"], []]);
  asked[0]?.answer(COMMITTED);
  memory.end("convoy", row("committed"));
  promises.changed(["convoy"]);
  expect(delivered).toEqual([AS_COMMIT, "A2 a forgotten", "A1 b forgotten"]);
});

test("after the convoy's abort a member is decided by itself", () => {
  const { take, asked, delivered, hooks } = setUp();
  take();
  asked[0]?.answer(ABORTED);
  expect([delivered, hooks.size]).toEqual([[AS_ABORT], 0]);
});

test.each<[string, (memory: EngineMemory) => void, string[]]>([
  ["is undecided", () => undefined, []],
  ["is committing", (memory) => memory.open("convoy", "committing"), [AS_COMMIT]],
  ["is aborting", (memory) => memory.open("convoy", "aborting"), [AS_ABORT]],
  ["has committed", (memory) => memory.end("convoy", row("committed")), [AS_COMMIT]],
  ["has aborted", (memory) => memory.end("convoy", row("aborted")), [AS_ABORT]],
  ["is heuristic after a commit", (memory) => memory.end("convoy", row("heuristic")), [AS_COMMIT]],
])("a convoy that was being recovered when it was asked for, and %s later", (_, change, expected) => {
  const { take, asked, delivered, promises, memory } = setUp();
  memory.open("convoy", "preparing");
  take();
  asked[0]?.answer(PENDING);
  promises.changed(["b", "convoy"]);
  expect(delivered).toEqual([]);
  change(memory);
  promises.changed(["b", "convoy"]);
  expect(delivered).toEqual(expected);
});

test("a convoy that is answered with its state is decided if that state says so", () => {
  const { take, asked, delivered, memory } = setUp();
  memory.open("convoy", "committing");
  take();
  asked[0]?.answer({ ...PENDING, state: "committing" });
  expect(delivered).toEqual([AS_COMMIT]);
});

test("promises are dropped if nothing is known of the convoy, and the next one asks again", () => {
  const { take, asked, delivered } = setUp();
  take("A2");
  asked[0]?.answer({ outcome: "forgotten" });
  take("A1");
  asked[1]?.answer(COMMITTED);
  expect(delivered).toEqual([AS_COMMIT]);
});

test("an answer that comes after the promises were passed on passes nothing again", () => {
  const { take, asked, delivered, memory, promises } = setUp();
  take();
  memory.open("convoy", "committing");
  promises.changed(["convoy"]);
  asked[0]?.answer(COMMITTED);
  expect(delivered).toEqual([AS_COMMIT]);
});

test.each<[string, (memory: EngineMemory) => void, string[]]>([
  ["open", (memory) => memory.open("convoy", "committing"), ["P1", "P2"]],
  ["ended", (memory) => memory.end("convoy", row("committed", { participants: ["P3"] })), ["P3"]],
  ["known only to the acceptors", () => undefined, []],
])("a member's outcome names its committed convoy that is %s, and its participants", (_, change, participants) => {
  const { take, asked, memory, hooks } = setUp();
  take("A1", "a");
  take("A1", "b");
  change(memory);
  memory.views.delete("b");
  asked[0]?.answer(COMMITTED);
  const outcome = hooks.get("a")?.closing(row("committed", { until: "closed" }));
  expect(outcome).toEqual({ ...memberOutcome("convoy", participants), until: "closed" });
  expect(hooks.has("b")).toBe(false);
});
