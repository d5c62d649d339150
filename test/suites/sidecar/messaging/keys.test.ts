/** An idempotency key: a request that is sent again changes nothing, and gets the first one's answer. */

import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { connect, NemconError, type Client, type Outcome } from "../../../../node/client/index.ts";
import { Cluster, eventually, NEVER_MS } from "../../../support/processes/processes.ts";
import { inSoak } from "../../../support/counts.ts";

const PROTOCOLS: readonly string[] = inSoak ? ["2pc", "3pc", "paxos-commit"] : ["2pc"];
const REQUESTS = inSoak ? 500 : 60;
/** After slow answers a coordinator admits only a few requests at once. The bursts here then need more than ten retries. */
const PATIENT = { retryBudget: { ratio: 1, reserve: 10_000 } };

let cluster: Cluster;
let clients: readonly [Client, Client];
beforeAll(async () => {
  cluster = await Cluster.open({ banks: 2, standbys: 1, acceptors: 3 });
  await cluster.start();
  await cluster.meshed();
  clients = [connect(cluster.coordinator.address, PATIENT), connect(cluster.standbys[0]?.address ?? "", PATIENT)];
});
afterAll(async () => {
  for (const client of clients) client.close();
  await cluster.close();
});

const sql = "UPDATE checking SET balance = balance + ? WHERE customer = ? RETURNING balance";

interface Move {
  readonly key: string;
  readonly customer: number;
  readonly by?: number;
  readonly protocol?: string;
  readonly timeoutMs?: number;
}

/** Moves money from one bank to the other. */
function move(client: Client, { key, customer, by = 1, protocol = "2pc", timeoutMs = 60_000 }: Move): Promise<Outcome> {
  return client.submit({
    key,
    protocol,
    timeoutMs,
    branches: [
      { participant: "bank-a", operations: [{ sql, parameters: [-by, customer] }] },
      { participant: "bank-b", operations: [{ sql, parameters: [by, customer] }] },
    ],
  });
}

async function balances(customer: number): Promise<number[]> {
  const read = "SELECT balance FROM checking WHERE customer = ?";
  const results = await Promise.all(
    ["bank-a", "bank-b"].map((bank) => clients[1].query(bank, read, [customer], { timeoutMs: NEVER_MS })),
  );
  return results.map(({ rows }) => Number(rows[0]?.[0]));
}

test("the same request again, at either coordinator, is answered by the first one's outcome", async () => {
  const before = await balances(1);
  const request = { key: "order-1", customer: 1 };
  const first = await move(clients[0], request);
  expect(first.kind).toBe("committed");
  for (const client of clients) expect(await move(client, request)).toEqual(first);
  const other = await move(clients[1], { ...request, by: 2 });
  expect(other).toMatchObject({ kind: "aborted", reason: "KEY_REUSED" });
  expect(await balances(1)).toEqual([before[0]! - 1, before[1]! + 1]);
});

test("an abort frees the key", async () => {
  const [client] = clients;
  const key = "order-2";
  const fails = await client.submit({
    key,
    branches: [{ participant: "bank-a", operations: [{ sql, parameters: [1, 2], expect: { rows: 7 } }] }],
  });
  expect(fails).toMatchObject({ kind: "aborted", reason: "EXPECTATION_FAILED" });
  expect((await move(client, { key, customer: 2 })).kind).toBe("committed");
});

test.each(PROTOCOLS)(
  "one effect and equal answers for requests at once, over kills and restarts: %s",
  async (protocol) => {
    const request = { key: `many-${protocol}`, customer: 10 + PROTOCOLS.indexOf(protocol), protocol };
    const before = await balances(request.customer);
    const asked = Array.from({ length: REQUESTS }, (_, at) => move(clients[at % 2 === 0 ? 0 : 1], request));
    await Promise.race(asked);
    await cluster.coordinator.kill();
    await cluster.start();
    const outcomes = await Promise.all(asked);
    await Promise.all(cluster.servers.map((server) => server.kill()));
    await cluster.start();
    await cluster.meshed();
    outcomes.push(...(await Promise.all(clients.map((client) => move(client, request)))));
    const [first] = outcomes;
    expect(first?.kind).toBe("committed");
    for (const outcome of outcomes) expect(outcome).toEqual(first);
    expect(await balances(request.customer)).toEqual([before[0]! - 1, before[1]! + 1]);
  },
);

