/** All six stacks on the production set-up, each under a sidecar without a database. */

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { randomFor } from "../../../lab/random.ts";
import { isFrameworkMissing } from "../../orm/frameworks/launch.ts";
import { byTier, firstSeed } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { Services, type Name } from "./recipes.ts";
import { ServedSidecars } from "./served.ts";
import { at } from "./sidecars.ts";

const STACKS = ["spring", "django", "go", "rails-postgres", "laravel-postgres", "node"] as const;
const ORDERS = byTier({ quick: 40, ci: 40, soak: 500 });
const USERS = 4;

describe.skipIf(isMissing("postgres") || isFrameworkMissing("rails") || isFrameworkMissing("laravel"))(
  "in front of nemcon serve with TLS",
  () => {
    const group = new ServedSidecars();
    const services = new Services(STACKS, group);
    beforeAll(() => services.start(), 900_000);
    afterAll(() => services.close());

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

    test.for(STACKS)("a chain of all stacks that begins at %s commits once, and fails as a whole", async (first) => {
      const chain = [...STACKS.slice(STACKS.indexOf(first)), ...STACKS.slice(0, STACKS.indexOf(first))];
      const name = randomUUID();
      const statuses = [await send(name, chain), await send(name, chain), await send(`${name}-x`, chain, "RAISE")];
      expect(statuses, group.all.map(({ said }) => said).join("")).toEqual([200, 200, 500]);
      await expect.poll(() => ordersOf(chain, name)).toEqual(chain.map(() => [name]));
    });

    test(
      "no keyed order is split or doubled while each kind of process is killed",
      { timeout: 3_600_000 },
      async () => {
        const chain = ["spring", "django", "go"] as const;
        const random = randomFor(firstSeed);
        const victims = [
          ...group.servers,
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
        await expect.poll(() => ordersOf(chain, "killed-"), { timeout: 120_000 }).toEqual([all, all, all]);
        const prepared = () => services.postgres.sql("", "SELECT count(*) FROM pg_prepared_xacts");
        await expect.poll(prepared, { timeout: 120_000 }).toEqual([["0"]]);
      },
    );
  },
);
