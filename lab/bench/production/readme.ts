/** The README's code: statements run on the pool, the callee has no client, and `transact` has only `tickets`. */

import assert from "node:assert/strict";
import type { Pool } from "pg";
import { connect } from "../../../node/client/index.ts";
import { enlist } from "../../../node/enlist/index.ts";
import { answerOf } from "../harness/tally.ts";
import { postPart, runPart, type ShopApplication } from "../shop/application.ts";

export function readmeStock(pool: Pool): ShopApplication {
  return {
    enlisted: enlist(pool),
    place: () => assert.fail("only the order service has buyers"),
    routes: { "/book": (part) => runPart(pool, part) },
  };
}

export function readmeOrders(pool: Pool, stock: string, coordinators: string): ShopApplication {
  const client = connect(coordinators.split(","));
  const orders = enlist(pool, { client, participant: "orders", services: { [stock]: "stock" } });
  return {
    enlisted: orders,
    place: async ([own, called]) => {
      let runs = 0;
      const placeOrder = async (): Promise<void> => {
        runs += 1;
        await runPart(pool, own);
        await postPart(stock, "/book", called);
      };
      const { kind, reason = kind } = await answerOf(
        orders.transact(placeOrder, { attempts: 10, tickets: ["orders", "stock"] }),
      );
      return { kind, reason, runs };
    },
    routes: {},
  };
}
