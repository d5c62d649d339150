/** An enlisted service keeps nothing of the requests that it has answered. REQUESTS=100000 is the long run. */

import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { enlistedShop } from "../../support/enlist/shop.ts";
import { startServer } from "../../support/database-servers.ts";
import { inSoak } from "../../support/counts.ts";
import { firstOutput } from "../../support/first-output.ts";

const REQUESTS = Number(process.env["REQUESTS"] ?? (inSoak ? 20_000 : 1_000));
const [STAGES, AT_ONCE] = [5, 16];

const SERVICE = `
import { createServer } from "node:http";
import { Pool } from "pg";
import { enlist } from "./node/enlist/index.ts";
const pool = new Pool({ connectionString: process.argv[1], max: ${AT_ONCE}, idleTimeoutMillis: 0 });
const { middleware } = enlist(pool, { waitMs: 60_000 });
const server = createServer((request, response) => middleware(request, response, async () => {
  if (request.url === "/heap") return gc(), response.end(String(process.memoryUsage().heapUsed));
  await pool.query("INSERT INTO item VALUES ($1)", [request.url]);
  response.writeHead(request.url.endsWith("0") ? 500 : 201).end();
})).listen(0, "127.0.0.1", () => console.log(server.address().port));`;

test("the heap stays flat over joined requests, of which a tenth fail", async () => {
  const server = await startServer("postgres");
  onTestFinished(() => server.close());
  const { url, cluster } = await enlistedShop(server);
  const cwd = fileURLToPath(new URL("../../../", import.meta.url));
  const args = ["--expose-gc", "--input-type=module", "--eval", SERVICE, url];
  const child = spawn(process.execPath, args, { cwd, stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  const origin = `http://127.0.0.1:${Number.parseInt(await firstOutput(child.stdout))}`;
  const heaps: number[] = [];
  let [sent, committed] = [0, 0];
  const sendUpTo = async (count: number) => {
    while (sent < count) {
      const path = `${origin}/${(sent += 1)}`;
      const { kind } = await cluster.client.transact(async (tx) => (await tx.on("shop").fetch(path)).text());
      if (kind === "committed") committed += 1;
    }
  };
  for (let stage = 1; stage <= STAGES; stage += 1) {
    await Promise.all(Array.from({ length: AT_ONCE }, () => sendUpTo((stage * REQUESTS) / STAGES)));
    heaps.push(Number(await (await fetch(`${origin}/heap`)).text()) / 2 ** 20);
  }
  process.stdout.write(
    `MiB after each ${REQUESTS / STAGES} requests: ${heaps.map((mib) => mib.toFixed(1)).join(", ")}\n`,
  );
  expect(committed).toBe(0.9 * REQUESTS);
  expect(Number(heaps.at(-1)) - Number(heaps[0])).toBeLessThan(2);
});
