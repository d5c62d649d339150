/** The application in Node. ../stack.ts says what it serves. */

import type { IncomingMessage } from "node:http";
import { connect } from "../../../../node/client/index.ts";
import { enlist } from "../../../../node/enlist/index.ts";
import { commitPart, listen, openPool } from "../../shop/application.ts";

const { WAY, PORT, DATABASE = "", STOCK = "", NEMCON_URL = "", NEMCON_PARTICIPANT: participant = "" } = process.env;
const pool = openPool(DATABASE, 32);
const services = participant === "orders" ? { [STOCK]: "stock" } : {};
const service =
  WAY === "plain" ? null : enlist(pool, { client: connect(new URL(NEMCON_URL).host), participant, services });

function book(query: URLSearchParams, cents: number): Promise<void> {
  const accounts = (query.get("accounts") ?? "").split(",").map(Number);
  return commitPart(pool, { number: Number(query.get("number")), accounts, cents });
}

async function order(query: URLSearchParams): Promise<void> {
  await book(query, -1);
  const url = `${STOCK}/stock?number=${query.get("number")}&accounts=${query.get("stock")}`;
  const response = await fetch(url, { method: "POST" });
  if (!response.ok) throw new Error(await response.text());
  if (query.has("fails")) throw new Error("This order is meant to fail.");
}

async function handle({ url = "" }: IncomingMessage): Promise<void> {
  const { pathname, searchParams: query } = new URL(url, STOCK);
  if (pathname === "/stock") return book(query, 1);
  if (WAY !== "code" || service === null) return order(query);
  const key = query.get("key");
  const outcome = await service.transact(() => order(query), { attempts: 100, ...(key !== null && { key }) });
  if (outcome.kind !== "committed") throw new Error(outcome.kind);
}

await listen(handle, service, Number(PORT));
