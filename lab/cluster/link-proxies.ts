/**
 * A network between servers on one machine that can be cut and slowed down: each server connects to the others through an
 * HTTP proxy of its own, so that every connection is known by its two ends.
 */

import { createServer, type Server } from "node:http";
import { connect, createServer as createTcpServer, type Server as TcpServer, type Socket } from "node:net";
import { randomFor } from "../index.ts";

/** What happens to the data from one node to another. */
export interface LinkCondition {
  /** It is kept, and arrives when the network is whole again, unless the connection has been given up. */
  readonly isCut?: boolean;
  readonly delayMs?: number;
  /** The delay varies by up to this much. */
  readonly jitterMs?: number;
}

const NONE: LinkCondition = {};
const HOST = "127.0.0.1";
/** A sender is stopped while more than this waits for its receiver, in bytes. */
const MOST_WAITING = 4 * 1024 * 1024;

export class LinkProxies {
  private readonly random = randomFor(1);
  private readonly servers: Server[] = [];
  private readonly tunnels: TcpServer[] = [];
  private readonly nodes = new Map<string, string>();
  private readonly conditions = new Map<string, LinkCondition>();
  private readonly connections = new Set<Connection>();
  /** Connections that begin while the network between their ends is cut. */
  private waiting: {
    readonly from: string;
    readonly to: string;
    readonly socket: Socket;
    readonly begin: () => void;
  }[] = [];

  private readonly latencyMs: number;

  /** @param latencyMs how long all data takes one way, also in a whole network; a condition's delay adds to it */
  constructor(latencyMs = 0) {
    this.latencyMs = latencyMs;
  }

  /** Starts the proxy through which a node connects to the others. @returns its address */
  async proxyFor(node: string): Promise<string> {
    const server = createServer((_request, response) => response.writeHead(405).end());
    server.on("connect", ({ url = "" }, socket: Socket, head: Buffer) => {
      const to = this.nodes.get(url) ?? url;
      this.accept({ from: node, to, address: url }, socket, head);
    });
    this.servers.push(server);
    return listening(server);
  }

  /**
   * For a connection that knows no proxies, such as one to a database.
   *
   * @returns an address at which `from` reaches the server `to`, which serves at `address`
   */
  tunnel(from: string, to: string, address: string): Promise<string> {
    const server = createTcpServer((socket) => this.accept({ from, to, address }, socket, null));
    this.tunnels.push(server);
    return listening(server);
  }

  /** Starts a proxy for each server. @returns the addresses of the proxies, by the servers' names */
  async forServers(
    servers: readonly { readonly name: string; readonly address: string }[],
  ): Promise<ReadonlyMap<string, string>> {
    const through = new Map<string, string>();
    for (const { name, address } of servers) {
      this.name(address, name);
      through.set(name, await this.proxyFor(name));
    }
    return through;
  }

  /** Tells which node serves at an address. */
  name(address: string, node: string): void {
    this.nodes.set(address, node);
  }

  /** Sets what happens to data from one node to another, from now on. */
  set(from: string, to: string, condition: LinkCondition): void {
    this.conditions.set(key(from, to), condition);
    this.resume();
  }

  /** What happens to data from one node to another now. */
  condition(from: string, to: string): LinkCondition {
    return this.conditions.get(key(from, to)) ?? NONE;
  }

  /** Makes the network whole. What was kept arrives now. */
  heal(): void {
    this.conditions.clear();
    this.resume();
  }

  /** Loses what is under way from a node, as when its machine loses power. */
  lose(node: string): void {
    for (const connection of this.connections) if (connection.isOf(node)) connection.destroy();
  }

  /** The pairs of nodes that are connected, as `from to`. */
  pairs(): string[] {
    return [...new Set(Array.from(this.connections, ({ ends }) => `${ends.from} ${ends.to}`))].toSorted();
  }

  close(): void {
    for (const connection of this.connections) connection.destroy();
    for (const server of this.servers) {
      server.closeAllConnections();
      server.close();
    }
    for (const server of this.tunnels) server.close();
    for (const { socket } of this.waiting) socket.destroy();
  }

  /** @param head what followed the request to the proxy; null: there was none */
  private accept(ends: Ends, socket: Socket, head: Buffer | null): void {
    const { from, to } = ends;
    const begin = (): void => this.connect(ends, socket, head);
    if (this.isCut(from, to) || this.isCut(to, from)) this.waiting.push({ from, to, socket, begin });
    else begin();
    socket.on("error", () => socket.destroy());
  }

