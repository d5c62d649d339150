/** The starter for Spring Boot on MySQL. The handlers are in OnMySql.java. */

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createConnection } from "mariadb";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startPuppet } from "../../contract/puppet.ts";
import { describeXa } from "../../contract/xa.ts";
import { shared } from "../../support/shared.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { javaOrms, type CommandLine } from "../../support/orms.ts";
import { buildSpring } from "../../support/stacks/spring/build.ts";
import { at, placesFor, Sidecars, type Place } from "../../support/processes/sidecars.ts";
import { describeOnMysql, rival, steps, type Site, type Stack } from "../../contract/on-mysql.ts";

const built = shared("spring-on-mysql", async () => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-java-"));
  const files = ["OnMySql.java", "./Puppet.java"];
  const java = await javaOrms(
    directory,
    files.map((each) => fileURLToPath(new URL(each, import.meta.url))),
  );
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

  test("a conflict of @Version is the handler's own exception, which asks for no rerun", async () => {
    const other = await rival(site, "UPDATE stock SET free = 9, version = 1 WHERE id = 1");
    const order = joined("", "take-versioned");
    await other.isAwaited();
    await other.run("COMMIT");
    expect(await order).toEqual([expect.stringMatching("^500 OPERATION_FAILED .*Stale"), "aborted", ""]);
  });

  test.for([
    "SELECT 1 FROM room r, stock s FOR UPDATE",
    "SELECT 1 FROM room r JOIN (SELECT id FROM stock) s FOR UPDATE OF r",
    "INSERT INTO seen SELECT 1 FROM room r, sale s FOR UPDATE OF r",
  ])("%s reads no table from an old snapshot, and is allowed", async (statement) => {
    expect(await joined("", steps("TABLE stock", statement))).toEqual(["200", "committed", ""]);
  });

  test.for([
    "(SELECT id FROM room) FOR UPDATE",
    "((SELECT id FROM room)) LOCK IN SHARE MODE",
    "SELECT id FROM ((SELECT id FROM room) FOR SHARE) r",
  ])("%s counts as a lock, so a later read sees what has committed since the snapshot", async (lock) => {
    const order = await joined("", async (run) => {
      await run("TABLE stock");
      await sql("INSERT INTO sale VALUES ('a')");
      await run(lock);
      await run(`INSERT INTO sale VALUES ('saw ${await run("SELECT count(*) FROM sale")}')`);
    });
    expect(order).toEqual(["200", "committed", "a,saw 1"]);
  });

  test.skipIf(isMissing("mariadb"))("the refusal of MariaDB offers only what the starter has", async () => {
    const mariadb = await startServer("mariadb");
    onTestFinished(() => mariadb.close());
    await mariadb.create("shop");
    const pool = mariadb.urlOf("shop").replace("mariadb", "mysql");
    expect(await post(pool, steps("DO 1"), "any")).toMatch(/^500 INVALID_REQUEST .* needs MySQL or PostgreSQL\.$/);
  });

  describe("with ids from Hibernate's default generator", () => {
    testGeneratedIds(site);
  });

  describe("behind its proxy", () => {
    testLostConnections(site);
  });
});

function testGeneratedIds({ sql, post, joined, takeSales }: Site): void {
  beforeAll(async () => {
    await sql(
      "CREATE TABLE parcel (id bigint PRIMARY KEY)",
      "CREATE TABLE parcel_seq (next_val bigint)",
      "INSERT INTO parcel_seq VALUES (1)",
    );
  });

  test.for([
    ["before", "withSpareConnection"],
    ["after", "withSpareConnection"],
    ["before", "withSpareConnection&withoutAutoCommit"],
  ] as const)("an abort never frees the ids that were taken %s the first statement: %s", async ([order, pool]) => {
    await sql("DELETE FROM parcel");
    const handler = `parcels/${order}`;
    const orders = [
      await joined(pool, handler, "abort"),
      await joined(pool, handler),
      [await post(pool, handler), "plain", await takeSales()],
    ];
    const placed = expect.stringMatching("^200 ");
    expect(orders).toEqual([
      [placed, "aborted", ""],
      [placed, "committed", "a"],
      [placed, "plain", "a"],
    ]);
    const ids = orders.flatMap(([answer]) => JSON.parse(answer!.slice("200 ".length)) as number[]);
    expect(new Set(ids.filter((id) => id > 0)).size).toBe(180);
    expect((await sql("SELECT id FROM parcel ORDER BY id")).flat().map(Number)).toEqual(ids.slice(60));
  });
}

