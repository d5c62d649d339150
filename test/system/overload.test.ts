/**
 * Five times the load that saturates a cluster: what is committed in time stays above four fifths of saturation, the
 * rest is refused before it begins with a hint, nothing stays behind. Load and saturation are measured in turns, since
 * other work on the machine changes both; few rounds are enough where it is quiet.
 */

import { afterEach, expect, test } from "vitest";
import { contradictionsIn } from "./ledgers.ts";
import { CUSTOMERS, Generators, type Figures } from "./generators.ts";
import { memoryMib } from "./memory.ts";
import { Cluster, eventually, inCi } from "./processes.ts";

const seed = Number(process.env["SEED"] ?? 1);
const TIMES = 5;
const KEPT = 0.8;
/** Of one transaction, from the application's call on. */
const TIMEOUT_MS = 1_000;
/** A millisecond or so of a bank's time for each branch, so that the banks are what is saturated. */
const WEIGHT = 5_000;
const CLIENTS = 64;
const [FEWEST_ROUNDS, MOST_ROUNDS] = inCi ? [8, 40] : [3, 15];
const round = { beforeMs: 500, ms: 1_000 };
const MOST_MIB = 512;
const everyPair = [
  ["bank-a", "bank-b"],
  ["bank-b", "bank-c"],
  ["bank-c", "bank-a"],
] as const;

let cluster: Cluster;
const generators: Generators[] = [];

async function start(): Promise<void> {
  cluster = await Cluster.open({ banks: 3, customers: 4 * CUSTOMERS });
  await cluster.start();
}

function generate(pairs: readonly (readonly [string, string])[], first: number, count: number): Generators {
  const made = new Generators(cluster, { pairs, timeoutMs: TIMEOUT_MS, weight: WEIGHT, seed }, { first, count });
  generators.push(made);
  return made;
}

afterEach(async () => {
  for (const each of generators.splice(0)) each.kill();
  await cluster.close();
});

/** Everything has its answer, no branch and no lock is left, and the books say what was told. */
async function endsWell(of: readonly Generators[]): Promise<void> {
  const told = await Promise.all(of.map((each) => each.stop()));
  await cluster.settled();
  const wrong = contradictionsIn(cluster.banks, {
    committed: told.flatMap(({ committed }) => committed),
    notDone: told.flatMap(({ notDone }) => notDone),
  });
  expect(wrong, wrong.slice(0, 20).join("\n")).toEqual([]);
  for (const { name, pid } of cluster.servers) expect(memoryMib(pid), name).toBeLessThan(MOST_MIB);
}

/** What could not be taken was refused for load, and told when to come again; few were taken in vain. */
function expectRefusals(...all: readonly Figures[]): void {
  const sum = (of: (each: Figures) => number): number => all.reduce((total, each) => total + of(each), 0);
  const refused = sum((each) => each.refused["OVERLOADED"] ?? 0);
  const inVain = sum(({ aborted, unknown, late }) => unknown + late + (aborted["TIMEOUT"] ?? 0));
  const figures = JSON.stringify(all);
  expect(new Set(all.flatMap((each) => Object.keys(each.refused))), figures).toEqual(new Set(["OVERLOADED"]));
  expect(refused, figures).toBeGreaterThan(inVain);
  for (const { hintsMs } of all) if (hintsMs !== null) expect(hintsMs.shortest).toBeGreaterThan(0);
}

test(`five times what saturates it: four fifths and more are committed in time (SEED=${seed})`, async () => {
  await start();
  const load = generate(everyPair, 0, 3);
  const rounds: { readonly saturated: Figures; readonly overloaded: Figures }[] = [];
  const mean = (of: (each: (typeof rounds)[number]) => Figures): number =>
    rounds.reduce((sum, each) => sum + of(each).inTimePerSecond, 0) / rounds.length;
  let kept = 0;
  do {
    const saturated = await load.measure({ clients: CLIENTS, rate: 0 }, round);
    const rate = TIMES * Math.max(saturated.inTimePerSecond, mean((each) => each.saturated) || 0);
    const overloaded = await load.measure({ clients: 0, rate }, round);
    rounds.push({ saturated, overloaded });
    kept = mean((each) => each.overloaded) / mean((each) => each.saturated);
  } while (rounds.length < FEWEST_ROUNDS || (kept < KEPT && rounds.length < MOST_ROUNDS));
  const figures = rounds.map(({ saturated, overloaded }) => JSON.stringify({ saturated, overloaded })).join("\n");
  expect(kept, figures).toBeGreaterThan(KEPT);
  const offered = rounds.reduce((sum, { overloaded }) => sum + overloaded.offeredPerSecond, 0) / rounds.length;
  expect(offered, figures).toBeGreaterThan(0.8 * TIMES * mean((each) => each.saturated));
  expectRefusals(...rounds.map(({ overloaded }) => overloaded));
  await endsWell([load]);
}, 300_000);

