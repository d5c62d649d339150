/** What holds in a branch at a PostgreSQL whose defaults are not the participant's, and what arrives there. */

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { sqlServerOf } from "../../../participant/open-resource.ts";
import { ServerConnection } from "../../../participant/resources/sql-server/connections.ts";
import { statement, type SqlServerOptions } from "../../../participant/resources/sql-server/server.ts";
import type { ParameterValue } from "../../../runtime/values/index.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  let database: DatabaseServer;
  beforeAll(async () => {
    database = await startServer("postgres", {
      synchronous_commit: "off",
      default_transaction_isolation: "serializable",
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

  test("the items of an array arrive as they are", async () => {
    const items = ["a\\b", "\\", '"', "a,b", "{}", "NULL", "", null];
    expect(await inBranch("repeatable-read", "SELECT unnest($1::text[])", { type: "array", items })).toEqual(items);
  });
});
