/** Who gets which connection, where the server has room for only so many. */

import { afterEach, expect, test, vi } from "vitest";
import { ConnectionPool } from "../../../../participant/resources/sql-common/pool.ts";

afterEach(() => void vi.useRealTimers());

function poolOf(size: number, room: number) {
  vi.useFakeTimers();
  const server = {
    room,
    tries: 0,
    shortages: 0,
    open: [] as { isOpen: boolean; clean: () => Promise<void> | null; end: () => void }[],
  };
  const connect = async () => {
    server.tries += 1;
    if (server.open.filter(({ isOpen }) => isOpen).length >= server.room) throw new Error("too many clients");
    const connection: (typeof server.open)[number] = {
      isOpen: true,
      clean: () => null,
      end: () => void (connection.isOpen = false),
    };
    server.open.push(connection);
    return connection;
  };
  return { server, pool: new ConnectionPool({ size, connect, onShortage: () => void (server.shortages += 1) }) };
}

test("callers share the connections that there are, and further ones are tried after a pause", async () => {
  const { server, pool } = poolOf(4, 1);
  const first = await pool.take();
  const [second, third] = [pool.take(), pool.take()];
  await vi.advanceTimersByTimeAsync(0);
  pool.giveBack(first);
  expect(await second).toBe(first);
  expect(server).toMatchObject({ tries: 3, shortages: 2 });
  server.room = 2;
  await vi.advanceTimersByTimeAsync(1_001);
  expect(await third).not.toBe(first);
});

test("no more are opened than its size, and a closed one is replaced", async () => {
  const { server, pool } = poolOf(1, 9);
  const first = await pool.take();
  const second = pool.take();
  await vi.advanceTimersByTimeAsync(5_000);
  expect(server.tries).toBe(1);
  first.isOpen = false;
  pool.giveBack(first);
  expect(await second).toMatchObject({ isOpen: true });
});

test("without any connection callers get the server's reason, and one that gives up gets its own", async () => {
  const { server, pool } = poolOf(1, 1);
  const first = await pool.take();
  await expect(pool.take(() => Promise.reject(new Error("aborted")))).rejects.toThrow("aborted");
  const waiting = pool.take();
  [server.room, first.isOpen] = [0, false];
  pool.giveBack(first);
  await expect(waiting).rejects.toThrow("too many clients");
});

test("nobody gets a connection before it is clean", async () => {
  const { pool } = poolOf(1, 1);
  const [first, cleaned, got] = [await pool.take(), Promise.withResolvers<void>(), vi.fn<() => void>()];
  first.clean = () => cleaned.promise;
  pool.giveBack(first);
  const second = pool.take().then(got);
  await vi.advanceTimersByTimeAsync(0);
  expect(got).not.toHaveBeenCalled();
  cleaned.resolve();
  await second;
});

test("an empty pool says so, and opens a connection for later", async () => {
  const { server, pool } = poolOf(2, 2);
  expect([pool.isEmpty(), pool.isEmpty(), server.tries]).toEqual([true, true, 1]);
  await vi.advanceTimersByTimeAsync(0);
  expect(pool.isEmpty()).toBe(false);
  for (const connection of server.open) connection.isOpen = false;
  expect(pool.isEmpty()).toBe(true);
});

test("a connection comes back after failed work, and is lent again only while it is open", async () => {
  const connect = async () => ({ isOpen: true, clean: () => null, end: () => undefined });
  const single = new ConnectionPool({ size: 1, connect, onShortage: () => undefined });
  const first = await single.use(async (connection) => connection);
  await expect(single.use(() => Promise.reject(new Error("refused")))).rejects.toThrow("refused");
  expect(await single.take()).toBe(first);
  expect(single.free).toBe(0);
  single.giveBack(first);
  expect(single.free).toBe(1);
  first.isOpen = false;
  expect((await single.take()).isOpen).toBe(true);
});

test("only callers beyond the pool's size count as waiters, and one failed attempt fails none of them", async () => {
  const attempts = [
    Promise.reject(new Error("full")),
    Promise.resolve({ isOpen: true, clean: () => null, end: () => undefined }),
  ];
  const connect = () => attempts.shift() ?? new Promise<never>(() => undefined);
  const pair = new ConnectionPool({ size: 2, connect, onShortage: () => undefined });
  const [first] = [pair.take(), pair.take()];
  expect(pair.hasWaiters).toBe(false);
  void pair.take();
  expect(pair.hasWaiters).toBe(true);
  expect((await first).isOpen).toBe(true);
});

test("it shrinks to the connections that callers still need, and never ends one that is lent", async () => {
  const { server, pool } = poolOf(4, 9);
  const open = () => server.open.filter(({ isOpen }) => isOpen);
  const [lent, ...others] = await Promise.all([pool.take(), pool.take(), pool.take(), pool.take()]);
  for (const each of others) pool.giveBack(each);
  for (let second = 0; second < 60; second += 1) {
    await pool.use(() => Promise.resolve());
    await vi.advanceTimersByTimeAsync(1_000);
  }
  expect([open().length, server.tries]).toEqual([2, 4]);
  await vi.advanceTimersByTimeAsync(40_000);
  expect(open()).toEqual([lent]);
});
