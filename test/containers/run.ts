/** For `bash .ci/run containers`: follows the header of each Compose file word for word, and goes on after its kill. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { ComposeProject } from "./project.ts";
import { resolverAddress, startResolver, type Resolver } from "./resolver.ts";

/** With a pause of a second each, so many orders outlast several lookups that the C library gives up after 10 s. */
const ORDERS = { answering: 5, silent: 30 };

/** @returns the name of a container that it has killed */
type Scenario = (project: ComposeProject, orders: number) => Promise<string>;

const services: Scenario = async (project, orders) => {
  await project.follow(" up");
  assert.equal(await project.follow("order-1/2"), "committed");
  await project.follow("kill nemcon-a");
  assert.equal(await project.follow("order-2/1"), "committed");
  // The service may never have used the process that the header kills. It does use the survivor.
  await project.compose("up --detach --wait --no-deps nemcon-a");
  await project.compose("kill nemcon-b");
  const order = (path: string) => project.run(`curl --request POST http://127.0.0.1:3000/orders/${path}`);
  for (let number = 1; number <= orders; number += 1) {
    // Without its idle connections, the service has to look up its database again for the next request.
    const idle = "datname = 'orders' AND application_name = '' AND state = 'idle'";
    await project.sql("postgres", `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE ${idle}`);
    await setTimeout(1_000);
    assert.equal(await project.run("curl http://127.0.0.1:3000/orders/order-1"), "2 lamp");
    assert.equal(await order(`later-${number}/1`), "committed");
  }
  assert.match(await order("too-many/1000"), /^aborted: The stock service answered 409/);
  await project.until(async () => (await project.sql("postgres", "TABLE pg_prepared_xacts")) === "");
  assert.equal(await project.sql("orders", "SELECT sum(count) FROM orders"), `${3 + orders}`);
  assert.equal(await project.sql("stock", "SELECT free FROM stock"), `${97 - orders}`);
  return "nemcon-b";
};

const machines: Scenario = async (project, orders) => {
  await project.follow(" up");
  const transfer = project.nextCommand("nemcon tx submit");
  assert.match(await project.run(transfer), /committed/);
  await project.follow("kill m3");
  for (let number = 1; number <= orders; number += 1) assert.match(await project.run(transfer), /committed/);
  const amountIn = (file: string) =>
    project.compose(
      `exec m1 node -p 'new (require("node:sqlite").DatabaseSync)("${file}").prepare("SELECT * FROM account").get().amount'`,
    );
  const moved = 10 * (1 + orders);
  await project.until(async () => (await amountIn("payments.db")) === `${100 - moved}`);
  await project.until(async () => (await amountIn("stock.db")) === `${100 + moved}`);
  return "m3";
};

const scenarios = { "compose.services.yaml": services, "compose.yaml": machines };
for (const resolver of ["answering", "silent"] satisfies Resolver[])
  for (const [file, scenario] of Object.entries(scenarios)) {
    const skip = resolver === "silent" && resolverAddress === undefined && "It needs ENGINE=private.";
    void test(
      `${file} commits after its kill; the resolver is ${resolver}`,
      { skip, timeout: 600_000 },
      async (context) => {
        const wasAskedFor = await startResolver(context, resolver);
        const killed = await scenario(new ComposeProject(context, `deploy/${file}`), ORDERS[resolver]);
        if (resolver === "silent") assert(wasAskedFor(killed), `No lookup of ${killed} has reached the resolver.`);
      },
    );
  }
