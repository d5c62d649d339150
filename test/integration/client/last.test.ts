/** The last statement begins the commit. Whatever is lost on its way, the whole transaction is done or nothing, and the client is told no other. */

import { Client as GrpcClient, status } from "@grpc/grpc-js";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { CallStream } from "../../../node/client/connection/call-stream.ts";
import { TransactionAborted, type Client, type Result, type Transaction } from "../../../node/client/index.ts";
import { call, Stubs } from "../../support/processes/stubs.ts";
import { Cluster, until } from "./cluster.ts";
import type { Proxy } from "./proxy.ts";

let cluster: Cluster;
let client: Client;
let proxy: Proxy;
/** Reaches the coordinator through the proxy. */
let far: Client;
let before: number[];

beforeAll(async () => {
  cluster = await Cluster.start({ participant: { "times.lockWaitMs": "60000" } });
  client = cluster.client();
});
beforeEach(async () => {
  // A client hears of a commit before the databases have it.
  await cluster.settled();
  proxy = await cluster.proxy();
  far = cluster.client({}, proxy.address);
  before = balances();
});
afterAll(() => cluster.close());

const begun = { initiator: "bank-a" } as const;
const add = (
  transaction: Transaction,
  bank: "bank-a" | "bank-b",
  amount: number,
  options: { readonly last?: boolean; readonly timeoutMs?: number } = {},
): Promise<Result> =>
  transaction.on(bank).sql("UPDATE account SET balance = balance + ? WHERE id = 1", [amount], options);
const balances = (): number[] =>
  (["bank-a", "bank-b"] as const).flatMap((name) =>
    (cluster.read(name, "SELECT balance FROM account WHERE id = 1") as [number][]).flat(),
  );

test("where it never arrives, a commit does not do the rest alone", async () => {
  const transaction = await far.begin(begun);
  await add(transaction, "bank-b", 10);
  proxy.deafen();
  await expect(add(transaction, "bank-a", -10, { last: true, timeoutMs: 200 })).rejects.toMatchObject({
    reason: "DEADLINE_EXCEEDED",
  });
  proxy.cut();
  expect(await transaction.commit()).toMatchObject({ kind: "aborted" });
  await cluster.settled();
  expect(balances()).toEqual(before);
});

test("where its answer is lost, a commit tells what came of it", async () => {
  const transaction = await far.begin(begun);
  await add(transaction, "bank-b", 10);
  const committed = cluster.changed((state, id) => id === transaction.id && state.startsWith("commit"));
  proxy.silence();
  const last = add(transaction, "bank-a", -10, { last: true });
  await Promise.all([
    committed,
    expect(last.finally(() => proxy.speak())).rejects.toMatchObject({ reason: "COORDINATOR_UNREACHABLE" }),
    committed.then(() => proxy.cut()),
  ]);
  expect(await transaction.commit()).toMatchObject({ kind: "committed" });
});

/** Ends the next statement's call as gRPC does at its deadline, but after an event, however slow the machine is. */
async function passDeadlineAfter(event: Promise<unknown>): Promise<void> {
  const spies = [vi.spyOn(GrpcClient.prototype, "makeUnaryRequest"), vi.spyOn(CallStream.prototype, "send")];
  for (const spy of spies) onTestFinished(() => spy.mockRestore());
  await event;
  const calls = spies.flatMap(({ mock }): unknown[][] => mock.calls);
  const done = calls.find(([path]) => String(path).endsWith("/Execute"))!.at(-1) as (error: Error) => void;
  const details = "Deadline exceeded";
  done(Object.assign(new Error(details), { code: status.DEADLINE_EXCEEDED, details }));
}

