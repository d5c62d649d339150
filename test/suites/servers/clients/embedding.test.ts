/** The examples of participants in a process of the user's own run as the pages have them. */

import { execFile, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import SqliteDatabase from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { textOf } from "../../../support/manual/page.ts";
import { Cluster, eventually } from "../../../support/processes/processes.ts";
import * as manual from "../../../support/manual/sections.ts";

const root = new URL("../../../../", import.meta.url);

/** The page's example that imports `part`, with this clone's modules in place of the package. */
function exampleOf(page: string, part: string): string {
  const examples = textOf(page).matchAll(/```ts\n([^]*?)```/g);
  const [, example = ""] = [...examples].find(([text]) => text.includes(`"${part}"`)) ?? [];
  return example.replaceAll(/"nemcon(?:\/(\w+))?"/g, (_, folder = "client") =>
    JSON.stringify(new URL(`${folder === "participant" ? "" : "node/"}${folder}/index.ts`, root).href),
  );
}

test("a service runs everything itself", async () => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-embedding-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const shop = new SqliteDatabase(join(directory, "shop.db"));
  const bank = new SqliteDatabase(join(directory, "bank.db"));
  shop.exec("CREATE TABLE stock (id INTEGER PRIMARY KEY, left INTEGER); INSERT INTO stock VALUES (7, 5)");
  bank.exec("CREATE TABLE account (id INTEGER PRIMARY KEY, cents INTEGER); INSERT INTO account VALUES (1, 1000)");
  writeFileSync(join(directory, "service.mts"), exampleOf(manual.embedding, "nemcon/embedded"));
  const printed = await promisify(execFile)(process.execPath, ["service.mts"], { cwd: directory });
  expect(printed).toEqual({ stdout: "committed\n", stderr: "" });
  expect(shop.prepare("SELECT left FROM stock").pluck().get()).toBe(4);
  expect(bank.prepare("SELECT cents FROM account").pluck().get()).toBe(750);
  for (const database of [shop, bank]) database.close();
});

test("what a function of the service chose at random is committed after a kill -9 of the service", async () => {
  const cluster = await Cluster.open({ banks: 1, participantArgs: ["--times-lock-wait-ms", "20000"] });
  const database = new SqliteDatabase(join(cluster.directory, "payments.db"));
  let service: ChildProcess | null = null;
  onTestFinished(async () => {
    service?.kill("SIGKILL");
    database.close();
    await cluster.close();
  });
  database.exec(`CREATE TABLE checking (customer INTEGER PRIMARY KEY, balance INTEGER); INSERT INTO checking VALUES (1, 100);
    CREATE TABLE payments (id TEXT PRIMARY KEY, customer INTEGER, amount INTEGER)`);
  const source = exampleOf(manual.operationsAsFunctions, "nemcon/participant");
  const own = `coordinators: ["${cluster.coordinator.address}"], listen: "127.0.0.1:0"`;
  writeFileSync(join(cluster.directory, "service.mts"), source.replace('coordinators: ["127.0.0.1:7410"]', own));
  const start = async (): Promise<ChildProcess> => {
    const options = { cwd: cluster.directory, stdio: "ignore" } as const;
    service = spawn(process.execPath, ["service.mts"], options);
    await eventually("payments is reached", () => cluster.caller.reaches("payments"));
    return service;
  };
  await cluster.start();
  const first = await start();

  // As long as a row of the other bank is locked, the payment is prepared and not decided.
  const update = "UPDATE checking SET balance = balance + 10 WHERE customer = 1";
  const holder = await cluster.client.begin();
  await holder.on("bank-a").sql(update);
  const outcome = cluster.client.submit({
    branches: [
      { participant: "payments", operations: [{ call: "charge", arguments: { customer: 1, amount: 10 } }] },
      { participant: "bank-a", operations: [{ sql: update }] },
    ],
  });
  await eventually("the payment is prepared", async () =>
    (await cluster.caller.openAt("payments")).includes("in-doubt"),
  );
  const died = once(first, "close");
  first.kill("SIGKILL");
  await died;
  const payments = database.prepare("SELECT id, customer, amount FROM payments").raw();
  expect(payments.all()).toEqual([]);
  await start();
  await holder.abort();

  const committed = await outcome;
  if (committed.kind !== "committed") throw new Error(JSON.stringify(committed));
  const chosen = committed.results["payments"]?.[0]?.objects()[0]?.["payment"];
  expect(chosen).toMatch(/^[\da-f-]{36}$/);
  await eventually("the payment is applied", async () => payments.all().length > 0);
  expect(payments.all()).toEqual([[chosen, 1, 10]]);
  expect(database.prepare("SELECT balance FROM checking").pluck().get()).toBe(90);
});
