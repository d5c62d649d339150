/** From outbox tables through a subscription into an inbox table, while every process is killed. */

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { randomFor } from "../../../lab/random.ts";
import { freePorts } from "../../../runtime/process/ports.ts";
import { byTier, firstSeed } from "../../support/counts.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { launch } from "../../support/launch.ts";
import { outboxDefinition } from "../../support/outbox.ts";
import { replicas, type ReplicaProcess } from "../replicas/replicas.ts";
import { insertMessage, openSession, SENT, write } from "./writers.ts";

const WRITERS = 8;
/** Each round kills every process once. */
const ROUNDS = byTier({ quick: 1, ci: 1, soak: 6 });
const consumer = fileURLToPath(new URL("consumer.ts", import.meta.url));

interface Victim {
  kill(): Promise<unknown>;
  start(): Promise<unknown>;
}

async function expectExchange(
  group: ReturnType<typeof replicas>,
  { urls, nodes, servers }: { urls: Record<string, string>; nodes: ReplicaProcess[]; servers: Victim[] },
): Promise<void> {
  const random = randomFor(firstSeed);
  const names = Object.keys(urls);
  const file = join(group.directory, "billing.db");
  const billing = new Database(file, { timeout: 60_000 });
  onTestFinished(() => void billing.close());
  billing.exec("PRAGMA journal_mode = WAL; CREATE TABLE inbox (id PRIMARY KEY); CREATE TABLE effect (source, key, n)");
  const effects = billing
    .prepare<[string], unknown[]>("SELECT key, n FROM effect WHERE source = ? ORDER BY rowid")
    .raw();
  const effectsOf = (name: string) => effects.all(`/participants/${name}/topics/t`);

  let sidecar: ReturnType<typeof launch>;
  const application: Victim = {
    async start() {
      const [port] = await freePorts(1);
      const coordinators = nodes.map(({ address }) => address).join();
      const subscribe = names.flatMap((name) => ["--subscribe", `${name}/t=http://127.0.0.1:${port}/`]);
      const command = [process.execPath, consumer, file, String(port)];
      sidecar = launch(["sidecar", "--database", file, "--coordinators", coordinators, ...subscribe, "--", ...command]);
    },
    kill: () => (sidecar.child.kill("SIGKILL"), sidecar.finished),
  };
  await Promise.all([...nodes, application].map((each) => each.start()));
  onTestFinished(async () => void (await application.kill()));

  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const writers = Object.values(urls).flatMap((url) =>
    Array.from({ length: WRITERS }, (_, at) => write(url, `w${at}`, randomFor(random.between(1, 1e9)), stop.signal)),
  );
  const flows = (): Promise<void> => {
    const before = names.map((name) => effectsOf(name).length);
    const hasMore = (name: string, at: number): boolean => effectsOf(name).length >= before[at]! + WRITERS;
    return group.until(`messages arrive\n${sidecar.printed.both.slice(-3_000)}`, () => names.every(hasMore));
  };

  await flows();
  // On SQLite an open transaction keeps all others out.
  for (const name of servers.length === 0 ? [] : names) {
    const [late, next] = [await openSession(urls[name]!), await openSession(urls[name]!)];
    await late.query("BEGIN");
    await insertMessage(late, "late", 1);
    await insertMessage(next, "next", 1);
    await group.until("a higher id overtakes an open one", () => effectsOf(name).some(([key]) => key === "next"));
    await late.query("COMMIT");
    await Promise.all([late.end(), next.end()]);
  }
  const victims = [...nodes, ...servers, application];
  for (let round = 0; round < ROUNDS; round += 1)
    for (const victim of random.some(victims, victims.length)) {
      await victim.kill();
      if (nodes.length > 1 && nodes.some((node) => node === victim)) await flows();
      await victim.start();
      await flows();
    }
  stop.abort();
  await Promise.all(writers);

  for (const name of names) {
    const session = await openSession(urls[name]!);
    onTestFinished(async () => void (await session.end()));
    const sent = await session.query("SELECT message_key, n FROM sent ORDER BY 1, 2");
    await group.until("the outbox is empty", async () => (await session.query("SELECT 1 FROM outbox")).length === 0);
    // A repeat of any earlier message would arrive before this one.
    await insertMessage(session, "z", 1);
    await group.until("the last message arrives", () => effectsOf(name).some(([key]) => key === "z"));
    const byKey = effectsOf(name).toSorted(([a], [b]) => String(a).localeCompare(String(b)));
    expect(byKey, `${name}, seed ${firstSeed}`).toEqual([...sent, ["z", 1]]);
  }
}

test("on SQLite each committed row takes effect once, in order for its key", async () => {
  const group = replicas();
  const shop = join(group.directory, "shop.db");
  new Database(shop).exec(`${outboxDefinition("sqlite")} ${SENT}`).close();
  const node = await group.add("one", "serve", `shop=${shop}`, "--outbox", "outbox");
  await expectExchange(group, { urls: { shop }, nodes: [node], servers: [] });
});

test.skipIf(isMissing("postgres") || isMissing("mariadb"))(
  "on PostgreSQL and MariaDB, with two replicas, each committed row takes effect once, in order for its key",
  async () => {
    const [postgres, mariadb] = await Promise.all([startServer("postgres"), startServer("mariadb")]);
    onTestFinished(async () => void (await Promise.all([postgres.close(), mariadb.close()])));
    const group = replicas();
    await postgres.create("journal", "SELECT 1");
    await postgres.create("shop", outboxDefinition("postgres"), SENT);
    await mariadb.create("stock", outboxDefinition("mariadb"), SENT);
    const urls = { shop: postgres.urlOf("shop"), stock: mariadb.urlOf("stock") };
    const command = ["serve", `shop=${urls.shop}`, `stock=${urls.stock}`, "--journal", postgres.urlOf("journal")];
    const flags = ["--outbox", "shop=outbox,stock=outbox"];
    const nodes = [await group.add("a", ...command, ...flags), await group.add("b", ...command, ...flags)];
    await expectExchange(group, { urls, nodes, servers: [postgres, mariadb] });
  },
);
