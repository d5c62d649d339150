/**
 * Manual two-phase commit. The caller prepares while its call is under way, so it holds no
 * connection while it waits. The callee prepares in the call that does its work, and both commit at once.
 */

import { setTimeout as pause } from "node:timers/promises";
import type { Pool } from "pg";
import { inTransaction } from "../databases/service.ts";
import {
  postPart,
  runPart,
  type OrderOutcome,
  type OrderPart,
  type ShopApplication,
  type ShopOrder,
  type ShopOrigins,
} from "./order.ts";

/** A random pause up to this long keeps the two sides of a deadlock from meeting again. */
const RETRY_MS = 20;

/** An order without a row has aborted. Rows are never deleted, which favours this baseline. */
export const DECISIONS = "CREATE TABLE decision (number int PRIMARY KEY)";
const STORE_DECISION = { name: "decide", text: "INSERT INTO decision VALUES ($1)" };

const nameOf = ({ number }: OrderPart): string => `'shop-${number.toFixed(0)}'`;

const succeeds = (work: Promise<unknown>): Promise<boolean> =>
  work.then(
    () => true,
    () => false,
  );

/**
 * @param decisions they have connections of their own: those for work may all wait for a prepared transaction
 * @param store where each decision to commit is forced first; null: none is stored
 */
export function manualApplication(
  pool: Pool,
  origins: ShopOrigins,
  decisions: Pool,
  store: Pool | null,
): ShopApplication {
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
  async function attempt([own, other]: ShopOrder["parts"]): Promise<boolean> {
    let call = Promise.resolve(false);
    const startCall = (): void => {
      call = succeeds(postPart(origins, "/prepare", other));
    };
    const isOwnPrepared = await succeeds(prepare(own, startCall));
    const isOtherPrepared = await call;
    const decision = isOwnPrepared && isOtherPrepared ? "/commit" : "/rollback";
    if (store !== null && decision === "/commit") await store.query({ ...STORE_DECISION, values: [own.number] });
    await Promise.all([
      ...(isOtherPrepared ? [postPart(origins, decision, other)] : []),
      ...(isOwnPrepared ? [routes[decision](own)] : []),
    ]);
    return decision === "/commit";
  }

  async function place({ parts, timeoutMs, onRun }: ShopOrder): Promise<OrderOutcome> {
    const deadlineMs = performance.now() + timeoutMs;
    while (performance.now() < deadlineMs) {
      onRun();
      if (await attempt(parts)) return { kind: "committed" };
      await pause(Math.random() * RETRY_MS);
    }
    return { kind: "aborted", reason: "TIMEOUT" };
  }

  return { enlisted: null, place: (order) => place(order).catch(() => ({ kind: "unknown" })), routes };
}
