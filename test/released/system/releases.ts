/** Today's servers on the data of a release: all of it is there, and branches in doubt end as they were decided. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { connect, type Client } from "../../../node/client/index.ts";
import { Application } from "../../support/databases/application.ts";
import { isMissing, serverKinds, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { ReleaseCluster } from "../data/cluster.ts";
import { fixtureNames, unpackFixture, type Fixture, type FixtureTransaction } from "../data/fixture.ts";
import { loadDatabase } from "../data/server-dump.ts";
import { APPLIED, keyedWork } from "../data/work.ts";

/** The core runs this fixture, and the suite `released` runs the others. */
export const NEWEST = fixtureNames()
  .filter((name) => name.includes("."))
  .toSorted(new Intl.Collator("en", { numeric: true }).compare)
  .at(-1)!;

const OVER = ["committed", "aborted", "heuristic", "forgotten"];

/** @param names of fixtures */
export function describeReleases(names: readonly string[]): void {
  describe.skipIf(serverKinds.some(isMissing))("released data", () => {
    testReleases(names);
  });
}

function testReleases(names: readonly string[]): void {
  const servers = new Map<string, DatabaseServer>();

  beforeAll(async () => {
    const settings = { postgres: { max_prepared_transactions: 200 }, mariadb: {} };
    await Promise.all(serverKinds.map(async (kind) => servers.set(kind, await startServer(kind, settings[kind]))));
  });

  afterAll(() => Promise.all(servers.values().map((server) => server.close())));

  describe.each(names)("of %s", (name) => {
    const database = `bank_${name.replaceAll(".", "_")}`;
    const application = new Application();
    /** By transaction: its state in the end, and for some also the one before any participant ran. */
    const [states, early] = [new Map<string, string>(), new Map<string, string>()];
    let [fixture, cluster, client] = [] as unknown as [Fixture, ReleaseCluster, Client];

    const isApplied = (each: FixtureTransaction) => each.isApplied ?? states.get(each.id) === "committed";
    const stateOf = (id: string) => client.transaction(id).then(({ state }) => state, String);
    const appliedAt = (participant: string) =>
      fixture.transactions.filter((each) => each.participants.includes(participant) && isApplied(each));
    const sorted = (numbers: readonly unknown[]) => numbers.map(Number).toSorted((a, b) => a - b);

    beforeAll(async () => {
      const directory = mkdtempSync(join(tmpdir(), "nemcon-released-"));
      fixture = unpackFixture(name, directory);
      const databases: Record<string, string | null> = Object.fromEntries(
        fixture.participants.map((each) => [each, null]),
      );
      for (const kind of serverKinds) {
        const [server, dump] = [servers.get(kind)!, fixture.servers[kind]];
        if (dump === undefined) continue;
        await loadDatabase(kind, server, database, dump);
        databases[kind] = server.urlOf(database);
      }
      for (const branch of fixture.application) application.prepared.set(branch.transaction, branch);
      if ("application" in databases) databases["application"] = await application.listen();
      cluster = await ReleaseCluster.open({ directory, coordinators: ["c"], databases });
      client = connect(cluster.addresses, { defaultTimeoutMs: 60_000, retryBudget: { ratio: 1, reserve: 10_000 } });

      // Without participants only the acceptors can tell what they have chosen.
      await cluster.start([...cluster.acceptors, ...cluster.coordinators]);
      const chosen = fixture.transactions.filter(
        (each) => each.was === "in doubt" && each.protocol.startsWith("paxos"),
      );
      for (const { id } of chosen)
        await cluster.until(`${id} is decided`, async () =>
          /^(commit|abort)/.test(early.set(id, await stateOf(id)).get(id)!),
        );
      await cluster.start(cluster.participants);
      await cluster.settled();
      for (const { id } of fixture.transactions)
        await cluster.until(`${id} is over`, async () => OVER.includes(states.set(id, await stateOf(id)).get(id)!));
    });

    afterAll(async () => {
      client.close();
      await cluster.kill();
      application.close();
      rmSync(cluster.directory, { recursive: true });
    });

    test("each transaction has the outcome that was decided", () => {
      const decided = fixture.transactions.filter(({ state }) => state !== null);
      const line = ({ id, protocol, was }: FixtureTransaction, state: unknown) => [id, protocol, was, state].join(" ");
      expect(decided.map((each) => line(each, states.get(each.id)))).toEqual(
        decided.map((each) => line(each, each.state)),
      );
      expect(new Set(decided.filter(({ was }) => was === "in doubt").map(({ state }) => state))).toEqual(
        new Set(["committed", "aborted"]),
      );
    });

    test("what only acceptors knew is told before any participant is back", () => {
      expect(early.size).toBeGreaterThan(0);
      for (const [id, state] of early) expect(state.slice(0, 5), id).toBe(states.get(id)?.slice(0, 5));
    });

    test("each database has the changes of the committed transactions, no others, and nothing prepared", async () => {
      for (const participant of fixture.participants.filter((each) => each !== "application")) {
        const server = servers.get(participant);
        const expected = appliedAt(participant).map(({ account }) => account);
        // The transaction that an operator aborted at `sqlite` has committed at `early`.
        if (participant === "early")
          expected.push(fixture.transactions.find(({ state }) => state === "heuristic")!.account);
        for (const sql of participant === "sqlite" ? Object.values(APPLIED) : [APPLIED.account]) {
          const rows = (await server?.sql(database, sql)) ?? cluster.read(participant, sql);
          expect(sorted(rows.flat()), `${participant}: ${sql}`).toEqual(sorted(expected));
        }
        expect((await server?.prepared()) ?? []).toEqual([]);
      }
      const inDoubt = fixture.transactions.filter(
        (each) => each.was === "in doubt" && each.participants.includes("application"),
      );
      expect(inDoubt.map(({ id }) => application.ended.get(id)?.did)).toEqual(
        inDoubt.map((each) => (isApplied(each) ? "commit" : "abort")),
      );
    });

    test("an operator still has the heuristic outcome to look after", async () => {
      const { id } = fixture.transactions.find(({ state }) => state === "heuristic")!;
      const detail = "HEURISTIC_MIXED: commit was decided; sqlite rolled back: a drill";
      expect(await client.transaction(id)).toMatchObject({ detail, settled: false });
    });

    test("messages, the consumer's position, the parked message and the lock are as they were left", async () => {
      for (const [at, token] of Object.entries(fixture.tokens)) {
        const sent = appliedAt(at).flatMap(({ key }) => key ?? []);
        const [stop, got] = [new AbortController(), [] as unknown[]];
        const send = (operation: object) =>
          client.submit({ branches: [{ participant: at, operations: [operation as never] }] });
        await send({ parked: { topic: "events", consumer: "reader", position: 1, state: "again" } });
        await client.consume("events", { at, as: "reader", signal: stop.signal }, (messages) => {
          got.push(...messages.map(({ body }) => body));
          return Promise.resolve(got.length >= sent.length + 2 ? stop.abort() : null);
        });
        // All have one key, so the parked message comes first.
        expect(got, at).toEqual(["parked", "unread", ...sent]);
        await expect(client.lock("held", { at, timeoutMs: 0 }, () => Promise.resolve())).rejects.toMatchObject({
          reason: "LOCK_HELD",
        });
        expect(await send({ fence: { lock: "held", token } }), at).toMatchObject({ kind: "committed" });
      }
      expect(Object.keys(fixture.tokens).length > 0).toBe(fixture.transactions.some(({ key }) => key !== undefined));
    });

    test("a repeated request is answered by its key, and the key of an aborted one is free", async () => {
      for (const each of fixture.transactions.filter(({ key }) => key !== undefined)) {
        const { id, protocol, account, participants, key = "" } = each;
        const branches = participants.map((participant) => ({
          participant,
          operations: keyedWork(participant, account, key),
        }));
        const { kind, transaction } = await client.submit({ protocol, branches, key });
        expect([kind, transaction === id], key).toEqual(["committed", isApplied(each)]);
      }
      const operations = [{ sql: "UPDATE account SET balance = balance + 1", expect: { rows: 80 } }];
      const branches = ["sqlite", "late"].map((participant) => ({ participant, operations }));
      expect(await client.submit({ branches }), "no row is locked any more").toMatchObject({ kind: "committed" });
    });
  });
}
