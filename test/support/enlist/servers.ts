/** A coordinator, database servers and participants that the tests of a file share, and the ORMs in this process. */

import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { onTestFinished } from "vitest";
import { connect, type Client, type Transaction } from "../../../node/client/index.ts";
import { serveCoordinator } from "../../../coordinator/index.ts";
import { serveParticipant } from "../../../participant/index.ts";
import { loadConfig } from "../../../runtime/host/config/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { shared } from "../shared.ts";
import { startServer, type ServerKind } from "../database-servers.ts";
import { nodeOrms } from "../orms.ts";
import { until } from "../databases/cluster.ts";

export type Ending = "commit" | "abort";
/** The ORMs are no dependencies, so they have no types here. The programs of test/suites/node/services/ check those. */
export type Untyped = ReturnType<NodeJS.Require>;

const USUAL = { listen: "127.0.0.1:0", "wal.extendBytes": "1048576", "times.stopMs": "50" };

export function sharedServer(kind: ServerKind) {
  return shared(kind, () => startServer(kind));
}

/** @param names loaded before the tests @returns what requires a package of test/node/enlist/packages/ */
export function sharedOrms(...names: string[]): (name: string) => Untyped {
  const project = shared(`orms-${names.join().replaceAll("/", "-")}`, async () => {
    const folder = mkdtempSync(join(tmpdir(), "nemcon-orms-"));
    await nodeOrms(folder);
    const need = createRequire(join(folder, "main.js"));
    for (const name of names) need(name);
    return { need, close: () => rmSync(folder, { recursive: true }) };
  });
  return (name) => project().need(name);
}

export function sharedCoordinator() {
  return shared("coordinator", async () => {
    const directory = mkdtempSync(join(tmpdir(), "nemcon-enlist-"));
    const sources = (node: string, more: Record<string, string>) => ({
      file: null,
      environment: {},
      flags: { node, directory: join(directory, node), ...USUAL, ...more },
    });
    const running = await serveCoordinator(loadConfig("coordinator", sources("c", { "times.voteMs": "20000" })), {
      log: silentLog(),
    });
    const client = connect(running.address, { defaultTimeoutMs: 200_000 });
    const serve = async (name: string, flags: Record<string, string>) => {
      const config = loadConfig("participant", sources(name, { coordinators: running.address, ...flags }));
      const own = await serveParticipant(config, { log: silentLog() });
      await until(`${name} is linked`, () => running.coordinator.linkedParticipants().includes(name));
      await client.query(name, "SELECT 1");
      const url = `http://${running.address}`;
      return { name, client, url, isIdle: () => own.participant.branches().length === 0, close: () => own.close() };
    };
    const close = async () => {
      client.close();
      await running.close();
      rmSync(directory, { recursive: true, force: true });
    };
    return { directory, serve, close };
  });
}

/** A careless caller, who ends the transaction as planned. It returns the outcome, and each call's value or error. */
export function carelessCaller(client: Client, name: string) {
  return async (end: Ending, ...calls: ((ticket: string) => Promise<unknown>)[]): Promise<unknown[]> => {
    const tx = await client.begin({ timeoutMs: 200_000 });
    const answers = [];
    for (const call of calls) answers.push(await tx.on(name).invite((ticket) => call(ticket).catch(String)));
    return [(await tx[end]()).kind, ...answers];
  };
}

/**
 * Lends a participant to the running test. However that ends, the next one finds no transaction and no items.
 *
 * @param takeItems deletes the rows of the table item, and returns them
 */
export function lent(
  { name, client: whole, isIdle }: { name: string; client: Client; isIdle: () => boolean },
  takeItems: () => Promise<string>,
) {
  const [begun, ended] = [[] as Transaction[], new AbortController()];
  const own: Partial<Client> = {
    begin: async (options) => {
      const tx = await whole.begin(options);
      return (begun.push(tx), tx);
    },
    transact: (work, options) => whole.transact((tx) => (begun.push(tx), work(tx)), options),
  };
  const method =
    (key: keyof Client) =>
    async (...given: unknown[]) => (
      ended.signal.throwIfAborted(),
      Reflect.apply(own[key] ?? whole[key], whole, given) as unknown
    );
  const client = Object.fromEntries(
    (["begin", "transact", "join", "query", "transaction", "consume"] as const).map((key) => [key, method(key)]),
  ) as unknown as Client;
  const items = async (signal?: AbortSignal) => {
    while (!isIdle()) await delay(1, undefined, { signal });
    signal?.throwIfAborted();
    return takeItems();
  };
  onTestFinished(async ({ task }) => {
    ended.abort();
    if (task.result?.state === "fail") await Promise.allSettled(begun.map(async (tx) => tx.abort()));
    await items();
  });
  return {
    client,
    asCaller: { client, participant: name },
    calling: carelessCaller(client, name),
    items: () => items(ended.signal),
  };
}

/** Consumes what the topic has by now. @returns the bodies */
export async function takeMessages(client: Client, at: string, topic = "events"): Promise<unknown[]> {
  const END = "the last message";
  const bodies: unknown[] = [];
  const stop = new AbortController();
  await client.transact((tx) => tx.on(at).send(topic, END));
  await client.consume(topic, { at, as: "judge", signal: stop.signal }, async (messages) => {
    bodies.push(...messages.map(({ body }) => body));
    if (bodies.includes(END)) stop.abort();
  });
  return bodies.slice(0, -1);
}
