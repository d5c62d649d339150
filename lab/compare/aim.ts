/** Waits until, under each protocol at once, a transaction is at the moment at which a fault shall strike. */

import { setTimeout as pause } from "node:timers/promises";
import { protocolNamed, type ProtocolName } from "../../protocols/index.ts";
import type { TraceEvent } from "../../protocols/trace/index.ts";
import { TraceTail } from "../cluster/index.ts";
import type { WantedWork } from "../index.ts";
import type { ComparedCluster } from "./cluster.ts";
import { momentOf, strikesOnlyAcceptors, type Moment, type SingleFault } from "./faults.ts";
import type { ProtocolLoad } from "./loads/load.ts";
import { isConcerned, type CompareOptions } from "./plan.ts";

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
/** How long the right moment is waited for. A coordinator that has just restarted gets no transactions at first. */
const MOMENT_BOUND_MS = 15_000;
/** How long a transaction waits before its commit for those of the other protocols, well within its deadline. */
const HOLD_BOUND_MS = 5_000;
/** The messages that ask for a vote. */
const PREPARES: ReadonlySet<unknown> = new Set(["prepare", "paxos-prepare"]);
/** These have to meet a transaction of the first participant. */
const OF_PARTICIPANT: ReadonlySet<SingleFault> = new Set(["participant-crash", "machine-loss", "database-crash"]);

const learnsFromAcceptors = (protocol: string): boolean => protocolNamed(protocol)?.learnsFromAcceptors === true;

export interface AimOptions extends Pick<CompareOptions, "moment" | "perSecond"> {
  /** Needed for the moment `working`. */
  readonly loads?: readonly ProtocolLoad[];
  readonly signal?: AbortSignal;
}

/** @returns the protocols under which the moment did not come */
export async function aim(
  fault: SingleFault,
  cluster: ComparedCluster,
  protocols: readonly ProtocolName[],
  { moment, perSecond, loads = [], signal }: AimOptions,
): Promise<ProtocolName[]> {
  const { coordinators, participants, acceptors } = cluster.layout;
  const coordinator = coordinators[0]?.name ?? "";
  const [participant = "", ...others] = participants.map(({ name }) => name);
  const at = momentOf(fault, moment);
  if (at === null) return [];
  if (at === "working") {
    const isStruck = OF_PARTICIPANT.has(fault) || fault === "partition";
    return untilWorked(loads, { coordinator, participant: isStruck ? participant : null });
  }
  const aimedAt = protocols.filter((protocol) =>
    learnsFromAcceptors(protocol) ? at === "prepared" || OF_PARTICIPANT.has(fault) : isConcerned({ protocol, fault }),
  );
  if (aimedAt.length === 0) return [];
  const slow = fault === "partition" ? others : [participant, ...others];
  const watched = OF_PARTICIPANT.has(fault) ? [participant] : slow;
  const delayMs = underwayMs(aimedAt.length, (1_000 * coordinators.length) / perSecond);
  const group = acceptors.map(({ name }) => name);
  // Only one leg of the moment's message is slowed, since a slow way back would cost the protocols unequally.
  const slowDown = (senders: readonly string[], receivers: readonly string[]): void => {
    for (const from of senders) for (const to of receivers) cluster.proxies.set(from, to, { delayMs });
  };
  if (at !== "prepared") slowDown([coordinator], slow);
  else if (strikesOnlyAcceptors(fault)) slowDown(slow, group);
  else if (OF_PARTICIPANT.has(fault)) slowDown([participant], [coordinator, ...group]);
  // The votes of Paxos Commit reach the coordinator through the acceptors.
  else slowDown([...slow, ...group], [coordinator]);
  if (at !== "prepared" && aimedAt.some(learnsFromAcceptors)) slowDown(group, [participant]);
  return untilUnderway({ cluster, coordinator, watched, protocols: aimedAt, delayMs }, at, signal);
}

async function untilWorked(loads: readonly ProtocolLoad[], wanted: WantedWork): Promise<ProtocolName[]> {
  const missed = new Set(loads.map(({ protocol }) => protocol));
  const held = loads.map((load) => load.hold(wanted).then(() => missed.delete(load.protocol)));
  await Promise.race([Promise.all(held), pause(HOLD_BOUND_MS, undefined, { ref: false })]);
  return [...missed];
}

interface Aim {
  readonly cluster: ComparedCluster;
  readonly coordinator: string;
  /** The participants whose messages count. */
  readonly watched: readonly string[];
  readonly protocols: readonly ProtocolName[];
  readonly delayMs: number;
}

/**
 * Returns as soon as under each protocol a message of the moment is certainly under way. Links
 * stay slow until the fault sets what happens on them.
 */
async function untilUnderway(
  { cluster, coordinator, watched, protocols, delayMs }: Aim,
  moment: Moment,
  signal: AbortSignal | undefined,
): Promise<ProtocolName[]> {
  const senders =
    moment === "prepared" ? watched : [coordinator, ...(protocols.some(learnsFromAcceptors) ? watched : [])];
  const tails = senders.map((name) => new TraceTail(cluster.trace(name)));
  // A vote of Paxos Commit goes to the acceptors, also in a transaction whose coordinator no fault strikes.
  const spared = cluster.layout.coordinators.slice(1).map(({ name }) => `${name}.`);
  const left = new Map<string, number>();
  const firsts = new FirstSends();
  try {
    const endMs = Date.now() + MOMENT_BOUND_MS;
    for (;;) {
      for (const event of tails.flatMap((tail) => tail.next())) {
        if (!isOf(moment, event, watched, coordinator)) firsts.note(event);
        else if (firsts.isFirst(event) && !spared.some((prefix) => event.transaction.startsWith(prefix)))
          left.set(event.protocol, event.atMs);
      }
      const nowMs = Date.now();
      const missed = protocols.filter((protocol) => nowMs - (left.get(protocol) ?? 0) >= delayMs - MARGIN_MS);
      if (missed.length === 0 || nowMs >= endMs) return missed;
      await pause(2, undefined, { signal });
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
  watched: readonly string[],
  coordinator: string,
): event is TraceEvent & { readonly kind: "send" } {
  if (event.kind !== "send") return false;
  const { message, to, protocol } = event;
  if (learnsFromAcceptors(protocol)) return message.kind === "phase-2a";
  if (moment === "prepared")
    return (message.kind === "vote" && message["vote"] === "yes" && to === coordinator) || message.kind === "phase-2a";
  if (!watched.includes(to)) return false;
  const isCommit = message.kind === "decision" && message["decision"] === "commit";
  const afterVotes = protocolNamed(protocol)?.turningPoints[0];
  return moment === "decided" || afterVotes === "decision" ? isCommit : message.kind === afterVotes;
}
