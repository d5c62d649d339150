/** What must hold after the faults of faults.test.ts, when the load has stopped. */

import { expect } from "vitest";
import type { Cluster } from "./cluster.ts";
import type { Operation } from "./history.ts";
import type { Load } from "./load.ts";
import type { Checker } from "./porcupine.ts";

const column = async ({ postgres }: Cluster, database: string, query: string) =>
  (await postgres.primary.sql(database, query)).flat();
const ids = (cluster: Cluster, database: string, table: string) =>
  column(cluster, database, `SELECT id FROM ${table} ORDER BY id COLLATE "C"`);

export function expectAllAlive({ group }: Cluster): void {
  const dead = group.all.filter(({ isAlive }) => !isAlive);
  expect(dead.map(({ name, stderr }) => `${name}: ${stderr.slice(-3_000)}`)).toEqual([]);
}

export async function untilAllIsTaken(cluster: Cluster): Promise<void> {
  const { group, postgres, address } = cluster;
  const counts = async () =>
    [(await ids(cluster, "stock", "taken")).length, (await ids(cluster, "orders", "entry")).length] as const;
  const isAllTaken = () => counts().then(([taken, sent]) => taken >= sent);
  await group.until("every message is taken", isAllTaken).catch(async (error: Error) => {
    const { text: topics } = await group.access.request(address, "/v1/messages?at=orders");
    const prepared = await postgres.primary.prepared();
    throw new Error(`${(await counts()).join(" of ")}: ${topics} ${prepared.join()} ${error.message}`);
  });
}

/** Each row and message of a committed transaction is there once, and there are no others. @returns their number */
export async function expectEachEffectOnce(cluster: Cluster, { told, readers }: Load): Promise<number> {
  const { group, postgres } = cluster;
  await group.until("nothing is prepared", async () => (await postgres.primary.prepared()).length === 0);
  const orders = await ids(cluster, "orders", "entry");
  expect([await ids(cluster, "stock", "entry"), await ids(cluster, "stock", "taken")]).toEqual([orders, orders]);
  for (const [id, { kind, transaction }] of told)
    if (kind === "unknown" && transaction)
      await group.until(`${transaction} has an outcome`, async () => {
        const answer = await readers.readTransaction(transaction, 10_000);
        told.set(id, { kind: answer ?? kind });
        return answer === "committed" || answer === "aborted";
      });
  expect(orders).toEqual([...told].flatMap(([id, { kind }]) => (kind === "committed" ? id : [])).toSorted());
  return orders.length;
}

/** @returns the number of fenced writes */
export async function expectRisingTokens(cluster: Cluster): Promise<number> {
  const tokensOf = async (database: string, lock: string) =>
    (await column(cluster, database, `SELECT token FROM fenced WHERE lock = '${lock}' ORDER BY at`)).map(Number);
  const leaders = await tokensOf("stock", "leader");
  // A leader writes once, and a holder of the other lock several times.
  expect(leaders).toEqual([...new Set(leaders)]);
  const all = [leaders, await tokensOf("stock", "recorded"), await tokensOf("orders", "recorded")];
  for (const tokens of all) {
    expect(tokens.length).toBeGreaterThan(0);
    expect(tokens).toEqual(tokens.toSorted((one, other) => one - other));
  }
  return all.flat().length;
}

export async function expectNoTrouble(cluster: Cluster, { refusals, keyedInRestarts }: Load): Promise<void> {
  const failed = keyedInRestarts.filter(({ told }) => told instanceof Error || told.kind !== "committed");
  expect(failed, "keyed submits that failed in a rolling restart").toEqual([]);
  expect([...refusals]).not.toContain("NOT_MINE");
  expect(await column(cluster, "journals", "SELECT name FROM nemcon.names")).toHaveLength(cluster.isTogether ? 4 : 3);
  const lines = cluster.group.all.flatMap(({ stderr }) => stderr.split("\n"));
  expect(lines.filter((line) => line.includes('"alarm"'))).toEqual([]);
}

/** Until the replicas have stopped, none of them calls a commit aborted that the new primary lacks. */
export async function expectStopAfterLaggingFailover({
  group,
  postgres,
  coordinators,
  address,
}: Cluster): Promise<void> {
  const lost = await postgres.failOverWithout(() =>
    Promise.all(["orders", "stock"].map((at) => group.commit(address, `lost at ${at}`, at))),
  );
  const ask = () =>
    coordinators.flatMap((each) => lost.map((id) => group.access.request(each.address, `/v1/transactions/${id}`)));
  await group.until("all replicas have stopped", async () => {
    const answers = await Promise.allSettled(ask());
    expect(JSON.stringify(answers)).not.toContain("aborted");
    return group.all.every(({ isAlive }) => !isAlive);
  });
  expect(group.all.filter(({ stderr }) => !stderr.includes('"alarm":"stale-store"'))).toEqual([]);
}

/** For each model, what a replica would tell that is behind. */
const staleReads: Record<Operation["model"], (read: Operation, earlier: readonly Operation[]) => Operation | null> = {
  transaction: (read, earlier) =>
    earlier.some(({ answer }) => answer === "committed") ? { ...read, answer: "open" } : null,
  key: (read, earlier) =>
    earlier.some(({ answer }) => answer !== "open" && answer !== "unanswered") ? { ...read, answer: "open" } : null,
  lock: (read, earlier) => {
    const [before, last] = earlier.filter(({ kind, answer }) => kind === "acquire" && answer === "done").slice(-2);
    if (before === undefined || last === undefined || before.token! > last.token!) return null;
    return { ...read, holder: before.holder!, token: before.token! };
  },
};

/** The history is linearizable, and would not be with one stale answer in each model. */
export async function expectLinearizable(history: readonly Operation[], check: Checker): Promise<void> {
  const violations = (await check(history)).map(({ object, unexplained }) => {
    const before = history.filter((each) => each.object === object && each.callUs <= unexplained.returnUs);
    return { unexplained, before: before.slice(-30).map((each) => JSON.stringify(each)) };
  });
  expect(violations, "not linearizable").toEqual([]);

  const falsified = [...history];
  const objects = Object.entries(staleReads).map(([model, falsify]) => {
    for (const [at, read] of [...history.entries()].toReversed()) {
      if (read.model !== model || read.kind !== "read") continue;
      const earlier = history.filter(({ object, returnUs }) => object === read.object && returnUs < read.callUs);
      const stale = falsify(read, earlier);
      if (stale !== null) return (falsified[at] = stale).object;
    }
    throw new Error(`The history has no read of a ${model} that could be falsified.`);
  });
  expect((await check(falsified)).map(({ object }) => object)).toEqual(objects.toSorted());
}
