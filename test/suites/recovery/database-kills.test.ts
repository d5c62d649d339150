/** Participants of database servers that are killed after a vote, or with outcomes in memory (protocols §A.15). */

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Outcome } from "../../../node/client/index.ts";
import { describeJournal } from "../../../runtime/journal/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { covering, inSoak } from "../../support/counts.ts";
import { isMissing, serverKinds, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { Cluster, eventually, main, Server } from "../../support/processes/processes.ts";

const ACCOUNTS = 400;
const SCHEMA = [
  "CREATE TABLE account (id INT PRIMARY KEY, balance INT NOT NULL)",
  `INSERT INTO account VALUES ${Array.from({ length: ACCOUNTS }, (_, id) => `(${id}, 0)`).join()}`,
];
const add = (participant: string, id: number) => ({
  participant,
  operations: [{ sql: `UPDATE account SET balance = balance + 1 WHERE id = ${id}` }],
});
const other = (sql = "SELECT 1") => ({ participant: "bank-a", operations: [{ sql }] });
const until = (what: string, holds: () => boolean | Promise<boolean>) => eventually(what, async () => holds());
let databases = 0;

for (const kind of inSoak ? serverKinds : (["postgres"] as const))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    /** A cluster with bank-a over SQLite, and participants of these names over the server, which are not started. */
    async function open(names: readonly string[], acceptors = 0) {
      // The coordinator waits for a suspended bank-a.
      const coordinatorArgs = ["--times-vote-ms", "60000", "--links-ping-timeout-ms", "60000", "--convoy-after", "4"];
      const cluster = await Cluster.open({ banks: 1, acceptors, coordinatorArgs });
      const ports = await freePorts(names.length);
      const all = await Promise.all(
        names.map(async (name, at) => {
          const database = `bank_${(databases += 1)}`;
          await server.create(database, ...SCHEMA);
          const directory = join(cluster.directory, name);
          const where = ["--database", server.urlOf(database), "--directory", directory];
          const args = ["participant", "--node", name, ...where, "--coordinators", cluster.coordinator.address];
          const node = new Server(name, `127.0.0.1:${ports[at]}`, [...args, "--times-convoy-ms", "60000"]);
          const sql = async (text: string) => (await server.sql(database, text)).flat().map(Number);
          const answers = () => cluster.client.query(name, "SELECT 1").then(Boolean, () => false);
          const start = async (more: readonly string[] = []) => {
            await node.start(more);
            await until(`${name} answers`, async () => !node.isAlive || answers());
          };
          return { node, database, directory, sql, start };
        }),
      );
      onTestFinished(async () => {
        await Promise.all(all.map(({ node }) => node.kill()));
        await cluster.close();
      });
      await cluster.start();
      return { cluster, all };
    }

    /** `db` has voted yes and was killed, and has lost all that it did not force. `bank-a` is suspended before its vote. */
    async function killedAfterVote(otherSql?: string) {
      const { cluster, all } = await open(["db"]);
      const db = all[0]!;
      db.node.command = fileURLToPath(new URL("without-flush.ts", import.meta.url));
      await db.start();
      const entries = () => describeJournal(db.directory).rows.flatMap((row) => row.entries);
      // It writes once more, when a peer has confirmed its journal, which would write an unforced record too.
      const nodes = kind === "postgres" ? "nemcon.nodes" : "nemcon_nodes";
      await until(
        "it has come to rest",
        async () => (await db.sql(`SELECT 1 FROM ${nodes} WHERE owner LIKE 'row-%'`)).length > 0,
      );
      cluster.participants[0]!.signal("SIGSTOP");
      const outcome = cluster.client.submit({ branches: [add("db", 1), other(otherSql)], timeoutMs: 60_000 });
      await until("the coordinator has its vote", async () => {
        const [id] = (await server.prepared()).map((name) => name.split(":")[2]);
        const page = id && (await fetch(`http://${cluster.coordinator.address}/v1/cluster/transactions/${id}`));
        return page ? /"vote":"yes"/.test(await page.text()) : false;
      });
      await db.node.kill();
      expect(entries().filter((entry) => entry.kind === "record")).toMatchObject([{ record: { kind: "prepare" } }]);
      db.node.command = main;
      const decide = () => (cluster.participants[0]!.signal("SIGCONT"), outcome);
      const balance = async () => {
        await until("nothing is prepared", async () => (await server.prepared()).length === 0);
        return db.sql("SELECT balance FROM account WHERE id = 1");
      };
      return { cluster, db, decide, balance };
    }

    test("a branch that has voted has its record, is in doubt, and commits", async () => {
      const { cluster, db, decide, balance } = await killedAfterVote();
      expect(describeJournal(db.directory).format).toBe(1);
      await db.start();
      const states = async () => (await fetch(`http://${cluster.coordinator.address}/v1/cluster`)).text();
      await until("it is in doubt", async () => (await states()).includes('"in-doubt"'));
      expect(await server.prepared()).toHaveLength(1);
      expect([(await decide()).kind, await balance()]).toEqual(["committed", [1]]);
      expect(db.node.stderr).not.toContain("alarm");
    });

    test("or it is rolled back, as decided", async () => {
      const { db, decide, balance } = await killedAfterVote("SELECT * FROM missing");
      expect((await decide()).kind).toBe("aborted");
      await db.start();
      expect([await balance(), db.node.stderr]).toEqual([[0], expect.not.stringContaining("alarm")]);
    });

    test("if somebody has rolled it back meanwhile, the commit is reported as damaged, and the participant goes on", async () => {
      const { cluster, db, decide } = await killedAfterVote();
      const [name = ""] = await server.prepared();
      await until("it is ended", () =>
        server.endByHand(db.database, name, "ROLLBACK").then(
          () => true,
          () => false,
        ),
      );
      const { transaction } = await decide();
      await db.start();
      await until(
        "the coordinator knows",
        async () => (await cluster.client.transaction(transaction!)).state === "heuristic",
      );
      expect(await cluster.client.submit({ branches: [add("db", 2), other()] })).toMatchObject({ kind: "committed" });
    });

    test("while the database is away, new work is refused at once, and the commit waits", async () => {
      const { cluster, db, decide, balance } = await killedAfterVote();
      await decide();
      await server.kill();
      await db.node.start();
      await until("it has tried", () => db.node.stderr.includes("The database is not available"));
      const refusal = async () => {
        const outcome = await cluster.client.submit({ branches: [add("db", 2), other()], timeoutMs: 60_000 });
        return outcome.kind === "aborted" ? outcome.reason : outcome.kind;
      };
      await until("it refuses", async () => (await refusal()) === "RESOURCE_FAILED");
      await server.start();
      expect([await balance(), db.node.stderr]).toEqual([[1], expect.not.stringContaining("alarm")]);
      expect(await db.sql("SELECT balance FROM account WHERE id = 2")).toEqual([0]);
    });

    const points = covering(["before", "after"], [0, 3]);
    test.each(points)(
      "killed %s each forced write in turn, with %i acceptors, it applies what clients are told, once",
      async (when, acceptors) => {
        const { cluster, all } = await open(["a", "b"], acceptors);
        const [victim] = all as [(typeof all)[number]];
        await all[1]!.start();
        const told = new Map<number, Promise<Outcome>>();
        const send = (hasKey: boolean) => {
          const id = told.size;
          const request = { branches: [add("a", id), add("b", id)], timeoutMs: 60_000 };
          const outcome = cluster.client.submit(hasKey ? { ...request, key: `key ${id}` } : request);
          told.set(id, outcome);
          return outcome;
        };
        let kills = 0;
        for (let write = 1, isKilled = true; isKilled; write += inSoak ? 1 : 2) {
          await victim.start([`--fault-kill-${when}-write`, String(write)]);
          cluster.renewClient();
          const scenario = (async () => {
            for (const hasKey of [false, false, true]) if (victim.node.isAlive) await send(hasKey);
            for (const hasKey of [false, true])
              if (victim.node.isAlive) await Promise.all(Array.from({ length: 6 }, () => send(hasKey)));
          })();
          await Promise.race([victim.node.ended, scenario]);
          isKilled = !victim.node.isAlive;
          await victim.node.kill();
          await victim.start();
          await scenario;
          await until("nothing is prepared", async () => (await server.prepared()).length === 0);
          await victim.node.kill("SIGTERM");
          kills += Number(isKilled);
        }
        const committed: number[] = [];
        for (const [id, outcome] of told) if ((await outcome).kind === "committed") committed.push(id);
        for (const { sql, node } of all) {
          expect(await sql("SELECT id FROM account WHERE balance <> 0 ORDER BY id")).toEqual(committed);
          expect([await sql("SELECT max(balance) FROM account"), node.stderr]).toEqual([
            [1],
            expect.not.stringContaining("alarm"),
          ]);
        }
        process.stdout.write(
          `${kills} kills ${when} writes on ${kind}: ${committed.length} of ${told.size} committed\n`,
        );
        expect(kills).toBeGreaterThan(1);
      },
    );
  });
