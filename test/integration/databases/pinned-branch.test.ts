/** MariaDB can lose a prepared branch's rows if its session ends while an online ALTER TABLE waits for it (protocols §A.14). */

import { expect, onTestFinished, test } from "vitest";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { ADD, ExternalCluster, until } from "./cluster.ts";

test.skipIf(isMissing("mariadb")).each(["PROCESS", "USAGE"])(
  "a branch in doubt keeps its session while a schema change of another user waits for it, with the right %s",
  async (right) => {
    const server = await startServer("mariadb", { "general-log": 1, "log-output": "TABLE" });
    onTestFinished(() => server.close());
    const cluster = await ExternalCluster.start();
    await server.sql("", "CREATE USER app", "GRANT ALL ON `bank%`.* TO app", `GRANT ${right} ON *.* TO app`);
    const bank = await cluster.bank(server, "a", (name) => ({ database: server.urlOf(name, "app") }));
    const vote = Promise.withResolvers<{ vote: string }>();
    (await cluster.application("slow")).vote = () => vote.promise;
    const tx = await cluster.client.begin();
    await tx.on("a").sql(ADD, [5, 1]);
    await tx.on("slow").call("wait");
    const rebuilt = bank.sql("ALTER TABLE account FORCE");
    const state = "SELECT state FROM information_schema.processlist WHERE info LIKE 'ALTER%'";
    const waits = async () => String(await bank.sql(state)) === "Waiting for table metadata lock";
    await until("the change waits for the branch", waits);
    const outcome = tx.commit();
    const looks =
      "SELECT 1 FROM mysql.general_log WHERE argument LIKE 'SELECT count(*) FROM information_schema.innodb_buffer%'";
    await until(
      "the participant has looked twice",
      async () => (await bank.sql(looks)).length >= 2 || !(await waits()),
    );
    const hasKept = await waits();
    vote.resolve({ vote: "yes" });
    await rebuilt;
    expect([hasKept, (await outcome).kind, await bank.balances()]).toEqual([true, "committed", [105, 100]]);
  },
);
