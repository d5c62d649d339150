/** The process of one service of a `ShopPair`. It runs its statements in a local transaction. */

import { json } from "node:stream/consumers";
import type { Pool } from "pg";
import { connect, type Transaction } from "../../../node/client/index.ts";
import { enlist, type Service } from "../../../node/enlist/index.ts";
import type { ProtocolName } from "../../../protocols/index.ts";
import { WorkGate, type WantedWork } from "../../index.ts";
import { answerOf } from "../harness/tally.ts";
import { commitPart, listen, openPool, postPart } from "./application.ts";
import { SHOP_SERVICES, type OrderPart, type ShopOrder } from "./order.ts";

export interface PairServicePlan {
  readonly coordinators: readonly string[];
  readonly database: string;
  /** The origin of the stock service; null: this is that service. */
  readonly stock: string | null;
}

export interface PairOrder {
  readonly order: ShopOrder;
  readonly timeoutMs: number;
  readonly protocol: ProtocolName;
}

const gate = new WorkGate();
let opened: { readonly pool: Pool; readonly service: Service; readonly stock: string };

export const methods = {
  /** @returns its origin */
  open: ({ coordinators, database, stock }: PairServicePlan): Promise<string> => {
    const pool = openPool(database);
    const own = stock === null ? { participant: "stock" } : { participant: "orders", services: { [stock]: "stock" } };
    const service = enlist(pool, { client: connect([...coordinators]), ...own });
    opened = { pool, service, stock: stock ?? "" };
    return listen(async (request) => commitPart(pool, (await json(request)) as OrderPart), service);
  },
  place: ({ order: [own, called], ...options }: PairOrder) => {
    const work = async ({ id }: Transaction): Promise<void> => {
      await commitPart(opened.pool, own);
      await postPart(opened.stock, "/book", called);
      await gate.pass(id, SHOP_SERVICES);
    };
    return answerOf(
      opened.service.transact(work, { attempts: Number.POSITIVE_INFINITY, tickets: [...SHOP_SERVICES], ...options }),
    );
  },
  hold: (wanted: WantedWork) => gate.hold(wanted),
  release: () => gate.release(),
};
