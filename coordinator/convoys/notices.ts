/**
 * Tells the acceptors and the journal the members of a convoy before it begins (protocols §C.10). Otherwise a leader
 * that is asked for a member would find no vote of it, and abort what the convoy commits.
 */

import {
  firstAcceptors,
  type Answer,
  type NodeId,
  type ProtocolName,
  type TransactionId,
} from "../../protocols/index.ts";
import type { Engine, Network, Scheduler } from "../../runtime/engine/index.ts";
import type { Groups } from "../cluster/groups.ts";

export interface ConvoyNoticesOptions {
  readonly engine: Pick<Engine, "keepConvoy" | "outcomes">;
  readonly groups: Pick<Groups, "name" | "all">;
  readonly network: Network;
  readonly scheduler: Pick<Scheduler, "after">;
  /** Whether an acceptor has a link, and room on its disk. */
  readonly mayAccept: (node: NodeId) => boolean;
}

export interface ConvoyNotice {
  readonly transaction: TransactionId;
  readonly protocol: ProtocolName;
  readonly members: readonly TransactionId[];
  /** F+1 of its group. */
  readonly acceptors: readonly NodeId[];
}

interface Awaited {
  /** How many answers are missing, of all members. */
  left: number;
  readonly timer: { cancel(): void };
  readonly end: (isNoted: boolean) => void;
}

/** The longest wait for the acceptors, in milliseconds. After it the members run alone. */
const NOTICE_MS = 250;

export class ConvoyNotices {
  private readonly options: ConvoyNoticesOptions;
  /** By member. */
  private readonly awaited = new Map<TransactionId, { readonly convoy: Awaited; silent: readonly NodeId[] }>();
  /** Aborted convoys, while a member is open. */
  private readonly aborted = new Map<TransactionId, readonly TransactionId[]>();

  constructor(options: ConvoyNoticesOptions) {
    this.options = options;
  }

  /** @param group the name in the members' ids @returns those to be told; null: the members have to run alone */
  acceptorsOf(group: string): readonly NodeId[] | null {
    const { groups, mayAccept } = this.options;
    // The convoy's id is new, so only the newest group can decide it.
    const newest = groups.name === group ? groups.all()[0] : undefined;
    const first = newest === undefined ? null : firstAcceptors(newest, mayAccept);
    return first?.every(mayAccept) === true ? first : null;
  }

  /** @param onEnd called once: all acceptors have noted all members, or the time is over */
  send({ transaction, protocol, members, acceptors }: ConvoyNotice, onEnd: (isNoted: boolean) => void): void {
    const { engine, network, scheduler } = this.options;
    const end = (isNoted: boolean): void => {
      convoy.timer.cancel();
      for (const member of members) this.awaited.delete(member);
      onEnd(isNoted);
    };
    const convoy = {
      left: members.length * acceptors.length,
      timer: scheduler.after(NOTICE_MS, () => end(false)),
      end,
    };
    for (const member of members) this.awaited.set(member, { convoy, silent: acceptors });
    const body = { kind: "convoy-notice", convoy: transaction } as const;
    const envelopes = members.map((member) => ({ transaction: member, protocol, body }));
    for (const acceptor of acceptors) network.send(acceptor, envelopes);
    engine.keepConvoy(transaction, members);
  }

  noted(acceptor: NodeId, member: TransactionId): void {
    const awaited = this.awaited.get(member);
    if (awaited?.silent.includes(acceptor) !== true) return;
    awaited.silent = awaited.silent.filter((each) => each !== acceptor);
    awaited.convoy.left -= 1;
    if (awaited.convoy.left === 0) awaited.convoy.end(true);
  }

  /** To be called after the members have got their outcomes, or have begun alone. */
  decided(convoy: TransactionId, { outcome }: Answer): void {
    const { engine } = this.options;
    const members = engine.outcomes.convoys.get(convoy)?.entry.members;
    if (members === undefined) return;
    if (outcome === "aborted") this.aborted.set(convoy, members);
    if (outcome === "aborted" || outcome === "committed") engine.keepConvoy(convoy, []);
  }

  /** The convoys that have to stay open beside these ids: a leader that is asked for a member needs their outcome. */
  neededBy(open: readonly TransactionId[]): TransactionId[] {
    if (this.aborted.size === 0) return [];
    const ids = new Set(open);
    for (const [convoy, members] of this.aborted) if (!members.some((id) => ids.has(id))) this.aborted.delete(convoy);
    return [...this.aborted.keys()];
  }

  close(): void {
    for (const { convoy } of this.awaited.values()) convoy.timer.cancel();
    this.awaited.clear();
  }
}
