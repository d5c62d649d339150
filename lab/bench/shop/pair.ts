/** The shop's two enlisted services for `nemcon compare`, which has its own cluster and places each order itself. */

import type { ProtocolName } from "../../../protocols/index.ts";
import type { WantedWork } from "../../index.ts";
import type { answerOf } from "../harness/tally.ts";
import type { Processes, StartedWorker } from "../processes/processes.ts";
import type { ShopOrder, ShopServiceName } from "./order.ts";
import type { PairOrder, PairServicePlan } from "./pair-service.ts";

export { Processes } from "../processes/processes.ts";
export { accountsSchema, ENTRIES, SHOP_SERVICES } from "./order.ts";

export class ShopPair {
  private readonly orders: StartedWorker;
  private readonly stock: StartedWorker;
  private readonly protocol: ProtocolName;

  constructor(processes: Processes, protocol: ProtocolName) {
    this.orders = processes.worker(`orders-service-${protocol}`, "pair");
    this.stock = processes.worker(`stock-service-${protocol}`, "pair");
    this.protocol = protocol;
  }

  async open(coordinators: readonly string[], urlOf: (name: ShopServiceName) => string): Promise<void> {
    const open = (name: ShopServiceName, stock: string | null): Promise<string> =>
      this[name].call("open", { coordinators, database: urlOf(name), stock } satisfies PairServicePlan);
    await open("orders", await open("stock", null));
  }

  /** @throws Error if the service's process has ended */
  place(order: ShopOrder, timeoutMs: number): ReturnType<typeof answerOf> {
    return this.orders.call("place", { order, timeoutMs, protocol: this.protocol } satisfies PairOrder);
  }

  /** Resolves when both services have finished their parts of an order, whose commit then waits for `release`. */
  hold(wanted: WantedWork): Promise<void> {
    return this.orders.call("hold", wanted);
  }

  release(): Promise<void> {
    return this.orders.call("release", null);
  }
}
