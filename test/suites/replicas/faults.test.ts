/**
 * Replicas (cluster.ts) under load with keys, messages, locks and tickets (load.ts). Whatever is killed, paused, cut off or
 * failed over (faults.ts): every answer is true, each effect is there once, nothing stays prepared, and the answers about
 * ids, keys and a lock are linearizable (checks.ts). A rolling restart fails no submit that has a key. A failover
 * to a standby that is behind comes last, since it stops the cluster.
 */

import { test } from "vitest";
import { byTier, coveredWith, firstSeed } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { isHaproxyMissing } from "../../support/haproxy.ts";
import {
  expectAllAlive,
  expectEachEffectOnce,
  expectLinearizable,
  expectNoTrouble,
  expectRisingTokens,
  expectStopAfterLaggingFailover,
  untilAllIsTaken,
} from "./checks.ts";
import { LAYOUTS, startCluster } from "./cluster.ts";
import { faultsOf } from "./faults.ts";
import type { Operation } from "./history.ts";
import { Load } from "./load.ts";
import { isGoMissing, porcupine } from "./porcupine.ts";

const FAULTS = Number(process.env["FAULTS"] ?? byTier({ quick: 3, ci: 3, soak: 60 }));

const print = (line: string): void => void process.stdout.write(`${line}\n`);

function printPauses(pauses: ReadonlyMap<string, readonly number[]>): void {
  const row = (name: string, ...cells: (string | number)[]) =>
    print(name.padEnd(32) + cells.map((cell) => String(cell).padStart(18)).join(""));
  row("fault", "count", "median pause, ms", "longest, ms");
  for (const name of [...pauses.keys()].toSorted()) {
    const sorted = pauses.get(name)!.toSorted((one, other) => one - other);
    const median = (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
    row(name, sorted.length, Math.round(median), Math.round(sorted.at(-1)!));
  }
}

function printHistory(history: readonly Operation[]): void {
  for (const [model, operations = []] of Object.entries(Object.groupBy(history, (each) => each.model))) {
    const byAnswer = Object.groupBy(operations, ({ answer }) =>
      model === "key" && answer !== "open" && answer !== "unanswered" ? "used" : answer,
    );
    const counts = Object.entries(byAnswer).map(([answer, some = []]) => `${some.length} ${answer}`);
    print(`${model}: ${operations.length} operations are linearizable (${counts.join(", ")})`);
  }
}

test.skipIf(isMissing("postgres") || isHaproxyMissing || isGoMissing).for(LAYOUTS)(
  "%s: every answer is true and linearizable, each effect is there once, and a rolling restart fails no keyed submit",
  async (layout) => {
    const [cluster, check] = await Promise.all([startCluster(layout), porcupine()]);
    const load = new Load(cluster, firstSeed);
    await load.goesOn("the start");
    const stopConsuming = load.consume();

    const faults = faultsOf(cluster, load, firstSeed, (kinds) => coveredWith(layout, LAYOUTS, kinds));
    const pauses = new Map<string, number[]>();
    for (let count = 1; count <= FAULTS; count += 1) {
      const fault = faults.next().value;
      print(`fault ${count} of ${FAULTS}: ${fault.name}`);
      const pauseMs = await load.longestPauseMsIn(() => fault.run().then(() => load.goesOn(fault.name)));
      pauses.set(fault.name, [...(pauses.get(fault.name) ?? []), pauseMs]);
      expectAllAlive(cluster);
    }
    await load.callers.stop();
    await untilAllIsTaken(cluster);
    await stopConsuming();
    printPauses(pauses);

    const committed = await expectEachEffectOnce(cluster, load);
    print(`${committed} of ${load.told.size} committed, ${await expectRisingTokens(cluster)} fenced writes`);
    await expectLinearizable(load.callers.history.operations, check);
    printHistory(load.callers.history.operations);
    await expectNoTrouble(cluster, load);
    print(`${load.keyedInRestarts.length} keyed submits in rolling restarts, all committed`);
    await expectStopAfterLaggingFailover(cluster);
    print("after a lagging failover all replicas have stopped with an alarm");
  },
);
