/** Reports callers' certificates that end soon, and refused certificates. A caller has no metrics that could tell. */

import type { Socket } from "node:net";
import type { Server, TLSSocket } from "node:tls";
import type { Metric } from "../../base/telemetry/metrics/index.ts";
import { commonNameIn, nodesIn } from "../index.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** As in the alert NemconCallerCertificateEnds. */
const WARNING_MS = 21 * DAY_MS;
/** OpenSSL's code for a certificate that has ended. */
const EXPIRED = "CERT_HAS_EXPIRED";
const REMEDY = "(docs/operate/security.md#certificates)";

interface SeenCaller {
  /** When the certificate of each open connection ends. */
  readonly open: Map<TLSSocket, number>;
  /** When the certificate of the newest connection ends. A caller by HTTP may have no connection during a scrape. */
  lastEndsAtMs: number;
  closedAtMs: number;
  warnedAtMs: number;
}

export class CallerCertificates {
  private readonly warn: (message: string) => void;
  private readonly callers = new Map<string, SeenCaller>();
  private readonly refusals = { expired: { count: 0, warnedAtMs: 0 }, untrusted: { count: 0, warnedAtMs: 0 } };

  constructor(warn: (message: string) => void) {
    this.warn = warn;
  }

  /** Watches the server's handshakes. The listener that destroys refused connections must be added before. */
  watch(server: Server): void {
    // A closed socket knows its peer's address only if that was read before.
    server.on("connection", (socket: Socket) => void socket.remoteAddress);
    server.on("tlsClientError", (_error, socket) => {
      if (socket.authorizationError) this.onRefused(socket);
    });
    server.on("secureConnection", (socket) => (socket.destroyed ? this.onRefused(socket) : this.onAccepted(socket)));
    server.once("listening", () => {
      const timer = setInterval(() => this.review(), 60 * MINUTE_MS).unref();
      server.once("close", () => clearInterval(timer));
    });
  }

  metrics(): readonly Metric[] {
    this.review();
    return [
      {
        name: "nemcon_caller_certificate_expiry_timestamp_seconds",
        type: "gauge",
        help: "When a caller's certificate expires, in seconds since 1970.",
        samples: Array.from(this.callers, ([caller, seen]) => ({
          labels: { caller },
          value: firstEndOf(seen) / 1_000,
        })),
      },
      {
        name: "nemcon_refused_certificates_total",
        type: "counter",
        help: "Connections that were refused for their certificate.",
        samples: Object.entries(this.refusals).map(([reason, { count }]) => ({ labels: { reason }, value: count })),
      },
    ];
  }

  private onAccepted(socket: TLSSocket): void {
    const certificate = socket.getPeerCertificate();
    const endsAtMs = Date.parse(certificate.valid_to);
    // A caller with a token has no certificate, and a node reports its own.
    if (Number.isNaN(endsAtMs) || nodesIn(certificate).length > 0) return;
    const name = commonNameIn(certificate);
    const caller = this.callers.get(name) ?? { open: new Map(), lastEndsAtMs: 0, closedAtMs: 0, warnedAtMs: 0 };
    this.callers.set(name, caller);
    caller.lastEndsAtMs = endsAtMs;
    caller.open.set(socket, endsAtMs);
    socket.once("close", () => {
      caller.open.delete(socket);
      caller.closedAtMs = Date.now();
    });
    this.warnIfEnding(name, caller, endsAtMs);
  }

  /** Anybody can present a certificate with any name, so a refusal adds no series, and at most a line a minute. */
  private onRefused(socket: TLSSocket & { readonly _parent?: Socket }): void {
    // TLS does not check the dates of a resumed session, which the port refuses itself.
    const code = socket.authorized ? EXPIRED : String(socket.authorizationError);
    const refusals = this.refusals[code === EXPIRED ? "expired" : "untrusted"];
    refusals.count += 1;
    if (Date.now() - refusals.warnedAtMs < MINUTE_MS) return;
    refusals.warnedAtMs = Date.now();
    const peer = socket._parent?.remoteAddress ?? "a client";
    this.warn(`Refused the certificate of ${peer}: ${code}. Give that client a valid one ${REMEDY}.`);
  }

  /** Forgets the callers that have had no connection for a day, and warns of the others. */
  private review(): void {
    for (const [name, caller] of this.callers)
      if (caller.open.size === 0 && Date.now() - caller.closedAtMs > DAY_MS) this.callers.delete(name);
      else this.warnIfEnding(name, caller, firstEndOf(caller));
  }

  private warnIfEnding(name: string, caller: SeenCaller, endsAtMs: number): void {
    const nowMs = Date.now();
    if (endsAtMs - nowMs >= WARNING_MS || nowMs - caller.warnedAtMs < DAY_MS) return;
    caller.warnedAtMs = nowMs;
    this.warn(
      `The certificate of the caller ${name} is valid only until ${new Date(endsAtMs).toISOString()}. Renew it, and copy it to that caller ${REMEDY}.`,
    );
  }
}

/** Replicas of a service share a name, and the renewal may have missed one of them. */
function firstEndOf({ open, lastEndsAtMs }: SeenCaller): number {
  return open.values().reduce((first, each) => Math.min(first, each), lastEndsAtMs);
}
