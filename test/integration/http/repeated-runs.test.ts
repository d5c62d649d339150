/** Keyed runs whose requests and answers are lost, repeated and late (docs/internals/packages.md#beginning-a-transaction). */

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { randomFor, type SeededRandom } from "../../../lab/random.ts";
import type { Client } from "../../../node/client/index.ts";
import { byTier, firstSeed } from "../../support/counts.ts";
import { Cluster } from "../client/cluster.ts";

let cluster: Cluster;
let client: Client;
beforeAll(async () => {
  cluster = await Cluster.start({ coordinators: 2 });
  client = cluster.client(
    {},
    cluster.coordinators.map(({ address }) => address),
  );
});
afterAll(() => cluster.close());

const LEFT = { leftMs: 200_000 };
const TO_B = { participant: "bank-b", address: "http://b" };

async function post(at: number, path: string, body: object, repeat: string) {
  const headers = { "Content-Type": "application/json", "Nemcon-Repeat": repeat };
  const url = `http://${cluster.coordinators[at]!.address}/v1/runs${path}`;
  return JSON.parse(await (await fetch(url, { method: "POST", headers, body: JSON.stringify(body) })).text());
}

/** A package behind a bad network. A copy whose answer it does not get may arrive at once, beside the next, or much later. */
function asker(random: SeededRandom, strays: Promise<unknown>[]) {
  return async (path: string, body: object) => {
    const [id, firstMs] = [randomUUID(), performance.now()];
    for (let earlier = 0; ; earlier += 1) {
      const header = `${id} ${earlier} ${Math.round(performance.now() - firstMs)}`;
      const send = () => post(random.pick([0, 1]), path, body, header);
      const fate = random.pick(["lost", "unanswered", "beside", "late", "answered", "answered"]);
      if (fate === "unanswered") await Promise.race([strays[strays.push(send()) - 1], sleep(500)]);
      if (fate === "beside" || fate === "late")
        strays.push(sleep(fate === "late" ? random.between(1, 80) : 0).then(send));
      const answer = fate === "answered" ? await send() : null;
      if (answer !== null && (answer.next !== undefined || answer.retryable !== true)) return answer;
    }
  };
}

const seeds = Array.from({ length: byTier({ quick: 6, ci: 6, soak: 1_000 }) }, (_, at) => firstSeed + at);

test.for(seeds)("an order commits once, within its call (seed %d)", async (seed) => {
  const strays: Promise<unknown>[] = [];
  const ask = asker(randomFor(seed), strays);
  const insert = (ticket: string) =>
    client.join(ticket, (tx) => tx.on(tx.participant).sql("INSERT INTO entry (number) VALUES (?)", [seed]));
  const reported = ({ ticket }: { ticket: string }) => ({ ...TO_B, ticket, method: "POST", answer: { status: 200 } });
  const common = { process: "shop", ...LEFT };
  const opened = await ask("", { participant: "bank-a", key: `order ${seed}`, calls: [TO_B], ...common });
  await insert(opened.ticket);
  const given = await ask("/ticket", { run: opened.run, ...LEFT, ...TO_B });
  const middle = await ask("", { joins: { ticket: given.ticket }, calls: [TO_B], ...common });
  await insert(middle.tickets[0].ticket);
  const left = await ask("/end", { run: middle.run, ...LEFT, calls: [reported(middle.tickets[0])] });
  expect(left).toMatchObject({ outcome: "open" });
  const report = { run: opened.run, ...LEFT, calls: [reported(given)], unused: [opened.tickets[0].ticket], value: "7" };
  expect(await ask("/end", report)).toMatchObject({ outcome: "committed", transaction: opened.transaction });
  await Promise.all(strays);
  for (const name of ["bank-a", "bank-b"] as const)
    await expect.poll(() => cluster.read(name, `SELECT 1 FROM entry WHERE number = ${seed}`)).toHaveLength(1);
});

test.for([
  [{ calls: [{ ...TO_B, address: "x".repeat(2_049) }] }, "a 0 0", "at most 2048 characters"],
  [{ keyAt: "x".repeat(257) }, "a 0 0", "at most 256 characters"],
  [{}, "a 1", "Nemcon-Repeat needs"],
] as const)("a begin past a limit is refused (%#)", async ([body, repeat, words]) => {
  const refusal = { reason: "INVALID_REQUEST", retryable: false, detail: expect.stringContaining(words) };
  expect(await post(0, "", { process: "shop", ...LEFT, ...body }, repeat)).toMatchObject(refusal);
});
