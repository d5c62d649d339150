/** Strikes a cluster with a fault at a chosen moment of its transactions, and ends the fault. */

import { rmSync, writeFileSync } from "node:fs";
import type { ProtocolName } from "../../protocols/index.ts";
import { aim, type AimOptions } from "./aim.ts";
import type { ComparedCluster } from "./cluster.ts";
import type { SingleFault } from "./faults.ts";

/** By how much slow links and slow disks are slower, in milliseconds. */
const SLOW_MS = 100;

export interface Struck {
  /** When, in calendar milliseconds. */
  readonly atMs: number;
  /** Participants that the fault itself cuts off: no protocol can tell them anything. */
  readonly isolated: readonly string[];
  /** Protocols of which no transaction was at the moment that the fault aims at. */
  readonly missed: readonly ProtocolName[];
  /** Ends the fault. */
  readonly heal: () => Promise<unknown> | void;
}

/**
 * Waits for the moment at which the fault aims, under each protocol, and strikes.
 */
export async function injectFault(
  fault: SingleFault,
  cluster: ComparedCluster,
  protocols: readonly ProtocolName[],
  options: AimOptions,
): Promise<Struck> {
  const missed = await aim(fault, cluster, protocols, options);
  const atMs = Date.now();
  const struck = await strike(fault, cluster);
  for (const load of options.loads ?? []) await load.release();
  return { atMs, missed, ...struck };
}

async function strike(fault: SingleFault, cluster: ComparedCluster): Promise<Pick<Struck, "isolated" | "heal">> {
  const { proxies, supervisor, hosts, layout } = cluster;
  const coordinator = layout.coordinators[0]?.name ?? "";
  const participant = layout.participants[0]?.name ?? "";
  const acceptors = layout.acceptors.map(({ name }) => name);
  const isolated = fault === "partition" ? [coordinator, participant] : [coordinator];
  const others = hosts.filter((name) => !isolated.includes(name));
  const cut = (from: readonly string[], to: readonly string[]): void => {
    for (const one of from) for (const other of to) proxies.set(one, other, { isCut: true });
  };
  const hold = (names: readonly string[]) => Promise.all(names.map((name) => supervisor.hold(name)));
  const release = (names: readonly string[]) => Promise.all(names.map((name) => supervisor.release(name)));
  /** Kills servers, and loses what they have under way. */
  const kill = async (...names: readonly string[]): Promise<void> => {
    cut(names, hosts);
    await hold(names);
    for (const name of names) proxies.lose(name);
    proxies.heal();
  };
  const heal = (): void => proxies.heal();
  switch (fault) {
    case "partition":
      cut(isolated, others);
      cut(others, isolated);
      return { isolated: [participant], heal };
    case "one-way-partition":
      cut(isolated, others);
      for (const other of others) proxies.set(other, coordinator, {});
      return { isolated: [], heal };
    case "coordinator-loss":
    case "early-coordinator-loss":
      await kill(coordinator);
      return { isolated: [], heal: () => supervisor.release(coordinator) };
    case "coordinator-crash":
      await kill(coordinator);
      await supervisor.release(coordinator);
      return { isolated: [], heal };
    case "participant-crash":
      await kill(participant);
      await supervisor.release(participant);
      return { isolated: [participant], heal };
    case "acceptor-loss":
    case "acceptor-majority-loss": {
      const lost = acceptors.slice(0, fault === "acceptor-loss" ? 1 : Math.ceil(acceptors.length / 2));
      await kill(...lost);
      return { isolated: [], heal: () => release(lost) };
    }
    case "machine-loss": {
      const lost = [coordinator, participant, ...acceptors.slice(0, 1)];
      const database = cluster.databaseOf(participant);
      // A machine without power closes no connection, so the others have to notice its silence.
      cut(lost, hosts);
      cut(hosts, lost);
      await Promise.all([hold(lost), database?.crash()]);
      const boot = async (): Promise<void> => {
        await database?.restart();
        for (const name of lost) proxies.lose(name);
        proxies.heal();
        await release(lost);
      };
      return { isolated: [participant], heal: boot };
    }
    case "database-crash": {
      const database = cluster.databaseOf(participant);
      // The decisions under way must not arrive while the server's processes are still ending.
      cut(hosts, [participant]);
      await database?.crash();
      proxies.heal();
      return { isolated: [participant], heal: () => database?.restart() };
    }
    case "pause":
      supervisor.pause(coordinator);
      proxies.heal();
      return { isolated: [], heal: () => supervisor.resume(coordinator) };
    case "slow-link":
      for (const other of others) {
        proxies.set(coordinator, other, { delayMs: SLOW_MS });
        proxies.set(other, coordinator, { delayMs: SLOW_MS });
      }
      return { isolated: [], heal };
    case "slow-disk":
      writeFileSync(cluster.slowWrites, String(SLOW_MS));
      proxies.heal();
      return { isolated: [], heal: () => rmSync(cluster.slowWrites) };
    case "full-disk":
      cluster.disk?.fill();
      proxies.heal();
      return { isolated: [], heal: () => cluster.disk?.empty() };
    default:
      return fault satisfies never;
  }
}
