/** `client.lock` and `fence` in virtual time: who may have a lock, and how the participants protect themselves. */

import { afterEach, beforeEach, expect, test } from "vitest";
import { NemconError, type HeldLock, type Outcome } from "../../../node/client/index.ts";
import { atEveryCrash, simulatedCluster, type SimulatedCluster } from "../../../lab/testing/index.ts";

const schema = "CREATE TABLE runs (token INTEGER NOT NULL)";
let cluster: SimulatedCluster;
beforeEach(async () => {
  cluster = await simulatedCluster({ participants: { shop: schema, payments: schema } });
});
afterEach(() => cluster.close());

/** Writes the lock's token down at a participant, under the protection of the lock. */
function run(participant: string, { lock, at, token }: Pick<HeldLock, "lock" | "at" | "token">): Promise<Outcome> {
  const operations = [{ fence: { lock, at, token } }, insert(token)];
  return cluster.client.submit({ branches: [{ participant, operations }] });
}
const insert = (token: number) => ({ sql: "INSERT INTO runs VALUES (?)", parameters: [token] });
const runs = (participant: string): unknown[] =>
  cluster.query(participant, "SELECT token FROM runs").rows.map(([token]) => token);

/** A holder that takes the lock for so long, and never renews it: its process is suspended, or dead. */
async function lease(holder: string, keepMs: number): Promise<Pick<HeldLock, "lock" | "at" | "token">> {
  const operation = { lease: { lock: "nightly", holder, keepMs } };
  const outcome = await cluster.until(
    cluster.client.submit({ branches: [{ participant: "shop", operations: [operation] }] }),
  );
  if (outcome.kind !== "committed") throw new Error(JSON.stringify(outcome));
  return { lock: "nightly", at: "shop", token: Number(outcome.results["shop"]?.[0]?.rows[0]?.[0]) };
}

test("a lock has one holder at a time, and each one's token is higher", async () => {
  let holders = 0;
  const hold = (): Promise<number> =>
    cluster.client.lock("nightly", { at: "shop", timeoutMs: 60_000 }, async (lock) => {
      holders += 1;
      expect(holders).toBe(1);
      await cluster.client.transact(async (tx) => {
        await tx.on("payments").fence(lock);
        await tx.on("payments").sql("INSERT INTO runs VALUES (?)", [lock.token]);
      });
      holders -= 1;
      return lock.token;
    });
  const tokens = await cluster.until(Promise.all([hold(), hold(), hold()]));
  expect(tokens.toSorted((a, b) => a - b)).toEqual([1, 2, 3]);
  await cluster.settled();
  expect(runs("payments")).toEqual([1, 2, 3]);
});

test("a holder that was suspended past its time changes nothing where a later one has been", async () => {
  const late = await lease("suspended", 1_000);
  expect(await cluster.until(run("payments", late))).toMatchObject({ kind: "committed" });
  const held = cluster.client.lock("nightly", { at: "shop" }, async (lock) => [
    // Nothing protects a participant that has not heard of the new holder; the one that keeps the lock has.
    await run("shop", late),
    await run("payments", lock),
    await run("payments", late),
  ]);
  expect(await cluster.until(held)).toMatchObject([
    { kind: "aborted", reason: "LOCK_LOST" },
    { kind: "committed" },
    { kind: "aborted", reason: "LOCK_LOST" },
  ]);
  await cluster.settled();
  expect([runs("shop"), runs("payments")]).toEqual([[], [1, 2]]);
});

test("who does not wait is told who holds the lock, and a wait ends with its timeout", async () => {
  await lease("suspended", 60_000);
  for (const timeoutMs of [0, 3_000]) {
    const beganMs = cluster.nowMs;
    const refused = cluster.client.lock("nightly", { at: "shop", timeoutMs }, async () => undefined);
    await expect(cluster.until(refused)).rejects.toThrow(/nightly is held by suspended/);
    expect(cluster.nowMs - beganMs).toBeLessThanOrEqual(timeoutMs + 100);
  }
});

