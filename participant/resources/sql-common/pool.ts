/**
 * Opens connections when they are needed, and ends those that stay idle. Unlike the drivers' pools it lets a caller stop waiting, as an abort has to. And
 * a caller gets whichever connection is free first, so that a server without room for another one stops nobody.
 */

import type { ServerConnection } from "./connections.ts";

export type PooledConnection = Pick<ServerConnection, "isOpen" | "clean" | "end">;

export interface ConnectionPoolOptions<Connection> {
  readonly size: number;
  readonly connect: () => Promise<Connection>;
  /** A further connection could not be opened, and callers share those that there are. */
  readonly onShortage: (error: unknown) => void;
}

/** How long no further connection is tried after one has failed, in milliseconds. */
const PAUSE_MS = 1_000;

/** Connections end if no caller has needed them for a whole period of this length, in milliseconds. */
const IDLE_MS = 20_000;

export class ConnectionPool<Connection extends PooledConnection = ServerConnection> {
  private readonly options: ConnectionPoolOptions<Connection>;
  private idle: Connection[] = [];
  private readonly waiting = new Set<PromiseWithResolvers<Connection>>();
  /** The fewest idle connections in the current period; null: none runs. They are the first ones of `idle`. */
  private unneeded: number | null = null;
  private lent = 0;
  private opening = 0;
  private failedMs = Number.NEGATIVE_INFINITY;

  constructor(options: ConnectionPoolOptions<Connection>) {
    this.options = options;
  }

  /** How many more callers would get a connection without waiting for another's. */
  get free(): number {
    return Math.max(0, this.options.size - this.lent - this.waiting.size);
  }

  get hasWaiters(): boolean {
    return this.waiting.size > this.opening;
  }

  /** Whether a caller would have to wait for a new connection. One is opened then, for later callers. */
  isEmpty(): boolean {
    this.idle = this.idle.filter(({ isOpen }) => isOpen);
    if (this.lent + this.idle.length > 0) return false;
    if (this.opening === 0 && !this.isPausing) void this.open();
    return true;
  }

  /** @param givesUp called if the caller has to wait; the wait ends when the promise that it returns is rejected */
  take(givesUp?: () => Promise<never>): Promise<Connection> {
    for (let idle = this.idle.pop(); idle !== undefined; idle = this.idle.pop())
      if (idle.isOpen) {
        this.lent += 1;
        if (this.unneeded !== null) this.unneeded = Math.min(this.unneeded, this.idle.length);
        return Promise.resolve(idle);
      }
    const waiter = Promise.withResolvers<Connection>();
    this.waiting.add(waiter);
    givesUp?.().catch((error: unknown) => this.waiting.delete(waiter) && waiter.reject(error));
    this.grow();
    return waiter.promise;
  }

  /** @param connection closed, or outside of any transaction */
  giveBack(connection: Connection): void {
    const free = (): void => {
      this.lent -= 1;
      this.offer(connection);
    };
    const cleaning = connection.clean();
    if (cleaning === null) free();
    else void cleaning.then(free);
  }

  /** @param work leaves the connection closed, or outside of any transaction */
  async use<Result>(
    work: (connection: Connection) => Promise<Result>,
    givesUp?: () => Promise<never>,
  ): Promise<Result> {
    const connection = await this.take(givesUp);
    try {
      return await work(connection);
    } finally {
      this.giveBack(connection);
    }
  }

  private get isPausing(): boolean {
    return performance.now() - this.failedMs < PAUSE_MS;
  }

  private offer(connection: Connection): void {
    const [next] = this.waiting;
    if (connection.isOpen && next === undefined) this.idle.push(connection);
    else if (connection.isOpen && next !== undefined) {
      this.waiting.delete(next);
      this.lent += 1;
      next.resolve(connection);
    }
    this.grow();
    this.shrinkLater();
  }

  private shrinkLater(): void {
    if (this.unneeded !== null || this.idle.length === 0) return;
    this.unneeded = this.idle.length;
    setTimeout(() => {
      for (const connection of this.idle.splice(0, this.unneeded ?? 0)) connection.end();
      this.unneeded = null;
      this.shrinkLater();
    }, IDLE_MS).unref();
  }

  private grow(): void {
    const most = this.isPausing ? 1 : this.options.size;
    while (this.opening < this.waiting.size && this.lent + this.opening < most) void this.open();
  }

  private async open(): Promise<void> {
    this.opening += 1;
    try {
      const connection = await this.options.connect();
      this.opening -= 1;
      this.offer(connection);
    } catch (error) {
      this.opening -= 1;
      this.failedMs = performance.now();
      if (this.waiting.size > 0) setTimeout(() => this.grow(), PAUSE_MS + 1).unref();
      if (this.lent + this.idle.length > 0) this.options.onShortage(error);
      else if (this.opening === 0) {
        for (const waiter of this.waiting) waiter.reject(error);
        this.waiting.clear();
      }
    }
  }
}
