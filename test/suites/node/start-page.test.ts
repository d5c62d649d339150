import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { startServer } from "../../support/database-servers.ts";
import { withChanges } from "../../support/manual/page.ts";
import { StartPage } from "../../support/manual/start-page.ts";
import * as manual from "../../support/manual/sections.ts";

const modules = fileURLToPath(new URL("../../../node_modules", import.meta.url));

test("the start page for Node commits an order once and aborts another, on SQLite and on a PostgreSQL as it is installed", async () => {
  const page = await StartPage.open(manual.nodeStart, [], [3000, 3001]);
  const { terminal } = page;
  // The terminal has this checkout's library. test/soak/install.test.ts installs the packed file in a project.
  expect(page.block("npm init")).toContain('npm install "$CLONE"/nemcon-*.tgz better-sqlite3');
  await terminal.run(`ln -s ${modules}/better-sqlite3 ${modules}/pg node_modules/`);
  const linked = () => terminal.until("curl http://127.0.0.1:7410/metrics | grep -c '^nemcon_peer_up.* 1$'", "6");
  await page.run("CREATE TABLE");
  const [stock, orders] = [page.block("// stock.mts"), page.block("// orders.mts")];
  await terminal.save(stock);
  await terminal.save(orders);
  await page.start("nemcon serve", [3000, 3001]);
  const ordering = await page.expectOutput("id=second");
  await page.expectRows("FROM orders");
  await page.expectCause(3000, "?id=third");
  await page.start("kill -9", []);
  await linked();
  await page.expectOutput("id=first");
  await terminal.run("kill $(jobs -p); wait");

  const postgres = await startServer("postgres", { max_prepared_transactions: null });
  onTestFinished(() => postgres.close());
  terminal.replaced.set("postgres://postgres@127.0.0.1:5432", postgres.urlOf("").replace(/\/\w*$/, ""));
  await page.run("ALTER SYSTEM");
  await postgres.kill();
  await postgres.start();
  await page.run("CREATE DATABASE");
  await terminal.save(withChanges(stock, page.block("/stock`")));
  await terminal.save(withChanges(orders, page.block("/orders`")));
  await page.start("rm -r data", [3000, 3001]);
  await linked();
  expect(await terminal.run(ordering)).toBe("Placed.\nSold out.\n");

  await terminal.run(`kill -9 %?nemcon.log; wait %?nemcon.log || true
      NEMCON_LISTEN=127.0.0.1:7410 nemcon serve orders=$PG/orders stock=$PG/stock 2> nemcon.log &`);
  await linked();
  expect(await terminal.run(ordering)).toBe("Placed.\nSold out.\n");
  expect(await postgres.sql("orders", "TABLE orders")).toEqual([["first", "2"]]);
  expect(await postgres.sql("stock", "TABLE stock")).toEqual([["lamp", "3"]]);
});
