/** Each service is enlisted, can begin transactions, and runs its statements in a local transaction. */

import type { Pool } from "pg";
import { connect, NemconError, type Outcome, type Transaction } from "../../../client/index.ts";
import { enlist } from "../../../orm/index.ts";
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
import { SHOP_SERVICES, type ShopCaller } from "./situations.ts";

export function enlistedApplication(
  pool: Pool,
  origins: ShopOrigins,
  name: ShopCaller,
  coordinator: string,
  independentCalls = false,
): ShopApplication {
  const callees = SHOP_SERVICES.filter((service) => service !== name);
  const enlisted = enlist(pool, {
    client: connect(coordinator.split(",")),
    participant: name === "gateway" ? "orders" : name,
    independentCalls,
    services: Object.fromEntries(callees.map((service) => [origins[service], service])),
  });

  const handle = (part: OrderPart): Promise<void> =>
    inTransaction(pool, async (session) => {
      await runPart(session, part);
      await session.query("COMMIT");
    });

  function place({ parts, timeoutMs, protocol, onRun, onWorked }: ShopOrder): Promise<OrderOutcome> {
    const work = async (transaction: Transaction): Promise<void> => {
      onRun();
      for (const part of parts) await (part.service === name ? handle(part) : postPart(origins, "/book", part));
      await onWorked?.(transaction.id);
    };
    const shared = parts.length > 2 && !independentCalls ? [parts[1].service] : [];
    return orderOutcome(
      enlisted.transact(work, {
        tickets: parts.map(({ service }) => service),
        shared,
        timeoutMs,
        ...(protocol !== undefined && { protocol }),
      }),
    );
  }

  return { enlisted, place, routes: { "/book": handle } };
}

export async function orderOutcome(transacted: Promise<Outcome>): Promise<OrderOutcome> {
  try {
    const outcome = await transacted;
    if (outcome.kind === "aborted") return { kind: "aborted", reason: outcome.reason, told: outcome };
    return { kind: outcome.kind === "committed" ? "committed" : "unknown", told: outcome };
  } catch (thrown) {
    return { kind: "aborted", reason: thrown instanceof NemconError ? thrown.reason : "handler failed" };
  }
}
