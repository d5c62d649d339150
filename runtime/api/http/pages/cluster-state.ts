/** What the page of `nemcon dev` shows: the servers, and one transaction under several protocols. */

export interface ServerView {
  readonly name: string;
  readonly role: "coordinator" | "participant" | "acceptor";
  readonly address: string;
  readonly state: "running" | "starting" | "paused" | "stopped";
  /** Whether nothing reaches the other servers from it, nor it from them. */
  readonly isCut: boolean;
}

export const serverActions = ["stop", "start", "pause", "resume", "cut", "heal"] as const;
export type ServerAction = (typeof serverActions)[number];

/** A participant's part of the transaction. */
export interface BranchView {
  readonly participant: string;
  /** A lost branch went with its participant's process, before its vote was durable. */
  readonly state: "working" | "prepared" | "committed" | "aborted" | "lost";
  /** Whether an operator has ended it, without the decision. */
  readonly isManual: boolean;
  /** What it has locked, as text; empty once it has ended. */
  readonly locks: readonly string[];
}

export interface ProtocolView {
  readonly protocol: string;
  readonly title: string;
  readonly transaction: string;
  /** A refused transaction has not begun, so its id, branches and diagram are empty. A split one has committed at only some participants. */
  readonly state: "open" | "committed" | "aborted" | "split" | "refused";
  /** Who waits for whom, or who has decided. */
  readonly text: string;
  readonly branches: readonly BranchView[];
  /** When the commit began, and when its last branch ended, in calendar milliseconds; null: it has not. */
  readonly beganMs: number;
  readonly endedMs: number | null;
  /** Its messages so far, as an SVG element. */
  readonly diagram: string;
}

export interface ClusterView {
  readonly servers: readonly ServerView[];
  /** Why servers can't be touched now; null: they can. */
  readonly refusal: string | null;
  /** What a transaction does in this cluster, such as "moves 10 from bank-a to bank-b". */
  readonly does: string;
  /** The same transaction under each protocol; empty: none was run yet. */
  readonly protocols: readonly ProtocolView[];
  /** Transactions of earlier runs that are still open, with their rows locked. */
  readonly unfinished: readonly string[];
  /** How long each message between servers is held back, in milliseconds. */
  readonly delayMs: number;
}

/** A message that has left its sender. */
export interface MessageView {
  readonly protocol: string;
  readonly from: string;
  readonly to: string;
  /** How long it takes, in milliseconds. */
  readonly ms: number;
}

export interface TransferRequest {
  /** Whether messages are slowed down, so that people can follow them. */
  readonly slow: boolean;
  /** Stops the coordinator as soon as all participants have voted yes. */
  readonly stopCoordinator: boolean;
}
