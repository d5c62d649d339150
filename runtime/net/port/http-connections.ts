/** Connections that speak HTTP/1.1: what a slow or greedy client can take, and how they end at a stop. */

import type { IncomingMessage, RequestListener, Server as HttpServer, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { setImmediate, setTimeout as pause } from "node:timers/promises";
import { createServer } from "../index.ts";

/** The longest times that a request may take to arrive, in milliseconds. */
const SLOWEST_REQUEST = { headersTimeout: 10_000, requestTimeout: 60_000, connectionsCheckingInterval: 1_000 };
/**
 * How long an idle connection stays open, in milliseconds. A load balancer has to close it first, or its next request may
 * meet the close and fail with 502. Balancers commonly keep theirs for 60 to 600 s.
 */
const KEEP_ALIVE_MS = 620_000;
/** Clients send the next request after an answer. Who sends more than this ahead is cut off. */
const REQUESTS_AHEAD = 16;
/** At a stop, a client that was answered within this time may be sending its next request. */
export const NEXT_REQUEST_MS = 1_000;
/** How often it is looked which connections can be closed, in milliseconds. */
const LOOK_MS = 5;
/** Without this property, which Node's types lack, its HTTP server drops the requests of a client that closes its side. */
const ANSWERS_HALF_OPEN = { httpAllowHalfOpen: true };

interface Connection {
  /** When its last request was answered, in milliseconds; before that, when the first one came. */
  usedMs: number;
  /** What is being answered. */
  readonly responses: Set<ServerResponse>;
}

export class HttpConnections {
  /** When the last request of any connection was answered, in milliseconds. */
  answeredMs = Number.NEGATIVE_INFINITY;
  private readonly load: () => Promise<RequestListener>;
  private readonly open = new Map<Socket, Connection>();
  private server: HttpServer | null = null;
  private loading: Promise<RequestListener> | null = null;
  private listener: RequestListener | null = null;
  private isLeaving = false;

  /** @param load called when the first request comes */
  constructor(load: () => Promise<RequestListener>) {
    this.load = load;
  }

  /** Takes a connection whose first bytes are still to be read. */
  add(socket: Socket): void {
    this.open.set(socket, { usedMs: performance.now(), responses: new Set() });
    socket.once("close", () => this.open.delete(socket));
    // A client may close its side after its request, and still read the answer.
    socket.allowHalfOpen = true;
    (this.server ??= this.createParser()).emit("connection", socket);
  }

  private createParser(): HttpServer {
    const server = createServer({ ...SLOWEST_REQUEST, keepAliveTimeout: KEEP_ALIVE_MS }, (request, response) => {
      if (this.begin(request, response)) this.answer(request, response);
    });
    // From this event on Node ends requests that come too slowly.
    server.emit("listening");
    return Object.assign(server, ANSWERS_HALF_OPEN);
  }

  /** Loading the endpoints blocks the event loop, and with it all commits. So only a well-formed request causes it. */
  private answer(...exchange: Parameters<RequestListener>): void {
    if (this.listener !== null) return this.listener(...exchange);
    this.loading ??= this.load().then((listener) => (this.listener = listener));
    // A handler would wait for ever for the end of a connection that has closed meanwhile.
    void this.loading.then((listener) => exchange[0].socket.destroyed || listener(...exchange));
  }

  /** @returns false if the request is not answered, since its connection is closed */
  private begin({ socket }: IncomingMessage, response: ServerResponse): boolean {
    const connection = this.open.get(socket);
    if (connection === undefined || socket.destroyed) return false;
    const { responses } = connection;
    if (responses.size === REQUESTS_AHEAD) {
      socket.destroy();
      return false;
    }
    responses.add(response);
    response.shouldKeepAlive &&= !this.isLeaving;
    response.once("close", () => responses.delete(response));
    response.once("finish", () => (this.answeredMs = connection.usedMs = performance.now()));
    return true;
  }

  /** From now on each answer is the last on its connection, and says so: clients send nothing more there. */
  leave(): void {
    this.isLeaving = true;
    for (const { responses } of this.open.values()) for (const response of responses) response.shouldKeepAlive = false;
  }

  /**
   * Closes each connection after its last answer, or when no request has come for a while. Resolves when all are closed. To
   * be called after `leave`.
   */
  async end(): Promise<void> {
    while (this.open.size > 0) {
      const lastMs = performance.now() - NEXT_REQUEST_MS;
      // Requests that have arrived by then are read first, also where this process was held up.
      await setImmediate();
      const unused = Array.from(this.open).find(
        ([socket, { usedMs, responses }]) => usedMs <= lastMs && responses.size === 0 && !socket.destroyed,
      );
      if (unused === undefined) await pause(LOOK_MS);
      else unused[0].destroy();
    }
    this.server?.close();
  }

  destroy(): void {
    for (const socket of this.open.keys()) socket.destroy();
  }
}
