/** Calls a callee that is stubbed as the first argument says, and prints the outcome for each client and status. */

import nodeHttp from "node:http";
import pg from "pg";
import { connect } from "nemcon";
import { enlist } from "nemcon/orm";
import { testCluster } from "nemcon/testing";

const [way, database, stock] = process.argv.slice(2);
const statusIn = (url) => Number(url.slice(-3));
const stub = async (input) => new Response(null, { status: statusIn(new Request(input).url) });

if (way === "an early fetch") globalThis.fetch = stub;
const cluster = await testCluster({ participants: { orders: database }, stubs: ["stock"] });
const pool = new pg.Pool({ connectionString: database });
process.env.NEMCON_COORDINATORS = cluster.address;
const client = connect();
const service = enlist(pool, { client, participant: "orders", services: { [stock]: "stock" } });
if (way === "a late fetch") globalThis.fetch = stub;
if (way === "nock") {
  const { default: nock } = await import("nock");
  nock(stock).persist().get("/200").reply(200).get("/500").reply(500);
}
if (way === "msw") {
  const [{ http }, { setupServer }] = await Promise.all([import("msw/http"), import("msw/node")]);
  setupServer(http.get(`${stock}/*`, ({ request }) => stub(request))).listen();
}
// The new servers have to link while the library intercepts sockets.
await cluster.reset();

const byHttp = (url) =>
  new Promise((resolve, reject) => nodeHttp.get(url, (answer) => resolve(answer.resume())).on("error", reject));
for (const call of way.endsWith("fetch") ? [fetch] : [fetch, byHttp])
  for (const status of [200, 500]) {
    const { kind } = await service.transact(async () => {
      await pool.query("SELECT 1");
      await call(`${stock}/${status}`);
    });
    process.stdout.write(`${kind}\n`);
  }
client.close();
await cluster.close();
await pool.end();
