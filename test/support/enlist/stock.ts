/** A participant with a table of sales, and the rules that hold for each service that joins there explicitly. */

import { expect } from "vitest";
import type { Sell } from "../../support/programs.ts";
import type { DatabaseServer } from "../database-servers.ts";
import { ExternalCluster, until } from "../databases/cluster.ts";

export async function stockOn(server: DatabaseServer) {
  const cluster = await ExternalCluster.start();
  const { database, url, sql } = await cluster.bank(server, "stock");
  await sql("CREATE TABLE sale (id text PRIMARY KEY, level text DEFAULT current_setting('transaction_isolation'))");
  /** Takes the sales out, once nothing is open. */
  const sold = async (column = "id"): Promise<string[]> => {
    await cluster.settled();
    await until("nothing is prepared", async () => (await server.prepared()).length === 0);
    return (await sql(`DELETE FROM sale RETURNING ${column}`)).flat();
  };
  /** A careless caller, who ends the transaction as planned whatever the service answers. */
  const order = async (call: (ticket: string) => Promise<string>, end: "commit" | "abort" = "commit") => {
    const tx = await cluster.client.begin({ timeoutMs: 200_000 });
    const answer = await tx.on("stock").invite(call);
    expect(await sql("TABLE sale"), "sales before the decision").toEqual([]);
    return [answer, (await tx[end]()).kind];
  };
  return { cluster, database, url, sql, sold, order };
}
type Stock = Awaited<ReturnType<typeof stockOn>>;

export async function expectRules({ order, sold }: Stock, sell: Sell, orm: string): Promise<void> {
  const saying = (text: string): unknown => expect.stringContaining(text);
  const cases = [
    ["commits", "", "commit", "ok", "committed", ["a"]],
    ["rolls back with its caller", "", "abort", "ok", "aborted", []],
    ["rolls back after an exception", "throw", "commit", saying("sold out"), "aborted", []],
    ["fails after a caught SQL error", "swallow", "commit", saying("transaction is aborted"), "aborted", []],
    ["is refused a write after the last statement", "late", "abort", saying("read-only transaction"), "aborted", []],
    ["commits on the connection of these failures", "", "commit", "ok", "committed", ["a"]],
  ] as const;
  let used = "";
  for (const [rule, fault, end, ...expected] of cases) {
    const ended = await order((ticket) => sell(orm, (used = ticket), "a", fault), end);
    expect.soft([...ended, await sold()], `${orm} ${rule}`).toEqual(expected);
  }
  expect
    .soft([await sell(orm, used, "a"), await sold()], `${orm} is refused a used ticket`)
    .toEqual([saying("in use, used"), []]);
  expect.soft([await sell(orm, "", "a"), await sold()], `${orm} commits without a ticket`).toEqual(["ok", ["a"]]);
  expect
    .soft([await sell(orm, "", "a", "throw"), await sold()], `${orm} rolls back without a ticket`)
    .toEqual([saying("sold out"), []]);
}
