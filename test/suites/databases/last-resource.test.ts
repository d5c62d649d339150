/** A PostgreSQL server without prepared transactions as the last resource (protocols §A.16). */

import { Client } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { ClusterOverview } from "../../../runtime/api/http/index.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { add, ExternalCluster, until } from "../../support/databases/cluster.ts";

describe.skipIf(isMissing("postgres"))("with max_prepared_transactions = 0", () => {
  let plain: DatabaseServer;
  let preparing: DatabaseServer;
  beforeAll(async () => {
    plain = await startServer("postgres", { max_prepared_transactions: 0 });
    preparing = await startServer("postgres");
  });
  afterAll(() => Promise.all([plain.close(), preparing.close()]));

  const operations = [...add("last", 5).operations, { message: { topic: "paid", body: 5 } }];
  const branches = [add("other", -5), { participant: "last", operations }];
  const PAID = { other: 95, last: 105, messages: [5] };
  const UNPAID = { other: 100, last: 100, messages: [] };

  async function banks(otherServer = preparing) {
    const cluster = await ExternalCluster.start();
    const other = await cluster.bank(otherServer, "other");
    const last = await cluster.bank(plain, "last");
    const data = async () => ({
      other: (await other.balances())[0],
      last: (await last.balances())[0],
      messages: await cluster.messages("last", "paid"),
    });
    const atCommit = (statement: string) =>
      last.sql(
        `CREATE FUNCTION at_commit() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0 AS $$ BEGIN ${statement}; RETURN NULL; END $$`,
        // The participant fires what is deferred before it inserts the mark, so that insert defers it again.
        "CREATE FUNCTION defer() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN SET CONSTRAINTS ALL DEFERRED; RETURN NEW; END $$",
        "CREATE TRIGGER defer BEFORE INSERT ON nemcon.marks FOR EACH ROW EXECUTE FUNCTION defer()",
        "CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON nemcon.marks INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION at_commit()",
      );
    return { cluster, last, data, atCommit };
  }

  test.each(["2pc", "2pc-presumed-nothing"] as const)(
    "%s commits in both databases, or in neither",
    async (protocol) => {
      const { cluster, data } = await banks();
      const overdrawn = [add("other", -500), add("last", 500)];
      expect(await cluster.client.submit({ branches: overdrawn, protocol })).toMatchObject({ reason: "CONSTRAINT" });
      expect(await data()).toEqual(UNPAID);
      expect(await cluster.client.submit({ branches, protocol })).toMatchObject({ kind: "committed" });
      expect(await data()).toEqual(PAID);
      expect(cluster.said).not.toContain("alarm");
    },
  );

  test("a commit that the last resource refuses rolls the prepared branch back", async () => {
    const { cluster, data, atCommit } = await banks();
    await atCommit("RAISE check_violation");
    expect(await cluster.client.submit({ branches })).toMatchObject({ reason: "CONSTRAINT", participant: "last" });
    expect(await data()).toEqual(UNPAID);
  });

  test("two such databases are refused, and so is one under 3pc", async () => {
    const { cluster, data } = await banks(plain);
    const refusal = (text: string) => ({ reason: "CANNOT_PREPARE", detail: expect.stringContaining(text) as unknown });
    expect(await cluster.client.submit({ branches })).toMatchObject(refusal("last and other"));
    expect(await data()).toEqual(UNPAID);
    expect(await cluster.client.submit({ branches: [add("last", 1)], protocol: "3pc" })).toMatchObject(refusal("3pc"));
  });

  test("the console shows a participant that commits nothing, until it commits again", async () => {
    const cluster = await ExternalCluster.start();
    await cluster.bank(plain, "last");
    const problems = async () => {
      const response = await fetch(`http://${cluster.coordinator.address}/v1/cluster`);
      return ((await response.json()) as ClusterOverview).problems.filter(({ kind }) => kind === "aborts");
    };
    const invite = () => cluster.client.transact((tx) => tx.on("last").invite(() => expect.unreachable()));
    const submit = () => cluster.client.submit({ branches: [add("last", 1)], protocol: "3pc" });
    for (let round = 0; round < 5; round += 1) await submit().then(invite);
    const isShown = async () => {
      // A problem ends a minute after its latest abort.
      await invite();
      return problems();
    };
    await expect.poll(isShown).toMatchObject([
      {
        title: expect.stringMatching(/^Nothing commits at last.*CANNOT_PREPARE/),
        why: expect.stringContaining("ALTER SYSTEM"),
      },
    ]);
    await cluster.rows("last", "UPDATE account SET balance = 1");
    await expect.poll(problems).toEqual([]);
  });

  test("no protocol calls an abort retryable if it can never commit over such a participant", async () => {
    const { cluster } = await banks();
    await cluster.application("service");
    const call = { participant: "service", operations: [{ call: "reserve" }] };
    const final = { reason: "CANNOT_PREPARE", retryable: false };
    const protocol = "2pc-presumed-commit";
    for (const each of [[add("other", 1)], [add("last", 1)], [call], branches])
      expect(await cluster.client.submit({ branches: each, protocol })).toMatchObject(final);
    expect(await cluster.client.submit({ branches, protocol, key: "order-1" })).toMatchObject(final);
    expect(await cluster.client.submit({ branches, protocol: "3pc" })).toMatchObject(final);
    expect(await cluster.client.transact((tx) => tx.on("other").sql("SELECT 1"), { protocol })).toMatchObject(final);
    const invited = await cluster.client.transact((tx) => tx.on("other").invite(async () => undefined), { protocol });
    expect(invited).toMatchObject(final);
  });

  test.each(["participant", "server"])("all abort if the %s ends between record and commit", async (who) => {
    const { cluster, data } = await banks();
    const [asked, vote] = [Promise.withResolvers<string>(), Promise.withResolvers<{ vote: string }>()];
    (await cluster.application("slow")).vote = ({ transaction }) => (asked.resolve(transaction), vote.promise);
    const outcome = cluster.client.submit({
      branches: [...branches, { participant: "slow", operations: [{ call: "wait" }] }],
    });
    const id = await asked.promise;
    await until(
      "both have voted",
      () => cluster.stateOf("last", id) === "active" && cluster.stateOf("other", id) === "in-doubt",
    );
    await (who === "server" ? plain.kill() : cluster.stop("last"));
    vote.resolve({ vote: "yes" });
    await (who === "server" ? plain.start() : cluster.serve("last"));
    // The client runs a transaction with a lost branch again, and only that second one may have an effect.
    expect(await outcome).toMatchObject({ kind: "committed" });
    expect(await cluster.client.transaction(id)).toMatchObject({ state: "aborted", reason: "BRANCH_LOST" });
    expect(await data()).toEqual(PAID);
  });

  test("all commit if the database commits after its participant has ended", async () => {
    const { cluster, last, data, atCommit } = await banks();
    await atCommit("PERFORM pg_advisory_xact_lock(7)");
    const holder = new Client(last.url);
    onTestFinished(() => holder.end());
    await holder.connect();
    await holder.query("SELECT pg_advisory_lock(7)");
    const has = (query: string) => async () => (await last.sql(query)).length > 0;
    const outcome = cluster.client.submit({ branches });
    await until("the commit waits", has("SELECT 1 FROM pg_locks WHERE NOT granted"));
    await cluster.stop("last");
    await holder.query("SELECT pg_advisory_unlock(7)");
    await until("the database has committed", has("SELECT 1 FROM account WHERE balance = 105"));
    expect(await preparing.prepared()).toHaveLength(1);
    await cluster.serve("last");
    expect(await outcome).toMatchObject({ kind: "committed" });
    expect(await data()).toEqual(PAID);
  });
});
