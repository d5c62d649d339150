/** Requests with an idempotency key: an answer says what became of the request, however often and wherever it was sent. */

import { beforeEach, expect, test } from "vitest";
import { C, type SimulatedWork } from "../../../lab/simulate/setting.ts";
import { packedWork, text } from "../../../lab/simulate/world/work.ts";
import { World } from "../../../lab/simulate/world/world.ts";
import type { Answer, TransactionId } from "../../../protocols/index.ts";

const TIMEOUT_MS = 2_000;
const work: SimulatedWork = { P1: ["add x 1"], P2: ["read y", "add y 1"] };

let world: World;

beforeEach(async () => {
  world = new World({ participants: 2, coordinators: 2 });
  world.startAll();
  await world.run(50);
});

interface Told {
  readonly answer: Answer;
  readonly transaction: TransactionId;
}

/** @returns the answers: one, once it is there */
function send(
  at: string,
  id: TransactionId | null = null,
  sent: SimulatedWork = work,
  timeoutMs = TIMEOUT_MS,
  protocol = "2pc",
  answerWhen?: "decided",
): Told[] {
  const told: Told[] = [];
  const branches = Object.entries(sent).map(([participant, items]) => ({
    participant,
    work: () => packedWork(items.join("; ")),
  }));
  const call = { id, protocol, timeoutMs, patienceMs: timeoutMs, answerWhen, branches, key: { caller: "", key: "k" } };
  const host = world.coordinators.find(({ name }) => name === at);
  host?.guard(() => host.coordinator.keyed.submit(call, (answer, transaction) => told.push({ answer, transaction })));
  return told;
}

async function answered(told: readonly Told[]): Promise<Told> {
  await world.run(TIMEOUT_MS + 1_000, () => told.length > 0);
  const [first] = told;
  if (first === undefined) throw new Error("no answer");
  return first;
}

/** What a client sees of a request that was carried out: by whom, and what each branch returned. */
function committed({ answer, transaction }: Told): readonly [TransactionId, Record<string, string>] {
  if (answer.outcome !== "committed") throw new Error(`told ${JSON.stringify(answer)}`);
  return [transaction, Object.fromEntries([...answer.results].map(([node, result]) => [node, text(result)]))];
}

const value = (node: string, key: string): number | undefined => world.participant(node).image.values.get(key);

test("the same request again, at another coordinator, has no effect and the first one's answer", async () => {
  const first = committed(await answered(send(C)));
  expect(first[1]).toEqual({ P1: "done", P2: "y=0 done" });
  expect(committed(await answered(send("C2")))).toEqual(first);
  expect([value("P1", "x"), value("P2", "y")]).toEqual([1, 1]);
});

test("the same request with its branches in another order is no other request", async () => {
  const first = committed(await answered(send(C)));
  expect(committed(await answered(send("C2", null, Object.fromEntries(Object.entries(work).toReversed()))))).toEqual(
    first,
  );
});

test("another request with the same key does not get the first one's answer", async () => {
  committed(await answered(send(C)));
  const { answer } = await answered(send("C2", null, { ...work, P1: ["add x 2"] }));
  expect(answer).toMatchObject({ outcome: "aborted", reason: "KEY_REUSED" });
});

test("the same work for other participants is another request", async () => {
  world = new World({ participants: 3, coordinators: 2 });
  world.startAll();
  await world.run(50);
  committed(await answered(send(C, null, { P1: ["add x -1"], P2: ["add x 1"] })));
  const { answer } = await answered(send("C2", null, { P1: ["add x -1"], P3: ["add x 1"] }));
  expect(answer).toMatchObject({ outcome: "aborted", reason: "KEY_REUSED" });
});

test("sent again with its own id, also after a restart, it has the first one's results", async () => {
  const block = world.coordinator.coordinator.openBlock(1);
  const id = `${C}.0001.${block.first.toString(36).padStart(8, "0")}`;
  const first = committed(await answered(send(C, id)));
  expect(first[0]).toBe(id);
  expect(committed(await answered(send(C, id)))).toEqual(first);
  world.coordinator.crash("kept");
  world.coordinator.start();
  await world.run(500);
  expect(committed(await answered(send(C, id)))).toEqual(first);
});

test("a participant that is down does not make a request undone that was carried out", async () => {
  const first = await answered(send(C));
  await world.run(500);
  world.participant("P2").crash("kept");
  await world.run(1_000);
  const { answer, transaction } = await answered(send("C2"));
  expect([answer.outcome, transaction]).toEqual(["committed", first.transaction]);
});

test("a repeated request says that a participant has not confirmed, unless it asks only for the decision", async () => {
  await answered(send(C));
  expect((await answered(send("C2"))).answer).not.toHaveProperty("detail");
  world.participant("P2").crash("kept");
  expect((await answered(send("C2"))).answer).toMatchObject({ detail: expect.stringContaining("has not confirmed") });
  expect((await answered(send("C2", null, work, TIMEOUT_MS, "2pc", "decided"))).answer).not.toHaveProperty("detail");
});

