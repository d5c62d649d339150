/** The shipped machines in front of a database that answers later, and that commits outside the journal. */

import { expect, test } from "vitest";
import { wrapped } from "../../../lab/bugs/machines.ts";
import { exploreMachines, type Model } from "../../../lab/index.ts";
import type { ProtocolName } from "../../../protocols/index.ts";
import { inCi } from "../../support/counts.ts";
import { asynchronous, unforced } from "./bent.ts";

type Row = readonly [protocol: ProtocolName, crashes: number, changes: Partial<Model>];

const short: readonly Row[] = [
  ["2pc", 2, { participants: 1 }],
  ["2pc", 2, { participants: 1, oneShot: false }],
  ["3pc", 1, { participants: 1 }],
  ["paxos-commit", 1, { participants: 1, acceptors: 1 }],
];
const long: readonly Row[] = [["2pc", 1, { participants: 2, votes: ["yes"] }]];

test.each([...short, ...(inCi ? long : [])])("%s holds with %i crashes and %j", async (protocol, crashes, changes) => {
  const exploration = await exploreMachines(asynchronous(protocol, crashes, { ...changes, isExternal: true }));
  expect(exploration.violations.map(({ rule }) => rule)).toEqual([]);
  expect(exploration.complete).toBe(true);
});

test("a one-phase commit needs its forced record with an external database, and only there", async () => {
  const machines = wrapped("2pc", { participant: unforced("prepare") });
  const model = asynchronous("2pc", 1, { participants: 1, machines });
  expect((await exploreMachines(model)).violations).toEqual([]);
  const { violations } = await exploreMachines({ ...model, isExternal: true });
  expect(violations.map(({ rule }) => rule)).toContain("stability");
});
