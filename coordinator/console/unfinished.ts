/**
 * A coordinator's transactions that may hold rows, and that its engine does not have: those that still take work, and those
 * that have ended while a participant was away. An abort needs no acknowledgement, so the engine forgets it at once, and a
 * participant that is down can't list its own prepared branch.
 */

import { protocolNamed, type NodeId, type TransactionId } from "../../protocols/index.ts";
import type { Unfinished } from "../../runtime/server/operator/index.ts";
import type { Coordinator } from "../coordinator.ts";

type Interrupted = Omit<Unfinished, "state" | "detail">;

export class UnfinishedTransactions {
  private readonly coordinator: Coordinator;
  /** By participant without a link: the transactions that had a branch there when the link ended. */
  private readonly interrupted = new Map<NodeId, readonly Interrupted[]>();

  constructor(coordinator: Coordinator) {
    this.coordinator = coordinator;
  }

  /** A participant with a link lists its branches itself. */
  linkChanged(participant: NodeId, isUp: boolean): void {
    if (isUp) return void this.interrupted.delete(participant);
    if (this.interrupted.has(participant)) return;
    const own = [...this.open(), ...this.live()].filter(({ participants }) => participants.includes(participant));
    this.interrupted.set(
      participant,
      own.filter(({ transaction }) => !this.hasEndedAt(participant, transaction)),
    );
  }

  *all(): Generator<Unfinished> {
    const { engine } = this.coordinator;
    const away = new Map<TransactionId, { readonly each: Interrupted; readonly nodes: readonly NodeId[] }>();
    for (const [participant, all] of this.interrupted)
      for (const each of engine.services.isRetired(participant) ? [] : all)
        away.set(each.transaction, { each, nodes: [...(away.get(each.transaction)?.nodes ?? []), participant] });
    for (const each of this.open()) {
      yield { ...each, state: "active", detail: detailOf(away.get(each.transaction)?.nodes ?? []) };
      away.delete(each.transaction);
    }
    for (const { each, nodes } of away.values()) {
      const outcome = engine.outcomes.get(each.transaction)?.closed.outcome ?? "aborted";
      if (outcome === "aborted") yield { ...each, state: "aborting", detail: detailOf(nodes) };
      // A commit that needs acknowledgements stays live until it has them.
      else if (outcome === "committed" && protocolNamed(each.protocol)?.acknowledgesCommits === false)
        yield { ...each, state: "committing", detail: detailOf(nodes) };
    }
  }

  private hasEndedAt(participant: NodeId, transaction: TransactionId): boolean {
    const { engine, recent } = this.coordinator;
    return (
      engine.live(transaction)?.view.unacknowledged?.includes(participant) === false ||
      recent.votesOf(transaction).some((heard) => heard.participant === participant && heard.vote !== "yes")
    );
  }

  private *open(): Generator<Interrupted> {
    for (const { id, protocol, branches, sinceMs } of this.coordinator.openTransactions.all())
      yield { transaction: id, protocol, participants: [...branches.keys()], sinceMs };
  }

  private *live(): Generator<Interrupted> {
    const { engine } = this.coordinator;
    for (const transaction of engine.liveIds()) {
      const live = engine.live(transaction);
      if (live !== undefined)
        yield { transaction, protocol: live.protocol, participants: live.view.participants, sinceMs: live.sinceMs };
    }
  }
}

function detailOf(away: readonly NodeId[]): string {
  return away.length === 0 ? "" : `no link to ${away.join(", ")}, where its rows may be locked`;
}
