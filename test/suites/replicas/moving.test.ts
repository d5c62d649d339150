/** Journals move into the store and out of it, with all that they hold, and are never in two places. */

import { cpSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { follow } from "../../support/replicas/postgres.ts";
import { replicas } from "../../support/replicas/replicas.ts";
import { setStandbys } from "../../support/databases/standbys.ts";

describe.skipIf(isMissing("postgres"))("with a real server", () => {
  let server: DatabaseServer;
  beforeAll(async () => void (server = await startServer("postgres")));
  afterAll(() => server.close());

  async function shop(at: DatabaseServer, database: string) {
    await at.create(database, "CREATE TABLE entry (id text)");
    const [group, url] = [replicas(), at.urlOf(database)];
    const coordinator = await group.add("c", "coordinator", "--node", "c");
    const participant = (name: string) =>
      group.add(name, "participant", "--node", "shop", "--database", url, "--coordinators", coordinator.address);
    const client = connect(coordinator.address, { retryBudget: { ratio: 1, reserve: 10_000 } });
    onTestFinished(() => client.close());
    /** @returns the id of the transaction that has carried it out */
    const order = async (key: string): Promise<string> => {
      const operations = [
        { sql: "INSERT INTO entry VALUES (?)", parameters: [key] },
        { message: { topic: "placed", body: key } },
      ];
      let transaction = "";
      await group.until(`${key} commits`, async () => {
        const outcome = await client.submit({ key, branches: [{ participant: "shop", operations }] }).catch(() => null);
        return outcome?.kind === "committed" && (transaction = outcome.transaction) !== "";
      });
      return transaction;
    };
    const entries = async () => (await at.sql(database, "SELECT id FROM entry ORDER BY id")).flat();
    return { group, url, coordinator, participant, client, order, entries };
  }

  test("local journals move in and out again, and what is left behind does not start", async () => {
    const { group, url, coordinator, participant, client, order, entries } = await shop(server, "moving");
    const [first, second, copy] = [await participant("first"), await participant("second"), await participant("copy")];
    const shared = ["--journal", url];
    await Promise.all([coordinator.start(), first.start()]);
    const id = await order("before");
    await first.kill();
    cpSync(first.directory, copy.directory, { recursive: true });

    // A replica without the journal comes first, and makes none.
    void second.start(shared);
    await group.until("it waits", () => second.stderr.includes("a journal that the store does not have"));
    await second.kill();
    await coordinator.kill();
    await Promise.all([coordinator.start(shared), first.start(shared)]);
    expect(await order("before")).toBe(id);
    expect(first.stderr).not.toContain("little space");
    await order("between");
    await Promise.all([first.kill(), coordinator.kill()]);
    for (const [again, more, text] of [
      [first, [], "has moved to a shared store"],
      [copy, shared, "the store has one of this node, too"],
    ] as const)
      expect([await again.start(more), again.stdout]).toEqual([false, expect.stringContaining(text)]);

    await Promise.all([first.lose(), coordinator.lose()]);
    await Promise.all([coordinator.start(shared), second.start(shared)]);
    expect([await order("before"), (await client.transaction(id)).state]).toEqual([id, "committed"]);
    const moveOut = () => nemcon(["operator", "move-out", first.directory, "--node", "shop", ...shared]);
    expect((await moveOut()).stderr).toContain(`shop is served at ${second.address}`);
    await second.kill("SIGTERM");
    // The row that gives the journal up is written, and its answer is lost.
    await setStandbys(server, "gone");
    const failing = moveOut();
    const cancel =
      "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name = 'nemcon-journal'";
    await group.until("it waits for the standby", async () => (await server.sql("", cancel)).length > 0);
    expect((await failing).stderr).toContain("Run the command again");
    await setStandbys(server, "");
    expect((await moveOut()).stdout).toContain(`is in ${first.directory} now`);
    void second.start(shared);
    await group.until("a replica waits", () => second.stderr.includes("is in a directory"));
    await first.start();
    await order("between");
    await order("after");
    expect(await entries()).toEqual(["after", "before", "between"]);
    const topics = await fetch(`http://${coordinator.address}/v1/messages?at=shop`);
    expect(await topics.json()).toMatchObject({ topics: [{ topic: "placed", last: 3 }] });
  });

  test("a standby that is not synchronous is warned of; a failover that loses rows is noticed, and can be restored", async () => {
    const [primary, standby] = await Promise.all([startServer("postgres"), startServer("postgres")]);
    onTestFinished(async () => void (await Promise.all([primary.close(), standby.close()])));
    const { group, coordinator, order } = await shop(primary, "lossy");
    await standby.kill();
    await follow(standby, primary);
    const url = `postgres://postgres@127.0.0.1:${primary.port},127.0.0.1:${standby.port}/lossy`;
    const replica = await group.add(
      "shop",
      "participant",
      "--node",
      "shop",
      "--database",
      url,
      "--journal",
      "database",
      "--coordinators",
      coordinator.address,
    );
    await Promise.all([coordinator.start(), replica.start()]);
    expect(replica.stderr).toContain("a standby that is not synchronous");
    const id = await order("kept");
    const [[position] = []] = await primary.sql("", "SELECT pg_sleep(0.6)", "SELECT pg_current_wal_flush_lsn()");
    await group.until(
      "the standby has it",
      async () => (await standby.sql("", `SELECT pg_last_wal_replay_lsn() >= '${position}'`)).flat()[0] === "true",
    );
    await standby.sql("", "SELECT pg_promote()");
    await order("lost");
    await primary.kill();
    expect([(await replica.ended).code, replica.stderr]).toEqual([
      expect.any(Number),
      expect.stringContaining("nemcon operator move-out"),
    ]);

    await nemcon(["operator", "move-out", replica.directory, "--node", "shop", "--journal", url]);
    const restored = await nemcon([
      "operator",
      "restore",
      `${replica.directory}/journal.db`,
      "--at",
      coordinator.address,
      "--reason",
      "failover",
      "--yes",
    ]);
    expect(restored.stdout + restored.stderr).toMatch(/lacks|missing/);
    await replica.start();
    expect(await order("kept")).toBe(id);
    await order("later");
    expect((await standby.sql("lossy", "SELECT id FROM entry ORDER BY id")).flat()).toEqual(["kept", "later"]);
  });
});