function testLostConnections({ server }: Site): void {
  const SELL = "INSERT INTO sale VALUES ('a')";
  const sql = (...statements: string[]) => server().sql("lossy", ...statements);
  let place: Place;

  beforeAll(async () => {
    const group = new Sidecars();
    const [program, { lossy }] = await Promise.all([
      buildSpring(join(group.directory, "application")),
      placesFor(["lossy"]),
      group.start(),
      server().create("lossy", "CREATE TABLE sale (id char(1) PRIMARY KEY)"),
    ]);
    place = lossy;
    const database = server().urlOf("lossy");
    const args = ["--parts", "allowed", "--atomic", "/", "--atomic-attempts=1000", "--atomic-timeout-ms", "60s"];
    const command: CommandLine = [...program, database, String(place.application)];
    const [application] = await Promise.all([
      startPuppet(command, group.directory, { NEMCON_URL: at(place.local) }),
      group.add(place, { database, callees: {}, args }).start(),
    ]);
    return () => Promise.all([application.close(), group.close()]);
  });

  /** @returns the client's status, and the count of sales */
  async function order(...all: string[]): Promise<string> {
    const headers = { "Content-Type": "application/json" };
    const response = await fetch(at(place.front), { method: "POST", headers, body: JSON.stringify({ steps: all }) });
    await response.arrayBuffer();
    // The lock waits for a prepared part.
    const sales = await sql("SELECT id FROM sale FOR UPDATE");
    await sql("DELETE FROM sale");
    return `${response.status} with ${sales.length}`;
  }

  const findParts = () =>
    sql(`SELECT processlist_id, processlist_info FROM performance_schema.threads
      JOIN performance_schema.events_transactions_current USING (thread_id)
      WHERE processlist_db = 'lossy' AND state = 'ACTIVE' AND xid_gtrid IS NOT NULL`);

  async function cutPart(): Promise<void> {
    const session = (await findParts())[0]![0];
    await sql(`KILL CONNECTION ${session}`);
    await expect.poll(() => sql(`SELECT 1 FROM information_schema.processlist WHERE id = ${session}`)).toEqual([]);
  }

  test.for([
    ["before a statement", 1, ["CUT", SELL], "200 with 1 in 2 runs"],
    ["before a statement whose error is caught", 1, ["CUT", `TRY ${SELL}`], "200 with 1 in 2 runs"],
    ["before a local commit", 1, ["BEGIN", SELL, "CUT", "COMMIT"], "200 with 1 in 2 runs"],
    ["after the last statement", 1, [SELL, "CUT"], "200 with 1 in 2 runs"],
    ["in every run", Infinity, [SELL, "CUT"], "503 with 0 in 4 runs"],
  ] as const)(
    "a request runs again, up to three times, if it loses its connection %s",
    async ([, cuts, all, expected]) => {
      let runs = 0;
      const cutter = createServer((_request, response) => {
        runs += 1;
        void (runs <= cuts ? cutPart() : Promise.resolve()).finally(() => response.end());
      });
      await once(cutter.listen(0, "127.0.0.1"), "listening");
      onTestFinished(() => void cutter.close());
      const cut = `OUTSIDE CALL ${at((cutter.address() as AddressInfo).port)}/ {}`;
      expect(`${await order(...all.map((step) => (step === "CUT" ? cut : step)))} in ${runs} runs`).toBe(expected);
    },
  );

  test("a request that loses its connection while it waits for a lock runs again", async () => {
    const holder = await createConnection(server().urlOf("lossy").replace("mysql", "mariadb"));
    onTestFinished(() => holder.end());
    for (const each of ["BEGIN", SELL]) await holder.query(each);
    const answer = order(SELL);
    await expect.poll(findParts).toEqual([[expect.anything(), SELL]]);
    await cutPart();
    await holder.query("ROLLBACK");
    expect(await answer).toBe("200 with 1");
  });
}
