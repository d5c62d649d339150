/** A participant that an operator retires for good, over real processes: what waited for it ends, and it is refused later. */

import { afterEach, expect, test } from "vitest";
import { inSoak } from "../../support/counts.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { Cluster, eventually, type Server } from "../../support/processes/processes.ts";
import { follow, refusal } from "./restores.ts";
import { settingFor } from "../../support/processes/settings.ts";
import { Stubs } from "../../support/processes/stubs.ts";

let cluster: Cluster;
afterEach(() => cluster.close());

const add = (participant: string, by: number) => ({
  participant,
  operations: [{ sql: "UPDATE checking SET balance = balance + ? WHERE customer = 1", parameters: [by] }],
});

interface Retired {
  readonly participant: string;
  readonly coordinators: readonly {
    readonly node: string;
    readonly reason: string;
    readonly lost: readonly { readonly transaction: string; readonly participants: readonly string[] }[];
    readonly open: readonly unknown[];
  }[];
}

test.each(inSoak ? (["2pc", "paxos-commit"] as const) : (["2pc"] as const))(
  "%s: a bank that died with a committed transaction that it never acknowledged",
  async (protocol) => {
    cluster = await Cluster.open(settingFor(protocol));
    await cluster.start();
    await cluster.meshed();
    const [, bank] = cluster.participants;
    if (bank === undefined) throw new Error("no bank-b");
    const coordinators: readonly Server[] = [cluster.coordinator, ...cluster.standbys];
    const at = coordinators.map(({ address }) => address).join(",");
    const retire = (...args: string[]) => nemcon(["operator", "retire", "bank-b", "--at", at, ...args]);
    const linked = await retire("--reason", "scrapped", "--yes", "--json");
    expect(JSON.parse(linked.stdout)).toMatchObject({ error: { reason: "PARTICIPANT_LINKED" } });

    // It votes, and dies before it applies the commit.
    await bank.kill();
    await bank.start(["--fault-kill-before-write", "2"]);
    await cluster.linked();
    const both = { branches: [add("bank-a", -1), add("bank-b", 1)] };
    const outcome = await cluster.client.submit(both);
    expect(outcome.kind).toBe("committed");
    await bank.ended;
    const id = outcome.transaction ?? "";

    const unconfirmed = await retire("--reason", "scrapped");
    expect([unconfirmed.code, unconfirmed.stderr]).toEqual([64, expect.stringMatching(/without it.*--yes/s)]);
    const retired = JSON.parse((await retire("--reason", "scrapped", "--yes", "--json")).stdout) as Retired;
    expect(retired.coordinators.map(({ node }) => node)).toEqual(coordinators.map(({ name }) => name));
    expect(retired.coordinators[0]).toMatchObject({ reason: "scrapped", lost: [{ transaction: id }], open: [] });

    // It stays, over restarts, and is printed again.
    for (const each of coordinators) await each.kill();
    for (const each of coordinators) await each.start();
    await eventually("bank-a has linked", () => cluster.caller.reaches("bank-a"));
    const again = await retire();
    expect([again.code, again.stdout]).toEqual([0, expect.stringContaining(id)]);
    await expect(cluster.client.submit(both)).rejects.toMatchObject({
      reason: "PARTICIPANT_RETIRED",
      message: expect.stringMatching(/retired bank-b permanently.*scrapped/) as string,
    });
    expect((await cluster.client.submit({ branches: [add("bank-a", 1)] })).kind).toBe("committed");
    const stubs = new Stubs(cluster.coordinator.address);
    try {
      await eventually("only what an operator has to look after is listed", async () => {
        const listed = await stubs.inDoubt();
        return listed.length === 1 && listed[0]?.transaction === id && listed[0].state === "heuristic";
      });
    } finally {
      stubs.close();
    }

    // It comes back after all: it is told what happened, and the command in the message brings its data back.
    const why = await refusal(bank);
    expect(why).toMatch(/PARTICIPANT_RETIRED.*retired bank-b permanently.*scrapped.*Leave it off/);
    await follow(why);
    await cluster.start();
    expect((await cluster.client.submit(both)).kind).toBe("committed");
  },
);

test("a transaction that the bank alone decided, and never told, is unknown until its database is found", async () => {
  cluster = await Cluster.open();
  await cluster.start();
  await cluster.meshed();
  const { client, coordinator } = cluster;
  const [, bank] = cluster.participants;
  if (bank === undefined) throw new Error("no bank-b");
  // It commits, and dies before it tells.
  await bank.kill();
  await bank.start(["--fault-kill-after-write", "1"]);
  await cluster.linked();
  const pending = client.submit({ branches: [add("bank-b", 1)], timeoutMs: 5_000 });
  await bank.ended;
  const retire = [
    "operator",
    "retire",
    "bank-b",
    "--at",
    coordinator.address,
    "--reason",
    "scrapped",
    "--yes",
    "--json",
  ];
  const retired = JSON.parse((await nemcon(retire)).stdout) as Retired;
  const outcome = await pending;
  expect(outcome.kind).toBe("unknown");
  const id = outcome.transaction ?? "";
  expect(retired.coordinators[0]).toMatchObject({ lost: [{ transaction: id, participants: ["bank-b"] }], open: [] });
  expect(await client.transaction(id)).toMatchObject({ state: "heuristic" });

  await follow(await refusal(bank));
  await cluster.start();
  const { rows } = await client.query("bank-b", "SELECT balance FROM checking WHERE customer = 1");
  expect(rows).toEqual([[100_001]]);
});

test("a coordinator that has never seen the participant refuses it, too, and no server misses it", async () => {
  cluster = await Cluster.open({ standbys: 1 });
  const { coordinator, standbys, participants } = cluster;
  const [, bank] = participants;
  if (bank === undefined) throw new Error("no bank-b");
  await Promise.all([coordinator, ...participants].map((server) => server.start()));
  await cluster.linked();
  await bank.kill();
  for (const standby of standbys) await standby.start();
  const at = [...standbys, coordinator].map(({ address }) => address).join(",");
  const retire = (name: string) =>
    nemcon(["operator", "retire", name, "--at", at, "--reason", "scrapped", "--yes", "--json"]);
  expect(JSON.parse((await retire("bank-z")).stdout)).toMatchObject({ error: { reason: "UNKNOWN_PARTICIPANT" } });
  const retired = JSON.parse((await retire("bank-b")).stdout) as Retired;
  expect(retired.coordinators.map(({ node }) => node)).toEqual(["c2", "c"]);

  const missed = async ({ address }: Server): Promise<string[]> => {
    const text = await (await fetch(`http://${address}/metrics`)).text();
    return text.split("\n").filter((line) => /^nemcon_peer_up.* 0$/.test(line));
  };
  for (const server of [coordinator, ...standbys, ...participants.slice(0, 1)])
    await eventually(`${server.name} misses nobody`, async () => (await missed(server)).length === 0);
  const everywhere = await nemcon(["operator", "in-doubt", "--at", coordinator.address, "--json"]);
  expect(JSON.parse(everywhere.stdout)).toEqual({ node: "c", role: "coordinator", transactions: [], unanswered: [] });
  await coordinator.kill();
  expect(await refusal(bank)).toMatch(/PARTICIPANT_RETIRED/);
});
