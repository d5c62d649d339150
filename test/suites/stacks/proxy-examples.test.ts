/** The examples of the proxy. */

import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { commandOf, isFrameworkMissing } from "../../support/frameworks/launch.ts";
import { launch } from "../../support/launch.ts";
import { examplesOf, pageOf } from "../../support/manual/page.ts";
import { Application } from "../../support/stacks/application.ts";
import { at, placesFor, Sidecars } from "../../support/processes/sidecars.ts";
import * as manual from "../../support/manual/sections.ts";

test("a shop in Python and a stock in Node commit once for a key, and abort together", async () => {
  const command = examplesOf("README.md").find((each) => each.includes("npm run proxy")) ?? "false";
  const { stdout } = await promisify(execFile)("sh", ["-c", command], {
    cwd: new URL("../../../", import.meta.url),
  });
  expect(stdout.match(/^ {2}\d{3} .*|^VALID/gm)).toEqual([
    "  201 Order 1 is placed.",
    "  201 Order 1 is placed. (replayed)",
    "  402 The card was declined.",
    "VALID",
  ]);
});

test.skipIf(isFrameworkMissing("rails"))("the manual's command makes a Rails application's orders atomic", async () => {
  const { shop, stock } = await placesFor(["shop", "stock"]);
  const group = new Sidecars();
  onTestFinished(() => group.close());
  const fileOf = (name: string) => join(group.directory, name);
  for (const folder of ["bin", "storage"]) mkdirSync(fileOf(folder));
  const database = new Database(fileOf("storage/development.sqlite3")).exec("CREATE TABLE orders (name)");
  const callee = new Application(fileOf("stock.db"), stock);
  onTestFinished(() => (callee.stop(), void database.close()));
  await Promise.all([group.start(), callee.start()]);
  await group.add(stock, { database: fileOf("stock.db"), callees: {}, args: [] }).start();
  const rails = commandOf("rails", database.name, shop.application).map((word) => `'${word}'`);
  writeFileSync(fileOf("bin/rails"), `#!/bin/sh\nexec ${rails.join(" ")}\n`, { mode: 0o755 });
  const ports: Record<string, unknown> = {
    8080: shop.front,
    3000: shop.application,
    7501: shop.calls["stock"],
    3001: stock.application,
  };
  const command = pageOf(manual.proxy)("--atomic");
  const words = command
    .replaceAll(/\b\d{4}\b/g, (port) => String(ports[port]))
    .split(/[\s\\]+/)
    .slice(1, -1);
  const sidecar = launch(words, {
    cwd: group.directory,
    env: { ...process.env, NEMCON_COORDINATORS: group.coordinator.address },
  });
  onTestFinished(async () => void (sidecar.child.kill(), await sidecar.finished));
  await sidecar.line();

  const order = async (name: string, ...more: string[]) => {
    const steps = [`INSERT INTO orders VALUES ('${name}')`, `CALL ${at(shop.calls["stock"])}/ ${name}`, ...more];
    const init = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ steps }) };
    return [(await fetch(`${at(shop.front)}/orders`, init)).status, callee.count(name)];
  };
  expect([await order("1"), await order("2", "STATUS 422")]).toEqual([
    [200, 1],
    [422, 0],
  ]);
  expect(database.prepare("SELECT name FROM orders").pluck().all()).toEqual(["1"]);
});
