/**
 * Every recipe as the caller, in the middle and at the end of a chain, beside an enlisted service. After each case all
 * databases of the chain have the order once, or none has it.
 *
 * A request lists its steps (test/support/frameworks/launch.ts). All services know SQL, CALL, PUT, DIE and RAISE, and ignore the
 * status of a call.
 */

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { request, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { isFrameworkMissing } from "../../support/frameworks/launch.ts";
import { byTier, coveredWith, inSoak } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { eventually, RECOVERY_MS } from "../../support/processes/processes.ts";
import { NAMES, RECIPES, Services, type Name } from "../../support/stacks/recipes.ts";
import { at } from "../../support/processes/sidecars.ts";
import { HOPS, NGINX } from "../../support/stacks/workers.ts";

type Chain = readonly Name[];
/** Changes the steps of the service at this place of the chain. */
type Twist = (steps: string[], place: number) => string[];

interface Order {
  readonly name: string;
  readonly chain: Chain;
  status: number;
}

const LOSES_ONCE = "DO $$ BEGIN IF nextval('tries') % 2 = 1 THEN RAISE SQLSTATE '40001'; END IF; END $$";
/** Where a handler with two calls fails, as the number of calls that it has made. */
const MOMENTS = [0, 1, 2] as const;
const nextTo = (name: Name): Name => RECIPES[(RECIPES.indexOf(name as never) + 1) % RECIPES.length]!;
const chainsOf = (name: Name): Chain[] => [
  [name, nextTo(name), "node"],
  ["node", name, nextTo(name)],
  [nextTo(name), "node", name],
];
/** Outside the soak, these six chains give each recipe each place. test/system/all-stacks.test.ts has Node's places. */
const soundChainsOf = (name: Name): Chain[] => (inSoak ? chainsOf(name) : [[name, nextTo(name), nextTo(nextTo(name))]]);
const ending =
  (where: number, step: string): Twist =>
  (steps, place) =>
    place === where ? [...steps, step] : steps;

describe.skipIf(isMissing("postgres") || isFrameworkMissing("rails") || isFrameworkMissing("laravel"))(
  "a chain",
  () => {
    const services = new Services();
    beforeAll(() => services.start());
    afterAll(() => services.close());

    const bodyFor = (name: string, chain: Chain, twist: Twist, place = 0): string => {
      const [own, next] = chain.slice(place);
      const call = next
        ? [`CALL ${services.addressAt(own!, next)}/orders ${bodyFor(name, chain, twist, place + 1)}`]
        : [];
      return JSON.stringify({ steps: twist([`INSERT INTO orders VALUES ('${name}')`, ...call], place) });
    };

    /** @returns the status; 0: there was no answer */
    const send = async (
      name: string,
      chain: Chain,
      twist: Twist = (steps) => steps,
      path = "/orders",
    ): Promise<number> => {
      const headers = { "Content-Type": "application/json", "Idempotency-Key": name, Authorization: "ann" };
      const init = { method: "POST", headers, body: bodyFor(name, chain, twist) };
      try {
        const response = await fetch(at(services.portOf(chain[0]!)) + path, init);
        await response.arrayBuffer();
        return response.status;
      } catch {
        return 0;
      }
    };

    const counts = (name: string, chain: Chain): Promise<number[]> =>
      Promise.all(chain.map(async (each) => (await services.orders(each)).filter((other) => other === name).length));

    const outcome = async (chain: Chain, twist?: Twist, path?: string): Promise<string> => {
      const name = randomUUID();
      return `${await send(name, chain, twist, path)} ${(await counts(name, chain)).join("")}`;
    };

    // Rails has its cases in test/suites/php-ruby/ruby/callbacks.test.ts.
    test.for(["laravel-postgres", "spring", "django"] as const)(
      "the client of %s gets its answer after the framework's commit callbacks",
      async (stack) => {
        const name = randomUUID();
        const holder = new Client(services.postgres.urlOf(services.databaseName(stack)));
        await holder.connect();
        onTestFinished(() => holder.end());
        await holder.query("SELECT pg_advisory_lock(1)");
        const hook = `HOOK INSERT INTO orders SELECT '${name}' FROM pg_advisory_xact_lock(1)`;
        let isAnswered = false;
        const status = send(name, [stack], () => [hook]).finally(() => (isAnswered = true));
        const waiters = "SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 1 AND NOT granted";
        await eventually("the callback has begun", async () => (await holder.query(waiters)).rowCount === 1);
        // The callback begins after the decision, so an answer that does not wait arrives before that of a later order.
        expect([await outcome([stack]), isAnswered]).toEqual(["200 1", false]);
        await holder.query("SELECT pg_advisory_unlock(1)");
        expect([await status, await counts(name, [stack])]).toEqual([200, [1]]);
      },
    );

    describe.each(RECIPES)("with %s", (recipe) => {
      test.each(soundChainsOf(recipe).map((chain) => [chain.join(", "), chain] as const))(
        "%s commits once, and fails as a whole",
        async (_name, chain) => {
          const name = randomUUID();
          expect([await send(name, chain), await send(name, chain), await counts(name, chain)]).toEqual([
            200,
            200,
            [1, 1, 1],
          ]);
          for (const place of [0, 1, 2])
            expect.soft(await outcome(chain, ending(place, "RAISE")), `${chain[place]} throws`).toBe("500 000");
          expect(await outcome(chain, ending(2, "STATUS 500"))).toBe("500 000");
        },
      );

      test("a 4xx after a call undoes the call, and another spelling of the path is atomic too", async () => {
        expect(await outcome([recipe, "node"], ending(0, "STATUS 422"), "/orders.json")).toBe("422 00");
        expect(await outcome(["node", recipe, nextTo(recipe)], ending(1, "STATUS 422"))).toMatch(/^50\d 000$/);
      });

      test("a plain request's calls pass without a ticket", async () => {
        expect(await outcome([recipe, "node"], ending(0, "STATUS 422"), "/plain")).toBe("422 11");
      });

      test("a conflict runs the request again", async () => {
        const loser = recipe.endsWith("sqlite") ? "go" : recipe;
        await services.postgres.sql(services.databaseName(loser), "CREATE SEQUENCE IF NOT EXISTS tries");
        const chain: Chain = loser === recipe ? [recipe, "node"] : [recipe, loser];
        expect(await outcome(chain, ending(chain.indexOf(loser), LOSES_ONCE))).toBe("200 11");
      });

      test.skipIf(recipe.startsWith("laravel"))(
        "a call from a thread that the recipe does not know aborts",
        async () => {
          const twist: Twist = (steps) => steps.map((step) => step.replace(/^CALL/, "UNKNOWN CALL"));
          expect(await outcome([recipe, "node"], twist)).toBe("500 00");
        },
      );

      describe.skipIf(recipe === "go" || recipe === "spring")("and its framework", () => {
        test("a local rollback around a call aborts, and one without a call keeps its meaning", async () => {
          const around =
            (count: number): Twist =>
            (steps, place) =>
              place === 0 ? steps.toSpliced(count, 0, "ROLLBACK").toSpliced(0, 0, "BEGIN") : steps;
          expect([await outcome([recipe, "node"], around(2)), await outcome([recipe, "node"], around(1))]).toEqual([
            "500 00",
            "200 01",
          ]);
        });

        test("a job's call is made after a commit, and never after an abort", async () => {
          const inJob =
            (...more: string[]): Twist =>
            (steps, place) =>
              place === 0 ? [steps[0]!, `JOB ${steps[1]}`, ...more] : steps;
          const [aborted, committed, chain] = [randomUUID(), randomUUID(), [recipe, "node"] as const];
          expect([await send(aborted, chain, inJob("RAISE")), await send(committed, chain, inJob())]).toEqual([
            500, 200,
          ]);
          await expect.poll(() => counts(committed, chain)).toEqual([1, 1]);
          expect(await counts(aborted, chain)).toEqual([0, 0]);
        });
      });
    });

    describe.skipIf(NGINX === null).each(NAMES)("with a handler of %s that makes two calls", (name) => {
      const [caller, ...callees] = (["go", "node", "rails-postgres", "laravel-postgres"] as const).filter(
        (other) => other !== name,
      );
      const workers = () => services.workers.get(name)!;
      beforeAll(() => services.startNginx());
      afterAll(() => workers().use("kept connections"));

      /** nginx repeats only idempotent methods. @returns the status, and how often each service has the order */
      const put = async (isCalled: boolean, moment: number, step: string): Promise<string> => {
        const order = randomUUID();
        const save = `INSERT INTO orders VALUES ('${order}')`;
        const putTo = (from: Name, to: Name, steps: readonly string[]) =>
          `PUT ${services.addressAt(from, to)}/orders ${JSON.stringify({ steps })}`;
        const own = [save, ...callees.slice(0, 2).map((callee) => putTo(name, callee, [save]))];
        const steps = own.toSpliced(1 + moment, 0, step);
        const body = JSON.stringify({ steps: isCalled ? [save, putTo(caller!, name, steps)] : steps });
        // A change of the hop ends the connections of the Node service, which has no proxy before it.
        const headers = {
          "Content-Type": "application/json",
          "Idempotency-Key": order,
          Authorization: "ann",
          Connection: "close",
        };
        const url = `${at(services.portOf(isCalled ? caller! : name))}/orders`;
        const status = await fetch(url, { method: "PUT", headers, body }).then(
          (response) => response.arrayBuffer().then(() => response.status),
          () => 599,
        );
        await expect.poll(() => services.postgres.prepared()).toEqual([]);
        const chain = [name, ...callees.slice(0, 2), ...(isCalled ? [caller!] : [])];
        return `${status} ${[...new Set(await counts(order, chain))].join(" and ")}`;
      };

      test("a call of a transaction is refused if it comes past the caller's proxy", async () => {
        const order = randomUUID();
        const headers = { "Content-Type": "application/json", "Nemcon-Context": "0".repeat(32), Connection: "close" };
        const body = JSON.stringify({ steps: [`INSERT INTO orders VALUES ('${order}')`] });
        const response = await fetch(`${at(services.applicationPortOf(name))}/orders`, {
          method: "POST",
          headers,
          body,
        });
        expect([response.status, response.headers.get("nemcon-failure"), await counts(order, [name])]).toEqual([
          500,
          expect.stringMatching(/^INVALID_REQUEST .*--call port/),
          [0],
        ]);
      });

      test("a GET of a transaction that comes past the caller's proxy reads, and neither writes nor has others write", async () => {
        const order = randomUUID();
        const save = `INSERT INTO orders VALUES ('${order}')`;
        const get = async (port: number, step: string) => {
          const body = JSON.stringify({ steps: [step] });
          const framing = { "Content-Type": "application/json", "Content-Length": body.length, Connection: "close" };
          const headers = { ...framing, "Nemcon-Context": "0".repeat(32) };
          const sent = request(`${at(port)}/orders/direct`, { headers }).end(body);
          const [response] = (await once(sent, "response")) as [IncomingMessage];
          return `${response.resume().statusCode} ${String(response.headers["nemcon-failure"])}`;
        };
        if (!name.endsWith("sqlite")) {
          await services.postgres.sql(
            services.databaseName(name),
            `CREATE FUNCTION save() RETURNS int LANGUAGE sql AS $$ ${save} RETURNING 1 $$`,
            "CREATE FUNCTION price() RETURNS int LANGUAGE sql STABLE AS 'SELECT 1'",
          );
          expect(await get(services.portOf(name), "SELECT price(), random()")).toBe("200 undefined");
          expect(await get(services.portOf(name), "SELECT public.Save()")).toMatch(/^500 INVALID_REQUEST/);
        }
        for (const port of [services.applicationPortOf(name), services.portOf(name)]) {
          expect(await get(port, "SELECT count(*) FROM orders")).toBe("200 undefined");
          expect(await get(port, save)).toMatch(/^500 INVALID_REQUEST .*--call port/);
          await get(port, `CALL ${services.addressAt(name, caller!)}/orders ${JSON.stringify({ steps: [save] })}`);
        }
        expect(await counts(order, [name, caller!])).toEqual([0, 0]);
      });

      test.each(coveredWith(name, NAMES, HOPS))(
        "no database has the order if it throws before, between or after them, on %s",
        async (hop) => {
          await workers().start(2);
          workers().use(hop);
          for (const moment of MOMENTS)
            for (const isCalled of [false, true]) expect(await put(isCalled, moment, "RAISE")).toMatch(/^50\d 0$/);
        },
      );

      // Each death costs a start, so CI gives each service one death, on a hop, at a moment and in a place that differ
      // from service to service.
      const turn = NAMES.indexOf(name);
      const deaths = coveredWith(name, NAMES, HOPS.toReversed()).flatMap((hop, at) =>
        (inSoak ? MOMENTS : [MOMENTS[(turn + at) % MOMENTS.length]!]).flatMap((moment) =>
          (inSoak ? [false, true] : [(at + (turn >> 1)) % 2 === 1]).map((isCalled) => ({ moment, hop, isCalled })),
        ),
      );
      test.each(deaths)(
        "the order takes effect once or never if its worker dies after $moment calls, on $hop; it is called: $isCalled",
        async ({ moment, hop, isCalled }) => {
          await workers().start(2);
          workers().use(hop);
          // This order leaves kept connections.
          expect(await put(isCalled, 0, "SELECT 1")).toBe("200 1");
          const file = join(services.group.directory, randomUUID());
          writeFileSync(file, "");
          const result = await put(isCalled, moment, `DIE ${file}`);
          // A kept connection may have expired. A Node service runs a keyed request once, and leaves the retry to its client.
          const runsAgain = hop === "nginx" && (isCalled ? caller : name) !== "node";
          expect([existsSync(file), result]).toEqual([
            false,
            expect.stringMatching(runsAgain ? /^200 1$/ : /^(200 1|(409|5\d\d) 0)$/),
          ]);
          await workers().start();
        },
      );
    });

    /** Sends orders until it is stopped. Every second order is repeated with its key until it has committed. */
    const customer = async (chain: Chain, orders: Order[], stop: AbortSignal): Promise<void> => {
      for (let insists = true; !stop.aborted; insists = !insists) {
        const order = { name: randomUUID(), chain, status: 0 };
        orders.push(order);
        while ((order.status = await send(order.name, chain)) !== 200) {
          await sleep(200);
          if (!insists || stop.reason === "over") break;
        }
      }
    };

    const expectWholeUnderLoad = async (
      chains: readonly Chain[],
      faults: readonly (() => Promise<unknown>)[],
    ): Promise<void> => {
      const [stop, orders] = [new AbortController(), [] as Order[]];
      onTestFinished(() => stop.abort("over"));
      const customers = chains.map((chain) => customer(chain, orders, stop.signal));
      const committed = (chain: Chain) => orders.filter((each) => each.chain === chain && each.status === 200).length;
      const progress = () => {
        const wanted = chains.map((chain) => committed(chain) + 2);
        const said = () =>
          `each chain commits\n${services.group.all.map((each) => each.said.slice(-1_500)).join("\n")}`;
        return eventually(
          said,
          async () => chains.every((chain, place) => committed(chain) >= wanted[place]!),
          4 * RECOVERY_MS,
        );
      };
      await progress();
      for (const fault of faults) await fault().then(progress);
      stop.abort();
      await Promise.all(customers);
      const wrong = async () => {
        const stored = new Map(
          await Promise.all(
            [...new Set(chains.flat())].map(async (name) => [name, await services.orders(name)] as const),
          ),
        );
        return orders.flatMap(({ name, chain, status }) => {
          const found = chain.map((each) => stored.get(each)!.filter((other) => other === name).length).join("");
          return (status === 200 ? /^1+$/ : /^(0+|1+)$/).test(found) ? [] : [`${chain.join()}: ${status} ${found}`];
        });
      };
      await expect.poll(wrong).toEqual([]);
      await expect.poll(() => services.postgres.prepared()).toEqual([]);
    };

    test("in opposite orders commits in both", async () => {
      const chain: Chain = ["rails-sqlite", "go", "laravel-sqlite"];
      await expectWholeUnderLoad(
        [chain, chain.toReversed()],
        Array(byTier({ quick: 1, ci: 1, soak: 10 })).fill(async () => undefined),
      );
    });

    test.each(byTier<readonly Name[]>({ quick: ["rails-sqlite"], ci: ["rails-sqlite"], soak: RECIPES }))(
      "stays whole when the processes of %s, the coordinator and the database are killed",
      async (recipe) => {
        const { postgres, group } = services;
        const sidecar = services.sidecars.get(recipe)!;
        await expectWholeUnderLoad(chainsOf(recipe), [
          () => services.restartWith(recipe, {}),
          () => sidecar.kill().then(() => sidecar.start()),
          () => group.coordinator.kill().then(() => group.coordinator.start()),
          () => postgres.kill().then(() => postgres.start()),
        ]);
      },
    );
  },
);
