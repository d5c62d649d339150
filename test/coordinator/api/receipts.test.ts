/** Consumers whose databases go back, in a simulated cluster. */

import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { randomFor } from "../../../lab/random.ts";
import { simulatedCluster, type SimulatedCluster } from "../../../lab/testing/index.ts";
import type { ConsumeOptions } from "../../../node/client/index.ts";
import { proveReceipts } from "../../../participant/tables/sqlite/waiting.ts";
import { byTier, firstSeed } from "../../support/counts.ts";

const SCHEMA = "CREATE TABLE effect (n INTEGER)";
const upTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);

async function open(seed = 1) {
  const cluster = await simulatedCluster({ seed, participants: { shop: SCHEMA, bank: SCHEMA, stock: SCHEMA } });
  onTestFinished(() => cluster.close());
  const { client } = cluster;
  const inFile = <T>(name: string, use: (database: Database.Database) => T): T => {
    const database = new Database(join(Reflect.get(cluster, "directory"), `${name}.db`));
    try {
      return use(database);
    } finally {
      database.close();
    }
  };
  let sent = 0;
  return {
    cluster,
    effects: (name: string) => inFile(name, (file) => file.prepare("SELECT n FROM effect ORDER BY n").pluck().all()),
    sent: () => sent,
    send: async (count: number) => {
      const operations = upTo(count).map(() => ({ message: { topic: "t", key: `k${sent % 5}`, body: (sent += 1) } }));
      const outcome = await cluster.until(client.submit({ branches: [{ participant: "shop", operations }] }));
      expect(outcome).toMatchObject({ kind: "committed" });
    },
    /** @param homesOf the participants at which a message has its effect */
    consume: (homesOf: (n: number) => readonly string[], options: Partial<ConsumeOptions> = {}) => {
      const stop = new AbortController();
      onTestFinished(() => stop.abort());
      const all = { at: "shop", as: "c", signal: stop.signal, onNotice: () => {}, onFailure: () => {}, ...options };
      const ended = client.consume<number>("t", all, async (messages, tx) => {
        for (const { body } of messages)
          for (const home of homesOf(body))
            if (home === "reply") await tx.on("bank").send("replies", body);
            else await tx.on(home).sql("INSERT INTO effect VALUES (?)", [body]);
      });
      return { ended: ended.catch((thrown: unknown) => thrown) };
    },
    /** @returns what puts these tables back, as a restore does */
    backUp: (name: string, tables = ["nemcon_fences", "effect"]) => {
      const copies = inFile(name, (file) => tables.map((each) => file.prepare(`SELECT * FROM ${each}`).raw().all()));
      return () =>
        inFile(name, (file) => {
          for (const [at, table] of tables.entries()) {
            file.exec(`DELETE FROM ${table}`);
            for (const row of copies[at] as unknown[][])
              file.prepare(`INSERT INTO ${table} VALUES (${row.map(() => "?").join()})`).run(...row);
          }
          proveReceipts(file, tables.includes("effect"));
        });
    },
  };
}

const seeds = upTo(byTier({ quick: 2, ci: 4, soak: 300 })).map((each) => firstSeed + each);

test.for(seeds)("each message has one effect, wherever its home goes back to (seed %d)", async (seed) => {
  const random = randomFor(seed);
  const { cluster, send, sent, consume, backUp, effects } = await open(seed);
  const options = { lanes: random.pick([1, 3]), most: random.pick([2, 100]) };
  for (const _ of upTo(random.pick([1, 2]))) consume(() => ["bank"], options);
  await cluster.run(100);
  const backups = [backUp("bank")];
  for (const _ of upTo(8)) {
    await send(random.between(1, 6));
    await cluster.run(random.between(0, 60));
    backups.push(backUp("bank"));
    if (random.chance(0.3)) cluster.kill(random.pick(["bank", "shop", "coordinator-1"]), "now", { downMs: 200 });
    await cluster.run(random.chance(0.5) ? 1_000 : 300);
    await cluster.settled();
    if (random.chance(0.4)) random.pick(backups)();
  }
  await cluster.run(70_000);
  expect(effects("bank")).toEqual(upTo(sent()));
  expect(cluster.violations).toEqual([]);
});