test("a participant that does not know the key proves that the request was not carried out, while another is down", async () => {
  world.participant("P2").crash("kept");
  await world.run(1_100);
  const sentMs = world.timeline.nowMs;
  const { answer } = await answered(send(C));
  expect(answer).toMatchObject({ outcome: "aborted", reason: "PARTICIPANT_UNREACHABLE", participant: "P2" });
  expect(world.timeline.nowMs - sentMs).toBeLessThan(50);
});

test("nobody is told that a request was not carried out while only a participant that is down knows", async () => {
  const onlyAtP2: SimulatedWork = { P2: ["add y 1"] };
  const first = committed(await answered(send(C, null, onlyAtP2)));
  world.participant("P2").crash("kept");
  await world.run(1_100);
  const sentMs = world.timeline.nowMs;
  const { answer } = await answered(send("C2", null, onlyAtP2));
  expect(answer).toMatchObject({
    outcome: "aborted",
    reason: "KEY_IN_PROGRESS",
    detail:
      'P2 is down, and may have carried out an earlier request with the key "k". Send the request again, with the same key.',
    participant: "P2",
  });
  expect(world.timeline.nowMs - sentMs).toBeLessThan(50);
  world.participant("P2").start();
  await world.run(500);
  expect(committed(await answered(send("C2", null, onlyAtP2)))[0]).toBe(first[0]);
});

test.each(["2pc", "3pc"])("a participant that only read keeps the key, too: %s", async (protocol) => {
  const read: SimulatedWork = { P1: ["read x"], P2: ["add y 1"] };
  const first = committed(await answered(send(C, null, read, TIMEOUT_MS, protocol)));
  world.participant("P2").crash("kept");
  await world.run(1_100);
  expect(committed(await answered(send("C2", null, read)))[0]).toBe(first[0]);
});

test("a request that was carried out does not wait long for the results of a participant that is down", async () => {
  const timeoutMs = 60_000;
  const first = committed(await answered(send(C)));
  world.participant("P2").crash("kept");
  await world.run(1_100);
  const told = send("C2", null, work, timeoutMs);
  await world.run(6_000);
  expect(told.map(committed)).toEqual([[first[0], { P1: "done" }]]);
});

test("a refusal of the data that the first one has left is not the answer", async () => {
  const first = committed(await answered(send(C)));
  // P1 refuses the work, and whether it knows the key is asked after that.
  const resource = world.participant("P1").resource;
  const execute = resource.execute.bind(resource);
  let isRefused = false;
  resource.execute = (calls) =>
    execute(calls).map((answer) => {
      if (answer?.kind !== "prepared") return answer;
      isRefused = true;
      return { kind: "prepared", vote: "no", reason: "CONSTRAINT", detail: "too much" };
    });
  expect(committed(await answered(send("C2")))).toEqual(first);
  expect(isRefused).toBe(true);
});

test("a coordinator that stops while it looks for the answer gives up only when the request's time is over", async () => {
  await answered(send(C));
  const told = send("C2");
  void world.coordinators[1]?.coordinator.drain();
  // Until then its client can get the first answer from another coordinator.
  await world.run(TIMEOUT_MS / 2);
  expect(told).toEqual([]);
  const { answer } = await answered(told);
  expect(answer).toMatchObject({ outcome: "aborted", reason: "KEY_USED" });
  expect(world.coordinators[1]?.isAlive).toBe(true);
});

test("who sends a request again while the first one is out of time has the time that it asked for", async () => {
  const holder = world.coordinators[1];
  send("C2");
  await world.run(8);
  holder?.crash("lost");
  const early = send(C, null, work, 300);
  await world.run(100);
  const late = send(C);
  expect((await answered(early)).answer).toMatchObject({ outcome: "aborted", reason: "KEY_IN_PROGRESS" });
  expect(late).toEqual([]);
  holder?.start();
  committed(await answered(late));
  await world.run(100);
  expect([value("P1", "x"), value("P2", "y")]).toEqual([1, 1]);
});

test("a request that is tried again is the transaction that tries now: a client may ask for it", async () => {
  const holder = world.coordinators[1];
  send("C2");
  // Both branches are prepared, and their coordinator does not know it.
  await world.run(8);
  holder?.crash("lost");
  const branches = Object.entries(work).map(([participant, items]) => ({
    participant,
    work: () => packedWork(items.join("; ")),
  }));
  const call = { id: null, protocol: "2pc", timeoutMs: 0, patienceMs: 5_000, branches, key: { caller: "", key: "k" } };
  const told: TransactionId[] = [];
  const submission = world.coordinator.coordinator.keyed.submit(call, (_answer, id) => told.push(id));
  const first = submission.transaction;
  await world.run(500);
  expect(submission.transaction).not.toBe(first);
  holder?.start();
  await world.run(TIMEOUT_MS, () => told.length > 0);
  expect(told).toEqual([submission.transaction]);
});
