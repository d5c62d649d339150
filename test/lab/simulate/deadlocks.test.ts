/** Services that meet at the same rows, in the simulator: deadlocks end at once, and nothing else is undone. */
import { describe, expect, test } from "vitest";
import { randomFor } from "../../../lab/random.ts";
import { runSchedule } from "../../../lab/simulate/run.ts";
import { drawSchedule } from "../../../lab/simulate/schedule/schedule.ts";
import type { PlantedInPorts, SimulatedWork } from "../../../lab/simulate/setting.ts";
import { byTier } from "../../support/counts.ts";

const LOCK_WAIT_MS = 1_500;
const seeds = Array.from({ length: byTier({ quick: 3, ci: 3, soak: 150 }) }, (_, at) => at + 1);

/** Runs transactions without faults, a millisecond apart. @returns each one's outcome, and whether it took a lock's wait */
async function race(seed: number, works: readonly SimulatedWork[], planted: PlantedInPorts = {}, coordinators = 1) {
  const protocol = (["2pc", "3pc", "paxos-commit"] as const)[seed % 3] ?? "2pc";
  const drawn = drawSchedule(protocol, seed, { workload: "tickets" });
  const plain = { protocol, how: "item by item", id: null, initiator: null, manner: null, timeoutMs: 0 } as const;
  const told = new Map<string, { outcome: string; isLate: boolean } | null>();
  const probe = {
    nowMs: () => 0,
    begun: ({ id }: { id: string }) => void told.set(id, null),
    answered: (id: string, answer: { outcome: string; reason?: string }) =>
      void told.set(id, told.get(id) ?? { outcome: answer.reason ?? answer.outcome, isLate: probe.nowMs() > 1_000 }),
  };
  // Slow handovers in a row would take as long as a lock's wait.
  const ordinary = { withoutPrepare: [], withoutJoin: [], withHandover: [] };
  const setup = { ...ordinary, participants: 3, idleMs: 4_000, lockWaitMs: LOCK_WAIT_MS };
  const { violations } = await runSchedule(
    {
      ...drawn,
      setup: { ...drawn.setup, ...setup, coordinators, queue: 100, turnMs: 1, latencyMs: { min: 0.2, max: 2 } },
      transactions: works.map((work, at) => ({ ...plain, work, atMs: 100 + at, coordinator: at % coordinators })),
      clientRetries: [],
      keyed: [],
      workers: [],
      acts: [],
      faults: [],
      network: { lossRate: 0, copyRate: 0, slowRate: 0, slowMs: 0 },
    },
    { planted, probes: [probe] },
  );
  expect(violations).toEqual([]);
  return [...told.values()].slice(0, works.length).map((each) => (each?.isLate ? "late" : each?.outcome));
}

const ignoring = (kind: string): PlantedInPorts => ({
  changeDeadlocks: (deadlocks) => {
    const take = deadlocks.take.bind(deadlocks);
    deadlocks.take = (from, id, message) => (message.kind === kind ? undefined : take(from, id, message));
  },
});
const withoutCycle: PlantedInPorts = { changeDeadlocks: (deadlocks) => void (deadlocks.mayBeInCycle = () => true) };

describe.each(["database", "coordinator"])("services that join at the %s", (route) => {
  const call = (row: string) => `invite ${row} 1 ${route}`;
  const through = (...nodes: string[]) => Object.fromEntries(nodes.map((node) => [node, [call("t")]]));
  const ring = [through("P1", "P2"), through("P2", "P3"), through("P3", "P1")];
  /** The oldest comes to the first row last, while its holder waits for the second row. */
  const queue = [
    { P3: [call("u")], ...through("P1", "P2") },
    through("P1", "P2"),
    { P2: ["t", "u", "v", "x"].map(call) },
  ];

  test.each(seeds)("one of a ring of three runs again, and not the oldest: seed %i", async (seed) => {
    const [oldest, ...others] = await race(seed, ring);
    expect([oldest, ...others.toSorted((a = "", b = "") => a.localeCompare(b))]).toEqual([
      "committed",
      "committed",
      "CONFLICT",
    ]);
  });

  test.each(seeds)("a holder that waits elsewhere keeps its work if there is no cycle: seed %i", async (seed) => {
    expect(await race(seed, queue)).toEqual(["committed", "committed", "committed"]);
  });

  test.each(seeds)("in any order of rows, and at two coordinators, no deadlock lasts: seed %i", async (seed) => {
    const random = randomFor(seed);
    const rows = () => random.some(["t", "u"], random.pick([1, 2])).map(call);
    const work = () => Object.fromEntries(random.some(["P1", "P2", "P3"], 2).map((node) => [node, rows()]));
    const outcomes = await race(seed, Array.from({ length: 4 }, work), {}, 1 + (seed % 2));
    expect(outcomes.filter((outcome) => outcome !== "committed" && outcome !== "CONFLICT")).toEqual([]);
    expect(outcomes).toContain("committed");
  });

  test("planted: a coordinator that ignores the reports lets the ring stand", async () => {
    expect(await race(1, ring, ignoring("lock-report"))).toContain("late");
  });

  test("planted: a coordinator that looks for no cycle undoes an answered call", async () => {
    expect(await race(1, queue, withoutCycle)).toContain("CONFLICT");
  });

  test("the loser of a conflict stops waiting elsewhere; planted: unless its coordinator ignores that", async () => {
    const works = [
      { P2: [`${call("t")} late 1400 unnoticed`], P3: Array.from({ length: 150 }, () => "add y 1") },
      { P3: [call("u"), call("v")], P1: ["add x 1"] },
      { P1: ["add x 1", "add x 1"], P2: [call("t")] },
    ];
    expect((await race(1, works))[2]).toBe("CONFLICT");
    expect((await race(1, works, ignoring("conflict")))[2]).toBe("late");
  });
});
