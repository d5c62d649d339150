/** What the console tells of branches in database servers: their locks, who waits behind them, and no value. */

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { nemcon } from "../../cli/nemcon.ts";
import { ConsoleApi, expectLocksAlike } from "../../support/console.ts";
import { inSoak } from "../../support/counts.ts";
import {
  allServerKinds,
  isMissing,
  isPostgres,
  serverKinds,
  startServer,
  type DatabaseServer,
} from "../../support/database-servers.ts";
import { pageOf } from "../../support/manual/page.ts";
import { add, ADD, ExternalCluster } from "../../support/databases/cluster.ts";
import * as manual from "../../support/manual/sections.ts";

for (const kind of inSoak ? allServerKinds : serverKinds)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    async function oneBank() {
      const cluster = await ExternalCluster.start();
      const bank = await cluster.bank(server, "a", { "times.lockWaitMs": "60000" });
      return { cluster, bank, api: new ConsoleApi(cluster.coordinator.address) };
    }
    const held = isPostgres(kind) ? "RowExclusiveLock on account" : "row locks in InnoDB";

    test("an open branch shows the transactions that wait behind it", async () => {
      const { cluster, api } = await oneBank();
      const [holder, waiter] = [await cluster.client.begin(), await cluster.client.begin()];
      await holder.on("a").sql(ADD, [1, 1]);
      const waiting = waiter.on("a").sql(ADD, [1, 1]);
      await expect
        .poll(async () => (await api.transaction(holder.id)).branches, { interval: 200 })
        .toMatchObject([
          { locks: [expect.stringContaining(held)], waiters: [waiter.id], waitingSessions: [], locksUnknown: "" },
        ]);
      await expect
        .poll(async () => (await api.transaction(waiter.id)).branches, { interval: 200 })
        .toMatchObject([{ waitsFor: [holder.id], waiters: [] }]);
      for (const { id } of [holder, waiter]) await expectLocksAlike(cluster.coordinator.address, "a", id);
      await holder.abort();
      await waiting;
      await waiter.abort();
    });

    test.each(inSoak ? ["stopped", "running"] : [isPostgres(kind) ? "stopped" : "running"])(
      "a database that is recreated under a %s participant is named, confirms no key, and serves after a reset",
      async (state) => {
        const { cluster, bank, api } = await oneBank();
        const pay = (timeoutMs = 20_000) => cluster.client.submit({ key: "pay-1", branches: [add("a", 1)], timeoutMs });
        const command = pageOf(manual.recreatedDatabase)("operator reset");
        const [, ...words] = command
          .trim()
          .split(" ")
          .map((word) => (word === "data" ? cluster.directory : word));
        const reset = (...flags: string[]) => nemcon([...words, ...flags]);
        expect((await pay()).kind).toBe("committed");
        await cluster.settled();
        if (state === "stopped") await cluster.stop("a");
        const dropping = isPostgres(kind)
          ? ["DROP SCHEMA nemcon CASCADE", "DROP TABLE account"]
          : [`DROP DATABASE ${bank.database}`, `CREATE DATABASE ${bank.database}`];
        await bank.sql(...dropping);
        await bank.sql("CREATE TABLE account (id INT PRIMARY KEY, balance INT)", "INSERT INTO account VALUES (1, 0)");
        await (state === "stopped" ? cluster.serve("a") : cluster.logs("another database"));

        expect(await pay(300).catch((error: unknown) => error)).not.toMatchObject({ kind: "committed" });
        await expect
          .poll(async () => (await api.overview()).problems[0])
          .toMatchObject({
            title: expect.stringContaining("of a has a recreated database"),
            why: expect.stringContaining(`nemcon operator reset ${cluster.directory}/a`),
          });
        expect((await reset("--yes", "--json")).stdout).toContain("JOURNAL_LOCKED");
        for (const balance of [1, 2]) {
          await cluster.stop("a");
          expect((await reset()).stderr).toContain("Confirm it with --yes");
          expect(await reset("--yes")).toMatchObject({ code: 0 });
          await cluster.serve("a");
          expect((await pay()).kind).toBe("committed");
          expect(await bank.balances()).toEqual([balance]);
        }
        await expect.poll(api.titles).not.toContainEqual(expect.stringMatching(/database|answer/));
      },
    );

    test("a server that answers is not called down while another process serves its database", async () => {
      const { bank } = await oneBank();
      const second = await ExternalCluster.start();
      await second.serve("a", { database: bank.url });
      await expect
        .poll(new ConsoleApi(second.coordinator.address).titles)
        .toEqual([expect.stringContaining("of a answers, but can't be used")]);
    });

    test("a branch of another journal is shown as orphaned, until it has ended", async () => {
      const { cluster, bank } = await oneBank();
      const { id } = await cluster.inDoubt([add("a", 1)]);
      const [name = ""] = await server.prepared();
      await cluster.stop("a");
      const anew = await ExternalCluster.start();
      await anew.serve("a", { database: bank.url });
      await anew.logs(`${name} was prepared by a with another journal`);
      const [api, at] = [new ConsoleApi(anew.coordinator.address), anew.running.get("a")?.address ?? ""];
      expect((await nemcon(["operator", "in-doubt", "--at", at])).stdout).toMatch(new RegExp(`orphaned.*${name}`));
      expect((await nemcon(["operator", "locks", "a", "--at", at])).stdout).toMatch(new RegExp(`${name}.*orphaned`));
      expect(await (await fetch(`http://${at}/metrics`)).text()).toMatch(/waiting_transactions\{.*"orphaned"\} 1/);
      await expect.poll(api.titles, { interval: 200 }).toEqual(["1 transaction is orphaned at a"]);
      expect(await api.transaction(id)).toMatchObject({ state: "orphaned", acts: [] });
      await server.endByHand(bank.database, name, "ROLLBACK");
      await expect.poll(api.titles, { interval: 200 }).toEqual([]);
    });

    test("a branch in doubt shows the sessions that wait behind it, also after its own session has gone", async () => {
      const { cluster, bank, api } = await oneBank();
      const { id, decide } = await cluster.inDoubt([add("a", 1)], "order-1");
      const waiting = [1, 2].map(() => bank.sql("UPDATE account SET balance = balance + 10 WHERE id = 1"));
      const branch = async () => (await api.transaction(id)).branches.find(({ participant }) => participant === "a");
      const session = expect.stringMatching(/^session \d+ \((postgres|root)[^)]*\)$/) as string;
      const shown = {
        state: "in-doubt",
        vote: "yes",
        locks: expect.arrayContaining([expect.stringContaining(held)]) as string[],
        waitingSessions: [session, session],
      };
      await expect.poll(branch, { interval: 200 }).toMatchObject(shown);
      await expectLocksAlike(cluster.coordinator.address, "a", id);
      // Its coordinator can still abort it, which breaks no rule.
      expect((await api.transaction(id)).acts).toMatchObject([{ act: "abort" }]);
      await cluster.stop("a");
      const { code, stdout } = await nemcon(["tx", "show", id, "--coordinator", cluster.coordinator.address]);
      expect([code, stdout]).toEqual([2, expect.stringMatching(/^a +not known: /m)]);
      await cluster.serve("a");
      await expect.poll(branch, { interval: 200 }).toMatchObject(shown);
      expect((await api.list({ key: "order-1" })).transactions).toMatchObject([{ transaction: id }]);
      await decide("yes");
      await Promise.all(waiting);
      expect(await bank.balances()).toEqual([121, 100]);
    });

    test("the server's message on a failed statement has no value", async () => {
      const { cluster, bank, api } = await oneBank();
      await bank.sql(
        "CREATE TABLE person (mail VARCHAR(40) PRIMARY KEY, age INT)",
        "INSERT INTO person VALUES ('it''s \"secret\"', 1)",
      );
      for (const parameters of [
        [`it's "secret"`, 1],
        ["other", `it's "secret"`],
      ]) {
        const operations = [{ sql: "INSERT INTO person VALUES (?, ?)", parameters }];
        const { transaction } = await cluster.client.submit({ branches: [{ participant: "a", operations }] });
        await cluster.settled();
        const view = await api.transaction(transaction ?? "");
        expect(view.detail).toContain("SQLSTATE");
        expect(JSON.stringify([view, await api.list()])).not.toContain("secret");
      }
    });
  });