  private connect(ends: Ends, inner: Socket, head: Buffer | null): void {
    if (inner.destroyed) return;
    const colon = ends.address.lastIndexOf(":");
    const outer = connect(Number(ends.address.slice(colon + 1)), ends.address.slice(0, colon));
    if (head !== null) outer.once("connect", () => inner.write("HTTP/1.1 200 OK\r\n\r\n"));
    if (head !== null && head.length > 0) outer.write(head);
    const connection = new Connection(ends, { inner, outer }, (from, to) => this.delayOf(from, to));
    this.connections.add(connection);
    connection.onClosed = () => this.connections.delete(connection);
  }

  /** Begins the connections, and passes on the data, that no cut holds back any more. */
  private resume(): void {
    const { waiting } = this;
    this.waiting = [];
    for (const each of waiting) {
      if (this.isCut(each.from, each.to) || this.isCut(each.to, each.from)) this.waiting.push(each);
      else each.begin();
    }
    for (const connection of this.connections) connection.pump();
  }

  private isCut(from: string, to: string): boolean {
    return this.condition(from, to).isCut === true;
  }

  /** @returns in milliseconds; null: the connection is cut */
  private delayOf(from: string, to: string): number | null {
    const { isCut = false, delayMs = 0, jitterMs = 0 } = this.condition(from, to);
    return isCut ? null : this.latencyMs + delayMs + jitterMs * this.random.next();
  }
}

interface Ends {
  readonly from: string;
  readonly to: string;
  readonly address: string;
}

type DelayOf = (from: string, to: string) => number | null;

class Connection {
  readonly ends: Ends;
  onClosed: () => void = () => undefined;
  private readonly ways: readonly Way[];
  private readonly sockets: readonly Socket[];

  constructor(ends: Ends, { inner, outer }: { readonly inner: Socket; readonly outer: Socket }, delayOf: DelayOf) {
    this.ends = ends;
    this.sockets = [inner, outer];
    const { from, to } = ends;
    this.ways = [new Way(inner, outer, () => delayOf(from, to)), new Way(outer, inner, () => delayOf(to, from))];
    for (const socket of this.sockets) {
      socket.setNoDelay(true);
      socket.on("error", () => socket.destroy());
    }
    let open = this.sockets.length;
    for (const socket of this.sockets)
      socket.once("close", () => {
        open -= 1;
        if (open === 0) this.onClosed();
      });
  }

  isOf(node: string): boolean {
    return this.ends.from === node || this.ends.to === node;
  }

  pump(): void {
    for (const way of this.ways) way.pump();
  }

  destroy(): void {
    for (const socket of this.sockets) socket.destroy();
  }
}

/** Carries data in one direction, in order. */
class Way {
  private readonly from: Socket;
  private readonly to: Socket;
  private readonly delayOf: () => number | null;
  /** `data` null: the sender has closed the connection. */
  private readonly queue: { readonly data: Buffer | null; readonly sinceMs: number }[] = [];
  private waitingBytes = 0;
  private dueMs = 0;
  private timer: NodeJS.Timeout | null = null;

  constructor(from: Socket, to: Socket, delayOf: () => number | null) {
    this.from = from;
    this.to = to;
    this.delayOf = delayOf;
    from.on("data", (data: Buffer) => this.take(data));
    for (const end of ["end", "close"]) from.once(end, () => this.take(null));
  }

  private take(data: Buffer | null): void {
    this.queue.push({ data, sinceMs: performance.now() });
    this.waitingBytes += data?.length ?? 0;
    if (this.waitingBytes > MOST_WAITING) this.from.pause();
    this.pump();
  }

  /** Passes on what is due. */
  pump(): void {
    if (this.timer !== null) clearTimeout(this.timer);
    this.timer = null;
    for (let [next] = this.queue; next !== undefined; [next] = this.queue) {
      const delayMs = this.delayOf();
      if (delayMs === null) return;
      // Data never overtakes what was sent before it.
      const nowMs = performance.now();
      this.dueMs = Math.max(this.dueMs, next.sinceMs + delayMs);
      if (this.dueMs > nowMs) {
        this.timer = setTimeout(() => this.pump(), Math.ceil(this.dueMs - nowMs));
        return;
      }
      this.queue.shift();
      if (next.data === null) this.to.destroySoon();
      else if (!this.to.destroyed) this.to.write(next.data);
      this.waitingBytes -= next.data?.length ?? 0;
    }
    if (this.from.isPaused()) this.from.resume();
  }
}

/** @returns the server's address */
async function listening(server: TcpServer): Promise<string> {
  await new Promise<void>((resolve, reject) =>
    server.once("error", reject).listen({ port: 0, host: HOST, exclusive: true }, resolve),
  );
  const address = server.address();
  return `${HOST}:${typeof address === "object" && address !== null ? address.port : 0}`;
}

function key(from: string, to: string): string {
  return `${from} ${to}`;
}
