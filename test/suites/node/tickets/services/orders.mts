/** A: takes an order with Drizzle, and calls B. It answers with what its transaction was told. */

import { createServer } from "node:http";
import { drizzle } from "drizzle-orm/node-postgres";
import { integer, pgTable } from "drizzle-orm/pg-core";
import { connect } from "nemcon";
import { enlist } from "nemcon/orm";
import pg from "pg";

const { PORT, DATABASE, COORDINATOR, NEXT } = process.env;
const pool = new pg.Pool({ connectionString: DATABASE }).on("error", () => undefined);
pool.on("connect", (connection) => connection.on("error", () => undefined));
const service = enlist(pool);
const db = drizzle(pool);
const entry = pgTable("entry", { id: integer() });
const client = connect(COORDINATOR, { defaultTimeoutMs: 5_000 });

async function order(id, protocol) {
  const outcome = await client.transact(
    async (tx) => {
      await tx.on("orders").invite((ticket) => service.join(ticket, () => db.insert(entry).values({ id })));
      await (await tx.on("stock").fetch(`${NEXT}/${id}`, { method: "POST" }, { probe: false })).text();
      await tx.on("orders").send("placed", id);
    },
    { protocol, key: `order-${id}`, keyAt: "orders", ...(id % 2 === 0 && { tickets: ["orders", "stock", "ledger"] }) },
  );
  return outcome.kind === "aborted" ? `aborted ${outcome.reason}` : outcome.kind;
}

createServer((request, response) => {
  const [, id, protocol] = request.url.split("/");
  // An error is thrown only before the commit is asked for.
  void order(Number(id), protocol).then(
    (told) => response.end(told),
    () => response.end("aborted error"),
  );
}).listen(Number(PORT), "127.0.0.1", () => process.stdout.write("ready\n"));
