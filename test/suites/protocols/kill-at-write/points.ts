/**
 * Each process killed right before and right after each of its forced writes in turn, alone or with all others
 * at that moment, in a short scenario that has every kind of transaction: a fault point in the journal. All of
 * them in the soak, or with WRITES=all, which takes half an hour. Under the two default protocols CI takes one of each
 * process's first writes, and under Paxos Commit also the eleventh after it. The other protocols, and `npm test` with a
 * named file, take a seeded sample.
 * The traces are judged, too.
 */

import { afterAll, beforeAll, expect, test } from "vitest";
import { judgeTrace, SeededRandom } from "../../../../lab/index.ts";
import { protocols, type ProtocolName } from "../../../../protocols/index.ts";
import { readBooks } from "../../../support/processes/books.ts";
import { holdsAfterRecovery, replayable, tracesOf } from "../../../support/processes/checks.ts";
import { Cluster } from "../../../support/processes/processes.ts";
import { settingFor } from "../../../support/processes/settings.ts";
import { oneOfEach } from "../../../support/processes/transfers.ts";
import { firstSeed, inCi, inSoak } from "../../../support/counts.ts";

const SAMPLE = 2;
/** Every process has at least so many forced writes in the scenario. */
const LEAST_WRITES = 3;
const STRIDE = 11;
const takesAll = inSoak || process.env["WRITES"] === "all";

interface Point {
  readonly protocol: ProtocolName;
  readonly process: string;
  readonly when: "before" | "after";
  readonly company: "alone" | "with all others";
}

/** Those that force something: where acceptors decide, the coordinator forces nothing. */
function processesOf(protocol: ProtocolName): readonly string[] {
  const deciding = protocols[protocol].acceptor === null ? ["c"] : ["acceptor-1", "acceptor-2"];
  return [...deciding, "bank-a", "bank-b"];
}

/** What all do when everything dies at once does not differ by protocol in more than the records: two are enough. */
const together: readonly ProtocolName[] = ["2pc", "paxos-commit"];

/** Whether the writes of each process are taken in turn, and not as a sample. */
function takesTurns(protocol: ProtocolName): boolean {
  return takesAll || (inCi && together.includes(protocol));
}

/**
 * Acceptors are alike, and so are banks: one dies before its writes and one after them. All others die only with the
 * coordinator, when its write is durable.
 */
function isTakenInCi({ process, when, company }: Point): boolean {
  if (company !== "alone") return process === "c" && when === "after";
  return process !== "acceptor-2" && process !== (when === "before" ? "bank-b" : "bank-a");
}

function pointsOf(protocol: ProtocolName): readonly Point[] {
  const companies = together.includes(protocol) ? (["alone", "with all others"] as const) : (["alone"] as const);
  return processesOf(protocol).flatMap((process) =>
    (["before", "after"] as const).flatMap((when) =>
      companies.map((company) => ({ protocol, process, when, company })),
    ),
  );
}

let cluster: Cluster;
let number = 1;

/** Runs the scenario with the fault planted; gives how many died, 0 where it ended before that write came. */
async function dies({ process: name, when, company }: Point, write: number): Promise<number> {
  const before = readBooks(cluster.banks);
  const victim = cluster.servers.find((server) => server.name === name) ?? cluster.coordinator;
  await victim.kill();
  // A coordinator prefers acceptors that it sees: with the third one gone it needs the other two.
  if (cluster.acceptors.includes(victim)) await cluster.acceptors[2]?.kill();
  const transfers = oneOfEach(number);
  number += transfers.length;
  await victim.start([`--fault-kill-${when}-write`, String(write)]);
  // Until it has linked transactions abort without it; it may die of what it writes for that.
  await Promise.race([cluster.linked().catch(() => null), victim.ended]);
  const others = company === "alone" ? [] : cluster.servers.filter((server) => server !== victim);
  let [killed, over] = [0, false];
  const ended = victim.ended.then(async (end) => {
    if (!over) {
      await Promise.all(others.map((server) => server.kill()));
      killed = 1 + others.length;
    }
    return end;
  });
  const running = (async () => {
    for (const each of transfers) await cluster.caller.run(each);
  })();
  // Its last writes come after the last answer.
  const settled = running
    .then(() => cluster.settled())
    .then(() => {
      over = true;
      return null;
    });
  // Where it dies, this one may fail later than anybody looks.
  settled.catch(() => null);
  const end = await Promise.race([settled, ended]);
  if (end === null) await victim.kill();
  else expect(end.signal).toBe("SIGKILL");
  await cluster.start();
  await running;
  await holdsAfterRecovery(cluster, before, transfers);
  return killed;
}

