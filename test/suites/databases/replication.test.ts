/** Participants and the journal's store beside standbys, replicas and subscribers. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Client } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { PostgresStore } from "../../../runtime/journal/shared/postgres.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { follow } from "../../support/replicas/postgres.ts";
import { callee } from "../../support/enlist/callee.ts";
import { ExternalCluster, until } from "../../support/databases/cluster.ts";
import { setStandbys } from "../../support/databases/standbys.ts";
import { Switchboard } from "./switchboard.ts";

async function ownServer(...given: Parameters<typeof startServer>): Promise<DatabaseServer> {
  const server = await startServer(...given);
  onTestFinished(() => server.close());
  return server;
}

async function standbyOf(primary: DatabaseServer, name: string): Promise<DatabaseServer> {
  const standby = await ownServer("postgres", { cluster_name: name });
  await standby.kill();
  await follow(standby, primary);
  const streams = `SELECT FROM pg_stat_replication WHERE application_name = '${name}' AND state = 'streaming'`;
  await until(`${name} follows`, async () => (await primary.sql("", streams)).length > 0);
  return standby;
}

async function doctor(...flags: string[]): Promise<string> {
  const { checks } = JSON.parse((await nemcon(["doctor", "--json", ...flags])).stdout) as {
    checks: { detail: string }[];
  };
  return checks.map(({ detail }) => detail).join("\n");
}

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  test("a ticket is void at a promoted standby, and a join that a failover has lost aborts", async () => {
    const primary = await ownServer("postgres", { wal_keep_size: "128MB" });
    const [cluster, address] = [await ExternalCluster.start(), await Switchboard.to(primary.port)];
    const { client } = cluster;
    const bank = await cluster.bank(primary, "a", (name) => ({ database: address.in(primary.urlOf(name)) }));
    const standby = await standbyOf(primary, "one");
    const [tx, other] = [await client.begin(), await client.begin()];
    const elsewhere = await other.on("a").invite(String);
    const failOver = async (ticket: string): Promise<void> => {
      const ready = "SELECT FROM nemcon.tickets, nemcon.nodes WHERE participant = 'a' AND generation > 0";
      await until("the standby has both tickets", async () => (await standby.sql(bank.database, ready)).length === 2);
      await standby.sql("", "SELECT pg_promote()");
      const astray = await callee(standby.urlOf(bank.database));
      await expect.soft(astray.adds(1, 2)(elsewhere)).rejects.toMatchObject({ code: "NC001" });
      await (await callee(bank.url)).adds(1)(ticket);
      await primary.kill();
      address.port = standby.port;
      await until("the participant has moved", () => client.query("a", "SELECT 1").then(Boolean, () => false));
      // A ticket from the new server does not vouch for the earlier one.
      await tx.on("a").invite(astray.adds(1, 2));
    };
    await tx
      .on("a")
      .invite((ticket) =>
        client.join(ticket, (own) =>
          own
            .on("a")
            .send("paid", 1)
            .then(() => failOver(ticket)),
        ),
      )
      .catch(() => undefined);
    expect(await tx.commit()).toMatchObject({ kind: "aborted", reason: "BRANCH_LOST" });
    expect(await cluster.messages("a", "paid")).toEqual([]);
  });

  test("the standbys that can lack a confirmed write are named, also to a role without rights, and later ones", async () => {
    const primary = await ownServer("postgres", { wal_keep_size: "128MB" });
    const cluster = await ExternalCluster.start();
    const { database, url } = await cluster.bank(primary, "a");
    await primary.sql("", "CREATE ROLE plain LOGIN");
    for (const name of ["pg_basebackup", "pg_receivewal"]) {
      const backup = new Client(`${url}?replication=true&application_name=${name}`).on("error", () => undefined);
      onTestFinished(() => backup.end());
      await backup.connect();
      expect(await primary.sql("", "SELECT application_name FROM pg_stat_replication")).toEqual(
        expect.arrayContaining([[name]]),
      );
      expect(await doctor("--database", url)).not.toContain("standby");
      await backup.end();
    }
    for (const name of ["one", "two"]) await standbyOf(primary, name);
    await cluster.logs("a standby that is not synchronous");
    const store = PostgresStore.at(url, "c");
    onTestFinished(() => store.close());
    const named = async (): Promise<string[]> =>
      [
        await doctor("--database", url),
        (await store.warnings()).join(),
        await doctor("--database", primary.urlOf(database, "plain")),
      ].map((text) => /not synchronous \((.*?)\)/.exec(text)?.[1] ?? "");
    for (const [setting, behind, withoutRights = behind] of [
      ["", "one, two"],
      ["ONE", "two"],
      ['2 (one, "two")', ""],
      ["two, one", "one", "one, two"],
      ["ANY 2 (*)", ""],
      ["ANY 1 (one, two)", "one, two"],
      ["ANY 1 (one, absent)", "two"],
    ]) {
      await primary.sql("", `ALTER SYSTEM SET synchronous_standby_names = '${setting}'`, "SELECT pg_reload_conf()");
      const expected = [behind, behind, withoutRights].join("|");
      await until(`'${setting}' gives ${expected}`, async () => (await named()).join("|") === expected);
    }
  });

  test("doctor says to raise a standby's limit first, and names a standby that was forgotten", async () => {
    const asInstalled = { max_prepared_transactions: null, wal_retrieve_retry_interval: 100, cluster_name: "spare" };
    const [primary, standby] = [await ownServer("postgres", asInstalled), await ownServer("postgres", asInstalled)];
    await primary.create("shop", "CREATE ROLE plain LOGIN", "CREATE TABLE sale (id int)");
    await standby.kill();
    await follow(standby, primary);
    await setStandbys(primary, "*");
    const url = primary.urlOf("shop", "plain");
    const advice = await doctor("--database", url);
    expect(advice).toContain("standbys first");
    await primary.sql("", /GRANT pg_read_all_stats.*/.exec(advice)![0]);
    const raiseAt = async (server: DatabaseServer): Promise<void> => {
      await server.sql("", /ALTER SYSTEM SET \w+ = \d+/.exec(advice)![0]);
      await server.kill();
      await server.start();
      await primary.sql("shop", "INSERT INTO sale VALUES (1)");
    };
    await raiseAt(primary);
    await until(
      "it has paused",
      async () => String(await standby.sql("", "SELECT pg_is_wal_replay_paused()")) === "true",
    );
    const warnings = async () => (await doctor(`shop=${url}`, "--journal", url)).match(/does not replay.*\(spare\)/g);
    expect(await warnings()).toHaveLength(2);
    await raiseAt(standby);
    await until("the warnings are gone", async () => (await warnings()) === null);
    await standby.sql("", "SELECT pg_promote()");
    expect(await standby.sql("shop", "TABLE sale")).toHaveLength(2);
  });

  test("a publication of all tables is warned of, with statements that let its subscriber go on", async () => {
    const server = await ownServer("postgres", { wal_level: "logical", wal_retrieve_retry_interval: 100 });
    const [table, url] = ["CREATE TABLE sale (id int PRIMARY KEY)", server.urlOf("shop")];
    await server.create("shop", table, "CREATE PUBLICATION sales FOR TABLE sale");
    expect(await doctor("--database", url)).not.toContain("publication");
    await server.sql(
      "shop",
      "CREATE PUBLICATION whole FOR ALL TABLES",
      "SELECT pg_create_logical_replication_slot('mirror', 'pgoutput')",
    );
    await server.create(
      "mirror",
      table,
      `CREATE SUBSCRIPTION mirror CONNECTION '${url}' PUBLICATION whole WITH (create_slot = false)`,
    );
    const arrive = (count: number) =>
      until("the subscriber has the row", async () => (await server.sql("mirror", "TABLE sale")).length === count);
    await server.sql("shop", "INSERT INTO sale VALUES (1)");
    await arrive(1);
    const cluster = await ExternalCluster.start();
    const file = join(cluster.directory, "a.yaml");
    const config = { node: "a", database: url, journal: "database", listen: "127.0.0.1:0" };
    writeFileSync(file, JSON.stringify({ ...config, coordinators: [cluster.coordinator.address] }));
    const said = await doctor("--config", file, "--role", "participant");
    const remedies = [...said.matchAll(/at each subscriber: (.*)/g)].map(([, sql = ""]) => sql);
    expect(remedies).toHaveLength(2);
    expect(await doctor("--database", url)).toContain("nemcon.log");
    expect(said).not.toContain("standby");
    await cluster.serve("a", config);
    const service = await callee(url);
    await cluster.client.transact((tx) =>
      tx.on("a").invite(async (ticket) => {
        for (const sql of ["INSERT INTO sale VALUES (2)", ...(await service.join(ticket)).split(";")])
          await service.db.query(sql);
      }),
    );
    for (const remedy of remedies) await cluster.logs(remedy);
    await server.sql("mirror", ...remedies, "SELECT 1");
    await arrive(2);
  });
});

test("a replica of MariaDB is warned of, unless commits always wait for it", async () => {
  const [primary, replica] = await Promise.all([
    ownServer("mariadb", { "log-bin": "log", "server-id": 1 }),
    ownServer("mariadb", { "server-id": 2, "rpl-semi-sync-slave-enabled": 1 }),
  ]);
  await primary.create("shop", "SET GLOBAL rpl_semi_sync_master_enabled = ON");
  const warns = async (): Promise<boolean> => (await doctor("--database", primary.urlOf("shop"))).includes("failover");
  expect(await warns()).toBe(false);
  await replica.sql(
    "",
    `CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = ${primary.port}, MASTER_USER = 'root'`,
    "START SLAVE",
  );
  await until("the default timeout is warned of", warns);
  await primary.sql("", "SET GLOBAL rpl_semi_sync_master_timeout = 86400000");
  await until("the warning is gone", async () => !(await warns()));
  await primary.sql("", "SET GLOBAL rpl_semi_sync_master_enabled = OFF");
  expect(await warns()).toBe(true);
});
