/** The process of one service. Orders begin inside the order service, so that no request of a buyer is measured. */

import assert from "node:assert/strict";
import { json } from "node:stream/consumers";
import type { TurnDemand } from "../harness/case.ts";
import type { StagePlan } from "../harness/stage.ts";
import { drive } from "../harness/tally.ts";
import { listen, openPool, type ShopApplication } from "../shop/application.ts";
import { orderDraws, type OrderPart } from "../shop/order.ts";
import { manualApplication } from "./manual.ts";
import { readmeOrders, readmeStock } from "./readme.ts";

export interface ProductionServicePlan {
  /** The addresses of its own database, and of the one with the journals or the decisions. */
  readonly database: string;
  readonly store: string;
  /** The origin of the stock service; null: this is that service. */
  readonly stock: string | null;
  /** null: the service commits manually. */
  readonly coordinators: string | null;
  readonly workload: StagePlan["workload"];
}

let application: ShopApplication;
let draw: ReturnType<typeof orderDraws>;

export const methods = {
  /** @returns its origin */
  open: ({ database, store, stock, coordinators, workload }: ProductionServicePlan): Promise<string> => {
    const pool = openPool(database);
    if (coordinators === null) application = manualApplication(pool, stock ?? "", openPool(database), openPool(store));
    else application = stock === null ? readmeStock(pool) : readmeOrders(pool, stock, coordinators);
    draw = orderDraws(workload);
    return listen(async (request) => {
      const route = application.routes[request.url ?? ""] ?? assert.fail(`no route ${request.url}`);
      return route((await json(request)) as OrderPart);
    }, application.enlisted);
  },
  turn: (demand: TurnDemand) => drive(demand, () => application.place(draw(demand))),
};
