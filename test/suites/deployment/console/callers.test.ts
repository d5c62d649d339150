/** Who gets into the console under TLS, and under whose name other nodes are asked. */

import { hash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Metadata } from "@grpc/grpc-js";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { makeCertificates } from "../../../../cli/certificates/make.ts";
import { OperatorStub } from "../../../../runtime/net/grpc/index.ts";
import { securityOf } from "../../../../runtime/net/index.ts";
import { authorizationFor } from "../../../../runtime/server/index.ts";
import type { ClusterOverview } from "../../../../runtime/api/http/index.ts";
import { openBrowser, whyNoBrowser } from "../../../support/chromium.ts";
import { SecuredNodes, type Shown } from "../../../support/deployment/secured.ts";
import { eventually } from "../../../support/processes/processes.ts";

const nodes = new SecuredNodes();
const [ana, viewer, shop] = [{ token: "token-of-ana" }, { certificate: "viewer" }, { certificate: "shop" }];
const log: string[] = [];
let [first, second] = ["", ""];

const ask = async <Answer>(address: string, path: string, shown: Shown, body?: object) => {
  const { status = 0, text = "{}" } = (await nodes.ask(address, path, shown, body && JSON.stringify(body))) ?? {};
  return { ...(JSON.parse(text) as Answer), status };
};
const overview = (shown: Shown) => ask<ClusterOverview>(first, "/v1/cluster", shown);
const begin = async (): Promise<string> =>
  (await ask<{ transaction: string }>(second, "/v1/transactions/begin", shop, {})).transaction;

beforeAll(async () => {
  const roles = { c1: "coordinator", c2: "coordinator", bank: "participant" } as const;
  const servers = Object.entries(roles).map(([node, role]) => ({
    name: node,
    hosts: [],
    isNode: true,
    roles: [{ node, role }],
  }));
  const people = ["viewer", "shop", "other"].map((name) => ({ name, hosts: [], isNode: false }));
  await makeCertificates(nodes.certs, [...servers, ...people], { days: 30, renew: false });
  const operator = { token: `sha256:${hash("sha256", ana.token)}`, rights: ["read", "operate"] };
  const files = {
    "callers.yaml": { ana: operator, viewer: ["read"], shop: ["submit"], other: ["submit"] },
    // It does not know the viewer.
    "bank.yaml": { ana: ["read", "operate"], shop: ["submit"] },
  };
  for (const [name, content] of Object.entries(files))
    writeFileSync(join(nodes.directory, name), JSON.stringify(content));
  nodes.createDatabase("bank");
  const start = (node: string) =>
    nodes.start("coordinator", node, "127.0.0.1", [`--directory=${node}`, "--callers=callers.yaml"], node, (line) =>
      log.push(line),
    );
  [{ address: first }, { address: second }] = await Promise.all([start("c1"), start("c2")]);
  await nodes.start("participant", "bank", "127.0.0.1", [
    "--database=bank.db",
    "--callers=bank.yaml",
    `--coordinators=${first},${second}`,
  ]);
  await eventually(
    "all answer",
    async () => (await overview(ana)).nodes.filter(({ answered }) => answered).length === 3,
  );
});
afterAll(() => nodes.close());

test("each node decides by its own file what a caller sees", async () => {
  expect(await overview(ana)).toMatchObject({ caller: "ana", mayOperate: true, unanswered: [] });
  expect(await overview(viewer)).toMatchObject({
    mayOperate: false,
    unanswered: [{ node: "bank", reason: "CALLER_REFUSED" }],
    problems: [{ title: "The participant bank denies access" }],
  });
  for (const shown of [shop, {}, { token: "wrong" }]) expect((await overview(shown)).status).toBe(403);
});

test("an act needs the right operate, and the other coordinator logs the operator's name", async () => {
  const transaction = await begin();
  const abort = (shown: Shown) =>
    ask(first, `/v1/cluster/transactions/${transaction}/abort`, shown, { node: "c2", reason: "it hangs" });
  for (const shown of [viewer, shop, { certificate: "bank" }, {}]) expect((await abort(shown)).status).toBe(403);
  expect(await abort(ana)).toEqual({ status: 200, text: `${transaction} is aborted.` });
  await expect
    .poll(() => log.find((line) => line.includes(`c2 for abort of ${transaction}`)))
    .toMatch(/"caller":"ana".*"reason":"it hangs"/);
});

test.each(["bank", "viewer"])("the certificate of %s can't ask for another caller", async (holder) => {
  const stub = new OperatorStub(second, securityOf({ tls: nodes.tlsOf(holder), plaintext: "refused" }));
  onTestFinished(() => stub.close());
  const metadata = new Metadata();
  metadata.set("authorization", authorizationFor("ana", null));
  const request = { transaction: await begin(), reason: "none" };
  const error = await new Promise((resolve) => stub.AbortTransaction(request, metadata, resolve));
  expect(String(error)).toContain("Only a certificate with the role coordinator");
});

test("a key is shown to its caller and to those who may read", async () => {
  const branches = [{ participant: "bank", operations: [{ sql: "UPDATE account SET n = n + 1" }] }];
  const { transaction } = await ask<{ transaction: string }>(first, "/v1/transactions", shop, {
    key: "order-1",
    branches,
  });
  const status = (shown: Shown) => ask(first, `/v1/transactions/${transaction}`, shown);
  for (const shown of [shop, viewer]) expect(await status(shown)).toMatchObject({ key: "order-1", caller: "shop" });
  expect(JSON.stringify(await status({ certificate: "other" }))).not.toMatch(/order-1|shop|CALLER_REFUSED/);
  expect(await ask(first, "/v1/cluster/transactions?caller=shop&key=order-1", ana)).toMatchObject({
    transactions: [{ transaction }],
  });
  expect(await ask(first, "/v1/cluster/transactions?caller=other", ana)).toMatchObject({ transactions: [] });
});

test("an operator without the right submit drops a parked message", async () => {
  const run = (operation: object) =>
    ask(first, "/v1/transactions", shop, { branches: [{ participant: "bank", operations: [operation] }] });
  const lane = { topic: "mail", consumer: "mailer", lane: 0, lanes: 1, after: 0 };
  expect(await run({ message: { topic: "mail", body: 1 } })).toMatchObject({ outcome: "committed" });
  expect(await run({ fail: { ...lane, position: 1, reason: "no", attempts: 1 } })).toMatchObject({
    outcome: "committed",
  });
  const drop = (shown: Shown) =>
    ask(first, "/v1/cluster/parked/drop", shown, {
      participant: "bank",
      topic: "mail",
      consumer: "mailer",
      position: 1,
      reason: "spam",
    });
  expect((await drop(shop)).status).toBe(403);
  expect((await drop(ana)).status).toBe(200);
  expect(await drop(ana)).toMatchObject({
    status: 409,
    detail: expect.stringContaining("has no parked message 1") as string,
  });
});

test("a browser without a certificate gets in by a token", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  await page.goto(`https://${first}/`);
  await page.getByLabel("Token").fill("wrong");
  await page.keyboard.press("Enter");
  await page.getByRole("alert").getByText("token is not known").waitFor();
  await page.getByLabel("Token").fill(ana.token);
  await page.keyboard.press("Enter");
  await page.getByText("3 of 3 nodes have answered c1 for ana").waitFor();
  await page.getByRole("link", { name: "This server" }).click();
  await page.getByRole("heading", { name: "c1" }).waitFor();
  await page.goBack();
  await page.getByRole("button", { name: "Sign out" }).click();
  await page.getByLabel("Token").waitFor();
  expect(await page.context().cookies()).toEqual([]);
});
