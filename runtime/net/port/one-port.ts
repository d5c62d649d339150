/** One port for gRPC, links and HTTP/1.1: the first bytes of a connection tell which of them it speaks. */

import type { RequestListener } from "node:http";
import { createServer, type Server, type Socket } from "node:net";
import { setImmediate, setTimeout as pause } from "node:timers/promises";
import { createServer as createTlsServer, type Server as TlsServer, type TLSSocket } from "node:tls";
import type { ConnectionInjector } from "@grpc/grpc-js";
import { NemconError } from "../../base/errors/index.ts";
import { limitConnections } from "./connection-limit.ts";
import type { CallerCertificates } from "./caller-certificates.ts";
import { HttpConnections, NEXT_REQUEST_MS } from "./http-connections.ts";
import { admitAll, type RefusalOf } from "./local-users.ts";
import { LINK_PREFACE } from "../link/index.ts";
import { listenExclusively, type TlsIdentity } from "../index.ts";

/** What an HTTP handler knows of its server. */
export interface HttpHost {
  /** As the health service says. */
  readonly isServing: () => boolean;
  /** Whether the requests come over TLS. */
  readonly isSecure: boolean;
  /** Whether this is the port for the application beside the server. */
  readonly isApart?: boolean;
  /** Aborted with SHUTTING_DOWN when the server stops, so that each response gets an end. */
  readonly stopping: AbortSignal;
  readonly refusalOf: RefusalOf;
}

/** Loads the HTTP handler when the first request comes: a server that gets none starts faster, and stays smaller. */
export type LoadHttp = (host: HttpHost) => Promise<RequestListener>;

export interface OnePortOptions {
  readonly grpc: Pick<ConnectionInjector, "injectConnection">;
  /** Takes the connections of links, after their preface. Default: they are closed. */
  readonly links?: { add(socket: Socket, refused: NemconError | null): void };
  readonly http: LoadHttp;
  readonly isServing: () => boolean;
  /** As in `HttpHost`. Default: false. */
  readonly isApart?: boolean;
  /** Default: every user is admitted. */
  readonly refusalOf?: RefusalOf;
  /** Default: none, and connections have no TLS. */
  readonly identity?: TlsIdentity | null;
  /** Watches the TLS handshakes. Default: nothing does. */
  readonly certificates?: CallerCertificates | undefined;
  /** Whether a caller may have a token in place of a certificate. Default: nobody may. */
  readonly takesTokens?: () => boolean;
  /** How long a connection may be open before it says anything, in milliseconds. Default: 10 s. */
  readonly silentMs?: number;
}

/** The beginning of each HTTP/2 connection. No HTTP/1.1 request has this method. A link's preface is as long. */
const HTTP2 = "PRI ";
const SILENT_MS = 10_000;
/** How often it is looked whether a handshake has ended, in milliseconds. */
const LOOK_MS = 5;
/** A client whose last answer has closed its connection opens the next one within this time, in milliseconds. */
const RECONNECT_MS = 100;

export class OnePort {
  private readonly options: OnePortOptions;
  private readonly server: Server;
  private readonly secure: TlsServer | null = null;
  private readonly stopping = new AbortController();
  /** New connections, whose protocol is not known yet, with the time when they came, in milliseconds. */
  private readonly silent = new Map<Socket, number>();
  private readonly http: HttpConnections;
  /** Open connections that speak gRPC. */
  private readonly grpcSockets = new Set<Socket>();
  /** TLS handshakes under way, whose connections `accept` does not have yet. */
  private handshakes = 0;

  constructor(options: OnePortOptions) {
    this.options = options;
    const { http, isServing, identity = null, isApart = false, silentMs = SILENT_MS, refusalOf = admitAll } = options;
    this.http = new HttpConnections(() =>
      http({ isServing, isSecure: identity !== null, isApart, stopping: this.stopping.signal, refusalOf }),
    );
    const accept = (socket: Socket): void => this.accept(socket);
    if (identity === null) this.server = createServer({ noDelay: true }, accept);
    else {
      const tls = { ...identity.serverOptions, noDelay: true, handshakeTimeout: silentMs };
      const server = createTlsServer(tls, (socket) => {
        if (isTrusted(socket)) accept(socket);
        else socket.destroy();
      });
      // Node reports that a handshake has failed or takes too long, and leaves the connection to its owner.
      server.on("tlsClientError", (_error, socket) => socket.destroy());
      server.on("connection", () => (this.handshakes += 1));
      for (const end of ["secureConnection", "tlsClientError"]) server.on(end, () => (this.handshakes -= 1));
      // Node reads this property, which its types lack, for each connection: tokens may come into use later.
      const strict = { get: () => options.takesTokens?.() !== true };
      Object.defineProperty(server, "rejectUnauthorized", strict);
      options.certificates?.watch(server);
      this.server = server;
      this.secure = server;
    }
    this.server.once("listening", () => limitConnections(this.server));
  }

