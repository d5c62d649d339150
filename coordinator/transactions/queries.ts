/** What a coordinator tells about transactions: one, a page of them, or each change. */

import { purposeOf, type NodeId, type TransactionId } from "../../protocols/index.ts";
import { missingFor, type Engine } from "../../runtime/engine/index.ts";
import type { Page, TransactionStatus } from "../../runtime/api/index.ts";
import type { RequestChecks } from "./checks.ts";
import { convoyIn } from "../convoys/outcomes.ts";
import { pageOf, type Listing } from "./pages.ts";
import type { ProtocolSelector } from "./protocol-selector.ts";
import type { RecentTransactions } from "./recent.ts";
import type { OpenTransactions } from "./open-transactions.ts";
import { dateOf, statusOfAnswer, statusOfClosed, statusOfOpen, unknownTransaction } from "./status.ts";

export interface QueriesOptions {
  readonly engine: Engine;
  readonly openTransactions: OpenTransactions;
  readonly checks: RequestChecks;
  readonly recent: RecentTransactions;
  readonly protocolSelector: ProtocolSelector;
  readonly isUp: (node: NodeId) => boolean;
  /** The members of a convoy, as text; "": the id is of none. */
  readonly membersOf: (id: TransactionId) => string;
  /** Waits for the last ACKs of a transaction whose client may have been told that it is applied. */
  readonly whenSettled: (id: TransactionId, run: () => void) => void;
}

export class Queries {
  private readonly options: QueriesOptions;
  private readonly engine: Engine;
  private readonly openTransactions: OpenTransactions;
  private readonly checks: RequestChecks;
  private readonly watchers = new Set<(status: TransactionStatus) => void>();

  constructor(options: QueriesOptions) {
    this.options = options;
    const { engine, openTransactions, checks } = options;
    [this.engine, this.openTransactions, this.checks] = [engine, openTransactions, checks];
  }

  /** @throws NemconError INVALID_TRANSACTION_ID, NOT_MINE, RECORD_LOST, UNKNOWN_TRANSACTION */
  status(id: TransactionId): Promise<TransactionStatus> {
    this.checks.here(id);
    const open = this.openTransactions.get(id) === undefined ? null : this.statusNow(id);
    if (open !== null) return Promise.resolve(open);
    this.checks.confirmed(id);
    this.checks.notMistyped(id, false);
    return new Promise((resolve, reject) => {
      // The engine answers only when what it tells is durable.
      this.engine.ask(id, this.options.protocolSelector.forLookup(id), (answer) => {
        // The id is this coordinator's, but of a later incarnation: nobody gave it out.
        if (answer.outcome === "unknown" || (answer.outcome === "not-mine" && this.checks.isMine(id)))
          reject(unknownTransaction(id));
        else if (answer.outcome === "not-mine") reject(this.checks.notMine(id));
        else
          this.options.whenSettled(id, () => {
            // Later turns may have changed the status since the answer.
            const status = this.statusNow(id) ?? statusOfAnswer(id, answer);
            this.engine.durability.after(() => resolve(status));
          });
      });
    });
  }

  /** Whether `status` would ask the acceptors about another coordinator's id. @throws NemconError as `status` does */
  needsBallot(id: TransactionId): boolean {
    this.checks.here(id);
    return !this.checks.isMine(id) && !this.engine.isLive(id) && this.engine.outcomes.get(id) === undefined;
  }

  /**
   * Lists the transactions that clients have begun. What a coordinator did beside them is left out: reads in a branch,
   * tries that found their idempotency key used, convoys that have ended, and the stored spares of 0.24.0 and earlier.
   *
   * @param token `next` of the previous page; "" for the first page. @throws NemconError INVALID_REQUEST
   */
  list(state: string, count: number, token: string): Page {
    const listing: Listing = {
      open: this.openIds(),
      finished: (last) => this.engine.outcomes.newest(last),
      statusOf: (id) => this.listed(id),
    };
    return pageOf(listing, state, count, token);
  }

