/** The module for Go as a package: how it reads SQL, and its README. */

import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Pool } from "pg";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import type { Transaction } from "../../../node/client/index.ts";
import { enlist } from "../../../node/enlist/index.ts";
import { startPuppet } from "../../contract/puppet.ts";
import { ExternalCluster, until } from "../../support/databases/cluster.ts";
import { ownFolder, programOf } from "../../support/programs.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { runIn } from "../../support/orms.ts";
import { pageOf } from "../../support/manual/page.ts";
import { NEVER_MS } from "../../support/processes/processes.ts";
import { buildWithModule } from "../../support/stacks/go/build.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const module = join(root, "go");
const read = (path: string) => readFileSync(join(root, path), "utf8");

test("the module needs no other module", () => {
  expect(read("go/go.mod")).not.toContain("require");
});

test("its reader of SQL agrees with the contract's statements", async () => {
  const all = parse(read("test/contract/statements.yaml")) as { dialect?: string }[];
  const NEMCON_STATEMENTS = JSON.stringify(all.filter(({ dialect }) => dialect === undefined));
  const testing = runIn(module, ["go", "test", "-vet=off", "./internal/sqltext"], { NEMCON_STATEMENTS });
  await expect(testing).resolves.toBeUndefined();
});

test("it installs from a clone, and from a git server, by the lines of its README", async () => {
  const [folder, take] = [ownFolder(), pageOf("go/README.md#install")];
  const clone = join(folder, "nemcon");
  cpSync(module, join(clone, "go"), { recursive: true });
  const commit = "git init -q && git add . && git -c user.name=test -c user.email=test@nemcon.invalid commit -qm all";
  await runIn(clone, ["sh", "-c", commit]);
  const env = {
    CLONE: clone,
    REPOSITORY: "git.nemcon.invalid/nemcon.git",
    GOMODCACHE: join(folder, "modules"),
    GOFLAGS: "-modcacherw",
    GOPROXY: "off",
    // Git takes the local repository for the server.
    GIT_ALLOW_PROTOCOL: "file:https",
    GIT_CONFIG_COUNT: "2",
    GIT_CONFIG_KEY_0: `url.file://${clone}.insteadOf`,
    GIT_CONFIG_VALUE_0: "https://git.nemcon.invalid/nemcon",
    GIT_CONFIG_KEY_1: `url.file://${clone}.insteadOf`,
    GIT_CONFIG_VALUE_1: "https://git.nemcon.invalid/nemcon.git",
  };
  for (const source of ["CLONE", "REPOSITORY"]) {
    const project = join(folder, source);
    mkdirSync(project);
    writeFileSync(join(project, "main.go"), 'package main\nimport _ "nemcon.invalid/nemcon"\nfunc main() {}\n');
    const script = `COMMIT=$(git -C "$CLONE" rev-parse HEAD); go mod init shop; ${take(`$${source}`)} go list -deps .`;
    await expect(runIn(project, ["sh", "-ec", script], env)).resolves.toBeUndefined();
  }
});

test.skipIf(isMissing("postgres"))("the README's handler loses no update, and sends receipts of commits", async () => {
  const [folder, take] = [ownFolder(), pageOf("go/README.md#set-up#every-statement-needs-a-context#calls")];
  writeFileSync(join(folder, "main.go"), programOf(new URL("readme.go", import.meta.url), take));
  const [command, server] = await Promise.all([buildWithModule(folder), startServer("postgres")]);
  onTestFinished(() => server.close());
  const cluster = await ExternalCluster.start();
  const { url, sql } = await cluster.bank(server, "bank", { "times.lockWaitMs": String(NEVER_MS) });
  const service = await startPuppet([...command, url], folder);
  onTestFinished(async () => void (await service.close()));
  await sql("INSERT INTO accounts VALUES (1, 100)", "CREATE TABLE receipts (balance int)");
  const withdraw = async (tx: Transaction) => (await tx.on("bank").fetch(service.origin, { method: "POST" })).text();
  const begin = () => cluster.client.begin({ timeoutMs: 200_000 });
  const [aborted, first, second] = [await begin(), await begin(), await begin()];
  expect([await withdraw(aborted), (await aborted.abort()).kind]).toEqual(["<nil>", "aborted"]);
  expect(await withdraw(first)).toBe("<nil>");
  const waiting = withdraw(second);
  await until("the second waits", async () => (await sql("SELECT 1 FROM pg_locks WHERE NOT granted")).length > 0);
  await first.commit();
  expect([await waiting, (await second.commit()).kind]).toEqual(["<nil>", "committed"]);
  await expect.poll(() => sql("TABLE receipts ORDER BY 1")).toEqual([["98"], ["99"]]);
  expect(await sql("SELECT balance FROM accounts")).toEqual([["98"]]);
});

test.skipIf(isMissing("postgres"))("the README's order takes effect once under its key", async () => {
  const [folder, take] = [ownFolder(), pageOf("go/README.md#beginning-a-transaction")];
  writeFileSync(join(folder, "main.go"), programOf(new URL("readme-caller.go", import.meta.url), take));
  const [command, server] = await Promise.all([buildWithModule(folder), startServer("postgres")]);
  onTestFinished(() => server.close());
  const cluster = await ExternalCluster.start();
  const [orders, stock] = [await cluster.bank(server, "orders"), await cluster.bank(server, "stock")];
  await orders.sql("CREATE TABLE orders (id text)");
  const pool = new Pool({ connectionString: stock.url });
  const { middleware } = enlist(pool);
  const callee = createServer((request, response) =>
    middleware(request, response, () =>
      pool.query("UPDATE account SET balance = balance - 1").then(() => response.end()),
    ),
  );
  await once(callee.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => (callee.close(), pool.end()));
  const addresses = [cluster.coordinator.address, `127.0.0.1:${(callee.address() as AddressInfo).port}`];
  await runIn(folder, [...command, orders.url, ...addresses.map((each) => `http://${each}`)]);
  expect([await stock.balances(), await orders.sql("TABLE orders")]).toEqual([[99, 99], [["7"]]]);
});
