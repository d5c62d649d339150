/** The filters and replicas of a binary log through which a prepared branch could be lost. */

import { describe, expect, onTestFinished, test } from "vitest";
import { rightsOf } from "../../../participant/resources/mariadb/inspect.ts";
import { replicationOf } from "../../../participant/resources/mariadb/replication.ts";
import { shared } from "../../support/shared.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { until } from "../../support/databases/cluster.ts";
import { participantAt, sessionOf } from "./sql-parts.ts";

const ALWAYS_WAITING = ["enabled = OFF", "wait_no_slave = ON", "timeout = 86400000", "enabled = ON"];
const setGlobal = (setting: string) => `SET GLOBAL rpl_semi_sync_master_${setting}`;

async function startLogging(settings: Parameters<typeof startServer>[1]) {
  const server = await startServer("mariadb", { "log-bin": "log", ...settings });
  await server.create(
    "named",
    "CREATE DATABASE other",
    "CREATE USER app",
    "GRANT ALL ON named.* TO app",
    "RESET MASTER",
  );
  return server;
}

const sessionAt = (server: DatabaseServer, database = "named", user = "root") =>
  sessionOf(participantAt(server.urlOf(database, user)).server);

describe.skipIf(isMissing("mariadb"))("on mariadb", () => {
  const primary = shared("primary", () =>
    startLogging({
      "server-id": 1,
      "binlog-do-db": "named",
      "rpl-semi-sync-master-enabled": 1,
      "rpl-semi-sync-master-timeout": 0,
    }),
  );
  const replica = shared("replica", async () => {
    const server = await startLogging({
      "server-id": 2,
      "binlog-ignore-db": "named",
      "rpl-semi-sync-slave-enabled": 1,
    });
    await server.sql(
      "",
      `CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = ${primary().port}, MASTER_USER = 'root'`,
      "START SLAVE",
    );
    const clients = () => primary().sql("", "SHOW STATUS LIKE 'rpl_semi_sync_master_clients'");
    await until("the replica is connected", async () => (await clients())[0]?.[1] === "1");
    return server;
  });

  test("a server without replicas gets no warning", async () => {
    expect(await replicationOf((await sessionAt(replica())).run)).toEqual([]);
  });

  test.for([
    ["timeout = 86400000", []],
    ["timeout = 86399999", ["warning"]],
    ["wait_no_slave = OFF", ["warning"]],
    ["enabled = OFF", ["warning"]],
  ] as const)(
    "semisynchronous replication with %s gives %j, also to a user who can't see the replica",
    async ([changed, verdicts]) => {
      const [root, app] = [await sessionAt(primary()), await sessionAt(primary(), "named", "app")];
      await root.ask(...[...ALWAYS_WAITING, changed].map(setGlobal));
      for (const { run } of [root, app])
        expect((await replicationOf(run)).map(({ verdict }) => verdict)).toEqual(verdicts);
    },
  );

  test("a replica that acknowledges nothing is warned of, although commits wait", async () => {
    const { ask, run } = await sessionAt(primary());
    const reconnect = async (clients: string) => {
      await replica().sql("", "STOP SLAVE", `SET GLOBAL rpl_semi_sync_slave_enabled = ${clients}`, "START SLAVE");
      await expect
        .poll(() => ask("SHOW STATUS WHERE Variable_name IN ('rpl_semi_sync_master_clients', 'slaves_connected')"))
        .toEqual(["Rpl_semi_sync_master_clients", clients, "Slaves_connected", "1"]);
    };
    await ask(...ALWAYS_WAITING.map(setGlobal));
    onTestFinished(() => reconnect("1"), 60_000);
    await reconnect("0");
    await expect.poll(() => replicationOf(run)).toMatchObject([{ verdict: "warning" }]);
  });

  // MariaDB lists its filters as MySQL before 8.2 does. addresses.test.ts has a later MySQL.
  test.for([
    ["do", "named", "root", {}, []],
    ["do", "other", "root", {}, ["failed"]],
    ["ignore", "named", "root", {}, ["failed"]],
    ["ignore", "other", "root", {}, []],
    ["ignore", "named", "app", {}, ["warning"]],
    ["ignore", "named", "root", { log_bin: "OFF" }, []],
    ["ignore", "named", "root", { version: "10.11.0-MariaDB" }, []],
  ] as const)(
    "under binlog-%s-db = named, MySQL's check of %s as %s with %j gives %j",
    async ([filter, database, user, changed, verdicts]) => {
      const { run } = await sessionAt(filter === "do" ? primary() : replica(), database, user);
      const findings = await rightsOf(run, { version: "8.0.30", log_bin: "ON", ...changed });
      const relevant = findings.filter(
        ({ verdict, detail }) => verdict === "failed" || detail.includes("binlog-do-db"),
      );
      expect(relevant.map(({ verdict }) => verdict)).toEqual(verdicts);
    },
  );
});
