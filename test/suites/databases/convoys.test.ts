/** Convoys, and reads right after a commit, on real servers. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Client } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Operation } from "../../../node/client/index.ts";
import { OperatorStub } from "../../../runtime/net/grpc/index.ts";
import { inSoak } from "../../support/counts.ts";
import { isMissing, serverKinds, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { add, ADD, ExternalCluster, until } from "../../support/databases/cluster.ts";

const READ = { sql: "SELECT balance FROM account WHERE id = 1" };
const FILLERS = Array.from({ length: 4 }, () => [{ sql: "SELECT 1" }]);

for (const kind of inSoak ? ([...serverKinds, "mysql"] as const) : serverKinds)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    /** By default a convoy has time enough also on a busy machine. */
    async function twoBanks(flags: Record<string, string> = { "times.convoyMs": "10000" }) {
      const cluster = await ExternalCluster.start();
      const operations = join(cluster.directory, "operations.yaml");
      writeFileSync(
        operations,
        `twice:\n  statements:\n    - ${ADD.replace("?", "1").replace("?", "2")}\n    - SELECT balance FROM account WHERE id = 2\n`,
      );
      const [a, b] = await Promise.all([
        cluster.bank(server, "a", { operations, ...flags }),
        cluster.bank(server, "b", flags),
      ]);
      const { client } = cluster;
      /** Submits all in one message; each has these operations at a, and reads at b. */
      const together = (...members: readonly (readonly Operation[])[]) =>
        Promise.all(
          members.map((own) =>
            client.submit({
              branches: [
                { participant: "a", operations: own },
                { participant: "b", operations: [READ] },
              ],
            }),
          ),
        );
      // Opens the stream.
      await together([READ]);
      return { cluster, client, a, b, together, counts: cluster.coordinator.coordinator.runner.convoys.counts };
    }

    test("submits at the same time commit as one, also on the same row, and each has its own results and outcome", async () => {
      const { client, a, together, counts } = await twoBanks();
      const members = Array.from({ length: 8 }, () => [...add("a", -1).operations, { call: "twice" }, READ]);
      const outcomes = await together(...members);
      expect(counts).toEqual({ committed: 1, aborted: 0, members: 8 });
      for (const [at, outcome] of outcomes.entries())
        expect(outcome).toMatchObject({
          results: {
            a: [{ rowsAffected: 1 }, { rows: [[101 + at]] }, { rows: [[99 - at]] }],
            b: [{ rows: [[100]] }],
          },
        });
      expect(await a.sql("SELECT balance FROM account ORDER BY id")).toEqual([["92"], ["108"]]);
      expect(await client.transaction(outcomes[3]?.transaction ?? "")).toMatchObject({ state: "committed" });
    });

    test("submits with keys commit as one, and each key then has its member's id and results", async () => {
      const { client, a, counts } = await twoBanks();
      const send = (key: string, delta = -1) =>
        client.submit({
          key,
          branches: [
            { participant: "a", operations: [...add("a", delta).operations, { call: "twice" }, READ] },
            { participant: "b", operations: [READ] },
          ],
        });
      const keys = Array.from({ length: 8 }, (_, at) => `order-${at}`);
      const first = await Promise.all(keys.map((key) => send(key)));
      expect(counts).toEqual({ committed: 1, aborted: 0, members: 8 });
      expect(first[7]).toMatchObject({ results: { a: [{ rowsAffected: 1 }, { rows: [[108]] }, { rows: [[92]] }] } });

      const again = await Promise.all([...keys.slice(1).map((key) => send(key)), send("order-0", -2), send("new")]);
      expect(again.slice(0, 7)).toEqual(first.slice(1));
      expect(again.slice(7)).toMatchObject([{ reason: "KEY_REUSED" }, { kind: "committed" }]);
      expect([counts.aborted, await a.balances()]).toEqual([1, [91, 109]]);
    });

    test("a member that fails aborts alone, with its own reason", async () => {
      const { a, together, counts } = await twoBanks();
      const [overdrawn, missing, right] = [add("a", -500), add("a", 1, 7), add("a", 1, 2)].map(
        (each) => each.operations,
      );
      const outcomes = await together(overdrawn ?? [], missing ?? [], right ?? [], ...FILLERS);
      expect(outcomes.slice(0, 4)).toMatchObject([
        { reason: "CONSTRAINT" },
        { reason: "EXPECTATION_FAILED" },
        { kind: "committed" },
        { kind: "committed" },
      ]);
      expect(counts.aborted).toBe(1);
      expect(await a.balances()).toEqual([100, 101]);
    });

    test("a member that waits for a lock does not keep the others waiting", async () => {
      const { cluster, client, together, counts } = await twoBanks({
        "times.convoyMs": "100",
        "times.lockWaitMs": "20000",
      });
      const { decide } = await cluster.inDoubt([add("a", 1)]);
      const waiting = client.submit({ branches: [add("a", 1), add("b", 1, 2)] });
      expect(await together(...FILLERS)).toMatchObject(FILLERS.map(() => ({ kind: "committed" })));
      expect(counts.aborted).toBe(1);
      await decide("yes");
      expect(await waiting).toMatchObject({ kind: "committed" });
    });

    test("what is answered as committed can be read at once", async () => {
      const { client } = await twoBanks();
      const balance = async (at: string) => (await client.query(at, READ.sql)).rows[0]?.[0];
      for (const [at, protocol] of ["2pc", "2pc-presumed-nothing", "3pc"].entries())
        for (let round = 1; round <= 10; round += 1) {
          await client.submit({ protocol, branches: [add("a", -1), add("b", 1)] });
          await client.transact(async (tx) => {
            await tx.on("a").sql(ADD, [-1, 1]);
            await tx.on("b").sql(ADD, [1, 1]);
          });
          const moved = 2 * (10 * at + round);
          expect(await Promise.all([balance("a"), balance("b")])).toEqual([100 - moved, 100 + moved]);
        }
    });

    test("a statement that changes the session is in no convoy", async () => {
      const { together, counts } = await twoBanks();
      const sql = kind === "postgres" ? "SET CONSTRAINTS ALL DEFERRED" : "SELECT @tenant := 7";
      expect(await together([{ sql }], ...FILLERS)).toMatchObject([{}, ...FILLERS].map(() => ({ kind: "committed" })));
      expect(counts).toMatchObject({ committed: 0, aborted: 1 });
    });

    if (kind !== "postgres")
      test("a member inherits no variable that a function has set", async () => {
        const { a, together } = await twoBanks();
        await a.sql(
          "CREATE FUNCTION sign_in(who INT) RETURNS INT NO SQL RETURN @tenant := who",
          "CREATE FUNCTION tenant() RETURNS INT NO SQL RETURN @tenant",
        );
        const [, second] = await together([{ sql: "SELECT sign_in(7)" }], [{ sql: "SELECT tenant()" }], ...FILLERS);
        expect(second).toMatchObject({ results: { a: [{ rows: [[null]] }] } });
      });

    if (kind !== "postgres") return;

    test("a member inherits neither a setting nor a role", async () => {
      const { together, counts } = await twoBanks();
      const [, second] = await together(
        [{ sql: "SELECT set_config('app.tenant', '7', true), set_config('role', 'pg_monitor', true)" }],
        [{ sql: "SELECT current_setting('app.tenant', true), current_user::text" }],
        ...FILLERS,
      );
      expect(counts.committed).toBe(1);
      expect(second).toMatchObject({ results: { a: [{ rows: [["", "postgres"]] }] } });
    });

    test("a member's statement is not read under another member's time zone, or run as its user", async () => {
      const { a, together, counts } = await twoBanks();
      await a.sql("CREATE TABLE event (at timestamptz)");
      const insert = { sql: "INSERT INTO event VALUES ('2026-01-01 00:00') RETURNING extract(epoch FROM at)::int" };
      const [first, second] = await together(
        [
          { sql: "SELECT set_config('TimeZone', 'Pacific/Kiritimati', true)" },
          insert,
          { sql: "SELECT set_config('session_authorization', 'pg_monitor', true)" },
        ],
        [insert, { sql: "SELECT session_user::text" }],
        ...FILLERS,
      );
      const [[alone = ""] = []] = await a.sql("SELECT extract(epoch FROM timestamptz '2026-01-01 00:00')::int");
      expect(counts.committed).toBe(1);
      expect(first).toMatchObject({ results: { a: [{}, { rows: [[Date.UTC(2025, 11, 31, 10) / 1_000]] }, {}] } });
      expect(second).toMatchObject({ results: { a: [{ rows: [[Number(alone)]] }, { rows: [["postgres"]] }] } });
    });

    /** A convoy that is in doubt at a, after a restart of a, while b waits for a lock. */
    async function convoyInDoubt() {
      const { cluster, a, b, together } = await twoBanks();
      const holder = await new Client(b.url).connect();
      onTestFinished(() => holder.end());
      await cluster.stop("b");
      await cluster.serve("b", { "times.lockWaitMs": "20000" });
      await holder.query("BEGIN; LOCK account");
      const outcomes = together(...Array.from({ length: 5 }, () => add("a", 1).operations));
      const inDoubt = () =>
        cluster.running
          .get("a")
          ?.participant.branches()
          .find(({ state }) => state === "in-doubt");
      await until("the convoy is prepared", () => inDoubt() !== undefined);
      await cluster.stop("a");
      await cluster.serve("a");
      const operator = new OperatorStub(cluster.running.get("a")?.address ?? "");
      onTestFinished(() => operator.close());
      const request = {
        transaction: inDoubt()?.transaction ?? "",
        decision: "DECISION_COMMIT",
        reason: "test",
      } as const;
      const forceCommit = () => new Promise((resolve) => operator.Resolve(request, resolve));
      return { cluster, a, holder, outcomes, forceCommit };
    }

    test("the commit of a convoy can be forced when its coordinator was replaced", async () => {
      const { cluster, a, outcomes, forceCommit } = await convoyInDoubt();
      outcomes.catch(() => undefined);
      const replaced = {
        kind: "service",
        service: "c",
        node: "c-r1",
        retired: ["c"],
        sinceMs: 1,
        reason: "lost",
      } as const;
      cluster.running.get("a")?.participant.engine.cluster.noteService(replaced);
      expect(await forceCommit()).toBeNull();
      await until("a has committed", async () => Number(await a.sql(READ.sql)) === 105);
    });

    test("an operator can't force the commit of a convoy whose coordinator may run its members again", async () => {
      const { a, holder, outcomes, forceCommit } = await convoyInDoubt();
      expect(String(await forceCommit())).toContain("is a convoy");
      await holder.query("COMMIT");
      await outcomes;
      expect(await a.balances()).toEqual([105, 100]);
    });

    test("a member can't lean on a later one to meet a deferred constraint", async () => {
      const { a, together } = await twoBanks();
      await a.sql("CREATE TABLE card (account INT REFERENCES account DEFERRABLE INITIALLY DEFERRED)");
      const [first] = await together(
        [{ sql: "INSERT INTO card VALUES (3)" }],
        [{ sql: "INSERT INTO account SELECT 3, 0 WHERE EXISTS (SELECT FROM card)" }],
        ...FILLERS,
      );
      expect(first).toMatchObject({ reason: "CONSTRAINT" });
    });

    test("a deferred trigger sees the end of its own transaction", async () => {
      const { a, together } = await twoBanks();
      await a.sql(
        "CREATE TABLE seen (total BIGINT)",
        "CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO seen SELECT sum(balance) FROM account; RETURN NULL; END $$",
        "CREATE CONSTRAINT TRIGGER look AFTER UPDATE ON account INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION look()",
      );
      await together([...add("a", -5).operations, ...add("a", 5, 2).operations], ...FILLERS);
      expect(await a.sql("SELECT total FROM seen")).toEqual([["200"], ["200"]]);
    });

    test("a statement that comes again after ALTER TABLE has the new type", async () => {
      const { client, a } = await twoBanks();
      await a.sql("CREATE TABLE thing (v INT)");
      const insert = (value: string) => ({ sql: "INSERT INTO thing VALUES (?)", parameters: [value] });
      const operations = [insert("07"), insert("08"), { sql: "ALTER TABLE thing ALTER v TYPE text" }, insert("09")];
      await client.submit({ branches: [{ participant: "a", operations }] });
      expect(await a.sql("SELECT v FROM thing ORDER BY v")).toEqual([["09"], ["7"], ["8"]]);
    });
  });
