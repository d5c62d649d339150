/**
 * The plain driver is the judge: the same random statements run through nemcon and through the driver, on two copies of a
 * database, and give the same results, failures and tables.
 */

import * as fc from "fast-check";
import { createConnection } from "mariadb";
import { Client } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { connect, type NemconError, type Result } from "../../../node/client/index.ts";
import { byTier, firstSeed } from "../../support/counts.ts";
import {
  allServerKinds,
  isMissing,
  isPostgres,
  startServer,
  type DatabaseServer,
} from "../../support/database-servers.ts";
import { ExternalCluster } from "../../support/databases/cluster.ts";
import { workloadFor, type Statement } from "./statements.ts";

const TRANSACTIONS = byTier({ quick: 10, ci: 10, soak: 400 });

type Answer = { readonly rowsAffected: number; readonly rows: readonly unknown[] } | { readonly sqlState: unknown };
type Run = (statement: Statement) => Promise<Answer>;

async function plainPostgres(url: string): Promise<Run> {
  const client = new Client(url);
  await client.connect();
  onTestFinished(() => client.end());
  return ({ sql, parameters }) => {
    let number = 0;
    return client
      .query({ text: sql.replaceAll("?", () => ` $${(number += 1)}`), values: [...parameters], rowMode: "array" })
      .then(
        ({ rowCount, rows }) => ({ rowsAffected: rowCount ?? 0, rows }),
        ({ code }: { code: string }) => ({ sqlState: code }),
      );
  };
}

async function plainMariadb(url: string): Promise<Run> {
  const { port, username: user, pathname } = new URL(url);
  const connection = await createConnection({
    host: "127.0.0.1",
    port: Number(port),
    user,
    database: pathname.slice(1),
    rowsAsArray: true,
    connectTimeout: 30_000,
  });
  onTestFinished(() => connection.end());
  return ({ sql, parameters }) =>
    connection.query<unknown[] | { affectedRows: number }>(sql, [...parameters]).then(
      (answer) =>
        Array.isArray(answer)
          ? { rowsAffected: answer.length, rows: [...answer] }
          : { rowsAffected: answer.affectedRows, rows: [] },
      ({ sqlState }: { sqlState: string }) => ({ sqlState }),
    );
}

/** By name: the time zone of this process, and the server's settings. Under the last ones the user has few rights. */
const settingsOf = (onPostgres: boolean): [string, string, Readonly<Record<string, string>>][] => [
  ["as installed", "UTC", {}],
  ...(onPostgres
    ? ([
        [
          "other styles",
          "America/St_Johns",
          { datestyle: "SQL, DMY", intervalstyle: "iso_8601", bytea_output: "escape", timezone: "Asia/Tokyo" },
        ],
        [
          "a tenant",
          "Asia/Kolkata",
          { search_path: "tenant", default_transaction_isolation: "serializable", timezone: "Europe/Berlin" },
        ],
      ] as const)
    : ([
        ["other styles", "America/St_Johns", { sql_mode: "ANSI,NO_BACKSLASH_ESCAPES", time_zone: "+09:00" }],
        ["a tenant", "Asia/Kolkata", { sql_mode: "TRADITIONAL,PAD_CHAR_TO_FULL_LENGTH", time_zone: "-03:00" }],
      ] as const)
  ).map((each) => [...each] as [string, string, Readonly<Record<string, string>>]),
];

