/** What an enlisted service needs from the client when the application repeats a refused call. Neither is public API. */

export const RETURN_TICKET: unique symbol = Symbol.for("nemcon.return-ticket");

/** A client's branch; that of an older client lacks the member. */
export interface TicketReturner {
  /** Lets the transaction commit without this ticket. If a service has joined with it, that part still counts. */
  readonly [RETURN_TICKET]?: (ticket: string) => Promise<void>;
}

export const WANTS_RERUN: unique symbol = Symbol.for("nemcon.wants-rerun");

/** An option of `transact`. */
export interface RerunOption {
  /** Says whether the latest run has repeated a call whose callee was unavailable. */
  readonly [WANTS_RERUN]?: () => boolean;
}
