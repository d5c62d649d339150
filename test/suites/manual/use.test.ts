/** The examples of the pages on using nemcon with SQLite run as they stand. */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { natsProgram, NatsServer } from "../../support/nats.ts";
import { pageOf } from "../../support/manual/page.ts";
import { Terminal } from "../../support/manual/terminal.ts";
import * as manual from "../../support/manual/sections.ts";

const example = (file: string): string => readFileSync(new URL(`../../../examples/${file}`, import.meta.url), "utf8");
const SMALL = "nemcon dev --acceptors 0 --coordinators 1";
const CLIENT = 'import { connect } from "nemcon";\nconst client = connect("127.0.0.1:7410");\n';

test("the library, HTTP, the sidecar, defined operations and monitoring", async () => {
  const terminal = new Terminal();
  await terminal.dev(`${SMALL} --customers 10`);

  const client = pageOf(manual.client);
  await terminal.save(client("connect(") + client("submit(") + client("transact("), "client.mts");
  expect(await terminal.run("node client.mts")).toMatch(/^\[ \{ balance: \d+ \} \]\n\d+\n$/);

  // Before the sidecars below end, which is a problem for the console.
  expect(await terminal.run(pageOf(manual.clusterConsole)(".problems"))).toMatch(/^true$/m);

  const http = pageOf(manual.httpApi);
  expect(await terminal.run(http("Idempotency-Key"))).toContain('"outcome":"committed"');
  expect(await terminal.run(http("/begin"))).toMatch(/"rows":\[\[-?\d+\]\].*"outcome":"committed"/s);
  expect(await terminal.run(http("/messages"))).toMatch(/"committed".*"body":\{"customer":1\}.*"operation":\{"take":/s);

  const sidecar = pageOf(manual.transfer);
  const app = example("transfer/app.py");
  await terminal.save(app);
  const twice = sidecar("nemcon sidecar").repeat(2);
  expect((await terminal.run(twice)).match(/^committed\n\[\(1, 'lamp'\)\]$/gm)).toHaveLength(2);
  await terminal.save(example("shop/stock/turns.py"));
  await terminal.save(app + sidecar("from turns"));
  expect(await terminal.run(twice)).toContain("[(1, 'lamp'), (2, 'desk')]");

  const defined = pageOf(manual.operationsInSql);
  await terminal.save(defined("otherwise"));
  await terminal.run(`sqlite3 payments.db "CREATE TABLE checking (customer INTEGER PRIMARY KEY, balance);
    INSERT INTO checking VALUES (1, 100); CREATE TABLE ledger (customer, delta)"`);
  await terminal.run(defined("nemcon participant"));
  expect(await terminal.run(defined("--call"))).toContain("committed");

  expect(await terminal.run(pageOf(manual.monitoring)("in-doubt"))).toMatch(/^true$/m);
});

test("keys, messages, locks and relays", async () => {
  const terminal = new Terminal();
  const page = pageOf(manual.messaging, manual.keysWithClient);
  // test/suites/node/enlist/consume.test.ts runs these two.
  page("service.atomic");
  page("service.consume");
  const tables = page("CREATE TABLE").split("\n");
  const at = (name: string): string => tables.filter((line) => line.endsWith(`at ${name}`)).join("\n");
  await terminal.save(at("shop"), "shop.sql");
  await terminal.save(`${at("payments")}\nINSERT INTO accounts VALUES (7, 100);`, "payments.sql");
  await terminal.dev(`${SMALL} --participant shop=shop.sql --participant payments=payments.sql`);

  const keyed = `{ ${page("keyAt")} console.log(outcome.kind); }`;
  const balance = 'console.log((await client.query("payments", "SELECT balance FROM accounts")).rows[0][0]);';
  await terminal.save(`${CLIENT}${keyed}${keyed}${page("client.lock")}${balance}client.close();`, "once.mjs");
  expect(await terminal.run("node once.mjs")).toBe("committed\ncommitted\n79\n");
  expect(await terminal.run(page("nemcon lock"))).toMatch(/\d\d:\d\d/);

  // The second message has no number for its order, and is parked.
  const bad =
    'await client.transact((tx) => tx.on("shop").send("orders", { order: "none", amount: 1 }));\nawait client.consume';
  const worker = page("client.consume")
    .replace("await client.consume", bad)
    .replace('as: "payments"', "$&, attempts: 1");
  await terminal.save(CLIENT + worker, "worker.mjs");
  await terminal.run("node worker.mjs 2> /dev/null & worker=$!");
  await terminal.until("nemcon messages orders --at shop --parked --json", '"position":2');
  await terminal.run("kill $worker; wait $worker || true");
  expect(await terminal.run('nemcon tx submit --on payments "SELECT * FROM payments"')).toMatch(/4712\s+20/);

  const events: unknown[] = [];
  const hook = createServer((request, response) => {
    events.push(request.headers["webhook-signature"]);
    request.resume().once("end", () => response.end());
  }).listen(0, "127.0.0.1");
  await once(hook, "listening");
  const nats = new NatsServer(natsProgram() ?? "", (await freePorts(1))[0] ?? 0);
  await nats.start();
  const connection = await connectNats({ servers: nats.address });
  onTestFinished(async () => {
    hook.close().closeAllConnections();
    await connection.close();
    await nats.close();
  });
  const { streams } = await jetstreamManager(connection);
  await streams.add({ name: "shop", subjects: ["shop.orders"] });
  terminal.replaced.set("https://example.com", `http://127.0.0.1:${(hook.address() as AddressInfo).port}`);
  terminal.replaced.set("127.0.0.1:4222", nats.address);
  await terminal.run("nemcon tx submit --send shop orders '{}'");
  await terminal.run(pageOf(manual.relays)("nemcon relay"));
  await expect.poll(() => events).toContainEqual(expect.stringMatching(/^v1,/));
  await expect.poll(async () => (await streams.info("shop")).state.messages).toBeGreaterThan(0);

  const commands = page("--parked").replace("--retry 17", "--retry 2").trim().split("\n");
  const forget = commands.pop() ?? "";
  expect(await terminal.run(commands.join("\n"))).toContain("payments");
  // It is refused until the worker's hold has run out.
  await terminal.until(`${forget} && echo forgotten`, "forgotten");
});

test("a migration of an SQLite file runs through the operator's command", async () => {
  const terminal = new Terminal();
  await terminal.run('sqlite3 orders.db "CREATE TABLE orders (id INTEGER PRIMARY KEY)"');
  await terminal.save(
    '# manage.py\nimport sqlite3\nsqlite3.connect("orders.db").execute("ALTER TABLE orders ADD item")',
  );
  const command = pageOf(manual.changingSchemas)("operator migrate");
  await terminal.run(command.replace("python ", "python3 "));
  expect(await terminal.run("sqlite3 orders.db .schema")).toContain("item");
});
