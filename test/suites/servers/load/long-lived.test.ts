/**
 * One client that is never idle, so that nothing renews its stream or its connection. Whatever becomes of its requests,
 * nothing runs out and nothing piles up. CI has few requests, and small blocks of ids instead.
 */

import { fork, type ChildProcess } from "node:child_process";
import { on, once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { byTier, firstSeed } from "../../../support/counts.ts";
import type { ClientOptions, ClientReport, ClientSample } from "./long-lived-client.ts";
import type { ServerOptions, ServerSample, StoredOrders } from "./long-lived-servers.ts";

const { requests, blockIds } = byTier({
  quick: { requests: 2_000, blockIds: 16 },
  ci: { requests: 2_000, blockIds: 16 },
  soak: { requests: 200_000, blockIds: 1_024 },
});
/** Eight for each request that the client has under way: keys are asked for in transactions of their own. */
const MOST_UNDERWAY = 256;
const MIB = 2 ** 20;
/** In the soak, 26 bytes for each request would exceed the client's bound, and 105 that of the servers. */
const GROWTH_MIB = { client: 2, servers: 8 };

function start(script: string, options: ClientOptions | ServerOptions) {
  const child = fork(new URL(script, import.meta.url), [JSON.stringify(options)], { execArgv: ["--expose-gc"] });
  onTestFinished(() => end(child));
  const messages = on(child, "message", { close: ["exit"] });
  const next = async <Message>(): Promise<Message> => {
    const { value, done } = (await messages.next()) as IteratorResult<[Message], undefined>;
    if (done === true) throw new Error(`${script} has ended.`);
    return value[0];
  };
  const ask = <Message>(question: string): Promise<Message> => {
    child.send(question);
    return next();
  };
  return { next, ask };
}

async function end(child: ChildProcess): Promise<void> {
  if (!child.connected) return;
  child.disconnect();
  await once(child, "exit");
}

/** From the middle of the run to its end. A leak raises the least of three samples, while a full journal comes and goes. */
function growthMib(samples: readonly { readonly liveBytes: number }[]): number {
  const leastFrom = (first: number): number =>
    Math.min(...samples.slice(first, first + 3).map((each) => each.liveBytes));
  return (leastFrom(7) - leastFrom(3)) / MIB;
}

test(`the last of ${requests} drawn requests of one busy client succeed like the first, in bounded memory`, async () => {
  const servers = start("long-lived-servers.ts", { blockIds });
  const client = start("long-lived-client.ts", { address: await servers.next<string>(), seed: firstSeed, requests });
  const samples = { client: [] as ClientSample[], servers: [] as ServerSample[] };
  let said = await client.next<ClientSample | ClientReport>();
  for (; said.kind === "sample"; said = await client.next<ClientSample | ClientReport>()) {
    samples.client.push(said);
    samples.servers.push(await servers.ask<ServerSample>("sample"));
  }
  const { wrongEndings, streams, committed, thousands } = said;
  const lines = [
    ...Object.entries(samples).map(
      ([side, each]) => `MiB of the ${side}: ${each.map(({ liveBytes }) => (liveBytes / MIB).toFixed(1)).join(" ")}`,
    ),
    `unused ids: ${samples.servers.map(({ unusedIds }) => unusedIds).join(" ")}`,
    `transactions under way: ${samples.servers.map(({ underway }) => underway).join(" ")}`,
    `sound requests that committed, in the first and the last thousand: ${thousands.map((each) => `${each.committed} of ${each.sound}`).join(", ")}`,
  ];
  process.stdout.write(`${lines.join("\n")}\n`);

  expect(wrongEndings).toEqual([]);
  for (const thousand of thousands) expect(thousand.committed).toBe(Math.max(1, thousand.sound));
  // A client replaces a stream that has run dry, and so would hide a coordinator's miscount.
  expect(streams).toBe(1);
  for (const { unusedIds } of samples.servers) expect(unusedIds).toBeLessThan(8 * blockIds);
  for (const { underway } of samples.servers) expect(underway).toBeLessThan(MOST_UNDERWAY);
  expect(growthMib(samples.client)).toBeLessThan(GROWTH_MIB.client);
  expect(growthMib(samples.servers)).toBeLessThan(GROWTH_MIB.servers);
  await expect.poll(() => servers.ask<ServerSample>("sample")).toMatchObject({ underway: 0 });

  const [atA = [], atB] = await servers.ask<StoredOrders>("orders");
  expect(atB).toEqual(atA);
  const stored = new Set(atA);
  const isRight = (order: number): boolean => committed[order] !== (stored.has(order) ? "0" : "1");
  expect(stored.size).toBe(atA.length);
  expect(Array.from({ length: requests }, (_, order) => order).filter((order) => !isRight(order))).toEqual([]);
});
