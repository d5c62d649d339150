/** An enlisted order service that calls an enlisted stock service over HTTP. Both end with the test. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";
import type { Client } from "../../../node/client/index.ts";
import { enlist } from "../../../node/enlist/index.ts";
import { patchingHttp } from "../../node/enlist/globals.ts";
import type { Cluster } from "./cluster.ts";

const INSERT = "INSERT INTO entry VALUES ($1)";

/** @returns a function that writes an id into both databases, and sends it as a message */
export async function enlistedServices({ poolOf }: Cluster, client: Client) {
  const pools = { orders: poolOf("orders"), stock: poolOf("stock") };
  const stock = enlist(pools.stock);
  const server = createServer((request, response) =>
    stock.middleware(request, response, () =>
      pools.stock.query(INSERT, [request.url!.slice(1)]).then(
        () => response.end(),
        () => response.writeHead(500).end(),
      ),
    ),
  );
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const services = { [origin]: "stock" };
  const orders = patchingHttp(() => enlist(pools.orders, { client, participant: "orders", services }));
  let count = 0;
  // With its tickets from the begin, an order overlaps its PREPAREs.
  const optionsOfNext = () => ((count += 1) % 4 === 0 ? {} : { tickets: ["orders", "stock"] });
  return (id: string) =>
    orders.transact(
      async () => {
        await pools.orders.query(INSERT, [id]);
        await orders.send("placed", id);
        const response = await fetch(`${origin}/${id}`, { method: "POST" });
        if (!response.ok) throw new Error(`The stock service answered ${response.status}.`);
      },
      { attempts: Infinity, ...optionsOfNext() },
    );
}
