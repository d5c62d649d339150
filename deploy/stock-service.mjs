// A stock service, for compose.services.yaml and kubernetes/services.yaml: POST /reserve/ITEM/COUNT
import { createServer } from "node:http";
import pg from "pg";
import { enlist } from "nemcon/orm";

const { DATABASE_URL, LISTEN } = process.env;
// The pool replaces an idle connection that was lost.
const pool = new pg.Pool({ connectionString: DATABASE_URL }).on("error", () => undefined);
const service = enlist(pool);

async function reserve(request, response) {
  const [, , item, count] = request.url.split("/");
  const { rowCount } = await pool.query("UPDATE stock SET free = free - $1 WHERE item = $2 AND free >= $1", [
    count,
    item,
  ]);
  response.writeHead(rowCount === 1 ? 200 : 409).end();
}

const { hostname, port } = new URL(`http://${LISTEN}`);
const server = createServer((request, response) => {
  if (request.url === "/readyz") response.end();
  else
    service.middleware(request, response, () => reserve(request, response).catch(() => response.writeHead(500).end()));
}).listen(Number(port), hostname, () => process.stdout.write(`The stock service serves on ${LISTEN}.\n`));

// The first process of a container ignores signals for which it has no handler.
process.on("SIGTERM", () => server.close(() => process.exit(0)));
