/** Release 0.20.0 gave every table triggers. A start keeps only those that its branches in doubt need. */

import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { freshDirectory } from "../../cli/nemcon.ts";
import { ReleaseCluster } from "../../released/data/cluster.ts";
import { unpackFixture } from "../../released/data/fixture.ts";
import { APPLIED } from "../../released/data/work.ts";

const TABLES_WITH_TRIGGERS = "SELECT DISTINCT lower(tbl_name) FROM sqlite_schema WHERE type = 'trigger' ORDER BY 1";

test("branches in doubt stay guarded and commit, while an unused table loses its triggers", async () => {
  const directory = freshDirectory();
  const { account } = unpackFixture("0.20.0", directory).transactions.find(
    ({ was, state, protocol }) => was === "in doubt" && state === "committed" && protocol === "2pc",
  )!;
  const cluster = await ReleaseCluster.open({ directory, coordinators: ["c"], databases: { sqlite: null } });
  onTestFinished(() => cluster.kill());
  const column = (sql: string): string[] => cluster.read("sqlite", sql).flat();
  expect(column("SELECT name FROM sqlite_schema")).toContain("nemcon_guard_count_insert_unused");

  await cluster.start(cluster.participants);
  expect(column(TABLES_WITH_TRIGGERS)).toEqual(["account", "event", "tag", "ticket"]);
  const application = new Database(cluster.fileOf("sqlite"), { timeout: 60_000 });
  onTestFinished(() => void application.close());
  for (const write of [
    `UPDATE account SET balance = 7 WHERE id = ${account}`,
    `INSERT INTO Tag VALUES ('Grüße', ${account})`,
    `INSERT INTO event (id, account) VALUES (1000, ${account})`,
    `DELETE FROM ticket WHERE account = ${account}`,
  ])
    expect(() => application.exec(write), write).toThrow(/^Refused by nemcon/);
  application.exec("INSERT INTO unused VALUES (1)");

  await cluster.start(cluster.coordinators);
  await cluster.until("the branch is applied", () =>
    Promise.resolve(Object.values(APPLIED).every((sql) => column(sql).includes(String(account)))),
  );
});
