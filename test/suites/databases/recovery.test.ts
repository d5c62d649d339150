/** What can go wrong between a journal and a database server that commits outside of it (protocols §A.15). */

import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { embed } from "../../../node/embedded/index.ts";
import { OperatorStub } from "../../../runtime/net/grpc/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { ConsoleApi, seenAt } from "../../support/console.ts";
import { inSoak } from "../../support/counts.ts";
import {
  allServerKinds,
  isMissing,
  isPostgres,
  startServer,
  type DatabaseServer,
} from "../../support/database-servers.ts";
import { add, ExternalCluster, until } from "../../support/databases/cluster.ts";
import { setStandbys } from "../../support/databases/standbys.ts";

for (const kind of allServerKinds.filter((each) => inSoak || each !== "newest-postgres"))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const nodes = isPostgres(kind) ? "nemcon.nodes" : "nemcon_nodes";
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    test("tables of a newer format are refused as newer, and nothing prepared is ended", async () => {
      const { cluster, bank, name, byHand } = await stoppedInDoubt();
      await bank.sql(`INSERT INTO ${nodes} VALUES ('format', '', 2)`);
      await cluster.serve("a");
      await cluster.logs("has format 2, and this version reads 1");
      expect(await server.prepared()).toEqual([name]);
      await cluster.stop("a");
      await byHand("ROLLBACK");
    });

    /** A participant that has stopped with a prepared branch. */
    async function stoppedInDoubt() {
      const cluster = await ExternalCluster.start();
      const bank = await cluster.bank(server, "a");
      const operations = [...add("a", 5).operations, { message: { topic: "paid", body: 5 } }];
      const doubt = await cluster.inDoubt([{ participant: "a", operations }]);
      const [name = ""] = await server.prepared();
      await cluster.stop("a");
      // MariaDB lets others end the branch once it has noticed the end of its session.
      const byHand = (how: "COMMIT" | "ROLLBACK") =>
        until("it is ended", () =>
          server.endByHand(bank.database, name, how).then(
            () => true,
            () => false,
          ),
        );
      return { cluster, bank, name, byHand, ...doubt };
    }

    test("a prepared branch outlives participant and server, and the participant waits for the server", async () => {
      const { cluster, bank, decide } = await stoppedInDoubt();
      await server.kill();
      await cluster.serve("a");
      await decide("yes");
      expect(await cluster.client.submit({ branches: [add("a", 1, 2)] })).toMatchObject({ reason: "RESOURCE_FAILED" });
      expect(await cluster.messages("a", "paid")).toEqual([]);
      await server.start();
      expect(await bank.balances()).toEqual([105, 100]);
      expect(await cluster.messages("a", "paid")).toEqual([5]);
    });

    test("a commit whose answer was lost is found by its mark", async () => {
      const { cluster, bank, id, byHand, decide } = await stoppedInDoubt();
      await byHand("COMMIT");
      await cluster.serve("a");
      const operator = new OperatorStub(cluster.running.get("a")!.address);
      onTestFinished(() => operator.close());
      const waiting = async () => JSON.stringify(await promisify(operator.ListInDoubt.bind(operator))({}));
      await until("an operator is told", async () => (await waiting()).includes("has committed it already"));
      const abort = { transaction: id, decision: "DECISION_ABORT", reason: "a test" } as const;
      await expect(promisify(operator.Resolve.bind(operator))(abort)).rejects.toThrow("can't be rolled back");
      expect(await seenAt(cluster.running.get("a")!.address, id)).toMatchObject({
        wasCommitted: true,
        hasOutlivedCoordinator: false,
      });
      // The mark of a later transaction is deleted, and that of the branch in doubt has to stay.
      const { transaction } = await cluster.client.submit({ branches: [add("a", 1, 2)] });
      await until(
        "marks were deleted",
        async () =>
          !(await bank.sql(`SELECT id FROM ${nodes.replace("nodes", "marks")}`)).flat().includes(transaction ?? ""),
      );
      await decide("yes");
      expect(await bank.balances()).toEqual([105, 101]);
      expect(cluster.said).not.toContain("alarm");
    });

    test("the console still hears of such a commit after an operator has ended the branch", async () => {
      const { cluster, id, byHand, decide } = await stoppedInDoubt();
      await byHand("COMMIT");
      await cluster.serve("a");
      const seen = () => seenAt(cluster.running.get("a")!.address, id);
      await expect.poll(seen).toMatchObject({ state: "in-doubt", wasCommitted: true });
      const act = { node: "a", decision: "commit", reason: "a test" };
      await new ConsoleApi(cluster.coordinator.address).post(`/transactions/${id}/resolve`, act);
      await expect.poll(() => cluster.messages("a", "paid")).toEqual([5]);
      expect(await seen()).toMatchObject({ state: "heuristic", wasCommitted: true });
      await decide("yes");
    });

    test("a branch that somebody rolled back is reported as damaged, and sends no message", async () => {
      const { cluster, id, byHand, decide } = await stoppedInDoubt();
      await byHand("ROLLBACK");
      await cluster.serve("a");
      await decide("yes");
      await cluster.logs("Also not stored: its messages for paid");
      await until("the coordinator knows", async () => (await cluster.client.transaction(id)).state === "heuristic");
      expect(await cluster.messages("a", "paid")).toEqual([]);
    });

    test("a branch that somebody committed against the decision raises an alarm", async () => {
      const { cluster, id, byHand, decide } = await stoppedInDoubt();
      await byHand("COMMIT");
      await cluster.serve("a");
      await decide("no");
      await cluster.logs("had committed it already");
      expect(cluster.said).toContain(`"transaction":"${id}","alarm":"outside-write"`);
    });

    test("an empty journal under the old name leaves prepared branches alone, and serves a coordinator that is set up anew", async () => {
      const { cluster, bank, name, decide } = await stoppedInDoubt();
      const anew = await ExternalCluster.start();
      await anew.serve("a", { database: bank.url });
      await anew.logs("a has served this database with another journal");
      await anew.logs(`${name} was prepared by a with another journal`);
      expect(await anew.client.submit({ branches: [add("a", 1, 2)] })).toMatchObject({
        kind: "committed",
      });
      await cluster.serve("a");
      await cluster.logs("another process serves a");
      await anew.stop("a");
      await decide("yes");
      expect(await bank.balances()).toEqual([105, 101]);
    });

    test("a branch that is prepared and never voted is rolled back", async () => {
      const cluster = await ExternalCluster.start();
      const bank = await cluster.bank(server, "a");
      const name = `'nc1:${(await bank.sql(`SELECT owner FROM ${nodes} WHERE participant = 'a'`)).join()}:c.0001.0000zzzz'`;
      const change = "UPDATE account SET balance = 0";
      await bank.sql(
        ...(isPostgres(kind)
          ? ["BEGIN", change, `PREPARE TRANSACTION ${name}`]
          : [`XA START ${name}`, change, `XA END ${name}`, `XA PREPARE ${name}`]),
      );
      await until("nothing is prepared", async () => (await server.prepared()).length === 0);
      expect(await bank.balances()).toEqual([100, 100]);
    });

    test.each([
      ["- 1", "an older copy of the database"],
      ["+ 2", "the journal of a is an older copy"],
    ])("a database whose generation is off by %s is not served, until an operator accepts it", async (off, said) => {
      const cluster = await ExternalCluster.start();
      const bank = await cluster.bank(server, "a");
      await bank.sql(`UPDATE ${nodes} SET generation = generation ${off}`);
      await cluster.logs(said);
      const submit = () => cluster.client.submit({ branches: [add("a", 1)] });
      expect(await submit()).toMatchObject({ reason: "RESOURCE_FAILED" });
      await bank.sql(/UPDATE .*?' /.exec(cluster.said)?.[0] ?? "");
      await cluster.logs("available again");
      expect(await submit()).toMatchObject({ kind: "committed" });
    });

    if (isPostgres(kind))
      test("neither a vote nor a commit counts before the synchronous standby has it", async () => {
        const cluster = await ExternalCluster.start();
        const bank = await cluster.bank(server, "a");
        await cluster.application("app");
        const waits = (query: string, act = "pid") =>
          until(
            `${query} waits`,
            async () =>
              (
                await bank.sql(
                  `SELECT ${act} FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE '${query}%'`,
                )
              ).length > 0,
          );
        await setStandbys(server, "gone");
        onTestFinished(() => setStandbys(server, ""));
        const voted = cluster.client.submit({
          branches: [add("a", 1, 2), { participant: "app", operations: [{ call: "nothing" }] }],
        });
        await waits("PREPARE", "pg_cancel_backend(pid)");
        expect(await voted).toMatchObject({ reason: "RESOURCE_FAILED" });
        const alone = cluster.client.submit({ branches: [add("a", 1)] });
        await waits("COMMIT", "pg_cancel_backend(pid)");
        await waits("UPDATE nemcon.nodes");
        expect(cluster.running.get("a")?.participant.branches()).toMatchObject([{ state: "committing" }]);
        await setStandbys(server, "");
        expect(await alone).toMatchObject({ kind: "committed" });
        expect(await bank.balances()).toEqual([101, 100]);
      });

    test("embed rejects a wrong database, and starts while the right one is down", async () => {
      const { directory } = await ExternalCluster.start();
      const over = (a: string) =>
        embed({ directory: join(directory, "embedded"), participants: { a }, log: silentLog() });
      await expect(over(server.urlOf("missing"))).rejects.toMatchObject({ reason: "DATABASE_UNUSABLE" });
      await (await over(server.urlOf("missing").replace(`:${server.port}`, ":9"))).close();
    });

    test("a wrong database ends the participant with the server's reason", async () => {
      const cluster = await ExternalCluster.start();
      await cluster.serve("a", { database: server.urlOf("missing") });
      await cluster.logs("fatal: The database server refuses nemcon");
      expect(cluster.said).toContain("missing");
    });
  });
