/** Clients that compete for locks of `orders`, and write with their tokens. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Client, Operation } from "../../../node/client/index.ts";
import type { LockHolding } from "../../../runtime/api/index.ts";
import type { Callers } from "./callers.ts";

const INSERT = "INSERT INTO fenced (lock, token) VALUES (?, ?)";
const KEEP_MS = 500;

/** Takes the lock `leader` as an application does, with `client.lock`. */
export function lead(callers: Callers, client: Client): void {
  callers.repeat(async () => {
    await client
      .lock("leader", { at: "orders", keepMs: 2_000, timeoutMs: 3_000 }, (lock) =>
        client.transact(async (tx) => {
          await tx.on("stock").fence(lock);
          await tx.on("stock").sql(INSERT, [lock.lock, lock.token]);
        }),
      )
      .catch(() => undefined);
    await sleep(100);
  });
}

/**
 * Takes the lock `recorded` with single requests, of which `client.lock` would hide the answers. At times it lets the lock
 * lapse, and goes on writing with an old token, as a holder does that was suspended.
 */
export function compete(callers: Callers, client: Client, name: string): void {
  const lock = "recorded";
  const call = { model: "lock", object: lock } as const;

  /** @returns null if the request had no effect, and tells nothing about the lock */
  const ask = async (participant: string, ...operations: Operation[]) => {
    const request = { branches: [{ participant, operations }], timeoutMs: 3_000 };
    const outcome = await client.submit(request).catch(() => null);
    if (outcome === null) return null;
    if (outcome.kind === "aborted")
      return ["LOCK_HELD", "LOCK_LOST"].includes(outcome.reason) ? { answer: "refused", token: 0 } : null;
    // With a detail, the results are lost or the participant has not committed yet.
    const [result] = (outcome.kind === "committed" && !outcome.detail && outcome.results[participant]) || [];
    return { answer: result === undefined ? "unanswered" : "done", token: Number(result?.rows[0]?.[0] ?? 0) };
  };
  const acquire = async (holder: string): Promise<number> => {
    const record = callers.history.begin();
    const told = await ask("orders", { lease: { lock, holder, keepMs: KEEP_MS } });
    if (told !== null) record({ ...call, kind: "acquire", holder, keepMs: KEEP_MS, ...told });
    return told?.token ?? 0;
  };
  const release = async (holder: string, token: number): Promise<void> => {
    const record = callers.history.begin();
    const told = await ask("orders", { lease: { lock, holder, keepMs: 0, token } });
    if (told !== null) record({ ...call, kind: "release", ...told, token });
  };
  const write = async (token: number): Promise<void> => {
    const isAtHome = callers.random.next() < 0.5;
    const record = callers.history.begin();
    const fence = { lock, at: "orders", token };
    const told = await ask(isAtHome ? "orders" : "stock", { fence }, { sql: INSERT, parameters: [lock, token] });
    if (told !== null) record({ ...call, kind: isAtHome ? "write-at-home" : "write-elsewhere", ...told, token });
  };

  let last = 0;
  callers.repeatAside(300, async (number) => {
    const holder = `${name}-${number}`;
    const token = await acquire(holder);
    last = token || last;
    if (token > 0 || (last > 0 && callers.random.next() < 0.5)) await write(last);
    if (token > 0 && callers.random.next() < 0.75) await release(holder, token);
  });
}

/** Asks any coordinator who holds the lock `recorded`. */
export function watchHolder(callers: Callers): void {
  callers.repeatAside(100, async () => {
    const record = callers.history.begin();
    const told = await callers.fetch<LockHolding>("locks/recorded?at=orders", 1_000).catch(() => null);
    const call = { model: "lock", object: "recorded", kind: "read", answer: "done" } as const;
    if (told !== null) record({ ...call, holder: told.holder ?? "", token: told.token ?? 0 });
  });
}
