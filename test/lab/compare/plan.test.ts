/** What a comparison runs, and with which transactions. */

import { expect, test } from "vitest";
import { strikesOf } from "../../../lab/compare/mix.ts";
import { contestantsOf, isConcerned, clusterPlansOf, type CompareOptions } from "../../../lab/compare/plan.ts";
import { timeoutsFrom } from "../../../lab/compare/timeouts.ts";

const options: CompareOptions = {
  protocols: ["2pc", "paxos-commit"],
  faults: ["none", "full-disk", "partition"],
  moment: null,
  perSecond: 25,
  outageMs: 5_000,
  acceptors: [3],
  workload: null,
  repeat: 1,
  timeouts: timeoutsFrom("short"),
  databases: "sqlite",
  isEnlisted: false,
  participants: null,
  latencyMs: 0,
  seed: 42,
  directory: null,
};

test("a full disk has a cluster of its own, and only protocols with acceptors run again with another number of them", () => {
  expect(clusterPlansOf({ ...options, acceptors: [3, 5] })).toEqual([
    { protocols: ["2pc", "paxos-commit"], faults: ["none", "partition"], acceptors: 3, journal: "local" },
    { protocols: ["2pc", "paxos-commit"], faults: ["full-disk"], acceptors: 3, journal: "local" },
    { protocols: ["paxos-commit"], faults: ["none", "partition"], acceptors: 5, journal: "local" },
    { protocols: ["paxos-commit"], faults: ["full-disk"], acceptors: 5, journal: "local" },
  ]);
});

test("replicas have one cluster of their own, without acceptors and without the faults of a coordinator's disk", () => {
  const shared = { protocols: ["2pc"], faults: ["none", "partition"], acceptors: 0, journal: "shared" };
  expect(clusterPlansOf({ ...options, protocols: ["2pc-shared"], acceptors: [3, 5] })).toEqual([shared]);
  expect(clusterPlansOf({ ...options, protocols: ["2pc-shared", ...options.protocols] })).toEqual([
    ...clusterPlansOf(options),
    shared,
  ]);
});

test("only protocols with acceptors can be struck by the loss of one", () => {
  const concerned = (["2pc", "3pc", "paxos-commit", "paxos-commit-fast"] as const).filter((protocol) =>
    isConcerned({ protocol, fault: "acceptor-loss" }),
  );
  expect(concerned).toEqual(["paxos-commit", "paxos-commit-fast"]);
});

test.each([null, "kv"])("the seed decides which transactions are drawn (workload %s)", (workload) => {
  const seeds = (seed: number) =>
    contestantsOf({ ...options, workload, seed }, ["2pc", "paxos-commit"]).map((each) => each.workload.seed);
  expect(seeds(42)).toEqual(seeds(42));
  expect(seeds(42)).not.toEqual(seeds(43));
});

test("the seed decides the mix, which has four different faults, and crashes only a database server", () => {
  const mixes = (databases: CompareOptions["databases"]) =>
    Array.from({ length: 20 }, (_, seed) =>
      strikesOf("mix", { ...options, seed, databases }).map(({ fault }) => fault),
    );
  expect(mixes("sqlite")).toEqual(mixes("sqlite"));
  expect(new Set(mixes("sqlite").map(String)).size).toBeGreaterThan(15);
  for (const mix of mixes("sqlite")) expect(new Set(mix).size).toBe(4);
  expect(mixes("sqlite").flat()).not.toContain("database-crash");
  expect(mixes("postgres").flat()).toContain("database-crash");
});

test("each transaction changes as many databases as were asked for", () => {
  const [contestant] = contestantsOf({ ...options, participants: 5 }, ["2pc"]);
  expect(contestant?.workload.next().branches).toHaveLength(5);
});
