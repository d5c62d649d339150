/** From an outbox table into an application with two replicas and two shards, of which one is down, while nemcon is killed. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { randomFor } from "../../../../lab/random.ts";
import { freePorts } from "../../../../runtime/host/process/ports.ts";
import { nemcon } from "../../../cli/nemcon.ts";
import { byTier, firstSeed } from "../../../support/counts.ts";
import { launch } from "../../../support/launch.ts";
import { outboxDefinition } from "../../../support/outbox.ts";
import { replicas } from "../../../support/replicas/replicas.ts";
import { byKey, consumer, createInbox } from "./inbox.ts";
import { openSession, SENT, write } from "./writers.ts";

const KEYS = Array.from({ length: 24 }, (_, at) => `w${String(at).padStart(2, "0")}`);
/** This shard has more keys than the subscription has requests under way. */
const SHARD = KEYS.slice(12);
/** How often each key of that shard fails after the last kill. Eleven failures park it. */
const FAILURES = byTier({ quick: 1, ci: 1, soak: 13 });
const AT_ONCE = ["--subscribe-at-once", "8"];
const env = { ...process.env, NEMCON_SUBSCRIPTION_TOKEN: "a-token-of-this-test" };

/** The sidecar outlives its application, as in a pod. */
function replicaOf(inbox: string, coordinator: string, port: number) {
  const flags = ["--node", "shop", "--coordinators", coordinator, "--subscribe", `shop/t=http://127.0.0.1:${port}/`];
  const startSidecar = () => launch(["sidecar", ...flags, ...AT_ONCE, "--local", "127.0.0.1:0"], { env });
  const startApplication = () => {
    const child = spawn(process.execPath, [consumer, inbox, String(port)], { env, stdio: "inherit" });
    return { child, finished: once(child, "close") };
  };
  const kill = ({ child, finished }: typeof sidecar | typeof application) => (child.kill("SIGKILL"), finished);
  let [sidecar, application] = [startSidecar(), startApplication()];
  onTestFinished(async () => void (await Promise.all([kill(sidecar), kill(application)])));
  return {
    restartSidecar: async () => void (await kill(sidecar), (sidecar = startSidecar())),
    killApplication: () => kill(application),
    startApplication: () => void (application = startApplication()),
  };
}

test("healthy keys go on while a replica or a shard is down, and no key changes its order", async () => {
  const group = replicas();
  const [shop, inbox] = [join(group.directory, "shop.db"), join(group.directory, "inbox.db")];
  new Database(shop).exec(`${outboxDefinition("sqlite")} ${SENT}`).close();
  const { database, effectsOf } = createInbox(inbox);
  const node = await group.add("one", "serve", `shop=${shop}`, "--outbox", "outbox");
  await node.start();
  const pair = (await freePorts(2)).map((port) => replicaOf(inbox, node.address, port));
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const writers = KEYS.map((key, at) => write(shop, key, randomFor(firstSeed + at), stop.signal));
  const session = await openSession(shop, 0);
  onTestFinished(async () => void (await session.end()));
  const sent = async (): Promise<unknown[][]> => {
    let rows: unknown[][] | null = null;
    const read = () => session.query("SELECT message_key, n FROM sent ORDER BY 1, 2").catch(() => null);
    await group.until("the file can be read", async () => (rows = await read()) !== null);
    return rows!;
  };
  /** Waits for all that these keys have sent, and for one more message of each. */
  const keepUp = async (what: string, keys: readonly string[]): Promise<void> => {
    const countOf = (rows: unknown[][], key: string): number => rows.filter(([each]) => each === key).length;
    const before = await sent();
    await group.until(what, () => {
      const effects = effectsOf("shop");
      return keys.every((key) => countOf(effects, key) > countOf(before, key));
    });
  };
  await keepUp("all keys flow", KEYS);

  // One of the two is the replica that delivers.
  for (const replica of pair) {
    await replica.killApplication();
    await keepUp("the other replica delivers", KEYS);
    replica.startApplication();
  }

  const healthy = KEYS.filter((key) => !SHARD.includes(key));
  for (const key of SHARD) database.prepare("INSERT INTO down VALUES (?, 0)").run(key);
  const restarts = [() => node.kill().then(() => node.start()), ...pair.map(({ restartSidecar }) => restartSidecar)];
  for (const restart of restarts) {
    await keepUp("the other shard goes on", healthy);
    await restart();
  }
  database.exec("UPDATE down SET requests = 0");
  const fewestFailures = database.prepare("SELECT min(requests) FROM down").pluck();
  const about = ["messages", "t", "--at", "shop", "--as", "shop", "--coordinator", node.address];
  const parked = async () => (await nemcon([...about, "--parked"])).stdout;
  const isAllParked = (listed: string): boolean => SHARD.every((key) => listed.includes(key));
  do await keepUp("the other shard goes on", healthy);
  while (Number(fewestFailures.get()) < FAILURES && !isAllParked(await parked()));
  database.exec("DELETE FROM down");
  await keepUp("the other shard goes on", healthy);
  await nemcon([...about, "--retry", "1", "--through", "1000000"]);

  stop.abort();
  await Promise.all(writers);
  const all = await sent();
  await group.until("all messages arrive", () => effectsOf("shop").length >= all.length);
  expect(byKey(effectsOf("shop")), `seed ${firstSeed}`).toEqual(all);
  await expect.poll(parked).not.toMatch(/w\d\d/);
});
