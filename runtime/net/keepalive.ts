/** When a connection that is silent counts as lost. */

export interface Keepalive {
  /** Time without any data after which a ping is sent, in milliseconds. */
  readonly timeMs: number;
  /** Time without an answer to the ping after which the connection counts as lost, in milliseconds. */
  readonly timeoutMs: number;
}

export const defaultKeepalive: Keepalive = { timeMs: 5_000, timeoutMs: 3_000 };