test("a lock goes to the one who has waited for the longest time", async () => {
  const order: string[] = [];
  const hold = (who: string, forMs: number): Promise<void> =>
    cluster.client.lock("nightly", { at: "shop", timeoutMs: 60_000 }, async () => {
      order.push(who);
      await cluster.run(forMs);
    });
  const first = hold("first", 5_000);
  const others: Promise<void>[] = [];
  for (const who of ["second", "third", "fourth"]) {
    await cluster.run(500);
    others.push(hold(who, 300));
  }
  await cluster.until(Promise.all([first, ...others]));
  expect(order).toEqual(["first", "second", "third", "fourth"]);
});

test("who takes a lock again and again leaves it to others", async () => {
  const order: string[] = [];
  const again = async (who: string): Promise<void> => {
    for (let times = 0; times < 10; times += 1)
      await cluster.client.lock("nightly", { at: "shop", timeoutMs: 60_000 }, async () => {
        order.push(who);
        await cluster.run(100);
      });
  };
  await cluster.until(Promise.all([again("a"), again("b"), again("c")]));
  const text = order.slice(0, 20).join("");
  expect(text).not.toMatch(/(.)\1\1/);
});

test("a holder that can't renew its lock is told so before anybody else can have it", async () => {
  let lostMs = 0;
  const held = cluster.client.lock("nightly", { at: "shop", keepMs: 5_000 }, async ({ signal }) => {
    // It is renewed for as long as that works.
    await cluster.run(20_000);
    signal.throwIfAborted();
    cluster.kill("coordinator-1");
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    lostMs = cluster.nowMs;
    cluster.start("coordinator-1");
    throw signal.reason;
  });
  const error: unknown = await cluster.until(held).catch((thrown: unknown) => thrown);
  expect(NemconError.is(error, "LOCK_LOST")).toBe(true);
  const next = await cluster.until(cluster.client.lock("nightly", { at: "shop" }, async ({ token }) => token));
  expect(next).toBe(2);
  expect(cluster.nowMs).toBeGreaterThan(lostMs);
});

test("a holder counts its time from when it asked for it, however late the answer comes", async () => {
  const keepMs = 6_000;
  let [askedMs, lostMs] = [0, 0];
  const held = cluster.client.lock("nightly", { at: "shop", keepMs }, async ({ signal }) => {
    // The first renewal is granted, and no other one arrives.
    cluster.messages(({ from, to, kind }) => {
      if (kind === "" || ![from, to].includes("shop")) return "arrives";
      if (from === "shop") return { lateMs: 2_000 };
      if (askedMs > 0) return "is lost";
      askedMs = cluster.nowMs;
      return "arrives";
    });
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    lostMs = cluster.nowMs;
    cluster.heal();
  });
  await expect(cluster.until(held)).rejects.toMatchObject({ reason: "LOCK_LOST" });
  expect(lostMs - askedMs).toBeGreaterThan(keepMs / 2);
  expect(lostMs - askedMs).toBeLessThan(keepMs);
});

test("whatever process dies at any write, nobody gets the lock while another one can be sure of it", async () => {
  await atEveryCrash(async (open) => {
    const crashing = await open({ participants: { shop: schema } });
    const sure = new Set<HeldLock>();
    const hold = (): Promise<void> =>
      crashing.client.lock("nightly", { at: "shop", keepMs: 3_000, timeoutMs: 60_000 }, async (lock) => {
        expect([...sure].filter(({ signal }) => !signal.aborted)).toEqual([]);
        sure.add(lock);
        await crashing.client.submit({
          branches: [{ participant: "shop", operations: [{ fence: lock }, insert(lock.token)] }],
        });
        sure.delete(lock);
      });
    await crashing.until(Promise.all([hold(), hold()]));
    await crashing.settled();
    const tokens = crashing.query("shop", "SELECT token FROM runs").rows.map(([token]) => Number(token));
    expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
  });
});
