/** One failure stays one failure: a dead acceptor delays nobody, and a dead participant costs its own transactions alone. */

import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { connect, type Client, type Outcome } from "../../../node/client/index.ts";
import { Cluster, NEVER_MS } from "../../support/processes/processes.ts";

const CLIENTS = 20;
/** Of a coordinator. Half of it may wait for one participant. */
const QUEUE = 50;

let cluster: Cluster;
let client: Client;
beforeAll(async () => {
  // No timeout fires: a transaction that waited for one would never end.
  cluster = await Cluster.open({
    banks: 3,
    acceptors: 3,
    coordinatorArgs: ["--limits-queue", String(QUEUE)],
    participantArgs: ["--times-decision-ms", String(NEVER_MS), "--times-retry-cap-ms", String(NEVER_MS)],
  });
  await cluster.start();
  await cluster.meshed();
  client = cluster.client;
});
afterAll(() => cluster.close());

/** Deposits a coin into an account of its own at each bank, and reads what is there then. */
function deposit(customer: number, ...banks: readonly string[]): Promise<Outcome> {
  const sql = "UPDATE savings SET balance = balance + 1 WHERE customer = ? RETURNING balance";
  const branches = banks.map((participant) => ({ participant, operations: [{ sql, parameters: [customer] }] }));
  return client.submit({ branches, timeoutMs: NEVER_MS });
}

test("an acceptor that has the votes dies: what is under way commits, with its results, as if nothing had happened", async () => {
  const outcomes: Outcome[] = [];
  let isDead = false;
  const runOn = async (customer: number): Promise<void> => {
    for (let isLast = false; !isLast;) {
      isLast = isDead;
      if (outcomes.push(await deposit(customer, "bank-a", "bank-b")) !== 5 * CLIENTS) continue;
      await cluster.acceptors[0]?.kill();
      isDead = true;
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, (_, index) => runOn(index + 1)));
  for (const outcome of outcomes) {
    const results = outcome.kind === "committed" ? outcome.results : {};
    expect(Object.keys(results).toSorted(), JSON.stringify(outcome)).toEqual(["bank-a", "bank-b"]);
  }
});

test("a participant dies: its transactions are told so without a timeout, and the others go on, however many those are", async () => {
  const unreachable = { kind: "aborted", reason: "PARTICIPANT_UNREACHABLE", detail: "no link to bank-b" };
  // With retries a submit would wait until the participant is back.
  client = connect(cluster.coordinator.address, { retryBudget: { ratio: 0, reserve: 0 } });
  onTestFinished(() => client.close());
  await cluster.participants[1]?.kill();
  const noticing = await Promise.all(
    Array.from({ length: CLIENTS }, (_, index) => deposit(index + 1, "bank-a", "bank-b")),
  );
  for (const outcome of noticing) expect(outcome).toMatchObject(unreachable);

  for (let customer = 1; customer <= QUEUE; customer += 1) {
    const told = await Promise.all([deposit(customer, "bank-a", "bank-b"), deposit(customer, "bank-b")]);
    for (const outcome of told) expect(outcome).toMatchObject(unreachable);
  }

  await expect(cluster.client.query("bank-b", "SELECT 1", [], { timeoutMs: NEVER_MS })).rejects.toMatchObject({
    reason: "PARTICIPANT_UNREACHABLE",
  });

  expect((await deposit(1, "bank-a")).kind).toBe("committed");
  expect((await deposit(1, "bank-a", "bank-c")).kind).toBe("committed");
  await cluster.start();
  await cluster.settled();
  expect((await deposit(1, "bank-a", "bank-b")).kind).toBe("committed");
});
