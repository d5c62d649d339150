/** The order of locks at a database server, in virtual time. */

import { afterEach, expect, test, vi } from "vitest";
import {
  LockWatch,
  type LockUser,
  type LockWatchOptions,
} from "../../../../participant/resources/sql-common/lock-watch.ts";
import type { SqlBranch } from "../../../../participant/resources/sql-common/branch.ts";
import { BRIEF_MS } from "../../../../runtime/engine/index.ts";

afterEach(() => void vi.useRealTimers());

test("an older interactive branch waits briefly behind a prepared submit, and then gives up", async () => {
  vi.useFakeTimers().advanceTimersByTime(5_000);
  const stop = vi.fn<SqlBranch["stop"]>();
  const running = { sinceMs: performance.now(), isAtOnce: false };
  const waiter = {
    name: "a",
    transaction: "a",
    began: 1,
    phase: "working",
    connection: { id: 1 },
    running,
    stopped: null,
    stop,
  };
  const holder = { transaction: "b", began: 2, phase: "voted-at-once", connection: null, running: null, name: "gid" };
  const branches = () => [waiter, holder] as unknown as SqlBranch[];
  new LockWatch({
    branches,
    lockWaits: async () => [{ waiter: 1, holder: "gid" }],
    lookMs: 10,
    lockWaitMs: 1_000,
  }).begin();
  await vi.advanceTimersByTimeAsync(BRIEF_MS);
  expect(stop).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(10);
  expect(stop).toHaveBeenCalledWith(expect.objectContaining({ reason: "CONFLICT" }));
});

type Mutable<Type> = { -readonly [Key in keyof Type]: Type[Key] };

/** Session 1 of an older transaction waits for session 2. A third session works beside them. */
function watched(ofWaiter: Partial<LockUser> = {}, ofHolder: Partial<LockUser> = {}) {
  vi.useFakeTimers();
  const stops: string[] = [];
  const user = (name: string, id: number, more: Partial<LockUser>): Mutable<LockUser> => ({
    name,
    transaction: name,
    began: id,
    phase: "working",
    connection: { id },
    running: { sinceMs: performance.now(), isAtOnce: false },
    stopped: null,
    stop: ({ reason }) => stops.push(`${name} ${reason}`),
    ...more,
  });
  const waiter = user("waiter", 1, ofWaiter);
  const holder = user("holder", 2, { running: null, ...ofHolder });
  const users = new Set([waiter, holder, user("bystander", 3, { isPart: true, connection: null })]);
  const lockWaits = vi.fn<LockWatchOptions["lockWaits"]>(async () => [
    { waiter: waiter.connection?.id ?? "waiter", holder: 2 },
  ]);
  const watch = new LockWatch({ branches: () => users, lockWaits, lookMs: 10, lockWaitMs: 1_000 });
  watch.begin();
  watch.begin();
  const stopsAfter = (ms: number) => vi.advanceTimersByTimeAsync(ms).then(() => stops);
  return { waiter, holder, users, lockWaits, stopsAfter };
}

test.each<[string, Partial<LockUser>, Partial<LockUser>, string[]]>([
  ["a younger holder gives way", {}, {}, ["holder CONFLICT"]],
  ["a wait for the same transaction is refused", {}, { transaction: "waiter" }, ["waiter STATEMENT_REFUSED"]],
  [
    "a submit does not wait for a younger one",
    { running: { sinceMs: -1, isAtOnce: true } },
    { phase: "voted-at-once" },
    ["waiter CONFLICT"],
  ],
  [
    "a stopped waiter is cancelled again, and overtakes nobody",
    { stopped: { reason: "CANCELLED", detail: "" } },
    {},
    ["waiter CANCELLED"],
  ],
])("%s", async (_, waiter, holder, stops) => {
  expect(await watched(waiter, holder).stopsAfter(10)).toEqual(stops);
});

test("a branch waits for an older one for as long as the server lets it", async () => {
  expect(await watched({}, { began: 0 }).stopsAfter(2_000)).toEqual([]);
});

test("a part's wait is limited from the look that first saw it, anew for each wait", async () => {
  const { stopsAfter, lockWaits } = watched({ isPart: true, connection: null }, { began: 0 });
  await stopsAfter(500);
  lockWaits.mockResolvedValueOnce([]);
  expect(await stopsAfter(1_010)).toEqual([]);
  expect(await stopsAfter(10)).toEqual(["waiter CONFLICT"]);
});

test.each(["waiter", "holder"])("nobody is stopped if the %s has finished while the server was asked", async (who) => {
  const { stopsAfter, lockWaits, waiter, holder, users } = watched();
  lockWaits.mockImplementationOnce(async () => {
    if (who === "waiter") waiter.running = null;
    else users.delete(holder);
    return [{ waiter: 1, holder: 2 }];
  });
  expect(await stopsAfter(10)).toEqual([]);
});

test("the server is asked only about slow statements, and the watch ends with the last working branch", async () => {
  const { stopsAfter, lockWaits, users } = watched();
  for (const user of users) Object.assign(user, { phase: "voted", running: { sinceMs: performance.now() + 1 } });
  await stopsAfter(10);
  expect([lockWaits.mock.calls.length, vi.getTimerCount()]).toEqual([0, 0]);
});

/**
 * Parts that are named by a letter, in the order of their start times, and "A" is a second part of "a". A wait such as
 * "a>b" may also name a digit, which is a session that nemcon does not know.
 */
