/** What a coordinator checks in requests: that it can answer for an id, and that participants can take part. */

import { ownerOf, parseTransactionId, type NodeId, type TransactionId } from "../../protocols/index.ts";
import { namesOf, type Engine, type IncarnationStart } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { Groups } from "../cluster/groups.ts";
import { verdictOnId } from "../ids/check.ts";
import type { Ids } from "../ids/ids.ts";
import type { OpenTransactions } from "./open-transactions.ts";
import { unknownTransaction } from "./status.ts";

/** After a restart the other nodes link again within about this time. */
const UNCONFIRMED_RETRY_MS = 200;

export interface ChecksOptions {
  readonly node: NodeId;
  readonly incarnation: number;
  readonly firstIncarnation: number;
  /** How many branches a transaction may have. */
  readonly mostBranches: number;
  /** Whether a participant of this name has its journal in the coordinators' store. */
  readonly isInStore: (participant: string) => boolean;
  /** Of this coordinator's journal; empty: its ids have no check. */
  readonly starts: readonly IncarnationStart[];
  readonly engine: Engine;
  readonly ids: Ids;
  readonly groups: Groups;
  readonly openTransactions: OpenTransactions;
}

export class RequestChecks {
  private readonly options: ChecksOptions;
  private readonly engine: Engine;

  constructor(options: ChecksOptions) {
    this.options = options;
    this.engine = options.engine;
  }

  isMine(id: TransactionId): boolean {
    return parseTransactionId(id)?.coordinator === this.options.node;
  }

  /** The node that serves this participant name. @throws NemconError UNKNOWN_PARTICIPANT, PARTICIPANT_RETIRED */
  nodeOf(participant: string): NodeId {
    const node = this.engine.services.nodeOf(participant);
    this.notRetired([node]);
    if (this.engine.cluster.peer(node)?.role === "participant") return node;
    this.notInStore(participant);
    throw new NemconError(
      "UNKNOWN_PARTICIPANT",
      `No participant is called "${participant}" here. Is it running, in this cluster, with this coordinator in its list?`,
    );
  }

  /** A new replica has not met the participants that are down. @throws NemconError PARTICIPANT_UNREACHABLE */
  private notInStore(participant: string): void {
    if (!this.options.isInStore(participant)) return;
    throw new NemconError(
      "PARTICIPANT_UNREACHABLE",
      `${participant} is a member of this cluster, and has not linked with ${this.options.node} yet. Is it running?`,
      { retryAfterMs: UNCONFIRMED_RETRY_MS },
    );
  }

  /** @throws NemconError PARTICIPANT_RETIRED */
  notRetired(participants: readonly NodeId[]): void {
    const { services } = this.engine;
    if (services.retiredCount === 0) return;
    for (const participant of participants) {
      const retirement = services.retirementOf(services.serviceOf(participant));
      if (retirement === undefined) continue;
      const { service, reason } = retirement;
      throw new NemconError(
        "PARTICIPANT_RETIRED",
        `An operator retired ${service} permanently ("${reason}"): it takes no new work. Nothing was begun there; name another participant.`,
      );
    }
  }

  branches(participants: readonly NodeId[]): void {
    if (participants.length === 0) throw new NemconError("INVALID_REQUEST", "A transaction needs at least one branch.");
    const most = this.options.mostBranches;
    if (participants.length > most)
      throw new NemconError(
        "TOO_MANY_PARTICIPANTS",
        `The transaction has ${participants.length} branches, and the limit is ${most}. Each participant counts as one branch.`,
      );
    const twice = participants.find((participant, at) => participants.indexOf(participant) < at);
    if (twice !== undefined)
      throw new NemconError("INVALID_REQUEST", `${twice} has two branches: put all its operations into one.`);
    for (const participant of participants) {
      if (this.engine.cluster.peer(participant)?.role === "participant") continue;
      this.notInStore(participant);
      const { services } = this.engine;
      const serving = namesOf(this.engine.cluster, "participant").filter((node) => !services.isRetired(node));
      const known = services.names(serving);
      const who =
        known.length === 0 ? "none has connected yet" : `known are ${[...new Set(known)].toSorted().join(", ")}`;
      throw new NemconError(
        "UNKNOWN_PARTICIPANT",
        `No participant is called "${participant}" here; ${who}. Is it running, in this cluster, with this coordinator in its list?`,
      );
    }
  }

