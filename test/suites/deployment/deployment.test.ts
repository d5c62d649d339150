/** Coordinators are stopped and started one after the other, as a deployment does it: clients notice nothing. */

import { afterAll, beforeAll, expect, test } from "vitest";
import { connect, type Client, type Outcome } from "../../../node/client/index.ts";
import { Cluster, NEVER_MS, RECOVERY_MS, type Server } from "../../support/processes/processes.ts";

const CLIENTS = 8;
/** A customer whose rows no client locks. */
const SPARE_CUSTOMER = 2 * CLIENTS + 1;

let cluster: Cluster;
let client: Client;
beforeAll(async () => {
  // A bank that has waited this long asks the other one, which aborts what a slow link has not brought it yet.
  const participantArgs = ["--times-decision-ms", String(NEVER_MS)];
  cluster = await Cluster.open({ standbys: 1, customers: 32, participantArgs });
  await cluster.start();
  await cluster.meshed();
  client = connect(
    [cluster.coordinator, ...cluster.standbys].map(({ address }) => address),
    { defaultTimeoutMs: RECOVERY_MS },
  );
});
afterAll(async () => {
  client.close();
  await cluster.close();
});

const sql = "UPDATE savings SET balance = balance + 1 WHERE customer = ?";

function submit(customer: number): Promise<Outcome> {
  const operations = [{ sql, parameters: [customer] }];
  return client.submit({ branches: cluster.banks.map(({ name }) => ({ participant: name, operations })) });
}

function stepByStep(customer: number): Promise<Outcome> {
  return client.transact(async (transaction) => {
    for (const { name } of cluster.banks) await transaction.on(name).sql(sql, [customer]);
  });
}

test.each(["stopped", "killed"] as const)(
  "a coordinator that is %s hands its clients to the other one",
  async (how) => {
    const outcomes: string[] = [];
    const answered = new Set<number>();
    const stop = new AbortController();
    const work = async (customer: number, run: (customer: number) => Promise<Outcome>): Promise<void> => {
      while (!stop.signal.aborted) {
        const outcome = await run(customer);
        answered.add(customer);
        outcomes.push(outcome.kind === "committed" ? outcome.kind : JSON.stringify(outcome));
      }
    };
    const all = Array.from({ length: CLIENTS }, (_, index) => [
      work(2 * index + 1, submit),
      work(2 * index + 2, stepByStep),
    ]);
    const replace = async (server: Server): Promise<void> => {
      await server.kill(how === "stopped" ? "SIGTERM" : "SIGKILL");
      // The other coordinator answers while this one is down. Only a death leaves clients that wait for their outcomes.
      // A submit would be one of them if it left before the client has seen the connection end; a begin is repeated.
      expect(await stepByStep(SPARE_CUSTOMER)).toMatchObject({ kind: "committed" });
      expect(await submit(SPARE_CUSTOMER)).toMatchObject({ kind: "committed" });
      answered.clear();
      if (how === "stopped") await expect.poll(() => answered.size).toBe(2 * CLIENTS);
      await server.start();
      await cluster.linked();
    };
    for (const server of [cluster.coordinator, ...cluster.standbys]) await replace(server);
    stop.abort();
    await Promise.all(all.flat());
    // The outcome of a commit that was under way at a death is told when its coordinator is back.
    expect(outcomes.filter((each) => each !== "committed")).toEqual([]);
  },
);
