/** One search in a real browser leads from what a client has to its order, and no slip of an id reads as an abort. */

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server as HttpServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Pool } from "pg";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { connect, type Client } from "../../../../node/client/index.ts";
import { enlist } from "../../../../node/enlist/index.ts";
import { freePorts } from "../../../../runtime/host/process/index.ts";
import { nemcon } from "../../../cli/nemcon.ts";
import { openBrowser, whyNoBrowser } from "../../../support/chromium.ts";
import { ConsoleApi } from "../../../support/console.ts";
import { isMissing, startServer, type DatabaseServer } from "../../../support/database-servers.ts";
import { eventually, Server } from "../../../support/processes/processes.ts";

const TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736";

describe.skipIf(whyNoBrowser !== null || isMissing("postgres"))("the search", () => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-search-"));
  let postgres: DatabaseServer;
  let coordinators: Server[];
  let orders: Server;
  let browser: Browser;
  let page: Page;
  let client: Client;
  /** A service's processes: one at each coordinator. */
  let east: HttpServer;
  let west: HttpServer;
  const opened: (() => unknown)[] = [];
  /** That of the coordinator which begins nothing. */
  let api: ConsoleApi;

  beforeAll(async () => {
    [postgres, browser] = await Promise.all([startServer("postgres"), openBrowser()]);
    await postgres.create("orders", "CREATE TABLE orders (path text)");
    const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const serverOf = (name: string, at: number, ...args: string[]) =>
      new Server(name, addresses[at]!, [...args, `--node=${name}`, `--directory=${join(directory, name)}`]);
    coordinators = [serverOf("east", 0, "coordinator"), serverOf("west", 1, "coordinator")];
    const database = `--database=${postgres.urlOf("orders")}`;
    orders = serverOf("orders", 2, "participant", database, `--coordinators=${addresses.slice(0, 2).join()}`);
    await Promise.all([...coordinators, orders].map((each) => each.start()));
    api = new ConsoleApi(addresses[1]!);
    await eventually("all three answer", async () => (await api.overview()).nodes.length === 3);
    client = connect(addresses[0]);
    [east, west] = [await shopOf(client), await shopOf(connect(addresses[1]))];
    page = await (await browser.newContext()).newPage();
    await page.goto(api.url);
  });

  async function shopOf(own: Client): Promise<HttpServer> {
    const pool = new Pool({ connectionString: postgres.urlOf("orders") });
    const idempotency = {
      user: ({ headers }: { headers: Record<string, string> }) => headers["authorization"],
      timeoutMs: 200_000,
    };
    const { middleware } = enlist(pool, { client: own, participant: "orders", idempotency });
    const shop = createServer((request, response) =>
      middleware(request, response, async () => {
        await pool.query("INSERT INTO orders VALUES ($1)", [request.url]);
        response.writeHead(request.url === "/failing" ? 500 : 201).end("the stored receipt");
      }),
    );
    await once(shop.listen(0, "127.0.0.1"), "listening");
    opened.push(() => (own.close(), shop.close(), pool.end()));
    return shop;
  }

  afterAll(async () => {
    await Promise.all(opened.map(async (close) => close()));
    await Promise.all([browser.close(), ...[...coordinators, orders].map((each) => each.kill())]);
    await postgres.close();
    rmSync(directory, { recursive: true });
  });

  /** @returns the id in the response's header */
  async function order(path: string, key: string, more = {}, shop = east): Promise<string> {
    const headers = { "Idempotency-Key": key, Authorization: "Bearer the-credential", ...more };
    const response = await fetch(`http://127.0.0.1:${(shop.address() as AddressInfo).port}${path}`, {
      method: "POST",
      headers,
    });
    await response.text();
    return response.headers.get("Nemcon-Transaction") ?? "";
  }

  async function expectFound(text: string, ...shown: string[]): Promise<void> {
    await page.getByRole("searchbox").fill(text);
    await page.getByRole("button", { name: "Find" }).click();
    const main = () => page.locator("main").innerText();
    for (const each of shown) await expect.poll(main).toContain(each);
    expect(await main()).not.toMatch(/the-credential|the-token|stored receipt/);
  }

  test("a failed request is found by its response's header, its key and its trace", async () => {
    const traceparent = `00-${TRACE_ID}-00f067aa0ba902b7-01`;
    const id = await order("/failing", "first", { traceparent });
    const pasted = [`"${id}"`, `${id}.`, TRACE_ID.toUpperCase(), `traceparent: ${traceparent}`];
    for (const text of [id, "first", TRACE_ID, traceparent, ...pasted]) {
      await page.getByRole("link", { name: "Cluster" }).click();
      await expectFound(text, id, "POST /failing", "aborted", "5xx");
    }
  });

  test("a miss says what it can't rule out, and the same search gets a fresh answer", async () => {
    await expectFound("second", "does not prove that none has committed");
    await expectFound("second", await order("/orders", "second"), "committed");
  });

  test("a commit keeps its key and its request while its coordinator is down, and after its restart", async () => {
    const id = await order("/orders?token=the-token", '"third"');
    await eventually("the commit is applied", async () => (await postgres.prepared()).length === 0);
    await coordinators[0]!.kill();
    await expectFound("third ", id, "committed", "POST /orders");
    expect((await api.transaction(id)).state).toBe("committed");
    await coordinators[0]!.start();
    await page.getByRole("link", { name: "Cluster" }).click();
    await expectFound(id, "third", "committed", "POST /orders");
    await expectFound('"third"', id, "POST /orders");
  });

  test("a key is shown as it was sent", async () => {
    await expectFound("two  spaces", await order("/orders", "two  spaces"), "two  spaces");
  });

  test("a key's commit comes before its aborted try, also after a restart of the commit's coordinator", async () => {
    const traceId = TRACE_ID.replace("4", "5");
    const aborted = await order("/failing", "fourth", { traceparent: `00-${traceId}-00f067aa0ba902b7-01` }, west);
    const committed = await order("/orders", "fourth");
    await eventually("the commit is applied", async () => (await postgres.prepared()).length === 0);
    await coordinators[0]!.kill();
    await coordinators[0]!.start();
    for (const text of ["fourth", traceId]) {
      await page.getByRole("link", { name: "Cluster" }).click();
      await expectFound(text, aborted);
      expect(await page.locator("main").innerText()).toMatch(RegExp(`${committed}.*committed.*${aborted}`, "s"));
    }
  });

  test("after a restart an open transaction is aborted, and each slip of its id is unknown everywhere", async () => {
    const { id } = await client.begin({ timeoutMs: 200_000 });
    await coordinators[0]!.kill();
    await coordinators[0]!.start();
    const { address } = coordinators[0]!;
    const show = async (text: string) =>
      (await nemcon(["tx", "show", text, "--coordinator", address, "--json"])).stdout;
    await expect.poll(() => show(id)).toContain('"state":"aborted"');
    const slips = [1, 3, 8].map(
      (back) => id.slice(0, -back) + (id.at(-back) === "g" ? "h" : "g") + id.slice(id.length - back + 1),
    );
    for (const slip of [...slips, `${id}-00000000`]) {
      expect(await show(slip)).toContain("UNKNOWN_TRANSACTION");
      for (const [path, method] of [
        ["", "GET"],
        ["/commit", "POST"],
        ["/abort", "POST"],
      ] as const) {
        const response = await fetch(`http://${address}/v1/transactions/${slip}${path}`, { method });
        expect(await response.json()).toMatchObject({ reason: "UNKNOWN_TRANSACTION" });
      }
      await expectFound(slip, slip, "That is no abort");
    }
  });
});
