/** The situations of `nemcon bench --shop`: who calls whom, on which rows, and how the transactions commit. */

/** The two services, and their participants. */
export const SHOP_SERVICES = ["orders", "stock"] as const;
export type ShopServiceName = (typeof SHOP_SERVICES)[number];

/** The gateway calls both services, and runs no statement of its own. */
export type ShopCaller = ShopServiceName | "gateway";

/**
 * No server sees a deadlock across two databases, so manual commit ends one by `lock_timeout`. A second is as long as
 * PostgreSQL waits before it looks for a local deadlock. The short timeout suits only handlers as quick as these.
 */
export const shopWays = {
  manual: { lockTimeoutMs: 1_000 },
  "manual-50ms": { lockTimeoutMs: 50 },
  enlisted: { lockTimeoutMs: 0 },
  /** Enlisted with `independentCalls`, so that each call has a connection of its own, and nothing is checked. */
  independent: { lockTimeoutMs: 0 },
  /** The fair limit: manual commit that forces each decision to a third database, as a recovery would need. */
  fair: { lockTimeoutMs: 0 },
  /** Enlisted with exactly the README's code. */
  readme: { lockTimeoutMs: 0 },
} as const;
export type ShopWay = keyof typeof shopWays;

export interface ShopSituation {
  readonly title: string;
  /** `steady`: each answer starts the next order. `burst`: all orders start at once. `overload`: see overload.ts. */
  readonly kind: "steady" | "burst" | "overload";
  readonly ways: readonly ShopWay[];
  readonly callers: readonly ShopCaller[];
  /** At each caller. */
  readonly inFlight: number;
  /** How many rows the orders choose from, by service. Default: all. */
  readonly rows?: Readonly<Partial<Record<ShopServiceName, number>>>;
  /** How long the callee keeps its transaction open after its statements. */
  readonly calleeDelayMs?: number;
  /** How often an order calls the callee, each time for another row. Default: once. */
  readonly calls?: number;
}

const steady = { kind: "steady", ways: ["manual", "enlisted"], callers: ["orders"], inFlight: 32 } as const;
const overload = { ...steady, kind: "overload", ways: ["enlisted"] } as const;

export const situations = {
  random: { ...steady, title: "random rows" },
  hot: { ...steady, title: "one hot row at the callee", rows: { stock: 1 } },
  slow: { ...steady, title: "a callee of 200 ms", inFlight: 16, calleeDelayMs: 200 },
  transfers: {
    ...steady,
    title: "transfers in both directions on ten rows",
    ways: ["manual", "enlisted", "manual-50ms"],
    callers: SHOP_SERVICES,
    inFlight: 4,
    rows: { orders: 10, stock: 10 },
  },
  mutual: { ...steady, title: "two services that call each other", callers: SHOP_SERVICES, inFlight: 16 },
  flow: { ...steady, title: "three calls to one service", ways: ["independent", "enlisted"], calls: 3 },
  burst: {
    ...steady,
    title: "a burst of 500 on one row",
    kind: "burst",
    ways: ["enlisted"],
    inFlight: 500,
    rows: { stock: 1 },
  },
  overload: { ...overload, title: "arrivals at 2 and 4 times the capacity" },
  gateway: {
    ...overload,
    title: "arrivals at 4 times the capacity of a caller without statements",
    callers: ["gateway"],
  },
} as const satisfies Readonly<Record<string, ShopSituation>>;
export type ShopSituationName = keyof typeof situations;

/** The library's default. */
export const DEFAULT_TIMEOUT_MS = 10_000;