test("where its answer is lost, transact does not give the conflict of an earlier run for the outcome", async () => {
  const older = await client.begin();
  let run = 0;
  const outcome = await far.transact(
    async (transaction) => {
      run += 1;
      await add(transaction, "bank-b", 10);
      if (run === 1) {
        await add(older, "bank-b", 0);
        await expect(add(transaction, "bank-b", 0)).rejects.toThrow(TransactionAborted);
        await older.commit();
      } else {
        proxy.silence();
        void passDeadlineAfter(cluster.changed((state, id) => id === transaction.id && state.startsWith("commit")));
      }
      await add(transaction, "bank-a", -10, { last: true });
    },
    { ...begun, timeoutMs: 25_000 },
  );
  expect([run, outcome]).toMatchObject([2, { kind: "unknown" }]);
  expect(await client.transaction(outcome.transaction ?? "")).toMatchObject({
    state: expect.stringMatching(/^commit/),
  });
});

test("it is not sent while another statement may still fail, and none comes after it", async () => {
  const transaction = await far.begin(begun);
  proxy.silence();
  const beside = add(transaction, "bank-b", 10, { timeoutMs: 200 });
  const last = add(transaction, "bank-a", -10, { last: true });
  const after = add(transaction, "bank-b", 1);
  await Promise.all([
    expect(after).rejects.toMatchObject({ reason: "NOT_ACTIVE" }),
    expect(beside).rejects.toMatchObject({ reason: "DEADLINE_EXCEEDED" }),
    expect(last).rejects.toMatchObject({ reason: "DEADLINE_EXCEEDED" }),
  ]);
  proxy.speak();
  expect(await transaction.commit()).toMatchObject({ kind: "aborted" });
  await cluster.settled();
  expect(balances()).toEqual(before);
});

test("a client that is closed while it is under way leaves the commit to the coordinator", async () => {
  const older = await client.begin();
  await add(older, "bank-a", 0);
  const transaction = await far.begin(begun);
  await add(transaction, "bank-b", 10);
  const last = add(transaction, "bank-a", -10, { last: true });
  await until(() => cluster.coordinator.coordinator.engine.isLive(transaction.id));
  far.close();
  await expect(last).rejects.toMatchObject({ reason: "CLIENT_CLOSED" });
  await until(() => proxy.open === 0);
  await older.commit();
  await cluster.settled();
  expect(await client.transaction(transaction.id)).toMatchObject({ state: "committed" });
});

test("nor does the coordinator where a client of another library asks it for the commit", async () => {
  const stubs = new Stubs(cluster.coordinator.address);
  const work = (transaction: string, participant: string, amount: number, last: boolean) =>
    call<{ outcome: { kind: string } | null }>((options, done) =>
      stubs.participant.Execute(
        {
          transaction,
          participant,
          operations: [{ sql: { statement: `UPDATE account SET balance = balance + ${amount} WHERE id = 1` } }],
          last,
        },
        options,
        done,
      ),
    );
  const commit = (transaction: string) =>
    call<{ outcome: { kind: string } | null }>((options, done) =>
      stubs.coordinator.Commit({ transaction }, options, done),
    );
  try {
    const { transaction } = await call<{ transaction: string }>((options, done) =>
      stubs.coordinator.Begin(begun, options, done),
    );
    await work(transaction, "bank-b", 10, false);
    await expect(commit(transaction)).rejects.toMatchObject({
      reason: "LAST_WORK_MISSING",
      message: expect.stringContaining("bank-a"),
    });
    // Nothing is lost by it: the last work may still come.
    expect((await work(transaction, "bank-a", -10, true)).outcome?.kind).toBe("OUTCOME_KIND_COMMITTED");
    expect((await commit(transaction)).outcome?.kind).toBe("OUTCOME_KIND_COMMITTED");
  } finally {
    stubs.close();
  }
  await cluster.settled();
  expect(balances()).toEqual([(before[0] ?? 0) - 10, (before[1] ?? 0) + 10]);
});

test("a commit without a last statement aborts, and says that it is missing", async () => {
  const transaction = await client.begin(begun);
  await add(transaction, "bank-b", 10);
  await expect(transaction.commit()).rejects.toMatchObject({ reason: "LAST_WORK_MISSING" });
  await cluster.settled();
  expect(balances()).toEqual(before);
});
