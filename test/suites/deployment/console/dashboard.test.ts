/** The dashboard of a server in a real browser. */

import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../../integration/client/cluster.ts";
import { openBrowser, whyNoBrowser } from "../../../support/chromium.ts";

test("it shows what the server counts, and goes on after a time without answers", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  const cluster = await Cluster.start();
  onTestFinished(() => cluster.close());
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const context = await browser.newContext();
  const page = await context.newPage();
  await page.goto(`http://${cluster.coordinator.address}/server`);
  await page.getByText("No transaction waits for a decision at this server.").waitFor();

  await context.setOffline(true);
  await page.getByRole("alert").getByText("No answer since").waitFor();
  await cluster.client().submit({ branches: [{ participant: "bank-a", operations: [{ sql: "DELETE FROM entry" }] }] });
  await context.setOffline(false);
  await page.getByRole("cell", { name: "committed" }).waitFor();
  expect(await page.getByRole("alert").count()).toBe(0);
});