  /** Uses the identity's files from now on: they were renewed. Open connections go on. */
  renew(identity: TlsIdentity): void {
    this.secure?.setSecureContext(identity.serverOptions);
  }

  /** @returns the port @throws Error EADDRINUSE and others of the system */
  listen(port: number, host: string): Promise<number> {
    return listenExclusively(this.server, port, host);
  }

  private accept(socket: Socket): void {
    this.silent.set(socket, performance.now());
    socket.once("close", () => this.silent.delete(socket));
    // A client that goes away is no error of the server.
    socket.on("error", () => socket.destroy());
    socket.setTimeout(this.options.silentMs ?? SILENT_MS, () => void this.closeSilent(socket));
    let seen = Buffer.alloc(0);
    const look = (): void => {
      const more = socket.read() as Buffer | null;
      if (more === null) return;
      seen = Buffer.concat([seen, more]);
      const begin = seen.toString("latin1", 0, HTTP2.length);
      if (begin.length < HTTP2.length && (HTTP2.startsWith(begin) || LINK_PREFACE.startsWith(begin))) return;
      socket.off("readable", look);
      socket.setTimeout(0).removeAllListeners("timeout");
      socket.unshift(begin === LINK_PREFACE ? seen.subarray(begin.length) : seen);
      this.silent.delete(socket);
      if (begin === HTTP2) {
        // The gRPC server ends the connections that it has when it stops, and no later ones.
        if (this.stopping.signal.aborted) socket.destroy();
        else {
          this.grpcSockets.add(socket);
          socket.once("close", () => this.grpcSockets.delete(socket));
          this.options.grpc.injectConnection(socket);
        }
      } else if (begin === LINK_PREFACE) {
        const { links, refusalOf = admitAll } = this.options;
        if (links === undefined || this.stopping.signal.aborted) socket.destroy();
        else links.add(socket, refusalOf(socket));
      } else this.http.add(socket);
    };
    socket.on("readable", look);
  }

  /** Closes it unless it has said something in the meantime: what has arrived is read first. */
  private async closeSilent(socket: Socket): Promise<void> {
    await setImmediate();
    if (this.silent.has(socket)) socket.destroy();
  }

  /** Ends the connections that speak gRPC. Their clients connect again. */
  hangUp(): void {
    for (const socket of this.grpcSockets) socket.destroy();
  }

  /** From now on each HTTP answer is the last on its connection. */
  leave(): void {
    this.http.leave();
  }

  /**
   * Closing would reset the connections that wait to be accepted. Each turn of the event loop accepts one, if there is
   * any. Clients that were just answered are about to connect again, so they are waited for.
   */
  private async acceptWaiting(): Promise<void> {
    const endMs = performance.now() + NEXT_REQUEST_MS;
    let turns = 0;
    const accepted = (): void => void (turns = 0);
    this.server.on("connection", accepted);
    // The first turn may be the one that runs, which has accepted already.
    while (turns < 2 && performance.now() < endMs)
      if (this.handshakes > 0 || performance.now() < this.http.answeredMs + RECONNECT_MS) {
        turns = 0;
        await pause(LOOK_MS);
      } else {
        turns += 1;
        await setImmediate();
      }
    this.server.off("connection", accepted);
  }

  /** Takes no new connections, and resolves when the HTTP requests that run, and those on their way, are answered. */
  async answerRequests(): Promise<void> {
    this.leave();
    await this.acceptWaiting();
    this.server.close();
    this.stopping.abort(new NemconError("SHUTTING_DOWN", "The server is stopping."));
    const silent = Array.from(this.silent, ([socket, sinceMs]) => {
      socket.setTimeout(Math.max(1, sinceMs + NEXT_REQUEST_MS - performance.now()));
      // It is closed, or it says something.
      return new Promise((end) => socket.once("close", end).once("readable", end));
    });
    await Promise.all(silent);
    await this.http.end();
  }

  /** Resolves when the gRPC connections that are open now are closed. */
  async grpcClosed(): Promise<void> {
    await Promise.all(Array.from(this.grpcSockets, (socket) => new Promise((end) => socket.once("close", end))));
  }

  /** Takes no new connections, waits up to `graceMs` for HTTP requests that run, then ends them. */
  async close(graceMs: number): Promise<void> {
    const timer = setTimeout(() => {
      for (const socket of this.silent.keys()) socket.destroy();
      this.http.destroy();
    }, graceMs);
    await this.answerRequests();
    clearTimeout(timer);
  }
}

/**
 * Whether the connection's certificate is one of the authority, or it has none, which only a server that takes tokens
 * lets pass. The certificate is read once, since that takes as long as half a call, and each call asks for it.
 */
function isTrusted(socket: TLSSocket): boolean {
  const certificate = socket.getPeerCertificate();
  Object.assign(socket, { getPeerCertificate: () => certificate });
  if (Object.keys(certificate).length === 0) return true;
  // A resumed session is `authorized` as its first connection was, though the certificate may have expired since.
  return socket.authorized && Date.now() <= Date.parse(certificate.valid_to);
}
