/** A participant's metrics agree with what its database server says, and their labels are bounded. */

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { isMissing, serverKinds, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { add, ExternalCluster } from "../../support/databases/cluster.ts";

/** The samples of a participant, by name and labels. */
async function samplesOf(cluster: ExternalCluster, node = "a"): Promise<Record<string, number>> {
  const text = await (await fetch(`http://${cluster.running.get(node)?.address}/metrics`)).text();
  return Object.fromEntries(
    Array.from(text.matchAll(/^(nemcon.*) (.*)$/gm), ([, name = "", value]) => [name, Number(value)]),
  );
}

const POOL = 'nemcon_database_free_connections{of="pool"}';
const SERVER = 'nemcon_database_free_connections{of="server"}';

for (const kind of serverKinds)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const isPostgres = kind === "postgres";
    let server: DatabaseServer;
    beforeAll(async () => {
      const own = isPostgres ? { superuser_reserved_connections: 3, max_prepared_transactions: 7 } : {};
      server = await startServer(kind, { max_connections: 40, ...own });
    });
    afterAll(() => server.close());

    test("a role without special rights counts everybody's connections and slots, and notices an outage", async () => {
      const cluster = await ExternalCluster.start();
      const role = isPostgres
        ? ["CREATE ROLE plain LOGIN", "ALTER DATABASE shop OWNER TO plain"]
        : ["CREATE USER plain", "GRANT ALL ON shop.* TO plain", "GRANT PROCESS ON *.* TO plain"];
      await server.create("shop", ...role);
      await cluster.serve("a", { database: server.urlOf("shop", "plain"), connections: "4" });
      await cluster.bank(server, "administrator");
      const open = await cluster.client.begin();
      await open.on("a").sql("SELECT 1");
      const { decide } = await cluster.inDoubt([add("administrator", 1)]);

      const sessions = isPostgres
        ? "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'"
        : "SELECT count(*) FROM information_schema.processlist";
      // Without the session that asks.
      const free = async (): Promise<number> => (isPostgres ? 37 : 40) - (Number(await server.sql("", sessions)) - 1);
      const slots = { nemcon_database_prepared_slots: 7, nemcon_database_free_prepared_slots: 6 };
      await expect
        .poll(async () => {
          const samples = await samplesOf(cluster);
          return { ...samples, difference: (samples[SERVER] ?? Number.NaN) - (await free()) };
        })
        .toMatchObject({ nemcon_database_up: 1, [POOL]: 3, difference: 0, ...(isPostgres ? slots : {}) });
      expect("nemcon_database_prepared_slots" in (await samplesOf(cluster))).toBe(isPostgres);
      await Promise.all([decide("yes"), open.abort()]);

      const ofDatabase = async () =>
        Object.entries(await samplesOf(cluster)).filter(([name]) => name.startsWith("nemcon_database"));
      await server.kill();
      await expect.poll(ofDatabase).toEqual([["nemcon_database_up", 0]]);
      await server.start();
      await expect.poll(ofDatabase).toContainEqual(["nemcon_database_up", 1]);
    });
  });

test.skipIf(isMissing("postgres"))("a PostgreSQL without prepared transactions is up, with 0 of 0 slots", async () => {
  const server = await startServer("postgres", { max_prepared_transactions: 0 });
  onTestFinished(() => server.close());
  const cluster = await ExternalCluster.start();
  await cluster.bank(server, "a");
  await expect
    .poll(() => samplesOf(cluster))
    .toMatchObject({
      nemcon_database_up: 1,
      nemcon_database_prepared_slots: 0,
      nemcon_database_free_prepared_slots: 0,
    });
});

test.skipIf(isMissing("postgres"))(
  "of many consumers 100 have samples, among them those that need an operator",
  async () => {
    const server = await startServer("postgres");
    onTestFinished(() => server.close());
    const cluster = await ExternalCluster.start();
    await cluster.bank(server, "a");
    const send = (topic: string) =>
      cluster.client.submit({ branches: [{ participant: "a", operations: [{ message: { topic, body: 1 } }] }] });
    /** Takes or parks one message. */
    const consume = async (topic: string, fails = false): Promise<void> => {
      const stop = new AbortController();
      await send(topic);
      const events = {
        onFailure: () => undefined,
        onNotice: ({ kind }: { kind: string }) => kind === "parked" && stop.abort(),
      };
      await cluster.client.consume(
        topic,
        { at: "a", as: "worker", attempts: 1, signal: stop.signal, ...events },
        async () => {
          if (fails) throw new Error("no such order");
          stop.abort();
        },
      );
    };
    for (let from = 0; from < 110; from += 10)
      await Promise.all(Array.from({ length: 10 }, (_, at) => consume(`topic-${from + at}`)));
    await Promise.all([consume("with-lag"), consume("with-parked", true)]);
    for (const _time of [1, 2, 3]) await send("with-lag");

    await expect
      .poll(() => samplesOf(cluster))
      .toMatchObject({
        'nemcon_consumer_lag_messages{topic="with-lag",consumer="worker"}': 3,
        'nemcon_consumer_lag_seconds{topic="with-lag",consumer="worker"}': expect.toSatisfy((age: number) => age > 0),
        'nemcon_parked_messages{topic="with-lag",consumer="worker"}': 0,
        'nemcon_consumer_lag_messages{topic="with-parked",consumer="worker"}': 0,
        'nemcon_consumer_lag_seconds{topic="with-parked",consumer="worker"}': 0,
        'nemcon_parked_messages{topic="with-parked",consumer="worker"}': 1,
      });
    const names = Object.keys(await samplesOf(cluster));
    for (const metric of ["nemcon_consumer_lag_messages", "nemcon_consumer_lag_seconds", "nemcon_parked_messages"])
      expect(names.filter((name) => name.startsWith(metric))).toHaveLength(100);
  },
);
