/** Under `nemcon serve` a database stops with a prepared branch. Every node answers, and every view lists the transaction. */

import type { Browser } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../../node/client/index.ts";
import { nemcon } from "../../../cli/nemcon.ts";
import { openBrowser, whyNoBrowser } from "../../../support/chromium.ts";
import { ConsoleApi, expectListed } from "../../../support/console.ts";
import { covering } from "../../../support/counts.ts";
import { isMissing, startServer, type DatabaseServer } from "../../../support/database-servers.ts";
import { replicas } from "../../../support/replicas/replicas.ts";

/** A branch that calls `vote` holds the decision back until the test sets the sequence, which no snapshot hides. */
const VOTING = [
  "CREATE SEQUENCE verdict",
  `CREATE FUNCTION vote() RETURNS int LANGUAGE plpgsql AS $$ BEGIN
    WHILE (SELECT last_value FROM verdict) = 1 LOOP PERFORM pg_sleep(0.05); END LOOP;
    ASSERT (SELECT last_value FROM verdict) = 2;
    RETURN 1;
  END $$`,
];
const [YES, NO] = [2, 3];

const ENDS = [
  { processes: 1, vote: YES, state: "committing", rows: [["one"]] },
  { processes: 2, vote: NO, state: "aborting", rows: [] },
] as const;

describe.skipIf(whyNoBrowser !== null || isMissing("postgres") || isMissing("mysql"))("a database that is down", () => {
  let browser: Browser;
  let staying: DatabaseServer;
  beforeAll(async () => void ([browser, staying] = await Promise.all([openBrowser(), startServer("postgres")])));
  afterAll(() => Promise.all([browser.close(), staying.close()]));

  for (const [kind, { processes, vote, state, rows }] of covering(["postgres", "mysql"], ENDS))
    test(`${kind}, ${processes} processes: a branch that is ${state} is listed until it has ended`, async () => {
      const server = await startServer(kind);
      onTestFinished(() => server.close());
      await server.create("stock", "CREATE TABLE entry (id varchar(9) PRIMARY KEY)");
      const [slow, store] = [`slow_${kind}_${processes}`, `journal_${kind}`];
      await staying.create(slow, ...VOTING);
      if (processes > 1) await staying.create(store, "SELECT 1");
      const serve = ["serve", `stock=${server.urlOf("stock")}`, `slow=${staying.urlOf(slow)}`];
      const journal = processes > 1 ? ["--journal", staying.urlOf(store)] : [];
      const group = replicas();
      for (let count = 0; count < processes; count += 1) {
        const added = await group.add(`process-${count}`, ...serve, ...journal);
        expect(await added.start(), group.said() + added.stdout).toBe(true);
      }
      const [first, last] = [group.all[0]!, group.all.at(-1)!];
      const [client, api] = [connect(first.address), new ConsoleApi(last.address)];
      onTestFinished(() => client.close());
      await expect.poll(api.titles, { interval: 200 }).toEqual([]);
      const branches = [
        { participant: "stock", operations: [{ sql: "INSERT INTO entry VALUES ('one')" }] },
        { participant: "slow", operations: [{ sql: "SELECT vote()" }] },
      ];
      const outcome = client.submit({ branches, timeoutMs: 60_000 }).catch(() => null);
      await expect.poll(async () => (await api.overview()).inDoubt).toMatchObject([{ node: "stock" }]);
      const id = (await api.overview()).inDoubt[0]!.transaction;
      await server.kill();
      await staying.sql(slow, `SELECT setval('verdict', ${vote})`);

      const page = await browser.newPage();
      await page.goto(api.url);
      await page.getByRole("row").filter({ hasText: id }).getByText(state).first().waitFor();
      const { address } = (await api.overview()).nodes.find(({ node }) => node === "stock")!;
      await expectListed(last.address, id, state, address);
      expect((await nemcon(["operator", "in-doubt", "--at", last.address])).stdout).toContain("the database stock: ");
      const problem = page.getByRole("article").filter({ hasText: "of stock is down" });
      await problem.getByRole("link", { name: "Open the transaction" }).click();
      await page.getByText(/Bring back the .* of stock/).waitFor();

      await server.start();
      await page.getByText("Nothing is left to do").waitFor();
      await expect.poll(async () => (await api.overview()).inDoubt, { interval: 200 }).toEqual([]);
      expect([await server.prepared(), await server.sql("stock", "SELECT id FROM entry")]).toEqual([[], rows]);
      await Promise.all([outcome, page.close()]);
    });
});
