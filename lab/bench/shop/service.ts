/** A service of `nemcon bench --shop`: it answers calls, and begins the transactions of its own buyers. */

import assert from "node:assert/strict";
import type { IncomingMessage } from "node:http";
import { json } from "node:stream/consumers";
import pg, { type Pool } from "pg";
import { WorkGate, type WantedWork } from "../../index.ts";
import { listen, READ } from "../databases/service.ts";
import type { WorkloadOptions } from "../report/report.ts";
import { ShopBuyers, type ShopDemand } from "./buyers.ts";
import { enlistedApplication } from "./enlisted.ts";
import { manualApplication } from "./manual.ts";
import type { OrderPart, ShopApplication, ShopOrder, ShopOrigins } from "./order.ts";
import { readmeApplication } from "./readme.ts";
import { SHOP_SERVICES, shopWays, type ShopCaller, type ShopWay } from "./situations.ts";

export interface ShopServicePlan {
  readonly name: ShopCaller;
  /** Of its database. */
  readonly url: string;
  readonly origins: ShopOrigins;
  /** null: the service commits manually. */
  readonly coordinator: string | null;
  readonly way: ShopWay;
  /** The address of the database in which manual commit stores its decisions. Default: it stores none. */
  readonly journal?: string;
  /** null: it has no buyers of its own, and gets single orders. */
  readonly workload: WorkloadOptions | null;
}

export type SingleOrder = Pick<ShopOrder, "parts" | "timeoutMs" | "protocol">;

/** The default of `pg`. */
const POOL_SIZE = 10;

const gate = new WorkGate();
let pool: Pool;
let application: ShopApplication;
let buyers: ShopBuyers;

async function handle(request: IncomingMessage): Promise<unknown> {
  const { url = "" } = request;
  if (url === "/plain") return pool.query(READ, [0]);
  const route = application.routes[url] ?? assert.fail(`no route ${url}`);
  return route((await json(request)) as OrderPart);
}

export const methods = {
  /** Comes before `open`, which needs the origins of both services. */
  listen: () => listen(handle, () => application.enlisted),

  open: ({ name, url, origins, coordinator, way, journal, workload }: ShopServicePlan): void => {
    const { lockTimeoutMs } = shopWays[way];
    const options = { connectionString: url, max: POOL_SIZE, idleTimeoutMillis: 0, lock_timeout: lockTimeoutMs };
    // The pool replaces an idle connection that was lost.
    pool = new pg.Pool(options).on("error", () => undefined);
    // A connection that is lost while it is in use fails its next statement.
    pool.on("connect", (session) => session.on("error", () => undefined));
    if (coordinator === null) {
      const store = journal === undefined ? null : new pg.Pool({ ...options, connectionString: journal });
      application = manualApplication(pool, origins, new pg.Pool(options), store);
    } else if (way === "readme") application = readmeApplication(pool, origins, name, coordinator);
    else application = enlistedApplication(pool, origins, name, coordinator, way === "independent");
    if (workload !== null) buyers = new ShopBuyers(name, application.place, workload.records, workload.seed);
  },

  buy: (demand: ShopDemand) => buyers.run(demand),

  place: (order: SingleOrder) =>
    application.place({ ...order, onRun: () => undefined, onWorked: (id) => gate.pass(id, SHOP_SERVICES) }),
  hold: (wanted: WantedWork) => gate.hold(wanted),
  release: () => gate.release(),
};