test("a function whose key was used does not run again, and its value comes back", async () => {
  let runs = 0;
  const buy = (client: Client) =>
    client.transact(
      async (transaction) => {
        runs += 1;
        await transaction.on("bank-a").sql(sql, [-1, 3]);
        return { seat: "12a" };
      },
      { key: "seat", keyAt: "bank-a" },
    );
  const first = await buy(clients[0]);
  expect(first).toMatchObject({ kind: "committed", value: { seat: "12a" } });
  const again = await buy(clients[1]);
  expect(again).toMatchObject({
    kind: "committed",
    transaction: "transaction" in first && first.transaction,
    value: { seat: "12a" },
  });
  expect(runs).toBe(1);
});

test("a value that is too large to keep aborts the transaction", async () => {
  const before = await balances(6);
  const large = clients[0].transact(
    async (transaction) => {
      await transaction.on("bank-a").sql(sql, [1, 6]);
      return "x".repeat(100_000);
    },
    { key: "large", keyAt: "bank-a" },
  );
  await expect(large).rejects.toMatchObject({ reason: "MESSAGE_TOO_LARGE" });
  expect(await balances(6)).toEqual(before);
});

test("of functions with one key that run at once only one has an effect, and all get its value", async () => {
  const before = await balances(4);
  let runs = 0;
  const outcomes = await Promise.all(
    Array.from({ length: 20 }, (_, at) =>
      clients[at % 2 === 0 ? 0 : 1].transact(
        async (transaction) => {
          runs += 1;
          const value = runs;
          for (const bank of ["bank-a", "bank-b"]) await transaction.on(bank).sql(sql, [1, 4]);
          return value;
        },
        { key: "at once", keyAt: "bank-a" },
      ),
    ),
  );
  const values = new Set(outcomes.map((outcome) => (outcome.kind === "committed" ? outcome.value : outcome)));
  expect([...values]).toHaveLength(1);
  expect(await balances(4)).toEqual(before.map((each) => each + 1));
});

test("a coordinator that is gone holds up only what may be decided, and answers when it is back", async () => {
  const client = connect([cluster.coordinator.address, cluster.standbys[0]?.address ?? ""], PATIENT);
  onTestFinished(() => client.close());
  const total = async () =>
    (await Promise.all(requests.map(({ customer }) => balances(customer)))).map(([a = 0, b = 0]) => b - a);
  const requests = Array.from({ length: 40 }, (_, at) => ({
    key: `gone-${at}`,
    customer: 20 + at,
    timeoutMs: 8_000,
  }));
  const before = await total();
  // On a busy machine a request with so little time may be refused. Nothing of it is begun then.
  const asked = requests.map((request) =>
    move(client, request).catch((error: unknown) => {
      if (NemconError.is(error) && error.reason === "OVERLOADED") return null;
      throw error;
    }),
  );
  await Promise.race(asked);
  await cluster.coordinator.kill();
  const outcomes = (await Promise.all(asked)).filter((outcome) => outcome !== null);
  expect(outcomes).not.toEqual([]);
  const inProgress = outcomes.filter((outcome) => outcome.kind === "aborted" && outcome.reason === "KEY_IN_PROGRESS");
  const committed = outcomes.filter(({ kind }) => kind === "committed");
  // The other coordinator waits for the earlier request until shortly before the deadline, which a busy machine misses.
  // If it has refused the retry for load, the unknown outcome is still that of the first coordinator.
  const late = outcomes.filter(({ kind }) => kind === "unknown");
  expect((await move(client, { key: "gone-later", customer: 19, timeoutMs: 60_000 })).kind).toBe("committed");
  expect(committed.length + inProgress.length + late.length, JSON.stringify(outcomes)).toBe(outcomes.length);
  await cluster.start();
  const again = await Promise.all(requests.map(({ key, customer }) => move(client, { key, customer })));
  expect(again.filter(({ kind }) => kind !== "committed")).toEqual([]);
  expect(await total()).toEqual(before.map((difference) => difference + 2));
});

// The last one: the coordinator takes a participant that has just started for slow, and refuses requests with little time.
test("while a participant is down a request with a key is refused like one without", async () => {
  const [, bank] = cluster.participants;
  const request = { key: "down", customer: 7 };
  const client = connect(cluster.coordinator.address, { retryBudget: { ratio: 0, reserve: 0 } });
  onTestFinished(() => client.close());
  await bank?.kill();
  await eventually("the participant is down", async () => {
    const outcome = await client.submit({
      branches: [{ participant: "bank-b", operations: [{ sql: "SELECT 1" }] }],
    });
    return outcome.kind === "aborted" && outcome.reason === "PARTICIPANT_UNREACHABLE";
  });

  expect(await move(client, { ...request, timeoutMs: NEVER_MS })).toMatchObject({
    kind: "aborted",
    reason: "PARTICIPANT_UNREACHABLE",
  });

  await cluster.start();
  await eventually("the request is carried out", async () => (await move(client, request)).kind === "committed");
});
