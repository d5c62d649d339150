/**
 * One crash at every point that there is: before, in and after each write of each node, with the unforced tail
 * kept and lost, and at each millisecond of the run (in CI at every eleventh). Whatever the protocol, the rules hold and everything ends.
 */
import { describe, expect, test } from "vitest";
import type { ProtocolName } from "../../../../protocols/index.ts";
import type { Tail } from "../../../../lab/simulate/world/disk.ts";
import { Judges } from "../../../../lab/simulate/checks/judges.ts";
import type { CrashPoint } from "../../../../lab/simulate/world/journal.ts";
import { C, type StorageKind } from "../../../../lab/simulate/setting.ts";
import { World } from "../../../../lab/simulate/world/world.ts";
import { type Capabilities, capabilitiesOf, names } from "../../../../lab/simulate/capabilities.ts";
import { byTier, inCi } from "../../../support/counts.ts";

type Begin = (world: World) => void;

const cases: readonly {
  readonly name: string;
  readonly needs: readonly (keyof Capabilities)[];
  readonly begin: Begin;
}[] = [
  {
    name: "work item by item, two branches",
    needs: [],
    begin: (world) => void world.interact({ P1: ["add x 1", "add z 1"], P2: ["add y 1"] }),
  },
  {
    name: "one branch begins the commit with its last item",
    needs: ["unsolicitedVotes"],
    begin: (world) => void world.interact({ P1: ["add x 1", "add z 1"], P2: ["add y 1"] }, 0, "P1"),
  },
  {
    name: "work at once, two branches",
    needs: ["oneShot"],
    begin: (world) => void world.submit({ P1: ["add x 1"], P2: ["add y 1"] }),
  },
  {
    name: "one branch refuses",
    needs: ["oneShot"],
    begin: (world) => void world.submit({ P1: ["add x 1"], P2: ["add y 1", "no"] }),
  },
  {
    name: "one branch only reads",
    needs: ["oneShot", "readOnlyVotes"],
    begin: (world) => void world.submit({ P1: ["read x"], P2: ["add y 1"] }),
  },
  {
    name: "all branches only read",
    needs: ["oneShot", "readOnlyVotes"],
    begin: (world) => void world.submit({ P1: ["read x"], P2: ["read y"] }),
  },
  {
    name: "one branch, work at once",
    needs: ["oneShot", "onePhase"],
    begin: (world) => void world.submit({ P1: ["add x 1"] }),
  },
  {
    name: "one branch, item by item",
    needs: ["onePhase"],
    begin: (world) => void world.interact({ P1: ["add x 1", "add y 1"] }),
  },
];

const nodes = [C, "P1", "P2"];
/** The first two of three get the votes. */
const acceptors = ["A1", "A2"];
const tails: readonly Tail[] = ["kept", "lost"];
const BACK_MS = 700;
const LONG_MS = 30_000;
/** No case has more writes at one node, and none takes longer. */
const WRITES = 6;
const LAST_MS = 60;
const STEP_MS = byTier({ quick: 17, ci: 17, soak: 1 });

interface Outcome {
  readonly faults: readonly string[];
  /** Whether the planned crash happened. */
  readonly crashed: boolean;
}

interface Kind {
  readonly protocol: ProtocolName;
  readonly storage: StorageKind;
  readonly withoutPrepare?: readonly string[];
}

const kinds: readonly Kind[] = [
  ...names.map((protocol): Kind => ({ protocol, storage: "local" })),
  { protocol: "2pc", storage: "external-databases" },
  { protocol: "2pc", storage: "external-databases", withoutPrepare: ["P1"] },
  { protocol: "2pc", storage: "later-journals" },
  ...(inCi ? (["3pc", "paxos-commit"] as const) : []).map((protocol): Kind => ({
    protocol,
    storage: "external-databases",
  })),
];

async function outcome(kind: Kind, begin: Begin, crash: (world: World) => Promise<void>): Promise<Outcome> {
  let crashed = false;
  const judges = new Judges();
  const more = capabilitiesOf(kind.protocol).acceptors ? { acceptors: 3, coordinators: 2 } : {};
  const world = new World({ ...kind, ...more }, [judges, { crashed: () => (crashed = true) }]);
  judges.watch(world);
  world.startAll();
  await world.run(20);
  begin(world);
  judges.excuse();
  await crash(world);
  await world.run(BACK_MS);
  for (const host of world.all()) {
    host.planned = null;
    host.start();
  }
  await world.run(LONG_MS, () => world.isQuiet && world.timeline.nowMs > 10_000);
  judges.final(world);
  return { faults: judges.violations.map(({ rule, what }) => `${rule}: ${what}`), crashed };
}

const titleOf = ({ protocol, storage, withoutPrepare }: Kind): string =>
  `${protocol}, ${withoutPrepare === undefined ? storage : "last resource"}`;

describe.each(kinds.map((kind) => [titleOf(kind), kind] as const))("%s", (_title, kind) => {
  // The last resource is tried where two branches write.
  const skipped = kind.withoutPrepare && { onePhase: false, readOnlyVotes: false };
  const can = { ...capabilitiesOf(kind.protocol), ...skipped };
  const mortal = can.acceptors ? [...nodes, ...acceptors] : nodes;
  const possible = cases.filter(({ needs }) => needs.every((need) => can[need]));

  test.each(possible)("$name: a crash at every write", async ({ begin }) => {
    let crashes = 0;
    for (const node of mortal)
      for (let skip = 0; skip < WRITES; skip += 1) {
        const earlier = crashes;
        for (const when of ["before", "torn", "after"] satisfies CrashPoint["when"][])
          for (const tail of tails) {
            const { faults, crashed } = await outcome(kind, begin, (world) => {
              world.host(node).planned = { when, tail, skip };
              return Promise.resolve();
            });
            if (crashed) crashes += 1;
            expect(faults, `${node} dies ${when} write ${skip + 1}, tail ${tail}`).toEqual([]);
          }
        // The node has no such write, so every later point would repeat this run without a crash.
        if (crashes === earlier) break;
      }
    expect(crashes).toBeGreaterThan(0);
  });

  test.each(possible)("$name: a crash at every moment", async ({ begin }) => {
    for (const node of mortal)
      for (let afterMs = 0; afterMs <= LAST_MS; afterMs += STEP_MS)
        for (const tail of tails) {
          const { faults } = await outcome(kind, begin, async (world) => {
            await world.run(afterMs);
            world.host(node).crash(tail);
          });
          expect(faults, `${node} dies after ${afterMs} ms, tail ${tail}`).toEqual([]);
        }
  });
});
