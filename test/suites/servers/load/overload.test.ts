/**
 * More clients than a coordinator takes at a time: transactions go on being committed, the rest is refused before it
 * begins with a hint, and nothing stays behind. How much is committed in time is held in virtual time by
 * test/coordinator/admission/admission.test.ts.
 */

import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { contradictionsIn } from "../../../support/processes/ledgers.ts";
import { CUSTOMERS, Generators } from "./generators.ts";
import { memoryMib } from "../../../support/processes/memory.ts";
import { Cluster } from "../../../support/processes/processes.ts";
import type { Saw } from "../../../support/processes/load.ts";
import { byTier, firstSeed } from "../../../support/counts.ts";

/** Of one transaction, from the application's call on. */
const TIMEOUT_MS = 30_000;
/** A millisecond or so of a bank's time for each branch, so that the banks are what is saturated. */
const WEIGHT = 5_000;
/** Half as many may wait for one bank. */
const QUEUE = byTier({ quick: 40, ci: 40, soak: 1_000 });
const overload = { clients: 2 * QUEUE };
const COMMITS = byTier({ quick: 20, ci: 20, soak: 2_000 });
const KILLS = byTier({ quick: 1, ci: 1, soak: 5 });
const MOST_MIB = 512;

const everyPair = [
  ["bank-a", "bank-b"],
  ["bank-b", "bank-c"],
  ["bank-c", "bank-a"],
] as const;

let cluster: Cluster;
const generators: Generators[] = [];
/** How many were started: each has customers and numbers of its own. */
let started = 0;
const committed: number[] = [];
const notDone: number[] = [];

beforeAll(async () => {
  const coordinatorArgs = ["--limits-queue", String(QUEUE)];
  cluster = await Cluster.open({ banks: 3, customers: 5 * CUSTOMERS, coordinatorArgs });
  await cluster.start();
});
afterAll(() => cluster.close());
afterEach(() => {
  for (const each of generators.splice(0)) each.kill();
});

function generate(pairs: readonly (readonly [string, string])[]): Generators {
  const orders = { pairs, timeoutMs: TIMEOUT_MS, weight: WEIGHT, seed: firstSeed };
  const made = new Generators(cluster, orders, { first: started, count: 1 });
  started += 1;
  generators.push(made);
  return made;
}

/** Everything has its answer, no branch and no lock is left, and the books say what was told. */
async function endsWell(): Promise<void> {
  for (const told of await Promise.all(generators.map((each) => each.stop()))) {
    for (const number of told.committed) committed.push(number);
    for (const number of told.notDone) notDone.push(number);
  }
  await cluster.settled();
  const wrong = contradictionsIn(cluster.banks, { committed, notDone });
  expect(wrong, wrong.slice(0, 20).join("\n")).toEqual([]);
  for (const { name, pid } of cluster.servers) expect(memoryMib(pid), name).toBeLessThan(MOST_MIB);
}

const isRefusing = ({ refused }: Saw): boolean => "OVERLOADED" in refused;

/** What could not be taken was refused for load, and told when to come again. */
function expectRefusals(seen: Saw): void {
  expect(Object.keys(seen.refused), JSON.stringify(seen)).toEqual(["OVERLOADED"]);
  expect(seen.hintsMs?.shortest).toBeGreaterThan(0);
}

const commits = (seen: Saw): boolean => seen.committed >= COMMITS;

test(`it refuses what is too much and commits the rest, also after a kill of the coordinator (SEED=${firstSeed})`, async () => {
  const load = generate(everyPair);
  expectRefusals(await load.until("it refuses", overload, isRefusing));
  await load.until("it commits and refuses", overload, (seen) => commits(seen) && isRefusing(seen));
  for (let kill = 0; kill < KILLS; kill += 1) {
    await cluster.coordinator.kill();
    await cluster.start();
    await load.until("it commits again", overload, commits);
  }
  await endsWell();
});

test("what finishes is never refused under such a load: commits, aborts, status asks, retries of known ids", async () => {
  const { client, caller } = cluster;
  const change = "UPDATE savings SET balance = balance + ? WHERE customer = ?";
  const opened = await Promise.all(
    Array.from({ length: 8 }, async (_, index) => {
      const transaction = await client.begin({ timeoutMs: 60_000 });
      await transaction.on("bank-a").sql(change, [-1, 1 + index]);
      await transaction.on("bank-b").sql(change, [1, 1 + index]);
      return transaction;
    }),
  );
  const other = { participant: "bank-a", operations: [{ sql: { statement: "UPDATE savings SET balance = 0" } }] };
  const known = await client.submit({
    branches: [{ participant: "bank-a", operations: [{ sql: change, parameters: [0, 100] }] }],
  });
  const load = generate(everyPair);
  expectRefusals(await load.until("it refuses", overload, isRefusing));
  const kinds = await Promise.all(
    opened.map(async (transaction, index) => {
      // Work too: it has begun, and holds locks.
      await transaction.on("bank-c").sql(change, [0, 1 + index]);
      const { kind } = index % 4 === 3 ? await transaction.abort() : await transaction.commit();
      expect(await client.transaction(transaction.id)).toMatchObject({ transaction: transaction.id });
      return kind;
    }),
  );
  expect(await caller.retry(known.transaction ?? "", [other])).toBe("OUTCOME_KIND_COMMITTED");
  expect(kinds).toEqual(opened.map((_, index) => (index % 4 === 3 ? "aborted" : "committed")));
  await endsWell();
});

test("one bank of three that stops under load: transactions of the others go on", async () => {
  const [concerned, others] = [generate(everyPair.slice(1)), generate(everyPair.slice(0, 1))];
  const some = { clients: 8 };
  await Promise.all([concerned, others].map((load) => load.until("it commits", some, commits)));
  await concerned.load({ clients: 0 });
  const stopped = cluster.participants[2];
  stopped?.signal("SIGSTOP");
  try {
    const stuck = await concerned.until("what needs the bank is refused", overload, isRefusing);
    expect(stuck.committed).toBe(0);
    expectRefusals(stuck);

    await others.until("the others commit", some, commits);
  } finally {
    stopped?.signal("SIGCONT");
  }
  await concerned.until("the bank is taken up again", some, commits);
  await endsWell();
});
