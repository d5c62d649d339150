/**
 * Power fails everywhere, and one node comes back from an older copy. Either peers refuse it and nothing is lost, or no
 * peer has seen more of it, and at most each client's last commits are lost. No transfer is ever at one bank alone.
 * `SEED=… COUNT=…` runs other cases.
 */

import { expect, test } from "vitest";
import { cutPower, type PowerCut } from "./power-cut.ts";
import { inSoak } from "../../support/counts.ts";

const seed = Number(process.env["SEED"] ?? 1);
const cuts = [
  { protocol: "2pc", victim: "participant" },
  { protocol: "paxos-commit", victim: "acceptor" },
  { protocol: "3pc", victim: "coordinator" },
  { protocol: "2pc", victim: "coordinator" },
  { protocol: "paxos-commit", victim: "participant" },
] as const satisfies readonly Omit<PowerCut, "seed">[];
/** The first three have each role and each family of protocols. */
const count = Number(process.env["COUNT"] ?? (inSoak ? cuts.length : 3));

const drawn = Array.from({ length: count }, (_, at) => {
  const number = seed + at;
  return { seed: number, ...(cuts[(number - 1) % cuts.length] ?? cuts[0]) };
});

test.each(drawn)("$seed: power fails under $protocol, and a $victim comes back from a copy", async (cut) => {
  const { end, wrong } = await cutPower(cut);
  if (process.env["COUNT"] !== undefined) process.stdout.write(`${cut.seed} ${cut.protocol} ${cut.victim}: ${end}\n`);
  expect(wrong, wrong.join("\n")).toEqual([]);
});
