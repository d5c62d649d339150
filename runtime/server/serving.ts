/** Start-up functions that the servers of all roles share. */

import { isReason, type NemconError, type Reason } from "../base/errors/index.ts";
import type { RefusedPeer } from "../net/link/index.ts";
import type { RunningServer } from "../net/port/index.ts";
import type { Log } from "../base/telemetry/logs/index.ts";

/** How long a server without links waits until it is ready, in milliseconds. Peers connect at least every second. */
const ALONE_MS = 2_000;

/** The default way to stop a process after a fatal error: logs it and exits with its exit code. */
export function exitWith(log: Log): (error: NemconError) => never {
  return (error) => {
    log.fatal({ reason: error.reason }, error.message);
    process.exit(error.exitCode);
  };
}

/** To be called before the journal is opened. The returned function, called after the replay, logs the duration. */
export function timedReplay(
  log: Log,
): (journal: { readonly size: { firstSequence: number; nextSequence: number } }) => void {
  const startMs = performance.now();
  const cpu = process.cpuUsage();
  return ({ size: { firstSequence, nextSequence } }) => {
    const { user, system } = process.cpuUsage(cpu);
    const replay = {
      rows: nextSequence - firstSequence,
      ms: Math.round(performance.now() - startMs),
      cpuMs: Math.round((user + system) / 1_000),
    };
    log.info({ replay }, `replayed ${replay.rows} rows of the journal in ${replay.ms} ms`);
  };
}

/** Why peers refuse a server: both run, and one of them is configured wrongly. */
export interface Misconfiguration {
  readonly reason: Reason;
  readonly message: string;
}

/** Reasons that last until somebody corrects a configuration, or upgrades a node. */
const MISCONFIGURED: readonly string[] = [
  "CERTIFICATE_MISMATCH",
  "CERTIFICATE_REFUSED",
  "CLUSTER_MISMATCH",
  "NODE_NAME_TAKEN",
  "ROLE_NOT_ACCEPTED",
  "TOO_MANY_PEERS",
  "VERSION_MISMATCH",
  "WRONG_NODE",
] satisfies readonly Reason[];

/**
 * Decides when a server is ready, as health checks and the ready line tell a supervisor. Only its peers know whether
 * its journal is an older copy, or a new one in place of its own, and they refuse it when they link. So the server is
 * ready when the first peer has accepted it. Without a peer it is ready after a short time, since servers that start
 * one after the other would wait for each other for ever. It is not ready as long as a wrong configuration keeps all
 * links from being made.
 */
export class Readiness {
  /** Resolves when the server is ready; never if it is closed before. */
  readonly reached: Promise<void>;
  private readonly onRefused: (why: Misconfiguration) => void;
  private reach: () => void = () => undefined;
  private timer: NodeJS.Timeout | null = null;
  private isClosed = false;
  /** The last refusal since the timer was set. */
  private refusal: Misconfiguration | null = null;
  private readonly reported = new Set<Reason>();

  /** @param onRefused told why the server is not ready, once for each reason */
  constructor(onRefused: (why: Misconfiguration) => void) {
    this.onRefused = onRefused;
    this.reached = new Promise((resolve) => (this.reach = resolve));
  }

  /** To be called when the server answers and peers can link. */
  begin(server: Pick<RunningServer, "setServing">): void {
    this.wait();
    void this.tell(server);
  }

  /** To be called when a link is up: both nodes have accepted each other's journal. */
  linked(): void {
    this.reach();
  }

  /**
   * To be called when a link was refused.
   *
   * @param isKnown whether this node has ever linked with another one
   */
  refused({ isDialed, reason, message }: Pick<RefusedPeer, "isDialed" | "reason" | "message">, isKnown: boolean): void {
    // Who connects here may itself be configured wrongly: a stranger, if others know this node; or a node that looks for
    // another one, such as the lost one whose address this node took over.
    if (!isDialed && (isKnown || reason === "WRONG_NODE")) return;
    if (isReason(reason) && MISCONFIGURED.includes(reason)) this.refusal = { reason, message };
  }

  close(): void {
    this.isClosed = true;
    this.stopWaiting();
  }

  private wait(): void {
    this.timer = setTimeout(() => {
      const why = this.refusal;
      if (why === null) return this.reach();
      if (!this.reported.has(why.reason)) this.onRefused(why);
      this.reported.add(why.reason);
      // Peers try again within this time.
      this.refusal = null;
      this.wait();
    }, ALONE_MS);
  }

  private async tell(server: Pick<RunningServer, "setServing">): Promise<void> {
    await this.reached;
    this.stopWaiting();
    if (!this.isClosed) server.setServing(true);
  }

  private stopWaiting(): void {
    if (this.timer !== null) clearTimeout(this.timer);
  }
}
