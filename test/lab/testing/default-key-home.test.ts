/** The keys of enlisted services beside keys without a home, in a simulated cluster. */

import { expect, onTestFinished, test } from "vitest";
import type { Transaction, TransactOptions } from "../../../node/client/index.ts";
import { simulatedCluster } from "../../../lab/testing/index.ts";
import { keyedOptions } from "../../../node/enlist/transactions/transact-options.ts";
import type { EnlistedPool } from "../../../node/enlist/core/scope-ports.ts";

const ENTRIES = "CREATE TABLE entry(who TEXT)";
const HOMELESS = { key: "k", timeoutMs: 20_000 };

function ofService(participant: string, more: TransactOptions = {}): TransactOptions {
  const options = { participant };
  return keyedOptions({ options } as EnlistedPool, { ...HOMELESS, ...more })!;
}

async function started(coordinators = 1) {
  const cluster = await simulatedCluster({
    participants: { billing: ENTRIES, stock: ENTRIES, mail: ENTRIES },
    coordinators,
  });
  onTestFinished(() => cluster.close());
  const runs: string[] = [];
  const write = (tx: Pick<Transaction, "on">, at: string, who: string) =>
    tx.on(at).sql("INSERT INTO entry VALUES (?)", [who]);
  /** @returns the value, or else the abort's reason */
  const begin = async (
    who: string,
    at: string,
    options: TransactOptions,
    waits: { before?: Promise<void>; after?: Promise<void> } = {},
  ) => {
    const outcome = await cluster.client.transact(async (tx) => {
      runs.push(who);
      await waits.before;
      await write(tx, at, who);
      await waits.after;
      return who;
    }, options);
    return outcome.kind === "committed" ? outcome.value : outcome.kind === "aborted" && outcome.reason;
  };
  const run = (who: string, at: string, options: TransactOptions) => cluster.until(begin(who, at, options));
  /** A submit stores its key at each of its participants, as `transact` without `keyAt` has done up to 0.24.0. */
  const submit = (at: string) =>
    cluster.until(
      cluster.client.submit({
        ...HOMELESS,
        branches: [{ participant: at, operations: [{ sql: "INSERT INTO entry VALUES ('old')" }] }],
      }),
    );
  const entries = async (at: string) => {
    await cluster.run(1_000);
    return String(cluster.query(at, "SELECT who FROM entry").rows);
  };
  return { cluster, runs, write, begin, run, submit, entries };
}

test("services with the same key each commit once, also at each other's participant", async () => {
  const { run, runs } = await started();
  for (const suffix of ["", " again"]) {
    expect(await run(`billing${suffix}`, "stock", ofService("billing"))).toBe("billing");
    expect(await run(`stock${suffix}`, "billing", ofService("stock"))).toBe("stock");
  }
  expect(runs).toEqual(["billing", "stock"]);
});

test.each([1, 2])(
  "services that hold the same key and use each other both commit, with %d coordinators",
  async (count) => {
    const { cluster, begin } = await started(count);
    const { promise: before, resolve } = Promise.withResolvers<void>();
    const once = count === 1 ? { attempts: 1 } : {};
    const both = [
      begin("a", "stock", ofService("billing", once), { before }),
      begin("b", "billing", ofService("stock", once), { before }),
    ];
    await cluster.run(1_000);
    resolve();
    expect(await cluster.until(Promise.all(both))).toEqual(["a", "b"]);
  },
);

test.each([
  ["the home", "billing", ofService("billing")],
  ["the home, by a begin with a ticket", "billing", ofService("billing", { tickets: ["billing"] })],
])("a homeless key is found at %s", async (_, at, options) => {
  const { run, submit, runs, entries } = await started();
  await submit(at);
  expect([await run("new", at, options), runs, await entries(at)]).toEqual([undefined, [], "old"]);
});

