/** What happens to the cluster of faults.test.ts. Each fault is mended before it returns. */

import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { randomFor } from "../../../lab/random.ts";
import type { Cluster } from "./cluster.ts";
import type { Load } from "./load.ts";
import type { ReplicaProcess } from "./replicas.ts";

export interface Fault {
  readonly name: string;
  run(): Promise<void>;
}

type Step = (victim: ReplicaProcess) => unknown;

/** All kinds in a random order, and then again. */
export function* faultsOf(cluster: Cluster, load: Load, seed: number): Generator<Fault, never> {
  const { group, postgres, ways, coordinators, services } = cluster;
  const random = randomFor(seed);
  const any = <Each>(some: readonly Each[]): Each => some[Math.floor(random.next() * some.length)]!;
  const victims = { coordinator: async () => any(coordinators), participant: () => group.activeOf(any(services)) };
  const faults = Object.entries(victims).flatMap(([role, choose]): Fault[] => {
    const fault = (name: string, begin: Step, end: Step): Fault => ({
      name: `${name} of a ${role}`,
      async run() {
        const victim = await choose();
        await begin(victim);
        await load.goesOn(`the ${name} of ${victim.name}`);
        await end(victim);
      },
    });
    return [
      fault(
        "loss",
        (victim) => victim.lose(),
        (victim) => victim.start(),
      ),
      fault(
        "pause",
        (victim) => (victim.signal("SIGSTOP"), sleep(3_500)),
        (victim) => victim.signal("SIGCONT"),
      ),
      fault(
        "cut",
        (victim) => ways.get(victim)!.cut(),
        (victim) => ways.get(victim)!.mend(),
      ),
      {
        name: `rolling restart of ${role}s`,
        run: () => load.duringRestart(() => restartInTurn(role === "coordinator" ? coordinators : any(services))),
      },
    ];
  });
  faults.push({ name: "failover", run: () => postgres.failOver() });
  for (;;)
    for (const left = [...faults]; left.length > 0;) yield left.splice(Math.floor(random.next() * left.length), 1)[0]!;
}

async function restartInTurn(replicas: readonly ReplicaProcess[]): Promise<void> {
  for (const each of replicas) {
    await each.kill("SIGTERM");
    expect((await each.ended).code).toBe(0);
    await each.start();
  }
}
