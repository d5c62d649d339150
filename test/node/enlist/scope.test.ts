/** When a request is prepared or rolled back, and what becomes of its late work, on any route. */

import { expect, test, vi } from "vitest";
import { currentContext, currentScope, withoutContext, within } from "../../../node/enlist/core/context.ts";
import { prismaExtension } from "../../../node/enlist/adapters/prisma.ts";
import { ticketOrigin } from "../../../node/enlist/scope/origins.ts";
import { RunningScope } from "../../../node/enlist/scope/scope.ts";
import { serviceOf } from "../../../node/enlist/adapters/service.ts";
import { isStray } from "../../../node/enlist/core/strict.ts";
import { stateOf, turns, virtualIntervals, watchWarnings } from "./globals.ts";
import { recordingPool, refuse, saying, TICKET } from "./recording.ts";

function request(...given: Parameters<typeof recordingPool>) {
  const { pool, steps } = recordingPool(...given);
  return {
    pool,
    steps,
    scope: new RunningScope(pool, ticketOrigin(TICKET)),
    service: serviceOf(pool),
    warnings: watchWarnings(),
  };
}

test("work that returns is prepared, and work that throws is rolled back before the error arrives", async () => {
  const { service, steps } = request();
  expect(await service.join(TICKET, () => currentScope()?.transactionId)).toBe("c.1");
  await expect(service.join(TICKET, refuse)).rejects.toThrow("no");
  expect(await service.join(null, currentScope)).toBeUndefined();
  expect(steps).toEqual(["prepared", "rolled back"]);
  await expect(service.join(TICKET, 1 as never)).rejects.toThrow("must be a function");
});

test("no work runs if its part can't join, and no value returns if it can't prepare", async () => {
  const work = vi.fn<() => void>();
  await expect(serviceOf({ ...recordingPool().pool, openRoute: refuse }).join(TICKET, work)).rejects.toThrow("no");
  await expect(request({ plain: false }).service.join(null, work)).rejects.toThrow("no ticket");
  expect(work).not.toHaveBeenCalled();
  await expect(request({}, { end: refuse }).service.join(TICKET, work)).rejects.toThrow("no");
});

test("the first failure rolls back at once, and is what each listener and later failure gets", async () => {
  const { scope, steps, pool } = request();
  const heard: unknown[] = [];
  await scope.open();
  scope.hold();
  scope.onFailure((failure) => heard.push(failure));
  scope.onFailure(() => heard.push("removed"))();
  const first = scope.refuse("first");
  scope.onFailure((failure) => heard.push(failure));
  expect([scope.refuse("second"), heard]).toEqual([first, [first, first]]);
  await expect(scope.borrow(pool)).rejects.toBe(first);
  await turns();
  expect([steps, isStray(scope)]).toEqual([["rolled back"], false]);
});

test.for([[new Error("no")], [undefined], [null]])(
  "a join within the same request shares its part, and rolls it back if it throws %s",
  async ([thrown]) => {
    const { service, steps } = request();
    const joined = service.join(TICKET, () =>
      service.join(TICKET, () => Promise.reject(thrown)).then(() => steps.push("returned"), String),
    );
    expect([await stateOf(joined), steps]).toEqual([saying("Error: "), ["rolled back"]]);
  },
);

test("a join with another ticket, or after the request, has a part of its own", async () => {
  const { service, steps } = request();
  const late = await service.join(TICKET, async () => {
    await service.join(TICKET.replace("1", "2"), String);
    return service.bind(() => service.join(TICKET, String));
  });
  await late();
  expect(steps).toEqual(["prepared", "prepared", "prepared"]);
});

test("the ticket's own part is prepared only if the others are", async () => {
  const { scope, steps } = request();
  const second = recordingPool({}, { end: refuse }).pool;
  await expect(scope.run(async () => (await scope.borrow(second))?.release(false))).rejects.toThrow("no");
  expect(steps).toEqual(["rolled back"]);
});

