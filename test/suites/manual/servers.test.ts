/** The examples of the pages on database servers run as they stand. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { startServer } from "../../support/database-servers.ts";
import { nodeOrms } from "../../support/orms.ts";
import { examplesOf, pageOf } from "../../support/manual/page.ts";
import { Terminal } from "../../support/manual/terminal.ts";
import * as manual from "../../support/manual/sections.ts";

const asInstalled = { max_prepared_transactions: null };
const pg = fileURLToPath(new URL("../../../node_modules/pg", import.meta.url));

const poolOf = (database: string): string =>
  `import { Pool } from "pg"; const pool = new Pool({ connectionString: process.env.PG + "/${database}" });`;

/** What surrounds README's lines for the stock service. */
const stockService = (example: string): string => `${poolOf("stock")}
    import express from "express";
    const app = express();
    ${example}
    app.use("/reserve/:item", async ({ params }, response) => {
      const taking = pool.query("UPDATE stock SET free = free - 1 WHERE item = $1", [params.item]);
      response.sendStatus((await taking.catch(() => null))?.rowCount === 1 ? 200 : 409);
    }).listen(3000, "127.0.0.1");`;

test("README's services commit together or not at all, and a lost journal is restored", async () => {
  const postgres = await startServer("postgres");
  onTestFinished(() => postgres.close());
  await postgres.create("orders", "CREATE TABLE orders (id text PRIMARY KEY, item text, count integer)");
  await postgres.create("stock", "CREATE TABLE stock (item text, free integer CHECK (free >= 0))");
  await postgres.sql("stock", "INSERT INTO stock VALUES ('lamp', 1)");
  const terminal = new Terminal();
  const [port] = await freePorts(1);
  terminal.replaced.set("127.0.0.1:3000", `127.0.0.1:${port}`).set("listen(3000", `listen(${port}`);
  await terminal.run(`ln -sfn ${pg} node_modules/pg
    export NEMCON_LISTEN=127.0.0.1:7410 PG=${postgres.urlOf("").replace(/\/\w*$/, "")}`);

  const readme = (words: string): string => examplesOf("README.md").find((each) => each.includes(words)) ?? "";
  await terminal.run(`${readme("nemcon serve").replaceAll("postgres://app@127.0.0.1", "$PG").trim()} 2> nemcon.log &`);
  await terminal.until("curl http://127.0.0.1:7410/metrics | grep -c '^nemcon_peer_up.* 1$'", "6");
  mkdirSync(join(terminal.directory, "express"));
  const node = await nodeOrms(join(terminal.directory, "express"));
  await terminal.save(stockService(readme(".middleware")), "express/stock.mts");
  await terminal.save(
    `${poolOf("orders")} const id = process.argv[2];\n${readme("transact(")}client.close(); await pool.end();`,
    "readme.mts",
  );
  await terminal.run(`${node.join(" ")} express/stock.mts &`);
  await terminal.until("curl http://127.0.0.1:3000/reserve/nothing/1", "error: 409");
  const books = `psql $PG/orders -At -c "SELECT count(*) FROM orders"; psql $PG/stock -At -c "TABLE stock"`;
  expect(await terminal.run(`node readme.mts order-1; ${books}`)).toBe("committed\n1\nlamp|0\n");
  expect(await terminal.run(`node readme.mts order-2 2>&1 | grep ^Error || true; ${books}`)).toBe(
    "Error: Sold out.\n1\nlamp|0\n",
  );

  // The example of the page on recovery that needs a database server.
  const lostJournal = examplesOf("docs/operate/recovery.md").find((each) => each.includes("--node orders"));
  await terminal.run("kill -9 %?nemcon.log; wait %?nemcon.log || true; rm -r data/orders");
  await terminal.run("nemcon serve stock=$PG/stock");
  expect(await terminal.run(lostJournal ?? "false")).toMatch(/orders-[\da-f]{8}/);
});

test("one transaction over PostgreSQL as it is installed, and MariaDB", async () => {
  const [postgres, mariadb] = await Promise.all([startServer("postgres", asInstalled), startServer("mariadb")]);
  onTestFinished(async () => void (await Promise.all([postgres.close(), mariadb.close()])));
  await postgres.create("orders", "CREATE TABLE orders (id integer)");
  await mariadb.create("stock", "CREATE TABLE stock (free integer)", "INSERT INTO stock VALUES (5)");
  const terminal = new Terminal();
  terminal.replaced.set("postgres://app@127.0.0.1/orders", postgres.urlOf("orders"));
  terminal.replaced.set("mariadb://app@127.0.0.1/stock", mariadb.urlOf("stock"));
  const page = pageOf(manual.firstTransaction);
  await terminal.dev(page("nemcon dev"));
  await terminal.run(page("tx submit"));
  expect(await postgres.sql("orders", "SELECT id FROM orders")).toEqual([["4711"]]);
  expect(await mariadb.sql("stock", "SELECT free FROM stock")).toEqual([["4"]]);
});
