/** From outbox tables through a subscription into an inbox table, while every process is killed. */

import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { RemoteCoordinator } from "../../../../node/client/connection/coordinator.ts";
import { randomFor } from "../../../../lab/random.ts";
import { freePorts } from "../../../../runtime/host/process/ports.ts";
import { byTier, firstSeed, sampled } from "../../../support/counts.ts";
import { isMissing, startServer } from "../../../support/database-servers.ts";
import { launch } from "../../../support/launch.ts";
import { outboxDefinition } from "../../../support/outbox.ts";
import { replicas, type ReplicaProcess } from "../../../support/replicas/replicas.ts";
import { byKey, consumer, createInbox } from "./inbox.ts";
import { isPoison, POISONED_KEYS } from "./poison.ts";
import { insertMessage, openSession, SENT, write } from "./writers.ts";

const WRITERS = 8;
/** Each round kills every process once. */
const ROUNDS = byTier({ quick: 1, ci: 1, soak: 6 });

/** A parked message holds the later ones of its key. */
const isHeld = ([key, n]: readonly unknown[]): boolean => isPoison([key, n]) || isPoison([key, Number(n) - 1]);

interface Victim {
  kill(): Promise<unknown>;
  start(): Promise<unknown>;
}

type Group = ReturnType<typeof replicas>;

interface Exchange {
  urls: Record<string, string>;
  nodes: ReplicaProcess[];
  servers: Victim[];
  /** With `--subscribe-at-once`, an unreliable application, and a second one that boots only at the end. */
  atOnce?: boolean;
}

/** An application with an inbox, beside its sidecar. */
function subscriber(group: Group, name: string, { urls, nodes, atOnce }: Exchange) {
  const file = join(group.directory, `${name}.db`);
  const { database, effectsOf } = createInbox(file);
  let sidecar: ReturnType<typeof launch>;
  const kill = () => (sidecar.child.kill("SIGKILL"), sidecar.finished);
  onTestFinished(async () => void (await kill()));
  return {
    database,
    effectsOf,
    said: () => sidecar.printed.both,
    kill,
    /** @param isBooting whether the application never opens its port */
    async start(isBooting = false) {
      const [port] = await freePorts(1);
      const flags = [
        ["--database", file, "--coordinators", nodes.map(({ address }) => address).join()],
        Object.keys(urls).flatMap((source) => ["--subscribe", `${source}/t=http://127.0.0.1:${port}/`]),
        atOnce ? ["--subscribe-at-once", "8"] : [],
      ].flat();
      const mode = atOnce && name === "billing" ? ["unreliable"] : [];
      sidecar = launch([
        "sidecar",
        ...flags,
        "--",
        process.execPath,
        consumer,
        file,
        String(isBooting ? 0 : port),
        ...mode,
      ]);
    },
  };
}

async function expectExchange(group: Group, exchange: Exchange): Promise<void> {
  const { urls, nodes, servers, atOnce = false } = exchange;
  const random = randomFor(firstSeed);
  const names = Object.keys(urls);
  const application = subscriber(group, "billing", exchange);
  const { effectsOf } = application;
  const lateOne = atOnce ? subscriber(group, "archive", exchange) : null;
  await Promise.all([...[...nodes, application].map((each) => each.start()), lateOne?.start(true)]);
  const parkedOf = async (name: string) => {
    const remote = new RemoteCoordinator(nodes[0]!.address);
    const parked = await remote.messages
      .parked({ leftMs: 60_000, signal: null }, name, "t", "")
      .finally(() => remote.close());
    return parked.map(({ key, body }) => [key, Number(body)]);
  };
  for (const name of lateOne === null ? [] : names) {
    await group.until("the late subscriber is known", () => lateOne!.said().includes(`${name} has had no message`));
    const session = await openSession(urls[name]!);
    for (const key of POISONED_KEYS) for (const n of [1, 2, 3]) await insertMessage(session, key, n);
    await session.end();
  }

  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const writers = Object.values(urls).flatMap((url) =>
    Array.from({ length: WRITERS }, (_, at) => write(url, `w${at}`, randomFor(random.between(1, 1e9)), stop.signal)),
  );
  const flows = (): Promise<void> => {
    const before = names.map((name) => effectsOf(name).length);
    const hasMore = (name: string, at: number): boolean => effectsOf(name).length >= before[at]! + WRITERS;
    return group.until(`messages arrive\n${application.said().slice(-3_000)}`, () => names.every(hasMore));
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
  if (lateOne !== null) {
    const { database } = application;
    database.exec("INSERT INTO outage VALUES (0)");
    await group.until("all requests fail", () => Number(database.prepare("SELECT * FROM outage").pluck().get()) > 15);
    database.exec("DELETE FROM outage");
    await lateOne.kill();
    await lateOne.start();
    // The poison messages, and those behind them, are parked while other keys flow.
    for (const name of names) while ((await parkedOf(name)).length < 2 * POISONED_KEYS.length) await flows();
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
    const all = [...sent, ["z", 1]];
    const good = all.filter((each) => !isHeld(each));
    if (lateOne !== null) {
      await group.until(
        "both have all",
        () => effectsOf(name).length >= good.length && lateOne.effectsOf(name).length >= all.length,
      );
      expect(byKey(lateOne.effectsOf(name))).toEqual(all);
      expect(byKey(await parkedOf(name))).toEqual(all.filter(isHeld));
    }
    expect(byKey(effectsOf(name)), `${name}, seed ${firstSeed}`).toEqual(good);
  }
}

test.each(sampled([true, false]))(
  "on SQLite each committed row takes effect once or is parked, in order for its key; at once: %s",
  async (atOnce) => {
    const group = replicas();
    const shop = join(group.directory, "shop.db");
    const outbox = outboxDefinition("sqlite");
    new Database(shop).exec(`${atOnce ? outbox.replace("AUTOINCREMENT", "") : outbox} ${SENT}`).close();
    const node = await group.add("one", "serve", `shop=${shop}`, "--outbox", "outbox");
    await expectExchange(group, { urls: { shop }, nodes: [node], servers: [], atOnce });
  },
);

test.skipIf(isMissing("postgres") || isMissing("mariadb")).each(sampled([false, true]))(
  "on PostgreSQL and MariaDB, with two replicas, each committed row takes effect once, in order for its key; at once: %s",
  async (atOnce) => {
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
    await expectExchange(group, { urls, nodes, servers: [postgres, mariadb], atOnce });
  },
);