test("without a client only the first pool has a ticket", async () => {
  const { scope, pool } = request();
  const pools = [pool, recordingPool({ participant: "post" }).pool, recordingPool({ client: {} as never }).pool];
  expect([await Promise.all(pools.map((each) => scope.ticketFor(each))), scope.mayHaveInvited]).toEqual([
    [TICKET, null, null],
    false,
  ]);
  await expect(scope.transaction()).rejects.toThrow("the option client");
  for (const each of pools) await expect(serviceOf(each).transact(String)).rejects.toThrow("needs two options");
});

test("closing waits for work under way, however long, and for the work that follows it", async () => {
  const [pass, { scope }] = [virtualIntervals(), request()];
  const [first, second] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const closing = scope.run(() => void scope.track(first.promise).then(() => scope.track(second.promise)));
  for (const { resolve } of [first, second]) {
    await pass(10_000);
    expect(await stateOf(closing)).toBe("pending");
    resolve();
  }
  expect([await stateOf(closing), vi.getTimerCount()]).toEqual([undefined, 0]);
});

test.for([
  [{}, 5_000],
  [{ waitMs: 40 }, 40],
] as const)("with %j, a kept connection fails the request %i ms after its last use", async ([options, waitMs]) => {
  const [pass, { scope, pool }] = [virtualIntervals(), request(options)];
  const closing = scope.run(() => scope.borrow(pool)).catch(String);
  await pass(waitMs - 1);
  await scope.track(Promise.resolve());
  await pass(waitMs);
  expect(await stateOf(closing)).toBe("pending");
  await pass(1);
  expect(await stateOf(closing)).toContain("was not released");
});

test.for([
  ["a commit", async (): Promise<boolean> => true, null],
  ["an abort", async (): Promise<boolean> => false, saying("has not committed")],
  ["a decision that the route can't learn", null, saying("has not committed")],
  ["a failed question", refuse, "Error: no"],
] as const)("late work gets a plain connection only after a commit: %s", async ([, hasCommitted, wanted]) => {
  const { scope, pool } = request({}, { hasCommitted });
  await scope.run(String);
  expect(await stateOf(scope.borrow(pool))).toEqual(wanted);
});

test("a pool is warned of while no request that is prepared has used it", async () => {
  const { service, scope, warnings } = request();
  await service.join(TICKET, refuse).catch(String);
  expect(warnings()).toEqual([]);
  await service.join(TICKET, String);
  expect(warnings()).toEqual([saying("NEMCON_WROTE_NOTHING")]);
  const later = watchWarnings();
  await scope.run(() => scope.track(Promise.resolve()));
  await service.join(TICKET, String);
  expect(later()).toEqual([]);
});

test("work is stray outside a request and after it, but not in service.outside", async () => {
  const { service } = request();
  const now = () => isStray(currentContext());
  for (const ticket of [TICKET, null]) {
    const [during, unbound, after] = await service.join(
      ticket,
      () => [now(), withoutContext(now), service.bind(now)] as const,
    );
    expect([during, unbound, await after()]).toEqual([false, true, true]);
  }
  expect(
    await service.join(TICKET, () => service.outside(() => [now(), currentScope(), currentContext()?.kind])),
  ).toEqual([false, undefined, "unjoined"]);
});

const operate = (operation: string, query: (args: unknown) => Promise<unknown> = async (args) => args) =>
  prismaExtension.query.$allOperations({ operation, args: "args", query });

test("an operation of Prisma counts as extended while it runs, and holds its request", async () => {
  const { scope } = request();
  let seen: unknown;
  const query = () =>
    turns().then(() => scope.track(Promise.resolve((seen = [scope.prismaOperations, scope.isClosed]))));
  await scope.run(() => void operate("create", query));
  expect([seen, scope.prismaOperations]).toEqual([[1, false], 0]);
  expect([await operate("create"), await within(scope, () => operate("create"))]).toEqual(["args", "args"]);
});

test("a write of Prisma that passes no enlisted pool fails the request", async () => {
  const joined = (operation: string) =>
    request()
      .service.join(TICKET, () => operate(operation))
      .catch(String);
  for (const name of ["create", "$executeRaw", "$executeRawUnsafe"])
    expect(await joined(name)).toContain("not enlisted");
  for (const name of ["findMany", "createMany"]) expect(await joined(name)).toBe("args");
});
