/** What `nemcon serve NAME=DATABASE…` makes of its arguments, and what it refuses. */

import { resolve } from "node:path";
import { expect, test } from "vitest";
import { loadDatabases } from "../../runtime/host/config/index.ts";
import { freshDirectory, nemcon } from "./nemcon.ts";

const DATABASE = "postgres://app:hidden@127.0.0.1:1/orders";
const ORDERS = `orders=${DATABASE}`;

test("each node gets its own folder, the common settings of its role, and the variables of its address", async () => {
  const { coordinator, participants } = await loadDatabases({
    databases: ["orders=postgres://app:${NEMCON_ORDERS_PASSWORD}@127.0.0.1:1/orders"],
    environment: { NEMCON_ORDERS_PASSWORD: "hidden", NEMCON_DIRECTORY: "state" },
    flags: { listen: "0.0.0.0:0", address: "10.0.0.1:7411", "times.idleMs": "2s", sql: "refused" },
    certificates: "certs",
    freePort: () => Promise.resolve(7411),
  });
  const common = {
    listen: "0.0.0.0:7411",
    times: { idleMs: 2_000 },
    tls: { key: expect.stringMatching(/^certs.serve\.key$/) },
  };
  expect(coordinator).toMatchObject({ ...common, directory: resolve("state/coordinator") });
  expect(participants).toMatchObject([
    {
      ...common,
      directory: resolve("state/orders"),
      database: DATABASE,
      sql: "refused",
      coordinators: ["127.0.0.1:7411"],
    },
  ]);
});

test.each([
  [[], "Name the databases"],
  [[DATABASE], "Database 1 has no valid name"],
  [[ORDERS, `${DATABASE}?sslmode=disable`], "Database 2 has no valid name"],
  [[ORDERS, ORDERS], "orders is named twice"],
  [[`coordinator-1=${DATABASE}`], "a coordinator's name"],
  [["orders="], "The database of orders is empty"],
  [["orders=${NO_SUCH_URL}"], "the variable NO_SUCH_URL is not set"],
  [["orders=oracle://app:hidden@127.0.0.1:1/orders"], "The configuration of orders"],
  [["orders=orders.db", "--journal", DATABASE], "an SQLite database holds its own journal"],
  [[ORDERS, "--trace", "all.trace"], "put {node}"],
  [[ORDERS, "--listen", "0.0.0.0:7410", "--tls", "missing"], "--address"],
  [[ORDERS, "--yes"], "--yes needs --restore"],
  [[ORDERS, "--restore"], "nothing to restore"],
  [[ORDERS, "--restore", "--journal", DATABASE, "--reason", "drill", "--json"], "Confirm it with --yes"],
  [["--config", "cluster.yaml"], "need each other"],
  [["--config", "cluster.yaml", "--machine", "m1", "--journal", DATABASE], "--journal can't be used with --config"],
])("%j is refused without showing a password", async (args, words) => {
  const { code, stdout, stderr } = await nemcon(["serve", ...args]);
  expect([64, 78]).toContain(code);
  expect(stdout + stderr).toContain(words);
  expect(stdout + stderr).not.toContain("hidden");
});

test("no caller gets a certificate under a name that the servers would refuse", async () => {
  const args = ["certificates", "--directory", freshDirectory(), "--serve", "orders", "--callers", "orders"];
  expect(await nemcon(args)).toMatchObject({ code: 64, stderr: expect.stringContaining("such as orders-service") });
});
