/** What a participant with an external database writes for a commit, and when (protocols §A.15-2). */

import { expect, test } from "vitest";
import { World } from "../../../lab/simulate/world/world.ts";
import type { ProtocolName } from "../../../protocols/index.ts";

/** @returns a cluster at rest, and from then on P1's writes, commits, APPLIEDs and ACKs */
async function started(protocol: ProtocolName = "2pc") {
  const events: string[] = [];
  const note = (node: string, event: string): void => void (node === "P1" && events.push(event));
  const world = new World({ storage: "external-databases", protocol, acceptors: 3 }, [
    {
      wrote: (node, { entries }, force) => {
        const kinds = entries.map(({ kind }) => kind).filter((kind) => kind === "record" || kind === "closed");
        note(node, `${force ? "forces" : "writes"} ${kinds.join()}`);
      },
      applied: (node) => note(node, "the database commits"),
      sent: (from, _to, { body: { kind } }) => void ((kind === "applied" || kind === "ack") && note(from, kind)),
    },
  ]);
  world.startAll();
  await world.run(2_000);
  events.length = 0;
  const transfer = (key: string) => world.submit({ P1: [`add ${key} -5`], P2: [`add ${key} 5`] });
  return { world, events, transfer };
}

const APPLIED = ["the database commits", "applied"];

test.each(["2pc", "paxos-commit"] as const)(
  "%s: no row is written between the vote and the database's commit, and the ACK follows the outcome row",
  async (protocol) => {
    const { world, events, transfer } = await started(protocol);
    transfer("x");
    await world.run(200, () => events.includes("ack"));
    expect(events).toEqual(["forces record", ...APPLIED, "forces closed", "ack"]);
  },
);

test("outcome rows share one forced write", async () => {
  const { world, events, transfer } = await started();
  transfer("x");
  transfer("y");
  await world.run(200, () => events.includes("ack"));
  const commits = ["the database commits", "the database commits", "applied", "applied"];
  expect(events).toEqual(["forces record,record", ...commits, "forces closed,closed", "ack", "ack"]);
});

test("an outcome row goes with the next forced write, and a later one still waits for 50 ms at most", async () => {
  const { world, events, transfer } = await started("paxos-commit");
  transfer("x");
  await world.run(200, () => events.includes("applied"));
  events.length = 0;
  transfer("y");
  await world.run(200, () => events.includes("applied"));
  expect(events.splice(0)).toEqual(["forces record,closed", "ack", ...APPLIED]);
  await world.run(60);
  expect(events).toEqual(["forces closed", "ack"]);
});

test("while the coordinator has no link, the outcome row does not wait", async () => {
  const { world, events, transfer } = await started();
  const { network } = world.participant("P1").engine["options"];
  Object.assign(network, { isLinked: () => false });
  transfer("x");
  await world.run(200, () => events.includes("the database commits"));
  await world.run(10);
  expect(events).toEqual(["forces record", "the database commits", "forces closed", "ack"]);
});