  /** The status of a transaction that `list` has; null: it leaves it out. */
  listed(id: TransactionId): TransactionStatus | null {
    const status = this.statusNow(id);
    if (status === null || status.reason === "KEY_USED") return null;
    const { kind } = purposeOf(status.state, status.detail);
    return kind === "read" || kind === "convoy" || kind === "spare" ? null : status;
  }

  /** What a transaction in its commit waits for, as text for people; "": nothing is known to be missing. */
  missing(id: TransactionId): string {
    const live = this.engine.live(id);
    if (live === undefined) return "";
    const { participants, waitingFor } = live.view;
    const group = this.options.protocolSelector.groupFor(live.protocol, id);
    const isRetired = (node: NodeId): boolean => this.engine.services.isRetired(node);
    const unlinked = missingFor(participants, group, this.options.isUp, isRetired);
    // A node can have a link and still not answer: only the machine that waits for it knows.
    return unlinked === "" ? (waitingFor ?? "") : unlinked;
  }

  /** The status of all open transactions. */
  openNow(): TransactionStatus[] {
    return this.openIds()
      .map((id) => this.statusNow(id))
      .filter((status) => status !== null);
  }

  /** Calls `listener` with every change from now on. @returns a function that stops this */
  watch(listener: (status: TransactionStatus) => void): () => void {
    this.watchers.add(listener);
    return () => this.watchers.delete(listener);
  }

  /** Tells the watchers that these transactions have changed. */
  changed(ids: readonly TransactionId[]): void {
    if (this.watchers.size === 0) return;
    for (const id of new Set(ids)) {
      const status = this.statusNow(id);
      if (status !== null)
        this.engine.durability.after(() => {
          for (const listener of this.watchers) listener(status);
        });
    }
  }

  openIds(): TransactionId[] {
    return [...Array.from(this.openTransactions.all(), (open) => open.id), ...this.engine.liveIds()];
  }

  /** The status with the participant names that clients use, as far as it is in memory. It may not be durable yet. */
  statusNow(id: TransactionId): TransactionStatus | null {
    const status = this.statusByNode(id);
    // An older copy of the journal presumes an abort where it lacks the commit.
    if ((status?.state === "aborting" || status?.state === "aborted") && !this.engine.mayTell(id)) return null;
    if (status === null) return null;
    const { startedMs = 0, key = "", caller = "" } = this.options.recent.get(id) ?? {};
    return {
      ...status,
      participants: this.engine.services.names(status.participants),
      startedAt: dateOf(startedMs) ?? status.startedAt,
      ...(key !== "" && { key }),
      ...(caller !== "" && { caller }),
    };
  }

  private statusByNode(id: TransactionId): TransactionStatus | null {
    const open = this.openTransactions.get(id);
    if (open !== undefined) return statusOfOpen(open);
    const live = this.engine.live(id);
    if (live !== undefined) {
      const { protocol, view, sinceMs } = live;
      return {
        transaction: id,
        protocol,
        state: view.state,
        reason: "",
        detail: [this.missing(id), this.options.membersOf(id)].filter((text) => text !== "").join("; "),
        participants: view.participants,
        startedAt: dateOf(sinceMs),
        endedAt: null,
        settled: false,
      };
    }
    const kept = this.engine.outcomes.get(id);
    if (kept === undefined) return null;
    const { protocol, closed, atMs } = kept;
    // What has happened to a convoy's branches has happened to each member's.
    const convoy = convoyIn(closed);
    const shared = convoy === null ? undefined : this.engine.outcomes.get(convoy)?.closed;
    const isDamaged = shared?.outcome === "heuristic";
    return statusOfClosed(
      id,
      protocol,
      isDamaged ? { ...shared, detail: `${closed.detail}: ${shared.detail}` } : closed,
      atMs,
    );
  }
}
