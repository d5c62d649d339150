// An order service, for compose.services.yaml and kubernetes/services.yaml: POST /orders/ID/COUNT, GET /orders/ID
import { createServer } from "node:http";
import pg from "pg";
import { connect } from "nemcon";
import { enlist } from "nemcon/orm";

const { DATABASE_URL, LISTEN, STOCK_URL } = process.env;
// The pool replaces an idle connection that was lost.
const pool = new pg.Pool({ connectionString: DATABASE_URL }).on("error", () => undefined);
// The client takes its addresses from NEMCON_COORDINATORS, and its certificate from NEMCON_TLS_….
const client = connect();
const service = enlist(pool, { client, participant: "orders", services: { [STOCK_URL]: "stock" } });

async function placeOrder(id, count) {
  await pool.query("INSERT INTO orders VALUES ($1, 'lamp', $2)", [id, count]);
  const response = await fetch(`${STOCK_URL}/reserve/lamp/${count}`, { method: "POST" });
  if (!response.ok) throw new Error(`The stock service answered ${response.status}.`);
}

async function showOrder(id) {
  const { rows } = await pool.query("SELECT item, count FROM orders WHERE id = $1", [id]);
  return rows.length === 0 ? [404, "There is no such order."] : [200, `${rows[0].count} ${rows[0].item}`];
}

async function answer({ method, url }) {
  if (url === "/readyz") return [200, "ready"];
  const [, shown] = /^\/orders\/([\w-]+)$/.exec(url) ?? [];
  if (method === "GET" && shown !== undefined) return showOrder(shown).catch(({ message }) => [503, message]);
  const [, id, count] = /^\/orders\/([\w-]+)\/(\d+)$/.exec(url) ?? [];
  if (method !== "POST" || id === undefined) return [404, "Send POST /orders/ID/COUNT."];
  try {
    const options = { key: id, attempts: 10, tickets: ["orders", "stock"] };
    const outcome = await service.transact(() => placeOrder(id, count), options);
    return outcome.kind === "committed" ? [200, outcome.kind] : [503, `${outcome.kind}: ${outcome.detail}`];
  } catch (error) {
    return [409, `aborted: ${error.message}`];
  }
}

const { hostname, port } = new URL(`http://${LISTEN}`);
const server = createServer((request, response) => {
  void answer(request).then(([status, text]) => response.writeHead(status).end(`${text}\n`));
}).listen(Number(port), hostname, () => process.stdout.write(`The order service serves on ${LISTEN}.\n`));

// The first process of a container ignores signals for which it has no handler.
process.on("SIGTERM", () => server.close(() => process.exit(0)));
