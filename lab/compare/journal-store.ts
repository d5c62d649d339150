/** The PostgreSQL in which the coordinators of a comparison share their journals. */

import type { LinkProxies } from "../cluster/index.ts";
import type { ComparedPostgres } from "./postgres/server.ts";

/** Its name in the network that faults cut, which no participant can have. */
export const STORE = "(journals)";

/** @returns by coordinator, an address of the store that leads through the network of `proxies` */
export async function journalAddresses(
  store: ComparedPostgres,
  coordinators: readonly string[],
  proxies: LinkProxies,
): Promise<ReadonlyMap<string, string>> {
  const addresses = new Map<string, string>();
  for (const name of coordinators) {
    const url = new URL(store.url);
    url.host = await proxies.tunnel(name, STORE, url.host);
    addresses.set(name, url.href);
  }
  return addresses;
}
