/** The examples of the pages on database servers run as they stand. */

import { expect, onTestFinished, test } from "vitest";
import { startServer } from "../../support/database-servers.ts";
import { examplesOf, pageOf } from "./page.ts";
import { Terminal } from "./terminal.ts";

const asInstalled = { max_prepared_transactions: null };

test("the tutorial, from a PostgreSQL as it is installed", async () => {
  const postgres = await startServer("postgres", asInstalled);
  onTestFinished(() => postgres.close());
  const terminal = new Terminal();
  terminal.replaced.set("postgres://postgres@127.0.0.1:5432", postgres.urlOf("").replace(/\/\w*$/, ""));
  const page = pageOf("docs/use/tutorial.md");
  await terminal.run(page("ALTER SYSTEM"));
  await postgres.kill();
  await postgres.start();
  await terminal.run(page("CREATE DATABASE"));
  await terminal.save(page("reserve:"));
  await terminal.run(page("nemcon participant"));
  await terminal.save(page("connect("));
  const linked = (): Promise<void> =>
    terminal.until("curl http://127.0.0.1:7410/metrics | grep -c '^nemcon_peer_up.* 1$'", "2");
  await linked();
  expect(await terminal.run(page("order-2"))).toMatch(/^committed\naborted: .*Too few are left/);
  await terminal.run(page("kill -9"));
  expect(await terminal.run(page("SELECT"))).toBe("committed\norder-1|lamp|2\nlamp|3\n");

  // The example of the page on recovery that needs a database server.
  const lostJournal = examplesOf("docs/operate/recovery.md").find((each) => each.includes("--node orders"));
  await terminal.run("kill -9 %2; wait %2 || true; rm -r data/orders");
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
  const page = pageOf("docs/use/databases.md");
  await terminal.dev(page("nemcon dev"));
  await terminal.run(page("tx submit"));
  expect(await postgres.sql("orders", "SELECT id FROM orders")).toEqual([["4711"]]);
  expect(await mariadb.sql("stock", "SELECT free FROM stock")).toEqual([["4"]]);
});
