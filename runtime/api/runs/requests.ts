/** What a package and nemcon tell each other about a run (docs/internals/packages.md#beginning-a-transaction). */

import type { PastRuns } from "../reruns.ts";
import type { RequestOrigin } from "../../base/values/index.ts";

/** Where a call goes. */
export interface CallTarget {
  readonly participant: string;
  /** The origin or the name that the application has called. */
  readonly address: string;
}

/** What nemcon knows of a run. The package keeps it, so that another server can answer after a failover. */
export interface RunState {
  readonly transaction: string;
  /** That of the package's own database; empty: it has none. */
  readonly participant: string;
  /** The ticket with which the package has joined another caller's transaction; empty: it has begun this one. */
  readonly ticket: string;
  /** Whether the package joins and leaves with that ticket by itself, as for a part on SQLite or for messages. */
  readonly isHeld?: boolean;
  /** Tells the package's process from others, for which one address may mean another service. */
  readonly process: string;
  readonly isKeyed: boolean;
  /** The step of its own request, as in the header Nemcon-Call. */
  readonly step: number;
  readonly began: number;
  readonly attempts: number;
  readonly past: PastRuns;
}

/** The header Nemcon-Repeat, by which a package may send a request several times. */
export interface Repeat {
  /** The same in each copy; empty: the request has no such header. */
  readonly id: string;
  /** How many earlier copies have got no answer from nemcon. */
  readonly unanswered: number;
  /** The time since the first one was sent. */
  readonly ageMs: number;
}

export interface RunBegin {
  readonly repeat?: Repeat;
  readonly participant: string;
  readonly process: string;
  readonly leftMs: number;
  readonly key: string;
  /** Empty: `participant`. */
  readonly keyAt: string;
  readonly fingerprint?: string | undefined;
  readonly protocol: string;
  /** How often the work may run. */
  readonly attempts: number;
  /** The participants at which all calls share one database session. */
  readonly shared?: readonly string[];
  readonly origin?: RequestOrigin;
  /** The calls that it expects. */
  readonly calls: readonly CallTarget[];
  readonly past: PastRuns | null;
  /** The headers Nemcon-Ticket and Nemcon-Call of a request in the middle of a chain; null: a transaction begins. */
  readonly joins: { readonly ticket: string; readonly call: string; readonly isHeld?: boolean } | null;
}

export interface RunTicketRequest extends CallTarget {
  /** As in `Repeat`. */
  readonly id?: string;
  readonly run: RunState;
  readonly leftMs: number;
  /** How many calls the run has made before. */
  readonly calls: number;
  readonly method?: string;
  readonly path?: string;
  /** The earlier calls that have ended without a plain 2xx. */
  readonly setbacks?: readonly ReportedCall[];
}

export interface ReportedAnswer {
  readonly status: number;
  /** Those that begin with `nemcon-`, in lower case. */
  readonly headers: Readonly<Record<string, string>>;
}

export interface ReportedCall extends CallTarget {
  readonly ticket: string;
  readonly method: string;
  readonly path: string;
  /** Its header Nemcon-Accept. */
  readonly accept: string;
  /** If this is no proof, the call was not sent. */
  readonly probe?: ReportedAnswer | undefined;
  readonly answer?: ReportedAnswer | undefined;
  /** Whether the call or its probe has failed before it had a connection. */
  readonly isUnreached: boolean;
}

export interface RunReport {
  readonly run: RunState;
  readonly leftMs: number;
  /** In the order in which they began. */
  readonly calls: readonly ReportedCall[];
  /** The tickets that no call has taken. */
  readonly unused: readonly string[];
  /** That of the package's own part, in the form of the header Nemcon-Failure; empty: none. */
  readonly failure: string;
  /** Whether it has not awaited the PREPARE of its own part (protocols §A.23). With `failure`: that has failed since. */
  readonly isClosing?: boolean;
  /** The type of the work's own error; empty: it has returned. */
  readonly threw: string;
  /** The response that the work has returned, and in the middle of a chain the header Nemcon-Accept of its request. */
  readonly response?: (ReportedAnswer & { readonly accept: string }) | undefined;
  /** Whether its own part has failed before any of the work ran. */
  readonly isUnstarted?: boolean;
  /** JSON that is stored with the key; empty: nothing. */
  readonly value: string;
}

export interface CallTicket {
  readonly ticket: string;
  /** The value of the header Nemcon-Call. */
  readonly call: string;
  /** Whether the service has to prove first that it joins. */
  readonly probe: boolean;
  /** The run can't commit with this call. The package does not send it, and reports it without an answer. */
  readonly isFutile?: true;
}

export interface RunOpened {
  readonly next: "work";
  readonly transaction: string;
  /** A `RunState` as JSON. */
  readonly run: string;
  /** For the package's own database. */
  readonly ticket?: string;
  /** Whether the package may report while it prepares, since its participant can wait for that. */
  readonly mayOverlap?: true;
  /** One for each expected call. */
  readonly tickets: readonly CallTicket[];
}

export interface RunEnded {
  /** `again`: wait, and begin with `past`. `return`: give the caller this outcome. */
  readonly next: "again" | "return";
  readonly transaction: string;
  /** `open`: the transaction of a request in the middle of a chain goes on. */
  readonly outcome: "committed" | "aborted" | "unknown" | "open";
  /** Whether an earlier transaction has committed with the key. Nothing of this run has committed then. */
  readonly isRepeat?: true;
  /** What that transaction has stored, as JSON. */
  readonly value?: string;
  readonly reason?: string;
  readonly detail?: string;
  readonly retryable?: boolean;
  /** Whether the work's own error or response is the cause of the abort, and so is what its caller gets. */
  readonly isOwn?: boolean;
  readonly afterMs?: number;
  /** A `PastRuns` as JSON. */
  readonly past?: string;
}