test.runIf(inCi)("a coordinator that is killed under such a load recovers while it goes on", async () => {
  await start();
  const load = generate(everyPair, 0, 3);
  const saturated = await load.measure({ clients: CLIENTS, rate: 0 }, round);
  const rate = TIMES * saturated.inTimePerSecond;
  await load.measure({ clients: 0, rate }, round);
  for (let kill = 0; kill < 5; kill += 1) {
    await cluster.coordinator.kill();
    expect(await cluster.coordinator.start(), cluster.said()).toBe(true);
    await cluster.linked();
    await eventually("transactions are committed in time again", async () => {
      const { inTime } = await load.measure({ clients: 0, rate }, { beforeMs: 0, ms: 200 });
      return inTime > 0;
    });
  }
  await endsWell([load]);
});

test.runIf(inCi)(
  "what finishes is never refused under such a load: commits, aborts, status asks, retries of known ids",
  async () => {
    await start();
    const { client, caller } = cluster;
    const change = "UPDATE savings SET balance = balance + ? WHERE customer = ?";
    const opened = await Promise.all(
      Array.from({ length: 20 }, async (_, index) => {
        const transaction = await client.begin();
        await transaction.on("bank-a").sql(change, [-1, 1 + index]);
        await transaction.on("bank-b").sql(change, [1, 1 + index]);
        return transaction;
      }),
    );
    const other = { participant: "bank-a", operations: [{ sql: { statement: "UPDATE savings SET balance = 0" } }] };
    const known = await client.submit({
      branches: [{ participant: "bank-a", operations: [{ sql: change, parameters: [0, 100] }] }],
    });
    const load = generate(everyPair, 0, 3);
    const saturated = await load.measure({ clients: CLIENTS, rate: 0 }, round);
    await load.measure({ clients: 0, rate: TIMES * saturated.inTimePerSecond }, { beforeMs: 1_000, ms: 0 });
    const outcomes = [];
    for (const [index, transaction] of opened.entries()) {
      // Work too: it has begun, and holds locks.
      await transaction.on("bank-c").sql(change, [0, 1 + index]);
      outcomes.push(index % 4 === 3 ? await transaction.abort() : await transaction.commit());
      expect(await client.transaction(transaction.id)).toMatchObject({ transaction: transaction.id });
      expect(await caller.retry(known.transaction ?? "", [other])).toBe("OUTCOME_KIND_COMMITTED");
    }
    const overloaded = await load.load({ clients: 0, rate: 0 });
    expectRefusals(overloaded);
    expect(outcomes.map(({ kind }) => kind)).toEqual(
      opened.map((_, index) => (index % 4 === 3 ? "aborted" : "committed")),
    );
    await endsWell([load]);
  },
);

test.runIf(inCi)("one bank of three that stops under load: transactions of the others go on", async () => {
  await start();
  const concerned = generate(everyPair.slice(1), 0, 1);
  const others = generate(everyPair.slice(0, 1), 1, 2);
  const both = async (clients: number, rate: number, beforeMs: number): Promise<readonly [Figures, Figures]> => {
    const measured = { beforeMs, ms: 1_000 };
    return Promise.all([concerned.measure({ clients, rate }, measured), others.measure({ clients, rate }, measured)]);
  };
  const [, before] = await both(CLIENTS / 2, 0, 1_000);
  const rate = 2 * before.inTimePerSecond;
  cluster.participants[2]?.signal("SIGSTOP");
  // Until the last of its votes that were on their way are told.
  await both(0, rate, TIMEOUT_MS);
  const rounds: Figures[] = [];
  const refused: Figures[] = [];
  let perSecond = 0;
  do {
    const [stuck, free] = await both(0, rate, 0);
    expect(stuck.inTime).toBe(0);
    refused.push(stuck);
    rounds.push(free);
    perSecond = rounds.reduce((sum, { inTimePerSecond }) => sum + inTimePerSecond, 0) / rounds.length;
  } while (perSecond < before.inTimePerSecond / 2 && rounds.length < MOST_ROUNDS);
  cluster.participants[2]?.signal("SIGCONT");
  expectRefusals(...refused);
  expect(perSecond, JSON.stringify({ before, rounds })).toBeGreaterThan(before.inTimePerSecond / 2);
  await eventually("the bank is taken up again", async () => {
    const { inTime } = await concerned.measure({ clients: 8, rate: 0 }, { beforeMs: 0, ms: 200 });
    return inTime > 0;
  });
  await endsWell([concerned, others]);
});
