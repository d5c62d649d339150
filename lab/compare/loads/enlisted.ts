/** A load of enlisted services: `orders` begins each transaction, books its part, and calls `stock`. */

import type { ProtocolName } from "../../../protocols/index.ts";
import type { ShopPair } from "../../bench/shop/pair.ts";
import type { Job } from "../../index.ts";
import type { ProtocolLoad } from "./load.ts";
import type { Transfers } from "./transfers.ts";

export function enlistedLoad(protocol: ProtocolName, transfers: Transfers, services: ShopPair): ProtocolLoad {
  const next = (): Job => {
    const { number, account, deltas } = transfers.draw();
    const partAt = (service: "orders" | "stock") => ({ number, accounts: [account], cents: deltas.get(service) ?? 0 });
    const run: Job["run"] = async (_client, timeoutMs) => {
      const { told, reason = "" } = await services.place([partAt("orders"), partAt("stock")], timeoutMs);
      return { type: "order", number, deltas, outcome: told ?? { kind: "refused", reason } };
    };
    return { type: "order", number, branches: null, run };
  };
  return {
    protocol,
    next,
    begin: () => transfers.begin(),
    hold: (wanted) => services.hold(wanted),
    release: () => services.release(),
  };
}