for (const kind of allServerKinds)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const onPostgres = isPostgres(kind);
    const { schema, transaction } = workloadFor(onPostgres);
    let server: DatabaseServer;
    beforeAll(async () => {
      server = await startServer(kind);
      await server.sql(
        "",
        "CREATE USER tenant",
        ...(kind === "mariadb" ? ["GRANT PROCESS ON *.* TO tenant"] : []),
        ...(kind === "mysql" ? ["GRANT XA_RECOVER_ADMIN ON *.* TO tenant"] : []),
      );
    });
    afterAll(() => server.close());

    async function copy(
      database: string,
      settings: Readonly<Record<string, string>>,
      isTenant: boolean,
    ): Promise<string> {
      const all = Object.entries(settings).map(([name, value]) => `${name} = '${value}'`);
      const space = onPostgres && isTenant ? ["CREATE SCHEMA tenant", "SET search_path = tenant"] : [];
      const grants = onPostgres
        ? [`GRANT CREATE ON DATABASE ${database} TO tenant`, "GRANT USAGE ON SCHEMA tenant TO tenant"]
        : ["marks", "nodes"].map((table) => `GRANT ALL ON nemcon_${table} TO tenant`);
      await server.create(
        database,
        ...space,
        ...schema,
        ...(isTenant ? [...grants, "GRANT SELECT, INSERT, UPDATE ON thing TO tenant"] : []),
        ...all.map((each) => `${onPostgres ? `ALTER DATABASE ${database} SET` : "SET GLOBAL"} ${each}`),
      );
      return isTenant ? server.urlOf(database, "tenant") : server.urlOf(database);
    }

    test.each(settingsOf(onPostgres))(`%s (SEED=${firstSeed})`, async (name, zone, settings) => {
      vi.stubEnv("TZ", zone);
      onTestFinished(() => void vi.unstubAllEnvs());
      const [ours, theirs] = [`${name.replace(" ", "_")}_ours`, `${name.replace(" ", "_")}_theirs`];
      const cluster = await ExternalCluster.start();
      await cluster.serve("a", { database: await copy(ours, settings, name === "a tenant") });
      const theirUrl = await copy(theirs, settings, name === "a tenant");
      const plainOf = onPostgres ? plainPostgres : plainMariadb;
      const [plain, reader] = [await plainOf(theirUrl), await plainOf(theirUrl.replace(theirs, ours))];
      const client = connect(cluster.coordinator.address, { values: "native", defaultTimeoutMs: 60_000 });
      onTestFinished(() => client.close());
      const own = (sql: string): Promise<Answer> => plain({ sql, parameters: [] });
      const answerOf = ({ rowsAffected, rows }: Result): Answer => ({ rowsAffected, rows });
      const seen = { results: 0, failures: 0 };
      const seed = firstSeed + name.length;

      for (const { way, statements } of await fc.sample(transaction, { seed, numRuns: TRANSACTIONS })) {
        const expected: Answer[] = [];
        await own("BEGIN");
        for (const statement of statements) {
          // As psql does with ON_ERROR_ROLLBACK. MariaDB undoes a statement that fails by itself.
          if (onPostgres) await own("SAVEPOINT before_it");
          const answer = await plain(statement);
          if (onPostgres && "sqlState" in answer) await own("ROLLBACK TO before_it");
          seen["sqlState" in answer ? "failures" : "results"] += 1;
          expected.push(answer);
        }
        const failure = expected.find((answer) => "sqlState" in answer);
        await own(way === "abort" || (way === "submit" && failure !== undefined) ? "ROLLBACK" : "COMMIT");

        const story = `${way}: ${fc.stringify(statements)}`;
        if (way === "submit") {
          const outcome = await client.submit({ branches: [{ participant: "a", operations: statements }] });
          const answer = outcome.kind === "committed" ? outcome.results["a"]?.map(answerOf) : outcome;
          expect(answer, story).toEqual(failure === undefined ? expected : expect.objectContaining(failure));
        } else {
          const tx = await client.begin();
          for (const [at, statement] of statements.entries()) {
            const answer = await tx
              .on("a")
              .run(statement)
              .then(answerOf, ({ details, message }: NemconError) => ({ sqlState: details?.["sqlState"] ?? message }));
            expect(answer, `statement ${at + 1} of ${story}`).toEqual(expected[at]);
          }
          expect((await (way === "commit" ? tx.commit() : tx.abort())).kind, story).toBe(
            way === "commit" ? "committed" : "aborted",
          );
        }
        await cluster.settled();
        const table = { sql: "SELECT * FROM thing ORDER BY id", parameters: [] };
        expect(await reader(table), story).toEqual(await plain(table));
        expect(answerOf(await client.query("a", table.sql)), story).toEqual(await plain(table));
      }
      expect([seen.results > 2 * seen.failures, seen.failures > 0]).toEqual([true, true]);
    });
  });