test("a batch without work leaves no gap, and a message is not repeated where it has its effect", async () => {
  const { cluster, send, consume, backUp, effects } = await open();
  const { ended } = consume((n) => ({ 3: [], 5: ["bank", "stock"] })[n] ?? ["bank"]);
  const sendEach = async (count: number) => {
    for (const _ of upTo(count)) await send(1).then(() => cluster.run(500));
  };
  await sendEach(1);
  const first = backUp("bank");
  await sendEach(3);
  first();
  await cluster.run(30_000);
  expect(effects("bank")).toEqual([1, 2, 4]);
  await sendEach(1);
  first();
  await sendEach(1);
  expect(await cluster.until(ended)).toMatchObject({
    reason: "CONSUMER_STOPPED",
    message: expect.stringContaining("has stopped. bank has gone back, and lacks the messages 2 to 5."),
  });
  expect([effects("bank"), effects("stock")]).toEqual([[1], [5]]);
});

test("a stopped consumer says that it names only some of its lanes", async () => {
  const { cluster, consume, backUp } = await open();
  const { ended } = consume(() => ["bank", "stock"], { lanes: 12 });
  const goBack = backUp("bank");
  const operations = upTo(200).map((body) => ({ message: { topic: "t", key: `k${body}`, body } }));
  await cluster.until(cluster.client.submit({ branches: [{ participant: "shop", operations }] }));
  await cluster.run(2_000);
  goBack();
  expect(await cluster.until(ended)).toMatchObject({
    message: expect.stringContaining(
      "has stopped. It lacks messages in 12 lanes, of which only 8 are named here. bank",
    ),
  });
});

test.for([
  ["is down", (cluster: SimulatedCluster) => cluster.kill("stock")],
  ["can't settle", (cluster: SimulatedCluster) => cluster.partition("stock")],
] as const)("a stopped consumer warns of a rewind while another home %s", async ([, harm]) => {
  const { cluster, send, consume, backUp } = await open();
  const { ended } = consume(() => ["bank", "stock"]);
  const restores = [backUp("bank"), backUp("stock")];
  await send(2).then(() => cluster.run(500));
  for (const goBack of restores) goBack();
  harm(cluster);
  expect(await cluster.until(ended)).toMatchObject({
    message: expect.stringContaining("start it again before you rewind it. bank has gone back"),
  });
});

test("a handler that has sent a message without an id does not run again", async () => {
  const { cluster, send, consume, backUp } = await open();
  const { ended } = consume(() => ["bank", "reply"]);
  const goBack = backUp("bank");
  await send(2).then(() => cluster.run(500));
  goBack();
  expect(await cluster.until(ended)).toMatchObject({ reason: "CONSUMER_STOPPED" });
});

test("a home that has lost only its receipts gets no message twice", async () => {
  const { cluster, send, consume, backUp, effects } = await open();
  const { ended } = consume(() => ["bank"]);
  const loseJournal = backUp("bank", ["nemcon_fences"]);
  await send(2).then(() => cluster.run(500));
  loseJournal();
  expect(await cluster.until(ended)).toMatchObject({
    message: expect.stringContaining("may still have their effects"),
  });
  expect(effects("bank")).toEqual([1, 2]);
});

test("released messages come in batches and in their keys' order, and one that fails again holds only its key", async () => {
  const { cluster, send } = await open();
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  let failing = [1, 2];
  const batches: number[][] = [];
  const options = { at: "shop", as: "c", attempts: 1, signal: stop.signal, onNotice: () => {}, onFailure: () => {} };
  void cluster.client.consume<number>("t", options, async (messages) => {
    if (messages.some(({ body }) => failing.includes(body))) throw new Error("no");
    if (messages[0]!.wasParked) batches.push(messages.map(({ body }) => body));
  });
  await send(500);
  await cluster.run(10_000);
  const retry = async (position: number) => {
    const operations = [{ parked: { topic: "t", consumer: "c", position, state: "again" } } as const];
    await cluster.until(cluster.client.submit({ branches: [{ participant: "shop", operations }] }));
    await cluster.run(10_000);
  };
  failing = [12];
  await retry(1);
  expect(batches).toEqual([upTo(100).map((each) => 5 * each - 4)]);
  await retry(2);
  expect(batches.slice(1)).toEqual([[2], [7]]);
});