test.each([["billing"], ["stock"], ["billing", "stock"]])(
  "a begin that takes the key also gives its tickets, the first for %s",
  async (...tickets) => {
    const { cluster, write, entries } = await started();
    const call = (ticket: string) => cluster.client.join(ticket, (tx) => write(tx, tx.participant, "callee"));
    let runs = 0;
    const work = async (tx: Transaction) => {
      runs += 1;
      for (const at of tickets) await tx.on(at).invite(call);
      return runs;
    };
    const deliver = () => cluster.until(cluster.client.transact(work, ofService("billing", { tickets })));
    expect([await deliver(), await deliver(), runs]).toMatchObject([{ value: 1 }, { value: 1 }, 1]);
    for (const at of tickets) expect(await entries(at)).toBe("callee");
  },
);

test("a homeless key counts only at the home", async () => {
  const { run, submit } = await started();
  await submit("stock");
  expect(await run("billing", "billing", ofService("billing"))).toBe("billing");
  expect(await run("mail", "stock", ofService("billing", { keyAt: "mail" }))).toBe("mail");
});

test("a participant that is down stops only the runs that use it", async () => {
  const { cluster, run, submit } = await started();
  await submit("stock");
  await run("home", "stock", ofService("stock", { key: "1" }));
  cluster.kill("stock", "now", { downMs: 100_000 });
  await cluster.run(10_000);
  expect(await run("new", "stock", ofService("billing", { attempts: 1 }))).toBe("PARTICIPANT_UNREACHABLE");
  expect(await run("named", "billing", ofService("billing", { key: "2" }))).toBe("named");
});

test("repeats outwait a slow first run, whatever the retry budget, and their work does not begin", async () => {
  const { cluster, begin, runs } = await started();
  const first = await cluster.until(cluster.client.begin(ofService("billing")));
  const repeats = Array.from({ length: 8 }, () => begin("repeat", "billing", ofService("billing")));
  for (let second = 0; second < 12; second += 1) {
    await cluster.until(first.on("billing").sql("SELECT 1"));
    await cluster.run(1_000);
  }
  await cluster.until(first.commit({ value: "first" }));
  expect([new Set(await cluster.until(Promise.all(repeats))), runs]).toEqual([new Set(["first"]), []]);
});

test("a home that is down gives an outcome, and no error", async () => {
  const { cluster, run } = await started();
  cluster.kill("billing", "now", { downMs: 100_000 });
  expect(await run("new", "stock", ofService("billing"))).toBe("KEY_IN_PROGRESS");
});

test("a participant that does not exist is an error", async () => {
  const { run } = await started();
  await expect(run("new", "nobody", ofService("billing"))).rejects.toMatchObject({ reason: "UNKNOWN_PARTICIPANT" });
});

test("options that are inherited reach the client", () => {
  const options = Object.create({ key: "k", attempts: 2 }) as TransactOptions;
  const pool = { options: { participant: "billing" } } as EnlistedPool;
  expect(Object.entries(keyedOptions(pool, options)!)).toEqual([
    ["key", "k"],
    ["attempts", 2],
  ]);
});

test.each<TransactOptions>([{}, { tickets: ["billing"] }])(
  "a repeat whose time ends before the first request is told KEY_IN_PROGRESS, with %j",
  async (options) => {
    const { cluster, begin, run, runs } = await started();
    const { promise: after, resolve } = Promise.withResolvers<void>();
    const first = begin("first", "stock", ofService("billing", options), { after });
    await cluster.run(200);
    for (const timeoutMs of [300, 1_000, 2_500])
      expect(await run("repeat", "stock", ofService("billing", { ...options, timeoutMs }))).toBe("KEY_IN_PROGRESS");
    resolve();
    expect([await cluster.until(first), runs]).toEqual(["first", ["first"]]);
  },
);

test("such a repeat with a named home gets a retryable error that names the cause", async () => {
  const { cluster, begin, run } = await started();
  const { promise: after, resolve } = Promise.withResolvers<void>();
  const options = { ...HOMELESS, keyAt: "billing" };
  const first = begin("first", "stock", options, { after });
  await cluster.run(200);
  for (const timeoutMs of [300, 2_500])
    await expect(run("repeat", "stock", { ...options, timeoutMs })).rejects.toMatchObject({
      reason: "OVERLOADED",
      retryable: true,
      details: { abortReason: "KEY_IN_PROGRESS" },
    });
  resolve();
  expect(await cluster.until(first)).toBe("first");
});