function withParts(waits: string, changes: Record<string, Partial<LockUser>> = {}, reaches = true) {
  vi.useFakeTimers();
  const [events, server] = [[] as string[], { waits, looks: 0 }];
  const users = ["a", "A", "b", "c", "d"].map((name) => {
    const transaction = name.toLowerCase();
    const user: Mutable<LockUser> = {
      name,
      transaction,
      began: transaction.charCodeAt(0),
      phase: "working",
      isPart: true,
      connection: null,
      running: { sinceMs: -10, isAtOnce: false },
      stopped: null,
      stop: (why) => {
        if (user.stopped === null) events.push(`${name} stops`);
        user.stopped = why;
      },
      ...changes[name],
    };
    return user;
  });
  const lockWaits = async () => {
    server.looks += 1;
    return [...server.waits.matchAll(/(.)>(.)/g)].map(([, waiter = "", holder = ""]) => ({ waiter, holder }));
  };
  const watch = new LockWatch({ branches: () => users, lockWaits, lookMs: 10, lockWaitMs: 100 });
  watch.coordinators = {
    reaches: () => reaches,
    send: (id, said) => {
      if (said.kind === "conflict") return void events.push(`${id} has lost`);
      const waitsFor = [...said.waitsFor, ...(said.waitsForSubmit ? ["submit"] : [])].map((each) => `>${each}`);
      return void events.push(`${id}${waitsFor.join("")}${said.blocks === null ? "" : ` blocks ${said.blocks}`}`);
    },
  };
  watch.begin();
  return { server, after: (ms: number) => vi.advanceTimersByTimeAsync(ms).then(() => events.splice(0).join(", ")) };
}

const BRANCH = { isPart: undefined as never };

test.each<[string, string, Record<string, Partial<LockUser>>, string]>([
  ["a younger part is reported, and keeps its locks", "a>b", {}, "a>b, b blocks a"],
  ["so does a service's branch", "a>b", { b: { ...BRANCH, isEnlisted: true } }, "a>b, b blocks a"],
  ["an older holder blocks nobody", "b>a b>c", {}, "b>a>c, c blocks b"],
  ["only the head of a queue counts, also behind a stranger", "b>1 1>c c>a", {}, "b>a, c>a"],
  ["a holder that has voted is in no cycle", "a>b", { b: { phase: "voted" } }, ""],
  ["a submit may be in one", "a>b", { b: { phase: "voted-at-once" } }, "a>submit"],
  ["another branch gives way once, and its coordinator is told", "a>c b>c", { c: BRANCH }, "c has lost, c stops"],
  ["it also does at the head of a queue of parts", "a>c c>b", { b: BRANCH }, "b has lost, b stops"],
  ["it does not behind a stranger", "a>1 1>b", { b: BRANCH }, "a>b"],
  ["the youngest of a cycle is stopped, and no other holder", "a>c c>b b>a a>d", {}, "c has lost, c stops"],
  ["so it is in a cycle through a prepared part", "A>b b>a", {}, "b has lost, b stops"],
  ["a part in a cycle with a stranger is stopped", "a>1 1>a", {}, "a has lost, a stops"],
  [
    "a stopped waiter stops nobody in its cycle",
    "a>b b>a",
    { a: { stopped: { reason: "CANCELLED", detail: "" } }, b: { running: null } },
    "",
  ],
  ["a wait for the own part is no conflict", "A>b A>a", {}, "A stops"],
  [
    "a waiter that has lost overtakes nobody",
    "a>b a>c",
    { a: { running: { sinceMs: -10, isAtOnce: true } }, b: { phase: "voted-at-once" }, c: BRANCH },
    "a has lost, a stops",
  ],
])("%s: %s", async (_, waits, changes, events) => {
  expect(await withParts(waits, changes).after(10)).toBe(events);
});

test("a part gives way at once if its coordinator gets no reports", async () => {
  expect(await withParts("a>b", {}, false).after(10)).toContain("b stops");
});

test("a report is repeated while it holds, and withdrawn once", async () => {
  const { server, after } = withParts("b>a");
  expect(await after(20)).toBe("b>a, b>a");
  server.waits = "";
  expect(await after(20)).toBe("b");
});

test("a part's wait counts anew for each holder, unless one of its holders stays", async () => {
  const { server, after } = withParts("");
  for (server.waits of ["d>1", "d>2", "d>3"]) expect(await after(100)).toBe("");
  server.waits = "d>3 d>4";
  expect(await after(10)).toBe("d has lost, d stops");
});

test("a wait behind a cycle of strangers does not count as moving", async () => {
  expect(await withParts("d>1 1>2 2>1").after(110)).toBe("d has lost, d stops");
});

test("a part leaves even a moving queue after ten times the limit", async () => {
  const { server, after } = withParts("");
  for (let holder = 0; holder < 10; holder += 1) {
    server.waits = `d>${holder}`;
    expect(await after(100)).toBe("");
  }
  server.waits = "d>0";
  expect(await after(10)).toBe("d has lost, d stops");
});

test("the server is asked less often about parts while no wait lasts, but not about a slow statement", async () => {
  const looksIn = async ({ server, after }: ReturnType<typeof withParts>, fromMs: number, forMs: number) => {
    await after(fromMs);
    server.looks = 0;
    return after(forMs).then(() => server.looks);
  };
  const parts = withParts("");
  expect([await looksIn(parts, 0, 600), await looksIn(parts, 0, 400)]).toEqual([60, 10]);
  parts.server.waits = "b>a";
  expect([await looksIn(parts, 80, 400), await looksIn(withParts("", { a: BRANCH }), 600, 400)]).toEqual([40, 40]);
});
