/** Orders with an idempotency key, which each service of a chain saves. */

import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { randomFor } from "../../../lab/random.ts";
import { byTier, firstSeed } from "../../support/counts.ts";
import type { Name, Services } from "./recipes.ts";
import { at } from "./sidecars.ts";

const ORDERS = byTier({ quick: 40, ci: 40, soak: 500 });
const USERS = 4;

interface Victim {
  kill(): Promise<void>;
  start(): Promise<unknown>;
}

export function keyedOrders(services: Services) {
  const bodyFor = (name: string, [own, ...rest]: readonly Name[], last: readonly string[]): string => {
    const call = rest[0] && `CALL ${services.addressAt(own!, rest[0])}/orders ${bodyFor(name, rest, last)}`;
    return JSON.stringify({ steps: [`INSERT INTO orders VALUES ('${name}')`, ...(call ? [call] : last)] });
  };

  /** @returns the status; 0: there was no answer */
  const send = (name: string, chain: readonly Name[], ...last: string[]): Promise<number> => {
    const headers = { "Content-Type": "application/json", "Idempotency-Key": name, Authorization: "ann" };
    const init = { method: "POST", headers, body: bodyFor(name, chain, last) };
    return fetch(`${at(services.portOf(chain[0]!))}/orders`, init)
      .then(async (response) => (await response.arrayBuffer(), response.status))
      .catch(() => 0);
  };

  const ordersOf = (chain: readonly Name[], prefix: string): Promise<string[][]> =>
    Promise.all(
      chain.map(async (each) => (await services.orders(each)).filter((name) => name.startsWith(prefix)).toSorted()),
    );

  /** Kills these processes and each sidecar and application of the chain. Users repeat an order until it succeeds. */
  const expectWholeThroughKills = async (chain: readonly Name[], others: readonly Victim[]): Promise<void> => {
    const random = randomFor(firstSeed);
    const victims = [
      ...others,
      ...chain.flatMap((name) => [services.sidecars.get(name)!, services.workers.get(name)!]),
    ];
    const names: string[] = [];
    let kills = 0;
    const goesOn = (): boolean => names.length < ORDERS || kills < victims.length;
    const order = async (): Promise<void> => {
      while (goesOn()) {
        const name = `killed-${names.length}`;
        names.push(name);
        while ((await send(name, chain)) !== 200) await sleep(100);
      }
    };
    const kill = async (): Promise<void> => {
      for (; goesOn(); kills += 1) {
        const next = names.length + USERS;
        while (names.length < next && goesOn()) await sleep(10);
        await sleep(random.between(0, 50));
        const victim = victims[kills % victims.length]!;
        await victim.kill();
        await victim.start();
      }
    };
    await Promise.all([kill(), ...Array.from({ length: USERS }, order)]);
    const all = names.toSorted();
    await expect.poll(() => ordersOf(chain, "killed-"), { timeout: 120_000 }).toEqual(chain.map(() => all));
    const prepared = async () => [
      ...(await services.postgres.prepared()),
      ...((await services.mysql?.prepared()) ?? []),
    ];
    await expect.poll(prepared, { timeout: 120_000 }).toEqual([]);
  };

  return { send, ordersOf, expectWholeThroughKills };
}