  /**
   * Checks that this coordinator can answer for an id: its own, one that it has finished for another coordinator, or
   * one whose acceptors it knows.
   */
  here(id: TransactionId): void {
    const isKnown = this.engine.isLive(id) || this.engine.outcomes.get(id) !== undefined;
    if (!this.isMine(id) && !isKnown && this.options.groups.of(id) === null) this.mine(id);
  }

  /**
   * Checks that an id has a record, or else is one that a coordinator may have given out. Only then may its abort be
   * presumed. It precedes any ballot, which would leave a record.
   *
   * @param isOfHolder whether the request stems from the transaction's own client, who has not typed its id
   * @throws NemconError UNKNOWN_TRANSACTION, NOT_MINE
   */
  notMistyped(id: TransactionId, isOfHolder: boolean): void {
    const { node, starts, openTransactions, groups } = this.options;
    if (starts.length === 0 || openTransactions.get(id) !== undefined) return;
    if (this.engine.isLive(id) || this.engine.outcomes.get(id) !== undefined) return;
    const verdict = verdictOnId(id, { ...this.options, outcomes: this.engine.outcomes });
    const hasOtherGroup = parseTransactionId(id)?.group !== "" && groups.of(id) === null;
    if (!hasOtherGroup && (verdict === "sound" || (verdict === "doubtful" && isOfHolder))) return;
    // Work that waits for a decision goes on asking after this error, until it reaches the id's own coordinator.
    if (verdict === "doubtful" && !this.isMine(id))
      throw new NemconError("NOT_MINE", `${node} has no record of ${id}, and can't check it. Ask ${ownerOf(id)}.`);
    throw new NemconError(
      "UNKNOWN_TRANSACTION",
      `${node} has no record of ${id}, and that id fails its check. It may be cut, mistyped, or of another cluster. This says nothing about the transaction that you mean: copy its id again.`,
    );
  }

  mine(id: TransactionId): void {
    const parts = parseTransactionId(id);
    if (parts === null)
      throw new NemconError(
        "INVALID_TRANSACTION_ID",
        `"${id}" is not a transaction id: an id looks like ${this.options.node}.0001.00000001 and is given out by a coordinator.`,
      );
    if (parts.coordinator !== this.options.node) throw this.notMine(id);
  }

  /** Why this coordinator can't answer for an id that another one gave out. */
  notMine(id: TransactionId): NemconError {
    const { coordinator = "", group = "" } = parseTransactionId(id) ?? {};
    const { node } = this.options;
    const { services } = this.engine;
    if (services.successorOf(coordinator) === node)
      return new NemconError(
        "RECORD_LOST",
        `${id} was begun by ${coordinator}, whose newest files were lost, and ${node} serves in its place from an older copy. Neither the copy nor the nodes that were asked at the restore know how it ended. If it is in doubt still, its participants show it (nemcon operator in-doubt --at HOST:PORT); otherwise look at their data.`,
      );
    const why =
      group === ""
        ? `which alone can tell its outcome: the id names no acceptors`
        : this.options.groups.of(id) === null
          ? `and ${node} has never had the acceptors that decide it`
          : `which is either linked to its acceptors, or alone keeps an outcome that they have forgotten`;
    return new NemconError("NOT_MINE", `${id} belongs to the coordinator ${coordinator}, ${why}. Ask there.`);
  }

  /** Rejects a retry whose id was never given out or never used. */
  retry(id: TransactionId): void {
    const { coordinator, incarnation } = parseTransactionId(id) ?? { coordinator: "", incarnation: 0 };
    if (coordinator !== this.options.node) return;
    const current = this.options.incarnation;
    if (incarnation > current || (incarnation === current && !this.options.ids.wasGiven(id)))
      throw unknownTransaction(id);
    if (this.options.ids.isUnused(id))
      throw new NemconError("NOT_ACTIVE", `The id ${id} was given out, but its transaction has not begun yet.`);
    if (this.options.openTransactions.get(id) !== undefined)
      throw new NemconError("NOT_ACTIVE", `${id} is an interactive transaction: commit or abort it.`);
  }

  /**
   * Rejects questions about earlier transactions until other nodes have confirmed that this journal is the latest: a
   * missing record proves nothing before.
   */
  confirmed(id: TransactionId): void {
    if (this.engine.mayTell(id)) return;
    throw new NemconError(
      "NOT_CONFIRMED",
      `${this.options.node} has just started and does not know yet whether its journal is stale: it waits for a participant or an acceptor that knows the journal. Ask again for ${id}.`,
      { retryAfterMs: UNCONFIRMED_RETRY_MS },
    );
  }
}
