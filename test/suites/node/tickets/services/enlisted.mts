/**
 * A, B or C, as NAME says. Their business code uses a pool and a client, and knows no tickets. By KIND they call each other
 * over gRPC, call B twice, or have MariaDB.
 */

import { createServer } from "node:http";
import { createRequire } from "node:module";
import { connect } from "nemcon";
import { enlist } from "nemcon/orm";
import pg from "pg";

const { KIND, NAME, PORT, DATABASE, COORDINATOR, NEXT } = process.env;
const grpc = createRequire(import.meta.resolve("nemcon"))("@grpc/grpc-js");
const axios = NAME === "stock" ? (await import("axios")).default : null;
const pool =
  KIND === "mariadb"
    ? (await import("mysql2/promise")).createPool(DATABASE)
    : new pg.Pool({ connectionString: DATABASE }).on("error", () => undefined);
const client = connect(COORDINATOR, { defaultTimeoutMs: 5_000 });
// The gRPC proxy of the test waits for a message, so it can't pass a probe.
const probe = KIND !== "grpc";
const options = {
  orders: { client, participant: "orders", services: { [NEXT]: { participant: "stock", probe } } },
  // Orders of one item end in serialization failures, which A has to retry.
  stock: { client, services: { [NEXT]: { participant: "ledger", probe } }, isolation: "repeatable read" },
  ledger: {},
};
const isFlow = KIND === "shared" || KIND === "mariadb";
const service = enlist(pool, { ...options[NAME], ...(isFlow && { client, participant: NAME }) });

const enter = (id) => pool.query(`INSERT INTO entry VALUES (${id})`);
const sell = (id, count) => pool.query(`UPDATE item SET sold = sold + (${count}) WHERE id = ${id % 5}`);

const PATH = "/shop.Shop/Order";
const toBytes = (text) => Buffer.from(text);
const stub =
  NEXT.startsWith("grpc:") &&
  new grpc.Client(new URL(NEXT).host, grpc.credentials.createInsecure(), { "grpc.enable_http_proxy": 0 });

/** Both callers ignore a call that has failed. */
function callNext(path) {
  if (stub) return new Promise((done) => stub.makeUnaryRequest(PATH, toBytes, String, path, done));
  const calling = axios?.post(NEXT + path, null, { proxy: false }) ?? fetch(NEXT + path, { method: "POST" });
  return calling.catch(() => undefined);
}

const handlers = {
  orders: async (id, protocol) => {
    const order = async (tx) => {
      await enter(id);
      await callNext(`/${id}`);
      if (isFlow) await callNext(`/${id}/sell`);
      await tx.on("orders").send("placed", id);
    };
    const options = id % 4 === 0 ? { key: `order-${id}`, keyAt: "orders" } : { tickets: ["orders", "stock"] };
    // The other flows find out by a first run that they have to share.
    const shared = isFlow && id % 7 < 3 ? ["orders", "stock"] : [];
    const outcome = await service.transact(order, { attempts: Infinity, protocol, shared, ...options });
    return outcome.kind === "aborted" ? `aborted ${outcome.reason}` : outcome.kind;
  },
  stock: async (id, step) => {
    // It sells nothing unless it sees the first call's entry.
    if (step === "sell") {
      await sell(id, `SELECT count(*) FROM entry WHERE id = ${id}`);
      return;
    }
    if (!isFlow) await sell(id, 1);
    await callNext(`/${id}`);
    await enter(id);
  },
  ledger: async (id) => void (await enter(id)),
};

function handle(path) {
  const [, id, last] = path.split("/");
  return handlers[NAME](Number(id), last);
}

const ready = () => process.stdout.write("ready\n");
if (KIND === "grpc" && NAME !== "orders") {
  const server = new grpc.Server({ interceptors: [service.grpcInterceptor] });
  const order = ({ request }, respond) => handle(request).then(() => respond(null, ""), respond);
  server.register(PATH, order, toBytes, String, "unary");
  server.bindAsync(`127.0.0.1:${PORT}`, grpc.ServerCredentials.createInsecure(), ready);
} else
  createServer((request, response) =>
    // In A, an error is thrown only before the commit is asked for.
    service.middleware(request, response, () =>
      handle(request.url).then(
        (told) => response.end(told),
        () => response.writeHead(500).end("aborted error"),
      ),
    ),
  ).listen(Number(PORT), "127.0.0.1", ready);
