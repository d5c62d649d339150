/** The journal is bounded: what must outlive its row is carried forward, and one open branch never holds the log. */
import { describe, expect, test } from "vitest";
import type { TransactionId } from "../../../../protocols/index.ts";
import type { Engine } from "../../../../runtime/engine/index.ts";
import type { Host } from "../../../../lab/simulate/world/host.ts";
import { Judges } from "../../../../lab/simulate/checks/judges.ts";
import { C } from "../../../../lab/simulate/setting.ts";
import { idInBlock } from "../../../../runtime/api/grpc/index.ts";
import { World } from "../../../../lab/simulate/world/world.ts";

const HOUR_MS = 3_600_000;
const MAX_BYTES = 8_000;

function small(judges: Judges): World {
  const retention = { keepMs: HOUR_MS, maxBytes: MAX_BYTES, sweepMs: 1_000 };
  const world = new World({ retention }, [judges]);
  judges.watch(world);
  return world;
}

async function transact(world: World, count: number): Promise<(TransactionId | null)[]> {
  const ids: (TransactionId | null)[] = [];
  for (let index = 0; index < count; index += 1) {
    ids.push(world.submit({ P1: [`add k${index % 7} 1`], P2: [`add k${index % 7} 1`] }));
    await world.run(60);
  }
  await world.run(2_000);
  return ids;
}

/** All that an engine knows, but for where its journal holds it. */
function knowledge(engine: Engine): unknown {
  return {
    live: [...engine.liveIds()].toSorted(),
    outcomes: [...engine.outcomes.entries()].map(([id, { closed }]) => [id, closed]),
    forgotten: [...engine.outcomes.allForgotten()],
    watermarks: [...engine.outcomes.allWatermarks()].map(([node, { below, except }]) => [node, below, except.ranges]),
    peers: new Map([...engine.cluster.allPeers()].map(([node, { incarnation }]) => [node, incarnation])),
  };
}

function restart(host: Host): { before: unknown; after: unknown } {
  const before = knowledge(host.engine);
  host.crash("kept");
  host.start();
  return { before, after: knowledge(host.engine) };
}

describe("a journal over its bound", () => {
  test("counts the age of archived outcomes on over a restart", async () => {
    const keepMs = 100_000;
    const world = new World({ retention: { keepMs, maxBytes: MAX_BYTES, sweepMs: 1_000 } });
    world.startAll();
    await world.run(2 * keepMs);
    const first = (await transact(world, 150))[0] ?? "";
    restart(world.coordinator);
    await world.run(keepMs / 2);
    expect(world.coordinator.engine.outcomes.get(first)).toBeDefined();
    await world.run(keepMs);
    expect(world.coordinator.engine.outcomes.isForgotten(first)).toBe(true);
  });

  test("stays near the bound, however many transactions there were", async () => {
    const world = small(new Judges());
    world.startAll();
    await world.run(20);
    let most = 0;
    for (let round = 0; round < 20; round += 1) {
      await transact(world, 20);
      most = Math.max(most, world.coordinator.disk.bytes, world.participant("P1").disk.bytes);
    }
    expect(most).toBeLessThan(MAX_BYTES * 1.5);
    expect(world.coordinator.disk.rows[0]?.sequence).toBeGreaterThan(100);
  });

  test("replays to the same as before its tail moved", async () => {
    const world = small(new Judges());
    world.startAll();
    await world.run(20);
    await transact(world, 150);
    for (const node of [C, "P1", "P2"]) {
      const { before, after } = restart(world.host(node));
      expect(after).toEqual(before);
    }
  });

  test("still says who serves in place of nodes that were replaced", async () => {
    const world = small(new Judges());
    world.startAll();
    await world.run(20);
    const starts = [{ incarnation: 1, boot: 7, sequence: 0 }];
    for (const [sinceMs, node] of ["P9-2", "P9-3"].entries()) {
      const hello = { node, role: "participant", log: node, sequence: 0, starts } as const;
      world.coordinator.coordinator.admit({ ...hello, succession: { service: "P9", sinceMs: sinceMs + 1 } });
    }
    await transact(world, 150);
    restart(world.coordinator);
    const { services } = world.coordinator.engine;
    expect(["P9", "P9-2"].map((node) => services.successorOf(node))).toEqual(["P9-3", "P9-3"]);
  });

  test("keeps the outcomes that left it for their time, and then says that it forgot them", async () => {
    const told = new Map<TransactionId, string>();
    const judges = new Judges();
    const world = small(judges);
    world.probes.push({ answered: (id, { outcome }, to) => void (to === "status" && told.set(id, outcome)) });
    world.startAll();
    await world.run(20);
    const ids = await transact(world, 150);
    const ask = async (): Promise<(string | undefined)[]> => {
      told.clear();
      // After a restart those that know its journal link first.
      await world.run(10);
      for (const id of ids) if (id !== null) world.ask(id);
      await world.run(100);
      return ids.map((id) => told.get(id ?? ""));
    };
    expect(world.coordinator.engine.outcomes.size).toBeLessThan(150);
    expect(new Set(await ask())).toEqual(new Set(["committed"]));
    restart(world.coordinator);
    expect(new Set(await ask())).toEqual(new Set(["committed"]));
    // The calendar has no say: only time in which the node runs makes it forget.
    world.coordinator.calendarOffMs = 25 * HOUR_MS;
    await world.run(HOUR_MS / 2);
    expect(new Set(await ask())).toEqual(new Set(["committed"]));
    await world.run(HOUR_MS);
    for (const afterRestart of [false, true]) {
      if (afterRestart) restart(world.coordinator);
      const answers = await ask();
      const kept = answers.indexOf("committed");
      expect(kept).toBeGreaterThan(0);
      expect(new Set(answers.slice(0, kept))).toEqual(new Set(["forgotten"]));
      expect(new Set(answers.slice(kept))).toEqual(new Set(["committed"]));
    }
    expect(judges.violations).toEqual([]);
  });

  test.each(["2pc", "3pc", "paxos-commit"] as const)(
    "%s: keeps what a branch must know while another participant is away, through every move of its tail",
    async (protocol) => {
      const retention = { keepMs: HOUR_MS, maxBytes: 1_000, sweepMs: 1_000 };
      const world = new World({ protocol, participants: 3, acceptors: 3, retention });
      world.startAll();
      await world.run(50);
      // P3 votes, and hears of no decision.
      const decisions = new Set<string>(["decision", "decision-reply"]);
      const { rule } = world.network;
      world.network.rule = (sending) =>
        sending.to === "P3" && decisions.has(sending.envelope?.body.kind ?? "") ? [] : rule(sending);
      for (let index = 0; index < 60; index += 1) {
        // Those of two are closed soon; those of three wait for the one that is away.
        const others = index % 3 === 0 ? { P3: [`add k${index} 1`] } : {};
        const work = { P1: [`add k${index} 1`], P2: [`add k${index} 1`], ...others };
        if (protocol === "3pc") world.interact(work);
        else world.submit(work);
        await world.run(40);
        if (index % 7 !== 6) continue;
        await world.run(500);
        for (const node of ["P1", "P2"]) {
          const { before, after } = restart(world.host(node));
          expect(after).toEqual(before);
        }
      }
      expect(world.participant("P1").engine.outcomes.size).toBeGreaterThan(10);
    },
  );
});

