/**
 * The fair limit: manual two-phase commit that forces its decisions. The caller prepares while its call is under way, so it holds no
 * connection while it waits. The callee prepares in the call that does its work, and both commit at once.
 */

import { setTimeout as pause } from "node:timers/promises";
import type { Pool } from "pg";
import type { BenchAnswer } from "../harness/tally.ts";
import { inTransaction, postPart, runPart, type ShopApplication } from "../shop/application.ts";
import { TIMEOUT_MS, type OrderPart, type ShopOrder } from "../shop/order.ts";

/** A random pause up to this long keeps the two sides of a deadlock from meeting again. */
const RETRY_MS = 20;

const STORE_DECISION = { name: "decide", text: "INSERT INTO decision VALUES ($1)" };

const nameOf = ({ number }: OrderPart): string => `'shop-${number.toFixed(0)}'`;

const succeeds = (work: Promise<unknown>): Promise<boolean> =>
  work.then(
    () => true,
    () => false,
  );

/**
 * @param decisions they have connections of their own: those for work may all wait for a prepared transaction
 * @param store where each decision to commit is forced first
 */
export function manualApplication(pool: Pool, stock: string, decisions: Pool, store: Pool): ShopApplication {
  const prepare = (part: OrderPart, afterWork?: () => void): Promise<void> =>
    inTransaction(pool, async (session) => {
      await runPart(session, part);
      const prepared = session.query(`PREPARE TRANSACTION ${nameOf(part)}`);
      afterWork?.();
      await prepared;
    });
  const routes = {
    "/prepare": prepare,
    "/commit": (part: OrderPart) => decisions.query(`COMMIT PREPARED ${nameOf(part)}`),
    "/rollback": (part: OrderPart) => decisions.query(`ROLLBACK PREPARED ${nameOf(part)}`),
  };

  /** @returns whether the order has committed */
  async function attempt([own, other]: ShopOrder): Promise<boolean> {
    let call = Promise.resolve(false);
    const startCall = (): void => {
      call = succeeds(postPart(stock, "/prepare", other));
    };
    const isOwnPrepared = await succeeds(prepare(own, startCall));
    const isOtherPrepared = await call;
    const decision = isOwnPrepared && isOtherPrepared ? "/commit" : "/rollback";
    if (decision === "/commit") await store.query({ ...STORE_DECISION, values: [own.number] });
    await Promise.all([
      ...(isOtherPrepared ? [postPart(stock, decision, other)] : []),
      ...(isOwnPrepared ? [routes[decision](own)] : []),
    ]);
    return decision === "/commit";
  }

  async function place(order: ShopOrder): Promise<BenchAnswer> {
    const deadlineMs = performance.now() + TIMEOUT_MS;
    for (let runs = 1; performance.now() < deadlineMs; runs += 1) {
      if (await attempt(order)) return { kind: "committed", runs };
      await pause(Math.random() * RETRY_MS);
    }
    return { kind: "aborted", reason: "TIMEOUT" };
  }

  return { enlisted: null, place: (order) => place(order).catch(() => ({ kind: "unknown" })), routes };
}
