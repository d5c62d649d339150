/** An order has a part at each service. Every way runs the same statements, and calls with the same `fetch`. */

import { setTimeout as pause } from "node:timers/promises";
import type { Pool, PoolClient } from "pg";
import type { Outcome } from "../../../client/index.ts";
import type { Service } from "../../../orm/index.ts";
import type { ProtocolName } from "../../../protocols/index.ts";
import { book, type ServiceCall } from "../databases/service.ts";
import type { WayAnswer } from "../ways/way.ts";
import type { ShopServiceName } from "./situations.ts";

export interface OrderPart extends ServiceCall {
  readonly service: ShopServiceName;
  readonly delayMs: number;
}

export interface ShopOrder {
  /** The caller's own part comes first. */
  readonly parts: readonly [OrderPart, OrderPart, ...OrderPart[]];
  readonly timeoutMs: number;
  /** Called whenever the order's work begins. */
  readonly onRun: () => void;
  /** For enlisted services. Default: the coordinator's. */
  readonly protocol?: ProtocolName;
  /** For enlisted services: the commit waits for this. */
  readonly onWorked?: (transaction: string) => Promise<void>;
}

export interface OrderOutcome {
  readonly kind: WayAnswer;
  readonly reason?: string;
  /** What `transact` has returned, if it has. */
  readonly told?: Outcome;
}

export type ShopOrigins = Readonly<Record<ShopServiceName, string>>;

/** A service's code in one of the ways. */
export interface ShopApplication {
  readonly enlisted: Service | null;
  /** Never rejects. */
  readonly place: (order: ShopOrder) => Promise<OrderOutcome>;
  readonly routes: Readonly<Record<string, (part: OrderPart) => Promise<unknown>>>;
}

/** The statements have no names, like those of most applications and ORMs. */
export async function runPart(session: Pool | PoolClient, part: OrderPart): Promise<void> {
  await book(session, part, false);
  if (part.delayMs > 0) await pause(part.delayMs);
}

export async function postPart(origins: ShopOrigins, path: string, part: OrderPart): Promise<void> {
  const response = await fetch(origins[part.service] + path, { method: "POST", body: JSON.stringify(part) });
  if (!response.ok) throw new Error(await response.text());
}
