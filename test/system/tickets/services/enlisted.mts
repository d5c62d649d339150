/** A, B or C, as NAME says. Their business code uses a pool and an HTTP client, and knows no tickets. */

import { createServer } from "node:http";
import { connect } from "nemcon";
import { enlist } from "nemcon/orm";
import pg from "pg";

const { NAME, PORT, DATABASE, COORDINATOR, NEXT } = process.env;
const axios = NAME === "stock" ? (await import("axios")).default : null;
const pool = new pg.Pool({ connectionString: DATABASE }).on("error", () => undefined);
const client = connect(COORDINATOR, { defaultTimeoutMs: 5_000 });
const options = {
  orders: { client, participant: "orders", services: { [NEXT]: "stock" } },
  // Orders of one item end in serialization failures, which A has to retry.
  stock: { client, services: { [NEXT]: "ledger" }, isolation: "repeatable read" },
  ledger: {},
};
const service = enlist(pool, options[NAME]);

const enter = (id) => pool.query("INSERT INTO entry VALUES ($1)", [id]);

// Both callers ignore a call that has failed.
const handlers = {
  orders: async (id, protocol) => {
    const order = async (tx) => {
      await enter(id);
      await fetch(`${NEXT}/${id}`, { method: "POST" }).catch(() => undefined);
      await tx.on("orders").send("placed", id);
    };
    // Orders without a key can run in spares.
    const options = id % 4 === 0 ? { key: `order-${id}`, keyAt: "orders" } : { tickets: ["orders", "stock"] };
    const outcome = await service.transact(order, { protocol, ...options });
    return outcome.kind === "aborted" ? `aborted ${outcome.reason}` : outcome.kind;
  },
  stock: async (id) => {
    await pool.query("UPDATE item SET sold = sold + 1 WHERE id = $1", [id % 5]);
    await axios.post(`${NEXT}/${id}`, null, { proxy: false }).catch(() => undefined);
    await enter(id);
  },
  ledger: async (id) => void (await enter(id)),
};

createServer((request, response) => {
  const [, id, protocol] = request.url.split("/");
  // In A, an error is thrown only before the commit is asked for.
  service.middleware(request, response, () =>
    handlers[NAME](Number(id), protocol).then(
      (told) => response.end(told),
      () => response.writeHead(500).end("aborted error"),
    ),
  );
}).listen(Number(PORT), "127.0.0.1", () => process.stdout.write("ready\n"));