/** What all servers of the cluster have done since it was opened keeps every rule of a trace. */
function expectTraces(): void {
  const { violations, inDoubt, transactions } = judgeTrace(tracesOf(cluster));
  expect({ violations, inDoubt }).toEqual({ violations: [], inDoubt: [] });
  expect(transactions).toBeGreaterThan(0);
}

function again(point: Point, write: number): Promise<number> {
  const { protocol, process: name, company, when } = point;
  const file = `npx vitest run test/suites/protocols/kill-at-write/${protocol}.test.ts`;
  const command = takesTurns(protocol)
    ? `WRITES=all ${file} -t "${protocol}: ${name} killed ${company} ${when} its"`
    : `SEED=${firstSeed} ${file}`;
  return replayable(cluster, `${command} # its write ${write}`, () => dies(point, write));
}

/** Tests that kill each process at its forced writes in a cluster whose transactions run under the protocol. */
export function killAtWrites(protocol: ProtocolName): void {
  const points = pointsOf(protocol);
  beforeAll(async () => {
    cluster = await Cluster.open({ trace: true, ...settingFor(protocol) });
    await cluster.start();
  });
  afterAll(() => cluster.close());
  if (takesTurns(protocol)) {
    test.each(takesAll ? points : points.filter(isTakenInCi))(
      "$protocol: $process killed $company $when its forced writes in turn",
      async (point) => {
        const stride = takesAll ? 1 : STRIDE;
        // Outside the soak, a further run would only find that the scenario has no such write.
        const mostMet = takesAll ? Number.POSITIVE_INFINITY : protocols[protocol].acceptor === null ? 1 : 2;
        let [met, kills, missed] = [0, 0, 0];
        // One write more or less from run to run: what was written together may come apart.
        for (
          let write = 1 + ((firstSeed + points.indexOf(point)) % Math.min(stride, LEAST_WRITES));
          missed < 2 && met < mostMet;
          write += stride
        ) {
          const killed = await again(point, write);
          [met, missed] = killed > 0 ? [met + 1, 0] : [met, missed + stride];
          kills += killed;
        }
        process.stdout.write(
          `${kills} kills: ${point.protocol}, ${point.process} ${point.company}, ${point.when} ${met} writes\n`,
        );
        expect(met).toBeGreaterThanOrEqual(Math.ceil(LEAST_WRITES / stride));
        expectTraces();
      },
    );
  } else {
    test(`a sample of kills at forced writes (SEED=${firstSeed})`, async () => {
      // Protocols with the same processes would otherwise all draw the same points.
      const random = new SeededRandom(firstSeed + Object.keys(protocols).indexOf(protocol));
      for (let each = 0; each < SAMPLE; each += 1) {
        const point = random.pick(points);
        const drawn = random.between(1, 2 * LEAST_WRITES);
        // The scenario may end before the drawn write, but it has each of the first ones.
        let killed = await again(point, drawn);
        if (killed === 0 && drawn > LEAST_WRITES) killed = await again(point, drawn - LEAST_WRITES);
        expect(killed, `kills of ${point.process} ${point.when} a write`).toBeGreaterThan(0);
        expectTraces();
      }
    });
  }
}
