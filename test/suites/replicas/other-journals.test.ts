/** `nemcon serve NAME=DATABASE…` never mixes the journals that have served its databases with other ones. */

import { existsSync, globSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { replicas, type ReplicaProcess } from "../../support/replicas/replicas.ts";

const SERVICES = ["orders", "stock"];
const SERVED_BEFORE = "has served its database with another journal";

async function setUp() {
  const postgres = await startServer("postgres");
  onTestFinished(() => postgres.close());
  for (const name of ["journal", ...SERVICES]) await postgres.create(name, "CREATE TABLE entry (id text)");
  const serve = ["serve", ...SERVICES.map((name) => `${name}=${postgres.urlOf(name)}`)];
  const group = replicas();
  return {
    postgres,
    group,
    first: await group.add("first", ...serve),
    second: await group.add("second", ...serve),
    journal: ["--journal", postgres.urlOf("journal")],
    /** Runs a server until it has committed the same key as ever at each database. @returns the transactions */
    serveOnce: async (server: ReplicaProcess, flags: readonly string[] = []): Promise<string[]> => {
      expect(await server.start(flags), server.stdout + server.stderr).toBe(true);
      const transactions = await Promise.all(SERVICES.map((name) => group.commit(server.address, name, name)));
      await server.kill("SIGTERM");
      return transactions;
    },
    allowConnections: async (names: readonly string[], isAllowed: boolean): Promise<void> => {
      for (const name of names) await postgres.sql("", `ALTER DATABASE ${name} ALLOW_CONNECTIONS ${isAllowed}`);
    },
  };
}

async function refusalOf(server: ReplicaProcess, flags: readonly string[] = []): Promise<string> {
  server.stdout = "";
  server.stderr = "";
  expect(await server.start(flags)).toBe(false);
  expect(await server.ended).toMatchObject({ code: 78 });
  return server.stdout + server.stderr;
}

function journalsOf({ directory }: ReplicaProcess): string[] {
  return globSync("*/journal.db", { cwd: directory });
}

test("a coordinator on a new store does not wait for databases that refuse connections", async () => {
  const { postgres, group, first, journal, allowConnections } = await setUp();
  await allowConnections(SERVICES, false);
  const starting = first.start(journal);
  const names = () => postgres.sql("journal", "SELECT name FROM nemcon.names").catch(() => []);
  await group.until("the coordinator has a journal", async () => (await names()).length > 0);
  expect(await names()).toEqual([[expect.stringContaining("coordinator")]]);
  await allowConnections(SERVICES, true);
  expect(await starting, first.stderr).toBe(true);
  for (const name of SERVICES) await group.commit(first.address, name, name);
});

describe.skipIf(isMissing("postgres"))("databases that were served before", () => {
  test("get no new journal when --journal is forgotten", async () => {
    const { first, journal, serveOnce } = await setUp();
    await serveOnce(first, journal);
    expect(await refusalOf(first)).toContain(SERVED_BEFORE);
    expect(journalsOf(first)).toEqual([]);
  });

  test("keep their clients when one process has the wrong --journal", async () => {
    const { postgres, group, first, second, journal } = await setUp();
    await postgres.create("wrong", "SELECT 1");
    await first.start(journal);
    for (const name of SERVICES) await group.commit(first.address, name, name);
    void second.start(["--journal", postgres.urlOf("wrong")]);
    await group.until("the log says why", () => second.stderr.includes("Check --journal"));
    const client = connect([second.address, first.address], { defaultTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    const outcome = await client.transact((tx) => tx.on("orders").sql("INSERT INTO entry VALUES ('beside')"));
    expect(outcome.kind).toBe("committed");
    expect(await postgres.sql("wrong", "SELECT name FROM nemcon.names")).toEqual([]);
  });

  test("are handed on by a process that has swapped them, but only to one that has not", async () => {
    const { postgres, group, first, journal } = await setUp();
    await first.start(journal);
    const transaction = await group.commit(first.address, "before", "orders");
    await group.commit(first.address, "before", "stock");
    for (const name of SERVICES) {
      const raised = `SELECT 1 FROM nemcon.nodes WHERE owner LIKE 'row-%'`;
      await group.until("the generation has risen", async () => (await postgres.sql(name, raised)).length > 0);
    }
    await first.kill("SIGTERM");
    const swapped = ["serve", `orders=${postgres.urlOf("stock")}`, `stock=${postgres.urlOf("orders")}`, ...journal];
    const holder = await group.add("holder", ...swapped);
    await holder.start();
    await group.until("the log says why", () => holder.stderr.includes("or another database. Check its address"));
    const alike = await group.add("alike", ...swapped);
    await alike.start();
    await first.start(journal);
    for (const name of SERVICES) await group.commit(first.address, "after", name);
    expect(await group.commit(first.address, "before", "orders")).toBe(transaction);
    expect(alike.stderr).not.toContain("or another database");
  });

  test("are served again after both processes were killed at once", async () => {
    const { group, first, second, journal } = await setUp();
    for (const life of ["first", "second", "third"]) {
      await Promise.all([first.start(journal), second.start(journal)]);
      await group.commit(first.address, life, "orders");
      await group.commit(second.address, life, "stock");
      await Promise.all([first.kill(), second.kill()]);
    }
    expect(first.stderr + second.stderr).not.toContain('"alarm"');
  });

  test("refuse journals that were created during an outage, and none of these moves in", async () => {
    const { postgres, group, first, second, journal, serveOnce, allowConnections } = await setUp();
    const transactions = await serveOnce(first, journal);
    await allowConnections(SERVICES, false);
    expect(await second.start(), second.stderr).toBe(true);
    await allowConnections(SERVICES, true);
    await group.until("the log says why", () => second.stderr.includes(`orders ${SERVED_BEFORE}`));
    const client = connect(second.address, { defaultTimeoutMs: 20_000 });
    const branches = [{ participant: "orders", operations: [{ sql: "INSERT INTO entry VALUES ('again')" }] }];
    const outcome = await client.submit({ key: "orders", branches }).finally(() => client.close());
    expect(outcome.kind).toBe("aborted");
    await second.kill("SIGTERM");

    expect(await refusalOf(second, journal)).toContain("name an empty folder with --directory");
    expect(journalsOf(second)).toHaveLength(3);

    await allowConnections(["journal"], false);
    const refusal = refusalOf(second, journal);
    await group.until("all wait for the store", () => /"coordinator".*store is not available/.test(second.stderr));
    await allowConnections(["journal"], true);
    expect(await refusal).toContain("name an empty folder with --directory");

    for (const name of SERVICES) rmSync(join(second.directory, name), { recursive: true });
    expect(await refusalOf(second, journal)).toContain("knows orders with another journal");
    expect(await postgres.sql("journal", "SELECT name FROM nemcon.names WHERE name = 'coordinator'")).toEqual([]);

    expect(await serveOnce(second, [...journal, "--directory", join(group.directory, "empty")])).toEqual(transactions);
    expect(await serveOnce(first, journal)).toEqual(transactions);
  });

  test("keep their keys through an interrupted move, and when the coordinator moves in alone", async () => {
    const { group, postgres, first, journal, serveOnce } = await setUp();
    const transactions = await serveOnce(first);
    const partial = await group.add("first", "serve", `orders=${postgres.urlOf("orders")}`);
    expect(await partial.start(journal), partial.stderr).toBe(true);
    await partial.kill();
    // The coordinator has moved. The store has all of orders, which has not noted that yet, and nothing of stock.
    const file = join(first.directory, "orders", "journal.db");
    renameSync(`${file}-moved`, `${file}-moving`);
    expect(await serveOnce(first, journal)).toEqual(transactions);
    expect(globSync("*/journal.db-moved", { cwd: first.directory })).toHaveLength(3);

    const moveOut = ["operator", "move-out", join(first.directory, "coordinator"), "--node", "coordinator"];
    expect(await nemcon([...moveOut, ...journal])).toMatchObject({ code: 0 });
    expect(await serveOnce(first, journal)).toEqual(transactions);
    expect(journalsOf(first)).toEqual([]);
  });

  test("are served from the earlier folder, after a reset or a restore, or afresh", async () => {
    const { postgres, group, first, second, serveOnce } = await setUp();
    const runs = async (): Promise<number> => (await postgres.sql("orders", "TABLE entry")).length;
    const transactions = await serveOnce(first);
    expect(await refusalOf(second)).toContain(SERVED_BEFORE);
    expect(existsSync(second.directory)).toBe(false);
    expect(await serveOnce(second, ["--directory", first.directory])).toEqual(transactions);

    expect(await nemcon(["operator", "reset", first.directory, "--yes"])).toMatchObject({ code: 0 });
    await serveOnce(first);
    expect(await runs()).toBe(2);

    rmSync(join(first.directory, "orders"), { recursive: true });
    expect(await refusalOf(first)).toContain(`orders ${SERVED_BEFORE}`);
    const rest = await group.add("first", "serve", `stock=${postgres.urlOf("stock")}`);
    await rest.start();
    const restore = ["operator", "restore", join(first.directory, "orders", "journal.db"), "--node", "orders"];
    expect(await nemcon([...restore, "--at", rest.address, "--reason", "lost", "--yes"])).toMatchObject({ code: 0 });
    await rest.kill("SIGTERM");
    await first.start();
    await group.commit(first.address, "restored", "orders");
    await first.kill("SIGTERM");

    for (let left = SERVICES.length; left > 0; left -= 1) {
      const [advice = "", name = ""] = /DELETE FROM .*?'(\w+)'/.exec(await refusalOf(second)) ?? [];
      await postgres.sql(name, advice);
    }
    await serveOnce(second);
    expect(await runs()).toBe(4);
  });
});