test("a client that holds ids and uses none keeps nothing at participants, and its ids can be used afterwards", async () => {
  const world = small(new Judges());
  world.startAll();
  await world.run(20);
  const block = world.coordinator.coordinator.openBlock(1_024);
  await transact(world, 100);
  for (const node of ["P1", "P2"]) expect(world.host(node).engine.outcomes.size).toBe(0);
  const id = idInBlock(block, block.first, "");
  const told: string[] = [];
  world.probes.push({ answered: (_id, { outcome }) => void told.push(outcome) });
  world.submit({ P1: ["add late 1"], P2: ["add late 1"] }, 0, id);
  await world.run(2_000);
  expect(told).toEqual(["committed"]);
});

describe("a branch in doubt", () => {
  /** P1 has voted, and hears nothing more; P2 goes on with others. */
  async function inDoubt(): Promise<{ world: World; id: TransactionId; judges: Judges; heal: () => void }> {
    const judges = new Judges();
    const world = small(judges);
    world.startAll();
    await world.run(20);
    const { rule } = world.network;
    const id = world.submit({ P1: ["add stuck 1"], P2: ["add stuck 1"] });
    if (id === null) throw new Error("refused");
    world.network.rule = (sending) => {
      const { envelope } = sending;
      const tells = envelope?.body.kind === "decision" || envelope?.body.kind === "decision-reply";
      return envelope?.transaction === id && tells && sending.to === "P1" ? [] : rule(sending);
    };
    await world.run(50);
    return {
      world,
      id,
      judges,
      heal: () => {
        world.network.rule = rule;
      },
    };
  }

  test("does not hold the log, at either end", async () => {
    const { world, id } = await inDoubt();
    await transact(world, 200);
    for (const node of [C, "P1"]) {
      const host = world.host(node);
      expect([...host.engine.liveIds()]).toEqual([id]);
      expect(host.disk.bytes).toBeLessThan(MAX_BYTES * 1.5);
      expect(host.disk.rows[0]?.sequence).toBeGreaterThan(50);
    }
  });

  test("is carried forward with its records and its locks, through restarts, to its end", async () => {
    const { world, id, judges, heal } = await inDoubt();
    for (let round = 0; round < 3; round += 1) {
      await transact(world, 60);
      for (const node of ["P1", C]) {
        const { before, after } = restart(world.host(node));
        expect(after).toEqual(before);
        await world.run(200);
      }
      expect(world.participant("P1").resource.lockCount).toBe(1);
    }
    heal();
    await world.run(10_000);
    expect(world.isQuiet).toBe(true);
    expect(world.participant("P1").disk.image.applied.get(id)).toEqual(["add stuck 1"]);
    judges.final(world);
    expect(judges.violations).toEqual([]);
  });
});
