/** Copies of a database that are made from a dump and the binary log, whose branches are logged when they are prepared. */

import { describe, expect, onTestFinished, test } from "vitest";
import { BinaryLogGaps } from "../../../participant/resources/mariadb/replay-gaps.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { shared } from "../../support/shared.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { pageOf } from "../../support/manual/page.ts";
import { Terminal } from "../../support/manual/terminal.ts";
import { add, ExternalCluster, until } from "../../support/databases/cluster.ts";
import { ownershipAt } from "./sql-parts.ts";
import * as manual from "../../support/manual/sections.ts";

const loginAt = ({ port }: DatabaseServer): string => `--no-defaults -uroot -h127.0.0.1 -P${port}`;
const doctor = async (url: string) => (await nemcon(["doctor", "--database", url])).stdout;

describe.skipIf(isMissing("mariadb"))("on mariadb", () => {
  const primary = shared("logging", () => startServer("mariadb", { "log-bin": "log", "server-id": 1 }));
  const copy = shared("copy", () => startServer("mariadb", { "server-id": 2 }));

  /** A database with a prepared branch, and an empty one for its copy. */
  async function withPreparedBranch() {
    const cluster = await ExternalCluster.start();
    const bank = await cluster.bank(primary(), "a");
    const { database } = bank;
    await copy().create(database);
    const terminal = new Terminal();
    for (const tool of ["mysql", "mysqldump"])
      await terminal.run(`${tool}() { command ${tool} ${loginAt(primary())} "$@"; }`);
    const { decide } = await cluster.inDoubt([add("a", 5)]);
    const atCopy = `command mysql ${loginAt(copy())} ${database}`;
    /** Stops the participant once no mark shows its commits. @returns the dump's position */
    const loadDump = async () => {
      await cluster.settled();
      const isSwept = "SELECT 1 FROM nemcon_nodes WHERE owner LIKE 'del.%' AND NOT EXISTS (SELECT 1 FROM nemcon_marks)";
      await until("no mark is left", async () => (await bank.sql(isSwept)).length > 0);
      await cluster.stop("a");
      const header = await terminal.run(`${atCopy} < shop.sql; grep 'CHANGE MASTER' shop.sql`);
      const [clause = "", file, offset] = /MASTER_LOG_FILE='(.*)', MASTER_LOG_POS=(\d+)/.exec(header) ?? [];
      return { clause, log: `mysqlbinlog --no-defaults -j ${offset} ${primary().directory}/${file}` };
    };
    const balances = async () => (await copy().sql(database, "SELECT balance FROM account ORDER BY id")).flat();
    return { cluster, database, terminal, decide, atCopy, loadDump, balances };
  }

  /** Replicates up to the log's end, and skips each transaction that fails. @returns how many have failed */
  async function replicateFrom(clause: string): Promise<number> {
    const [[file, offset] = []] = await primary().sql("", "SHOW MASTER STATUS");
    const source = `MASTER_HOST = '127.0.0.1', MASTER_PORT = ${primary().port}, MASTER_USER = 'root'`;
    await copy().sql("", `CHANGE MASTER TO ${source}, ${clause}`);
    onTestFinished(async () => void (await copy().sql("", "STOP SLAVE")));
    for (let failed = 0; ; failed += 1) {
      const reached = await copy().sql("", "START SLAVE", `SELECT MASTER_POS_WAIT('${file}', ${offset})`);
      if (String(reached) !== "null") return failed;
      await copy().sql("", "STOP SLAVE", "SET GLOBAL sql_slave_skip_counter = 1");
    }
  }

  test("doctor warns of change data capture and of crashes, only where there is a binary log", async () => {
    for (const server of [primary(), copy()]) await server.create("examined");
    expect(await doctor(primary().urlOf("examined"))).toMatch(/^warning .*change data capture.*A crash of MariaDB/m);
    expect(await doctor(copy().urlOf("examined"))).not.toContain("binary log");
  });

  const WAYS = ["replica", "mysqlbinlog", "a replica after a crash"];
  test.for(WAYS)("from the manual's dump, %s gets each commit and no abort", async (way) => {
    const { cluster, database, terminal, decide, atCopy, loadDump, balances } = await withPreparedBranch();
    // Without its session, the branch has no metadata lock that the dump could wait for.
    if (way === "replica") await cluster.stop("a").then(() => cluster.serve("a"));
    if (way.includes("crash"))
      await cluster
        .stop("a")
        .then(() => primary().kill())
        .then(() => primary().start())
        .then(() => cluster.serve("a"));
    const steps = pageOf(manual.binaryLog)("mysqldump");
    const dumped = terminal.run(steps.replaceAll(/shop(?!\.)/g, database));
    const waiting = "SELECT 1 FROM information_schema.processlist WHERE info LIKE '%SHARE MODE'";
    await until("the dump waits for the branch", async () => (await primary().sql("", waiting)).length > 0);
    await decide("yes");
    await dumped;
    await (await cluster.inDoubt([add("a", 1, 2)])).decide("no");
    await (await cluster.inDoubt([add("a", 2, 2)])).decide("yes");
    const { clause, log } = await loadDump();
    if (way.includes("replica")) expect(await replicateFrom(clause)).toBe(0);
    else await terminal.run(`${log} | ${atCopy}`);
    await cluster.serve("a", { database: copy().urlOf(database) });
    await cluster.rows("a", "SELECT 1");
    expect(await balances()).toEqual(["105", "102"]);
    expect(cluster.said).not.toContain("lost-commits");
  });

  test.for(["replica", "mysqlbinlog"])(
    "a copy is refused if %s has skipped a commit, until it is accepted",
    async (way) => {
      const { cluster, database, terminal, decide, atCopy, loadDump, balances } = await withPreparedBranch();
      await terminal.run(`mysqldump --single-transaction --master-data=2 ${database} > shop.sql`);
      await decide("yes");
      const { clause, log } = await loadDump();
      if (way === "replica") expect(await replicateFrom(clause)).toBe(2);
      else expect(await terminal.run(`${log} | ${atCopy} --force`)).toContain("XAER_NOTA");
      expect(await balances()).toEqual(["100", "100"]);
      await cluster.serve("a", { database: copy().urlOf(database) });
      await expect(cluster.rows("a", "SELECT 1")).rejects.toThrow("has skipped commits");
      await cluster.logs('"alarm":"lost-commits"');
      await cluster.logs("and run: DELETE");
      const [, remedy = ""] = /and run: (DELETE.*?) \(docs/.exec(cluster.said) ?? [];
      await copy().sql(database, ...remedy.split(";"));
      await until("it serves", () => cluster.rows("a", "SELECT 1").then(Boolean, () => false));
    },
  );

  test("a deletion of marks that is interrupted at any statement looks like no gap", async () => {
    await primary().create("interrupted");
    const { ownership, owner } = ownershipAt(primary().urlOf("interrupted"));
    const gaps = new BinaryLogGaps(owner, () => true);
    for (const statements of [2, 4, 1, 2, 2, 3, 4, 4]) {
      let left = statements;
      await gaps
        .deleteMarks((...all) => ((left -= 1) < 0 ? Promise.reject(new Error("cut")) : ownership.run(...all)), ["t"])
        .catch(() => undefined);
      expect(await gaps.hasGap(ownership.run)).toBe(false);
    }
    expect(await primary().sql("interrupted", "SELECT id FROM nemcon_marks")).toEqual([]);
  });
});
