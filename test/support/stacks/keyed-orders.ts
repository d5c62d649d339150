/** Orders with an idempotency key, which each service of a chain saves. */

import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { expect } from "vitest";
import { randomFor } from "../../../lab/random.ts";
import { byTier, firstSeed } from "../counts.ts";
import { eventually } from "../processes/processes.ts";
import type { Name, Services } from "./recipes.ts";
import { at } from "../processes/sidecars.ts";

const ORDERS = byTier({ quick: 40, ci: 40, soak: 500 });
const USERS = 4;
/** After a failure. Quicker repeats would take the processors from the process that starts. */
const PAUSE_MS = byTier({ quick: 400, ci: 400, soak: 100 });
/** An order may have to outlast the start of a JVM on a busy machine. */
const ORDER_MS = 240_000;
const LOG_TAIL = 4_000;

interface Answer {
  readonly status: number;
  readonly text: string;
}

interface Victim {
  kill(): Promise<void>;
  start(): Promise<unknown>;
}

export function keyedOrders(services: Services) {
  const bodyFor = (name: string, [own, ...rest]: readonly Name[], last: readonly string[]): string => {
    const call = rest[0] && `CALL ${services.addressAt(own!, rest[0])}/orders ${bodyFor(name, rest, last)}`;
    return JSON.stringify({ steps: [`INSERT INTO orders VALUES ('${name}')`, ...(call ? [call] : last)] });
  };

  /** @returns the status 0 if there was no answer */
  const post = (name: string, chain: readonly Name[], last: readonly string[] = []): Promise<Answer> => {
    const headers = { "Content-Type": "application/json", "Idempotency-Key": name, Authorization: "ann" };
    const init = { method: "POST", headers, body: bodyFor(name, chain, last) };
    return fetch(`${at(services.portOf(chain[0]!))}/orders`, init)
      .then(async (response) => ({ status: response.status, text: await response.text() }))
      .catch((error: unknown) => ({ status: 0, text: inspect(error) }));
  };

  const send = async (name: string, chain: readonly Name[], ...last: string[]): Promise<number> =>
    (await post(name, chain, last)).status;

  const repeatUntilDone = (name: string, chain: readonly Name[]): Promise<void> => {
    let answer: Answer | undefined;
    const isDone = async (): Promise<boolean> => {
      if (answer !== undefined) await sleep(PAUSE_MS);
      answer = await post(name, chain);
      return answer.status === 200;
    };
    const logs = (): string => services.group.all.map(({ said }) => said.slice(-LOG_TAIL)).join("\n");
    return eventually(() => `the order ${name} succeeds: ${JSON.stringify(answer)}\n${logs()}`, isDone, ORDER_MS);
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
    let hasEnded = false;
    const goesOn = (): boolean => !hasEnded && (names.length < ORDERS || kills < victims.length);
    const order = async (): Promise<void> => {
      while (goesOn()) {
        const name = `killed-${names.length}`;
        names.push(name);
        await repeatUntilDone(name, chain);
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
    await Promise.all([kill(), ...Array.from({ length: USERS }, order)]).finally(() => (hasEnded = true));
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
