/** Services that join with tickets, in the simulator. Their planted bugs are in test/suites/simulations/bugs.test.ts. */
import { expect, test } from "vitest";
import { runBatch } from "../../../lab/simulate/batch.ts";
import { runSchedule } from "../../../lab/simulate/run.ts";
import { drawSchedule } from "../../../lab/simulate/schedule/schedule.ts";
import type { Schedule } from "../../../lab/simulate/schedule/scheduled.ts";
import type { SimulatedWork } from "../../../lab/simulate/setting.ts";
import type { Answer, ProtocolName } from "../../../protocols/index.ts";
import { byTier, firstSeed } from "../../support/counts.ts";

const protocols = ["2pc", "3pc", "paxos-commit"] as const;

/** Runs one transaction without faults of nodes or links. @returns what its caller is told, and the parts that commit */
async function alone(protocol: ProtocolName, work: SimulatedWork) {
  const drawn = drawSchedule(protocol, 1, { workload: "tickets" });
  const schedule: Schedule = {
    ...drawn,
    setup: { ...drawn.setup, withoutPrepare: [], withoutJoin: ["P3"], participants: 3, idleMs: 4_000, lockWaitMs: 50 },
    transactions: [
      {
        protocol,
        work,
        atMs: 100,
        coordinator: 0,
        how: "item by item",
        id: null,
        initiator: null,
        manner: null,
        timeoutMs: 0,
      },
    ],
    clientRetries: [],
    keyed: [],
    workers: [],
    acts: [],
    faults: [],
    network: { lossRate: 0, copyRate: 0, slowRate: 0, slowMs: 0 },
  };
  const answers: Answer[] = [];
  const parts: string[] = [];
  const { violations } = await runSchedule(schedule, {
    probes: [
      {
        answered: (_id, answer) => void answers.push(answer),
        applied: (node, id) => void (id.includes("/") && parts.push(`${node} ${id.split("/")[1]}`)),
      },
    ],
  });
  expect(violations).toEqual([]);
  const [first] = answers;
  return { told: first?.outcome === "aborted" ? first.reason : first?.outcome, parts: parts.toSorted() };
}

test.each(protocols)("%s: parts commit with the statements of their branches, also in one phase", async (protocol) => {
  const P1 = ["invite t 1 database", "add x 1", "invite u 2 database", "invite v 3 coordinator"];
  expect(await alone(protocol, { P1 })).toEqual({ told: "committed", parts: ["P1 1", "P1 2"] });
  expect(await alone(protocol, { P1, P2: ["invite t 4 database"] })).toEqual({
    told: "committed",
    parts: ["P1 1", "P1 2", "P2 1"],
  });
});

test.each(
  [
    ["P2", "database"],
    ["P2", "coordinator"],
    ["P3", "coordinator"],
  ].flatMap(([node = "", place]) =>
    ["late 500 noticed", "late 500 unnoticed", "dies 0 noticed", "dies 0 unnoticed"].map(
      (fault) => [node, `${place} ${fault}`] as const,
    ),
  ),
)("a call that is not finished aborts those that are: at %s, %s", async (node, how) => {
  const work = { P1: ["invite t 1 database"], [node]: [`invite t 1 ${how}`] };
  expect(await alone("2pc", work)).toEqual({ told: "NOT_JOINED", parts: [] });
});

test.each([8, 500])("a request that is repeated after %i ms does not join again", async (delayMs) => {
  const work = { P1: [`invite t 1 database repeated ${delayMs}`] };
  expect(await alone("2pc", work)).toEqual({ told: "committed", parts: ["P1 1"] });
});

test("a seed gives the same run, though its tickets are random", async () => {
  const schedule = drawSchedule("mixed", 2, { workload: "tickets" });
  expect(JSON.stringify(schedule)).toContain("invite");
  expect(await runSchedule(schedule)).toEqual(await runSchedule(schedule));
});

test.each([...protocols, "mixed"] as const)("%s: the rules hold under all faults", async (protocol) => {
  const schedules = byTier({ quick: 4, ci: 6, soak: 300 });
  const { broken } = await runBatch({ protocol, seed: firstSeed, schedules, workload: "tickets" });
  expect(broken, `nemcon simulate --workload tickets --protocol ${protocol} --seed SEED --schedules 1`).toEqual([]);
});

test("a message counts that its server committed just before the participant crashed", async () => {
  const { violations } = await runSchedule(drawSchedule("3pc", 310_004_110, { workload: "tickets" }));
  expect(violations).toEqual([]);
});
