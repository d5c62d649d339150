import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { StartPage } from "./start-page.ts";

const driver = fileURLToPath(new URL("../../../../node_modules/better-sqlite3", import.meta.url));

test("the start page for Node commits an order, and aborts another", { timeout: 600_000 }, async () => {
  const page = await StartPage.open("docs/start/node.md", [], [3000, 3001]);
  // The terminal has this checkout's library. test/soak/install.test.ts installs the packed file in a project.
  expect(page.block("npm init")).toContain('npm install "$CLONE"/nemcon-*.tgz better-sqlite3');
  await page.terminal.run(`ln -s ${driver} node_modules/`);
  await page.run("CREATE TABLE");
  await page.save("stock.mts");
  await page.save("orders.mts");
  await page.start("nemcon serve", [3000, 3001]);
  await page.expectOutput("curl");
  await page.expectRows("SELECT");
  await page.expectCause(3000);
});
