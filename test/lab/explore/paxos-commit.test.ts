/** The shipped Paxos Commit, exhausted under faults, with one acceptor and with three. */

import { expect, test } from "vitest";
import { exploreMachines } from "../../../lab/index.ts";
import type { ProtocolName } from "../../../protocols/index.ts";
import { asynchronous } from "./bent.ts";
import { inSoak } from "../../support/counts.ts";

type Row = readonly [
  protocol: ProtocolName,
  participants: number,
  acceptors: number,
  crashes: number,
  distinct: number,
  depth: number,
];

const rows: readonly Row[] = [
  ["paxos-commit", 1, 1, 1, 22_089, 24],
  ["paxos-commit", 2, 1, 0, 34_178, 23],
  ["paxos-commit-fast", 1, 1, 1, 24_283, 23],
];

const long: readonly Row[] = [
  ["paxos-commit", 2, 1, 1, 829_802, 32],
  ["paxos-commit", 1, 3, 0, 353_354, 27],
  ["paxos-commit-fast", 1, 3, 0, 372_650, 27],
];

test.each([...rows, ...(inSoak ? long : [])])(
  "%s: %i participants, %i acceptors, %i crashes, any losses and copies",
  async (protocol, participants, acceptors, crashes, distinct, depth) => {
    const exploration = await exploreMachines(asynchronous(protocol, crashes, { participants, acceptors }));
    expect(exploration).toMatchObject({ distinct, depth, complete: true, violations: [] });
  },
);
