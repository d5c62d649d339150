/** Strikes a cluster with a fault at a chosen moment of its transactions, and ends the fault. */

import { rmSync, writeFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { protocols as machines, type ProtocolName } from "../../protocols/index.ts";
import { comparedFaults, type ComparedFaultName, type Moment } from "./faults.ts";
import type { TraceEvent } from "../../trace/index.ts";
import type { ComparedCluster } from "./cluster.ts";
import type { CompareOptions } from "./plan.ts";
import { TraceTail } from "../cluster/index.ts";

/**
 * How long messages take on the links that a fault is to break, before it strikes, in milliseconds. Meanwhile it can be seen
 * in the trace that a message has left, and the link can be cut before it arrives. The more protocols there are, the longer it
 * takes until each has a message under way at the same time. And the loads have one fixed rate: if a message arrives before
 * the next one leaves, those of two protocols can miss each other for ever.
 *
 * @param gapMs the time between two transactions of one protocol at one coordinator
 */
const underwayMs = (protocols: number, gapMs: number): number =>
  Math.max(150, 50 * protocols, Math.min(gapMs + 2 * MARGIN_MS, LONGEST_UNDERWAY_MS));
/** On slower links the protocols' own timeouts would begin to act before the fault. */
const LONGEST_UNDERWAY_MS = 350;
/** How long before the arrival of a message the fault strikes at the latest, in milliseconds. */
const MARGIN_MS = 50;
/** How long the right moment is waited for, under all protocols at once. */
const MOMENT_BOUND_MS = 5_000;
/** By how much slow links and slow disks are slower, in milliseconds. */
const SLOW_MS = 100;
/** The messages that ask for a vote. */
const PREPARES: ReadonlySet<unknown> = new Set(["prepare", "paxos-prepare"]);

export interface Struck {
  /** When, in calendar milliseconds. */
  readonly atMs: number;
  /** Participants that the fault itself cuts off: no protocol can tell them anything. */
  readonly isolated: readonly string[];
  /** Ends the fault. */
  readonly heal: () => Promise<unknown> | void;
}

/**
 * Waits for the moment at which the fault aims, under each protocol, and strikes.
 */
export async function injectFault(
  fault: Exclude<ComparedFaultName, "none">,
  cluster: ComparedCluster,
  protocols: readonly ProtocolName[],
  { moment, perSecond }: Pick<CompareOptions, "moment" | "perSecond">,
): Promise<Struck> {
  const { proxies, supervisor, hosts, layout } = cluster;
  const [coordinator = "", participant = "", acceptor = ""] = [
    layout.coordinators[0]?.name,
    layout.participants[0]?.name,
    layout.acceptors[0]?.name,
  ];
  const isolated = fault === "partition" ? [coordinator, participant] : [coordinator];
  const others = hosts.filter((name) => !isolated.includes(name));
  const slow = layout.participants.map(({ name }) => name).filter((name) => !isolated.includes(name));
  const at = moment ?? comparedFaults[fault].at;
  const struck = fault === "acceptor-loss" ? acceptor : coordinator;
  // An acceptor takes no part in the others.
  const aimedAt = protocols.filter((name) => fault !== "acceptor-loss" || machines[name].acceptor !== null);
  // The participant that is killed has to be one that has voted.
  const voters = fault === "participant-crash" ? [participant] : slow;
  const delayMs = underwayMs(aimedAt.length, (1_000 * layout.coordinators.length) / perSecond);
  if (at !== null) await untilUnderway({ cluster, struck, slow, voters, protocols: aimedAt, delayMs }, at);
  const atMs = Date.now();
  const cut = (from: readonly string[], to: readonly string[]): void => {
    for (const one of from) for (const other of to) proxies.set(one, other, { isCut: true });
  };
  /** Kills a server, and loses what it has under way. */
  const kill = async (name: string): Promise<void> => {
    cut([name], hosts);
    await supervisor.hold(name);
    proxies.lose(name);
    proxies.heal();
  };
  const heal = (): void => proxies.heal();
  switch (fault) {
    case "partition":
      cut(isolated, others);
      cut(others, isolated);
      return { atMs, isolated: [participant], heal };
    case "one-way-partition":
      cut(isolated, others);
      for (const other of others) proxies.set(other, coordinator, {});
      return { atMs, isolated: [], heal };
    case "coordinator-loss":
      await kill(coordinator);
      return { atMs, isolated: [], heal: () => supervisor.release(coordinator) };
    case "coordinator-crash":
      await kill(coordinator);
      await supervisor.release(coordinator);
      return { atMs, isolated: [], heal };
    case "participant-crash":
      await kill(participant);
      await supervisor.release(participant);
      return { atMs, isolated: [participant], heal };
    case "acceptor-loss":
      if (acceptor === "") return { atMs, isolated: [], heal };
      await kill(acceptor);
      return { atMs, isolated: [], heal: () => supervisor.release(acceptor) };
    case "pause":
      supervisor.pause(coordinator);
      proxies.heal();
      return { atMs, isolated: [], heal: () => supervisor.resume(coordinator) };
    case "slow-link":
      for (const other of others) {
        proxies.set(coordinator, other, { delayMs: SLOW_MS });
        proxies.set(other, coordinator, { delayMs: SLOW_MS });
      }
      return { atMs, isolated: [], heal };
    case "slow-disk":
      writeFileSync(cluster.slowWrites, String(SLOW_MS));
      proxies.heal();
      return { atMs, isolated: [], heal: () => rmSync(cluster.slowWrites) };
    case "full-disk":
      cluster.disk?.fill();
      proxies.heal();
      return { atMs, isolated: [], heal: () => cluster.disk?.empty() };
    default:
      return fault satisfies never;
  }
}

interface Aim {
  readonly cluster: ComparedCluster;
  /** The server that the fault will strike. */
  readonly struck: string;
  /** The participants whose links to it are slowed down. */
  readonly slow: readonly string[];
  /** Those of them whose votes count. */
  readonly voters: readonly string[];
  readonly protocols: readonly ProtocolName[];
  readonly delayMs: number;
}

/**
 * Slows the links down, and returns as soon as under each protocol a message of the moment is certainly under way. Links
 * stay slow until the fault sets what happens on them.
 */
async function untilUnderway(
  { cluster, struck, slow, voters, protocols, delayMs }: Aim,
  moment: Moment,
): Promise<void> {
  for (const participant of slow)
    for (const [from, to] of [[struck, participant] as const, [participant, struck] as const])
      cluster.proxies.set(from, to, { delayMs });
  const senders = moment === "prepared" ? voters : [struck];
  const tails = senders.map((name) => new TraceTail(cluster.trace(name)));
  const left = new Map<string, number>();
  const firsts = new FirstSends();
  try {
    const endMs = Date.now() + MOMENT_BOUND_MS;
    while (Date.now() < endMs) {
      for (const event of tails.flatMap((tail) => tail.next()))
        if (isOf(moment, event, slow, struck)) {
          if (firsts.isFirst(event)) left.set(event.protocol, event.atMs);
        } else firsts.note(event);
      const nowMs = Date.now();
      if (protocols.every((protocol) => nowMs - (left.get(protocol) ?? 0) < delayMs - MARGIN_MS)) return;
      await pause(2);
    }
  } finally {
    for (const tail of tails) tail.close();
  }
}

/**
 * Tells messages that are sent for the first time from repeated ones, which the receiver may have had long ago. The links are
 * slow, so that acknowledgements come late and much is repeated.
 */
export class FirstSends {
  /** Transactions whose PREPARE is in the watched part of the trace. For any other, the first send may lie before that part. */
  private readonly watched = new Set<string>();
  private readonly sent = new Set<string>();

  note(event: TraceEvent): void {
    if ((event.kind === "send" || event.kind === "receive") && PREPARES.has(event.message.kind))
      this.watched.add(`${event.node} ${event.transaction}`);
  }

  isFirst({ node, transaction, to }: TraceEvent & { readonly kind: "send" }): boolean {
    const way = `${node} ${transaction} ${to}`;
    if (this.sent.has(way) || !this.watched.has(`${node} ${transaction}`)) return false;
    this.sent.add(way);
    return true;
  }
}

/** Whether a node sends the message whose arrival would end the moment. */
function isOf(
  moment: Moment,
  event: TraceEvent,
  slow: readonly string[],
  struck: string,
): event is TraceEvent & { readonly kind: "send" } {
  if (event.kind !== "send") return false;
  const { message, to, protocol } = event;
  if (moment === "prepared")
    return (message.kind === "vote" && message["vote"] === "yes" && to === struck) || message.kind === "phase-2a";
  if (!slow.includes(to)) return false;
  const isCommit = message.kind === "decision" && message["decision"] === "commit";
  if (moment === "decided") return isCommit;
  return protocol.startsWith("3pc") ? message.kind === "precommit" : isCommit;
}
