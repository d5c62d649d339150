/** The starter for Spring Boot on MySQL. The handlers are in OnMySql.java. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { startPuppet } from "../../../contract/puppet.ts";
import { describeXa } from "../../../contract/xa.ts";
import { shared } from "../../../orm/shared.ts";
import { javaOrms } from "../../../support/orms.ts";
import { buildSpring } from "../../proxy/services/spring.ts";
import { describeOnMysql, rival, steps, type Stack } from "../on-mysql.ts";

const built = shared("spring-on-mysql", async () => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-java-"));
  const files = ["OnMySql.java", "../../../contract/puppets/Puppet.java"];
  const java = await javaOrms(directory, [
    "-d",
    ".",
    ...files.map((each) => fileURLToPath(new URL(each, import.meta.url))),
  ]);
  return { directory, java, close: () => rmSync(directory, { recursive: true }) };
});

describeXa(
  "spring",
  "spring",
  "repeatable read",
  (url, level, _caller, coordinatorUrl) =>
    startPuppet([...built().java, "contract.Puppet", url, "{}"], built().directory, {
      NEMCON_URL: coordinatorUrl,
      SPRING_DATASOURCE_HIKARI_TRANSACTIONISOLATION: `TRANSACTION_${level.replace(" ", "_").toUpperCase()}`,
    }),
  { outbox: "outbox" },
);

const UNUSUAL = [
  "autoReconnect",
  "useServerPrepStmts",
  "cachePrepStmts",
  "useLocalSessionState",
  "useLocalTransactionState",
  "elideSetAutoCommits",
  "rewriteBatchedStatements",
  "allowMultiQueries",
];

const spring: Stack = {
  start: (url) => startPuppet([...built().java, "contract.OnMySql", url], built().directory),
  build: buildSpring,
  unusualSettings: UNUSUAL.map((name) => `${name}=true`).join("&"),
  session: (variable, value) => `sessionVariables=${variable}=${/^\d+$/.test(value) ? value : `'${value}'`}`,
  takeOne: "take-one",
  same: [
    ["JPA with generated ids, a lock and a read-only transaction", "jpa", "200 found true", "a"],
    ["a batch of MyBatis", "mybatis", "200 [a, b]", "a,b"],
  ],
  failing: [
    ["throw", "^500 OPERATION_FAILED"],
    ["catalog", "^500 INVALID_REQUEST USE"],
  ],
};

describeOnMysql("Spring", spring, (site) => {
  const { sql, post, joined, takeSales } = site;

  test("a batch that fails keeps its earlier statements, as without a ticket", async () => {
    const plain = [await post("", "batch"), await takeSales()];
    expect(plain).toEqual(["200 DuplicateKeyException", "a"]);
    expect(await joined("", "batch")).toEqual([plain[0], "committed", plain[1]]);
  });

  test.for(["", spring.unusualSettings])("each entry of a batch is guarded: %s", async (pool) => {
    const other = await rival(site, "UPDATE stock SET free = 9 WHERE id = 1");
    const order = joined(pool, steps("TABLE stock", "UPDATE stock SET free = ? WHERE id = ? <- 5,2;5,1;5,3"));
    await other.isAwaited();
    await other.run("COMMIT");
    expect(await order).toEqual([expect.stringMatching("^500 CONFLICT"), "aborted", ""]);
  });

  test.for(["", spring.unusualSettings])(
    "a prepared query that runs again after a write reads anew: %s",
    async (pool) => {
      onTestFinished(async () => void (await sql("UPDATE stock SET free = 10 WHERE id = 1")));
      expect(await joined(pool, "reused")).toEqual(["200 [10] [5] [5, 20]", "committed", "a"]);
    },
  );

  test("a pool without auto-commit joins, and gets its connection back as it was", async () => {
    const pool = "withoutAutoCommit";
    expect(await joined(pool, "jpa")).toEqual(["200 found true", "committed", "a"]);
    expect([await post(pool, steps("INSERT INTO sale VALUES ('a')")), await takeSales()]).toEqual(["200", ""]);
  });
});
