/** The shipped machines in front of a database that answers later, and that commits outside the journal. */

import { expect, test } from "vitest";
import { wrapped } from "../../../../lab/bugs/machines.ts";
import { exploreMachines, type Model } from "../../../../lab/index.ts";
import type { ProtocolName } from "../../../../protocols/index.ts";
import { asynchronous, unforced } from "../../../lab/explore/bent.ts";
import { inSoak } from "../../../support/counts.ts";

type Row = readonly [protocol: ProtocolName, crashes: number, changes: Partial<Model>];

const short: readonly Row[] = [
  ["2pc", 2, { participants: 1 }],
  ["2pc", 2, { participants: 1, oneShot: false }],
  ["2pc-presumed-nothing", 1, { participants: 1, oneShot: false }],
  ["3pc", 1, { participants: 1 }],
  ["paxos-commit", 1, { participants: 1, acceptors: 1 }],
  ["2pc", 1, { votes: ["read-only", "last"] }],
  // A single branch would commit in one phase, and cast no vote.
  ["2pc", 1, { votes: ["yes"] }],
];
const long: readonly Row[] = [
  ["2pc", 1, { participants: 2, votes: ["yes", "last"] }],
  ["2pc", 2, { votes: ["yes"] }],
  ["2pc", 1, { votes: ["yes", "no"], oneShot: false }],
];

test.each([...short, ...(inSoak ? long : [])])(
  "%s holds with %i crashes and %j",
  async (protocol, crashes, changes) => {
    const exploration = await exploreMachines(asynchronous(protocol, crashes, { ...changes, isExternal: true }));
    expect(exploration.violations.map(({ rule }) => rule)).toEqual([]);
    expect(exploration.complete).toBe(true);
  },
);

test("a one-phase commit needs its forced record with an external database, and only there", async () => {
  const machines = wrapped("2pc", { participant: unforced("prepare") });
  const model = asynchronous("2pc", 1, { participants: 1, machines });
  expect((await exploreMachines(model)).violations).toEqual([]);
  const { violations } = await exploreMachines({ ...model, isExternal: true });
  expect(violations.map(({ rule }) => rule)).toContain("stability");
});

test.each([
  ["coordinator", "last-resource"],
  ["participant", "prepare"],
] as const)("a last resource needs the %s's forced record", async (role, record) => {
  const machines = wrapped("2pc", { [role]: unforced(record) });
  // A single participant is asked for a vote only without a link, so a second one takes part, which only reads.
  const model = asynchronous("2pc", 1, { isExternal: true, votes: ["read-only", "last"], machines });
  expect((await exploreMachines(model)).violations).not.toEqual([]);
});
