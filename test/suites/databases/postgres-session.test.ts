/** What holds in a branch at a PostgreSQL whose defaults are not the participant's, and what arrives there. */

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { sqlServerOf } from "../../../participant/open-resource.ts";
import { ServerConnection } from "../../../participant/resources/sql-common/connections.ts";
import { statement, type SqlServerOptions } from "../../../participant/resources/sql-common/server.ts";
import type { ParameterValue } from "../../../runtime/base/values/index.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { isPgbouncerMissing, pgbouncer } from "../../support/pgbouncer.ts";
import { until } from "../../support/databases/cluster.ts";
import { setStandbys } from "../../support/databases/standbys.ts";

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  let database: DatabaseServer;
  beforeAll(async () => {
    database = await startServer("postgres", {
      synchronous_commit: "off",
      default_transaction_isolation: "serializable",
      client_min_messages: "error",
      exit_on_error: "on",
      idle_session_timeout: "1h",
    });
  });
  afterAll(() => database.close());

  async function inBranch(isolation: SqlServerOptions["isolation"], sql: string, ...values: ParameterValue[]) {
    const [url, times] = [database.urlOf("postgres"), { lockWaitMs: 60_000, statementMs: 60_000 }];
    const server = sqlServerOf({ ...times, url, owner: "a", isolation, connections: 1, warn: () => undefined });
    const own = new ServerConnection(await server.connect("own"));
    await server.inspect(own.run).finally(() => own.close());
    const branch = new ServerConnection(await server.connect("branches"));
    onTestFinished(() => branch.close());
    return (await branch.run(...server.begin("t"), statement(sql, ...values))).rows.flat();
  }

  test("commits are synchronous, whatever the server's default is", async () => {
    expect(await inBranch("repeatable-read", "SHOW synchronous_commit")).toEqual(["on"]);
  });

  test.each([
    ["repeatable-read", "serializable"],
    ["read-committed", "read committed"],
  ] as const)(
    "where the default is serializable, a branch of a participant with %s is %s",
    async (isolation, level) => {
      expect(await inBranch(isolation, "SHOW transaction_isolation")).toEqual([level]);
    },
  );

  test.for(isPgbouncerMissing ? ["directly"] : ["directly", "through a pooler"])(
    "connected %s, a cancelled wait for the standby is no answer, and neither errors nor idleness end nemcon's session",
    async (way) => {
      const direct = database.urlOf("postgres");
      const url = way === "directly" ? direct : (await pgbouncer(direct, { pool_mode: "session" })).url;
      const options = { url, owner: "a", connections: 1, lockWaitMs: 60_000, statementMs: 60_000 };
      const server = sqlServerOf({ ...options, isolation: "read-committed", warn: () => undefined });
      const own = new ServerConnection(await server.connect("own"));
      await server.inspect(own.run);
      await server.setUp(own.run);
      const branch = new ServerConnection(await server.connect("branches"));
      onTestFinished(() => (own.close(), branch.close(), setStandbys(database, "")));
      await setStandbys(database, "gone");
      const quiet = statement("SET LOCAL client_min_messages = error");
      const vote = branch
        .run(...server.begin(way), quiet, ...server.mark(way, way), server.prepare(way))
        .then(() => "yes", String);
      const cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
      await until("it waits", async () => (await database.sql("", cancel)).length > 0);
      expect.soft(await vote).toContain("canceling wait for synchronous replication");
      expect.soft((await own.run(statement("SHOW idle_session_timeout"))).rows).toEqual([["0"]]);
      expect(await server.finish(own.run, "unknown", "commit")).toBe(false);
    },
  );

  test("the items of an array arrive as they are", async () => {
    const items = ["a\\b", "\\", '"', "a,b", "{}", "NULL", "", null];
    expect(await inBranch("repeatable-read", "SELECT unnest($1::text[])", { type: "array", items })).toEqual(items);
  });
});
