/** What happens to the cluster of faults.test.ts. Each fault is mended before it returns. */

import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { randomFor } from "../../../lab/random.ts";
import type { Cluster } from "./cluster.ts";
import type { Load } from "./load.ts";
import { cutBetween } from "../../support/replicas/network.ts";
import type { ReplicaProcess } from "../../support/replicas/replicas.ts";

export interface Fault {
  readonly name: string;
  run(): Promise<void>;
}

type Step = (victim: ReplicaProcess) => unknown;

/** The chosen kinds and the layout's own cuts in a random order, and then all kinds again and again. */
export function* faultsOf(
  cluster: Cluster,
  load: Load,
  seed: number,
  chosenOf: (kinds: Fault[]) => Fault[],
): Generator<Fault, never> {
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
  faults.push({
    name: "failover beside the old primary",
    run: () =>
      postgres.failOverBesideOldPrimary(async () => {
        await load.goesOn("the failover beside the old primary", "ticket", "enlisted");
        // The service's own connections would stay with the old primary for ever.
        cluster.poolWay.mend();
        await load.goesOn("the service has connected to the new primary");
      }),
  });
  const partialCuts: Fault[] = [
    {
      name: "partial cut of a participant",
      run: async () =>
        cutPartly(cluster, load, await victims.participant(), random.some(coordinators, random.between(1, 3))),
    },
    { name: "partial cut of a coordinator", run: () => cutPartly(cluster, load, any(coordinators), any(services)) },
  ];
  const cuts = cluster.isTogether
    ? [{ name: "cut between the processes", run: () => cutApart(cluster, load) }]
    : partialCuts;
  for (let left = [...chosenOf(faults), ...cuts]; ; left = [...faults, ...cuts])
    while (left.length > 0) yield left.splice(Math.floor(random.next() * left.length), 1)[0]!;
}

/** The victim still reaches the store, and has to give its name up. */
async function cutPartly(
  { group, network, coordinators }: Cluster,
  load: Load,
  victim: ReplicaProcess,
  from: readonly ReplicaProcess[],
): Promise<void> {
  const held = (each: ReplicaProcess) => each.metric("nemcon_journals_held");
  const untilAllServe = () =>
    group.until("each coordinator has a name", async () =>
      (await Promise.all(coordinators.map(held))).every((count) => count === 1),
    );
  await untilAllServe();
  cutBetween(
    network,
    [victim.name],
    from.map(({ name }) => name),
  );
  await group.until(`${victim.name} hands over`, async () => (await held(victim)) === 0);
  await load.goesOn(`the partial cut of ${victim.name}`);
  network.heal();
  await untilAllServe();
}

/** Both processes still reach the store, and one of them has to get all four names. */
async function cutApart({ group, network, coordinators }: Cluster, load: Load): Promise<void> {
  const held = () => Promise.all(coordinators.map((each) => each.metric("nemcon_journals_held")));
  const untilBothServe = () => group.until("both have a name", async () => (await held()).every((count) => count > 0));
  await untilBothServe();
  cutBetween(network, [coordinators[0]!.name], [coordinators[1]!.name]);
  await group.until("one process has all names", async () => (await held()).includes(4));
  await load.goesOn("the cut between the processes");
  network.heal();
  await untilBothServe();
}

async function restartInTurn(replicas: readonly ReplicaProcess[]): Promise<void> {
  for (const each of replicas) {
    await each.kill("SIGTERM");
    expect((await each.ended).code).toBe(0);
    await each.start();
  }
}
