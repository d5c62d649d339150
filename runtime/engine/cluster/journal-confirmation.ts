/**
 * Whether this node's journal may be an older copy. Peers compare it with what they have seen when they link
 * (membership.ts). Before that, the node can't know that records are missing. So it does not tell what happened to
 * transactions from before its start, unless its journal has a record that proves it: a missing record proves nothing
 * yet.
 *
 * A peer that never comes back must not block these answers for ever: some time after the first peer has linked, the
 * others are no longer waited for. A peer that refuses the journal is waited for as long as it does.
 */

import type { MessageKind, NodeId } from "../../../protocols/index.ts";

/** How long to wait for more peers after the first has linked, in milliseconds: enough when all start together. */
const OTHERS_MS = 5_000;

/** How long a refusal counts, in milliseconds. A peer that means it repeats it every second. */
const DISPUTE_MS = 10_000;

export interface ConfirmationOptions {
  /** Runs a function after a delay in milliseconds. */
  readonly after: (ms: number, run: () => void) => void;
  /** Called when messages need no longer be held back. */
  readonly confirmed: () => void;
}

export class JournalConfirmation {
  private readonly options: ConfirmationOptions;
  /** Peers known from before this start that have not linked since. */
  private readonly missing: Set<NodeId>;
  private isCounting = false;
  private isOver: boolean;
  /** Refusals that still count. */
  private disputes = 0;

  /** @param known the peers that the journal knows; if there are none, nobody can rely on lost records */
  constructor(known: Iterable<NodeId>, options: ConfirmationOptions) {
    this.missing = new Set(known);
    this.isOver = this.missing.size === 0;
    this.options = options;
  }

  get isConfirmed(): boolean {
    return this.isOver && this.disputes === 0;
  }

  /** To be called when a peer refuses the journal, and the node goes on. */
  dispute(): void {
    this.disputes += 1;
    this.options.after(DISPUTE_MS, () => {
      this.disputes -= 1;
      if (this.isConfirmed) this.options.confirmed();
    });
  }

  /** To be called when a link is up: both nodes have accepted each other's journal. */
  notePeer(node: NodeId): void {
    if (this.isOver || !this.missing.delete(node)) return;
    if (this.missing.size === 0) this.end();
    else if (!this.isCounting) {
      this.isCounting = true;
      this.options.after(OTHERS_MS, () => this.end());
    }
  }

  private end(): void {
    if (this.isOver) return;
    this.isOver = true;
    if (this.isConfirmed) this.options.confirmed();
  }
}

/**
 * Whether a message relies on what a node does not know: presumptions, reports, and ballot and election numbers that
 * must not be used twice. Votes, acknowledgements and questions rely only on records that exist.
 */
export const reliesOnMissingRecords: Readonly<Record<MessageKind, boolean>> = {
  work: false,
  worked: false,
  "work-failed": false,
  prepare: false,
  vote: false,
  decision: true,
  ack: false,
  applied: false,
  conflict: false,
  "lock-report": false,
  inquire: false,
  pending: false,
  "not-mine": false,
  "last-work": false,
  "decision-request": false,
  "decision-reply": true,
  forget: false,
  "commit-one-phase": false,
  "resolve-one-phase": false,
  "one-phase-result": true,
  "paxos-prepare": false,
  "paxos-last-work": false,
  "begin-commit": false,
  "phase-1a": true,
  "phase-1b": true,
  "phase-2a": false,
  "phase-2b": true,
  nack: false,
  "outcome-request": false,
  close: true,
  forgotten: false,
  "convoy-notice": false,
  "convoy-noted": true,
  "convoy-promise": true,
  precommit: true,
  preabort: true,
  "attempt-ack": true,
  refused: false,
  "state-request": true,
  "state-report": true,
};
