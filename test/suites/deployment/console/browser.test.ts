/** A page of somebody else changes nothing, in a real browser: by a form, by scripts, and under a name that leads here. */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../../integration/client/cluster.ts";
import { openBrowser, whyNoBrowser } from "../../../support/chromium.ts";

const transaction = {
  branches: [{ participant: "bank-a", operations: [{ sql: "UPDATE account SET balance = 0" }] }],
};

test("pages of others change nothing", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  const cluster = await Cluster.start();
  onTestFinished(() => cluster.close());
  const { address } = cluster.coordinator;
  const port = address.split(":").at(-1);
  const body = JSON.stringify(transaction);
  const page = `<!doctype html>
    <form method="post" enctype="text/plain" action="http://${address}/v1/transactions" target="frame">
      <input name='${body.slice(0, -1)},"protocol":"' value='2pc"}'>
    </form>
    <iframe name="frame"></iframe>`;
  const others = createServer((_request, response) => response.setHeader("Content-Type", "text/html").end(page));
  await new Promise<void>((resolve) => others.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void others.close());

  const browser = await openBrowser(["--host-resolver-rules=MAP evil.example 127.0.0.1"]);
  onTestFinished(() => browser.close());
  const tab = await browser.newPage();
  await tab.goto(`http://127.0.0.1:${(others.address() as AddressInfo).port}/`);
  const answered = tab.waitForResponse((response) => response.url().endsWith("/v1/transactions"));
  await tab.evaluate("document.forms[0].submit()");
  expect((await answered).status()).toBe(403);
  const send = (url: string, type: string) =>
    `fetch(${JSON.stringify(url)}, { method: "POST", headers: { "Content-Type": "${type}" }, body: ${JSON.stringify(body)} })
      .then((response) => response.status, () => "refused")`;
  for (const type of ["application/json", "text/plain"])
    expect(await tab.evaluate(send(`http://${address}/v1/transactions`, type))).toBe("refused");

  // The name of a page may lead to this machine after the page was loaded: then the server is of the page's own origin.
  await tab.goto(`http://evil.example:${port}/openapi.json`);
  expect(await tab.evaluate(send("/v1/transactions", "application/json"))).toBe(403);

  // The server's own pages may use it.
  await tab.goto(`http://${address}/openapi.json`);
  expect(await tab.evaluate("fetch('/v1/transactions').then((response) => response.status)")).toBe(200);
  expect(cluster.read("bank-a", "SELECT balance FROM account")).toEqual([[100], [100]]);
});
