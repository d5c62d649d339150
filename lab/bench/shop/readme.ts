/** The README's code: statements run on the pool, the callee has no client, and `transact` has only `tickets`. */

import assert from "node:assert/strict";
import type { Pool } from "pg";
import { connect } from "../../../client/index.ts";
import { enlist } from "../../../orm/index.ts";
import { orderOutcome } from "./enlisted.ts";
import { postPart, runPart, type ShopApplication, type ShopOrigins } from "./order.ts";
import type { ShopCaller } from "./situations.ts";

export function readmeApplication(
  pool: Pool,
  origins: ShopOrigins,
  name: ShopCaller,
  coordinator: string,
): ShopApplication {
  if (name === "stock")
    return {
      enlisted: enlist(pool),
      place: () => assert.fail("only the order service has buyers"),
      routes: { "/book": (part) => runPart(pool, part) },
    };
  const client = connect(coordinator.split(","));
  const orders = enlist(pool, { client, participant: "orders", services: { [origins.stock]: "stock" } });
  return {
    enlisted: orders,
    place: ({ parts: [own, called], onRun }) => {
      const placeOrder = async (): Promise<void> => {
        onRun();
        await runPart(pool, own);
        await postPart(origins, "/book", called);
      };
      return orderOutcome(orders.transact(placeOrder, { tickets: ["orders", "stock"] }));
    },
    routes: {},
  };
}
