/**
 * A transaction waits at one coordinator for acceptors that are down. An operator who asks any server finds it, with what
 * is missing, and every list agrees.
 */

import { afterEach, expect, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { Cluster, eventually } from "../../support/processes/processes.ts";

let cluster: Cluster;
afterEach(() => cluster.close());

interface Found {
  readonly transactions: readonly {
    readonly node: string;
    readonly transaction: string;
    readonly state: string;
    readonly detail: string;
  }[];
  readonly unanswered: readonly { readonly node: string }[];
}

const MISSING = "1 of 3 acceptors are linked, and 2 are needed: no link to acceptor-1, acceptor-2";

async function json<T>(args: readonly string[]): Promise<T> {
  return JSON.parse((await nemcon([...args, "--json"])).stdout) as T;
}

test("found from any server, and listed as in doubt", async () => {
  cluster = await Cluster.open({ acceptors: 3, standbys: 1 });
  await cluster.start();
  await cluster.meshed();
  const { coordinator, standbys, participants, acceptors } = cluster;
  await Promise.all(acceptors.slice(0, 2).map((acceptor) => acceptor.kill()));
  const other = standbys[0]?.address ?? "";
  const client = connect(other);
  try {
    const add = (participant: string, by: number) => ({
      participant,
      operations: [{ sql: `UPDATE checking SET balance = balance + ${by} WHERE customer = 1` }],
    });
    void client.submit({ branches: [add("bank-a", -5), add("bank-b", 5)] }).catch(() => undefined);
    let found: Found = { transactions: [], unanswered: [] };
    for (const { address } of [coordinator, ...standbys, ...participants]) {
      await eventually(
        () => `found from ${address}, and this was: ${JSON.stringify(found)}`,
        async () => {
          found = await json<Found>(["operator", "in-doubt", "--at", address]);
          return found.transactions.length === 3;
        },
      );
      expect(found.transactions.map(({ node, detail }) => [node, detail])).toEqual([
        ["c2", MISSING],
        ["bank-a", MISSING],
        ["bank-b", MISSING],
      ]);
      expect(found.unanswered.map(({ node }) => node)).toEqual(["acceptor-1", "acceptor-2"]);
    }
    const id = found.transactions[0]?.transaction ?? "";
    const text = (await nemcon(["operator", "in-doubt", "--at", coordinator.address])).stdout;
    expect(text).toMatch(
      /At the coordinator c2, 127[\s\S]*At the participant bank-a[\s\S]*acceptor acceptor-1: no link/,
    );
    const listed = await json<Found>(["tx", "list", "--state", "in-doubt", "--coordinator", other]);
    expect(listed.transactions).toMatchObject([{ transaction: id, detail: MISSING }]);
    const shown = await json<{ readonly detail: string }>(["tx", "show", id, "--coordinator", coordinator.address]);
    expect(shown.detail).toMatch(/acceptor-1.*acceptor-2/);
    expect(shown.detail).not.toContain("acceptor-3");
  } finally {
    client.close();
  }
});
