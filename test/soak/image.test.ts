/** The two enlisted services of deploy/ run in the built image, with the commands of their Compose file. */

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { startServer, type DatabaseServer } from "../support/database-servers.ts";
import { buildImage, canBuildImages } from "../support/deployment/buildah.ts";
import { Containers, deploy, type ComposeService, type Image, type Running } from "../support/deployment/containers.ts";

/** Orders commit before and after a loss, one that is sold out leaves nothing, and a repeated one counts once. */
async function expectOrders(
  containers: Containers,
  postgres: DatabaseServer,
  address: string,
  lose: () => Promise<void>,
) {
  const order = (path: string, words: string) =>
    containers.until(`${path} is answered with ${words}`, async () => {
      const response = await fetch(`http://${address}/orders/${path}`, { method: "POST" });
      return (await response.text()).startsWith(words);
    });
  await order("order-1/2", "committed");
  await order("too-many/1000", "aborted: The stock service answered 409");
  await lose();
  for (const path of ["order-2/1", "order-1/2"]) await order(path, "committed");
  await containers.until("nothing is prepared", async () => (await postgres.prepared()).length === 0);
  expect(await postgres.sql("orders", "SELECT id FROM orders ORDER BY id")).toEqual([["order-1"], ["order-2"]]);
  expect(await postgres.sql("stock", "SELECT free FROM stock")).toEqual([["97"]]);
  const holders = "SELECT DISTINCT address FROM nemcon.log WHERE name = 'stock'";
  expect(await postgres.sql("journal", holders), "the processes that have held stock").toHaveLength(2);
}

describe.runIf(canBuildImages)("in the image", { timeout: 300_000 }, () => {
  let directory: string;
  let image: Image;
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "nemcon-image-"));
    image = await buildImage(directory);
  }, 1_200_000);
  afterAll(() => rmSync(directory, { recursive: true, force: true }), 120_000);

  test("the services of the Compose file go on after the loss of a process", async () => {
    const text = readFileSync(join(deploy, "compose.services.yaml"), "utf8");
    const { services } = parse(text, { merge: true }) as { services: Record<string, ComposeService> };
    const postgres = await startServer("postgres");
    onTestFinished(() => postgres.close());
    execFileSync("psql", [postgres.urlOf("postgres"), "-v", "ON_ERROR_STOP=1", "-f", join(deploy, "services.sql")]);
    const containers = new Containers(image);
    const certs = `${containers.folder("certs")}/`;
    const [a = 0, b = 0, stock = 0, orders = 0] = await freePorts(4);
    await containers.forward("127.0.0.2", a, () => [a]);
    await containers.forward("127.0.0.3", b, () => [b]);
    const shared = {
      "postgres:5432": `127.0.0.1:${postgres.port}`,
      "stock:3000": `127.0.0.1:${stock}`,
      "nemcon-a": "127.0.0.2",
      "nemcon-b": "127.0.0.3",
      "nemcon-a:7410": `127.0.0.2:${a}`,
      "nemcon-b:7410": `127.0.0.3:${b}`,
      "/tls/": certs,
    };
    const start = (name: string, port: number, data = `${containers.folder(name)}/`): Running => {
      const { entrypoint = ["nemcon"], command = [], environment = {} } = services[name]!;
      const standIns = { ...shared, "0.0.0.0": "127.0.0.1", 7410: `${port}`, 3000: `${port}`, "/data/": data };
      return containers.start(name, { command: [...entrypoint, ...command], variables: environment, standIns });
    };
    const startHealthy = async (name: string, port: number): Promise<Running> => {
      const running = start(name, port);
      const check = services[name]!.healthcheck?.test.slice(1);
      await containers.untilReady(running, async () => check === undefined || running.exec(check));
      return running;
    };

    const certificates = start("certificates", 0, certs);
    expect(await once(certificates.child, "close"), certificates.output).toEqual([0, null]);
    const first = await startHealthy("nemcon-a", a);
    expect(await first.exec(["sh", "-c", "! command -v python3 && node -e 'assert(process.getuid() === 1000)'"])).toBe(
      true,
    );
    const second = await startHealthy("nemcon-b", b);
    await startHealthy("stock", stock);
    await startHealthy("orders", orders);
    await expectOrders(containers, postgres, `127.0.0.1:${orders}`, () => containers.kill(first));
    expect(await second.exec(["nemcon", "members", "--coordinator", "127.0.0.1:7410"])).toBe(true);
  });
});
