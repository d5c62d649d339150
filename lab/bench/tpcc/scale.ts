/** The size of the data, where each warehouse lives, and TPC-C's skewed draws at that size. */

import type { SeededRandom } from "../../index.ts";

export const WAREHOUSES = 8;
export const DISTRICTS = 10;
export const SITES = ["east", "west"] as const;
/** The number of items in TPC-C. The other sizes shrink with the items. */
export const FULL_ITEMS = 100_000;

const SYLLABLES = "BAR OUGHT ABLE PRI PRES ESE ANTI CALLY ATION EING".split(" ");

export const upTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);
export const siteOf = (warehouse: number): string => SITES[warehouse % 2 === 1 ? 0 : 1];

/** @param number from 1 */
export function lastName(number: number): string {
  return [100, 10, 1].map((place) => SYLLABLES[Math.floor((number - 1) / place) % 10]).join("");
}

export class TpccScale {
  readonly items: number;
  /** The different last names in a district. */
  readonly names: number;
  /** The customers of a district. Each starts with one order. */
  readonly customers: number;
  /** How many of those orders start as delivered. */
  readonly delivered: number;

  constructor(items: number) {
    this.items = items;
    this.names = Math.ceil(items / 100);
    this.customers = 3 * this.names;
    this.delivered = Math.round(0.7 * this.customers);
  }

  drawItem(random: SeededRandom): number {
    return this.skewed(random, 13, this.items);
  }

  drawCustomer(random: SeededRandom): number {
    return this.skewed(random, 10, this.customers);
  }

  drawName(random: SeededRandom): string {
    return lastName(this.skewed(random, 8, this.names));
  }

  /** TPC-C's NURand, from 1 to `count`. @param fullBits the width of its mask at full scale */
  private skewed(random: SeededRandom, fullBits: number, count: number): number {
    const mask = 2 ** Math.round(fullBits + Math.log2(this.items / FULL_ITEMS)) - 1;
    return ((random.between(0, mask) | random.between(1, count)) % count) + 1;
  }
}
