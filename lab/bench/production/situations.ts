/** The situations of `nemcon bench --shop --production`. */

import { situations, type ShopSituation } from "../shop/situations.ts";

export const PRODUCTION_WAYS = ["fair", "readme"] as const;
export type ProductionWay = (typeof PRODUCTION_WAYS)[number];

const random = { ...situations.random, ways: PRODUCTION_WAYS, hasNetwork: false };

export const productionSituations = {
  random,
  hot: { ...random, title: "one hot row at the callee, with the network", rows: { stock: 1 }, hasNetwork: true },
  latency: { ...random, title: "one order at a time, with the network", inFlight: 1, hasNetwork: true },
} as const satisfies Readonly<Record<string, ShopSituation & { readonly hasNetwork: boolean }>>;
export type ProductionSituationName = keyof typeof productionSituations;
