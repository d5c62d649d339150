/** The shop's two enlisted services, for a caller that has its own cluster and places each order itself. */

import type { ProtocolName } from "../../../protocols/index.ts";
import type { WantedWork } from "../../index.ts";
import type { Processes, StartedWorker } from "../processes/processes.ts";
import type { OrderOutcome, ShopOrder } from "./order.ts";
import type { ShopServicePlan, SingleOrder } from "./service.ts";
import type { ShopServiceName } from "./situations.ts";

export { accountsSchema } from "../databases/accounts.ts";
export { Processes } from "../processes/processes.ts";
export { ENTRIES } from "./books.ts";
export { SHOP_SERVICES } from "./situations.ts";

export class ShopPair {
  private readonly orders: StartedWorker;
  private readonly stock: StartedWorker;
  private readonly protocol: ProtocolName;

  constructor(processes: Processes, protocol: ProtocolName) {
    this.orders = processes.worker(`orders-service-${protocol}`, "shop-service");
    this.stock = processes.worker(`stock-service-${protocol}`, "shop-service");
    this.protocol = protocol;
  }

  async open(coordinators: readonly string[], urlOf: (name: ShopServiceName) => string): Promise<void> {
    const origins = {
      orders: await this.orders.call<string>("listen", null),
      stock: await this.stock.call<string>("listen", null),
    };
    const common = {
      origins,
      coordinator: coordinators.join(),
      way: "enlisted" as const,
      workload: null,
    };
    for (const name of ["orders", "stock"] as const)
      await this[name].call("open", { ...common, name, url: urlOf(name) } satisfies ShopServicePlan);
  }

  /** @throws Error if the service's process has ended */
  place(parts: ShopOrder["parts"], timeoutMs: number): Promise<OrderOutcome> {
    return this.orders.call("place", { parts, timeoutMs, protocol: this.protocol } satisfies SingleOrder);
  }

  /** Resolves when both services have finished their parts of an order, whose commit then waits for `release`. */
  hold(wanted: WantedWork): Promise<void> {
    return this.orders.call("hold", wanted);
  }

  release(): Promise<void> {
    return this.orders.call("release", null);
  }
}
