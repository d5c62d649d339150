/** What a coordinator tells about one transaction, lists, and reports to watchers. */

import { describe, expect, test, vi } from "vitest";
import { memberOutcome } from "../../../coordinator/convoys/outcomes.ts";
import { Queries, type QueriesOptions } from "../../../coordinator/transactions/queries.ts";
import { READ, UNUSED_SPARE } from "../../../coordinator/transactions/status.ts";
import { endedConvoyRemark, withRemark, type Answer } from "../../../protocols/index.ts";
import { NemconError } from "../../../runtime/errors/index.ts";
import { ABORTED, COMMITTED, EngineMemory, fake, refusalOf, row } from "./fakes.ts";

/** Clients know P1 as "orders". The node "down" has no link, and "old" is retired. */
function setUp({ isConfirmed = true, answer = COMMITTED }: { isConfirmed?: boolean; answer?: Answer } = {}) {
  const [memory, recent, sessions] = [new EngineMemory(), new Map<string, object>(), new Map<string, object>()];
  const undurable: (() => void)[] = [];
  const refuse = (reason: "NOT_MINE" | "NOT_CONFIRMED"): never => {
    throw new NemconError(reason, "");
  };
  const queries = new Queries(
    fake<QueriesOptions>({
      engine: {
        ...memory.engine,
        mayTell: () => isConfirmed,
        ask: (_id: string, _protocol: string, onAnswer: (answer: Answer) => void) => onAnswer(answer),
        durability: { after: (run: () => void) => undurable.push(run) },
        services: {
          names: (nodes: string[]) => nodes.map((node) => (node === "P1" ? "orders" : node)),
          isRetired: (node: string) => node === "old",
        },
      },
      sessions: { get: (id: string) => sessions.get(id), shown: () => sessions.values() },
      checks: {
        here: (id: string) => id === "stranger" && refuse("NOT_MINE"),
        confirmed: () => isConfirmed || refuse("NOT_CONFIRMED"),
        isMine: (id: string) => id !== "foreign",
        notMine: () => new NemconError("NOT_MINE", ""),
      },
      recent,
      protocolSelector: { forLookup: () => "2pc", groupFor: () => null },
      isUp: (node: string) => node !== "down",
      membersOf: (id: string) => (id === "convoy" ? "a convoy of a, b" : ""),
      whenSettled: (_: string, run: () => void) => run(),
    }),
  );
  const begin = (id: string) => sessions.set(id, { id, protocol: "2pc", sinceMs: 5, branches: new Map() });
  const sync = () => undurable.splice(0).forEach((run) => run());
  const status = (id: string) => {
    const promise = queries.status(id);
    sync();
    return promise;
  };
  return { memory, recent, queries, begin, sync, status };
}

describe("the status of a transaction", () => {
  test("is refused for a stranger's id, and before the journal is confirmed except for an open session", async () => {
    const { queries, begin, memory } = setUp({ isConfirmed: false });
    begin("session");
    memory.end("t", row("committed"));
    const reasons = ["stranger", "t"].map((id) => refusalOf(() => queries.status(id))?.reason);
    expect(reasons).toEqual(["NOT_MINE", "NOT_CONFIRMED"]);
    expect(await queries.status("session")).toMatchObject({ state: "active" });
  });

  test.each([
    ["unknown", "own", "UNKNOWN_TRANSACTION"],
    ["unknown", "foreign", "UNKNOWN_TRANSACTION"],
    ["not-mine", "own", "UNKNOWN_TRANSACTION"],
    ["not-mine", "foreign", "NOT_MINE"],
  ] as const)("that the engine calls %s, with an %s id, is refused with %s", async (outcome, id, reason) => {
    await expect(setUp({ answer: { outcome } }).status(id)).rejects.toMatchObject({ reason });
  });

  test("is what the memory has now, and otherwise the engine's answer", async () => {
    const { status, memory } = setUp({ answer: ABORTED });
    memory.end("kept", row("heuristic"));
    expect([(await status("kept")).state, (await status("presumed")).state]).toEqual(["heuristic", "aborted"]);
  });

  test("that is open has the names that clients use, and the caller, key and start where those are remembered", () => {
    const { queries, memory, recent } = setUp();
    memory.open("t", "preparing");
    const plain = {
      transaction: "t",
      protocol: "2pc",
      state: "preparing",
      reason: "",
      detail: "",
      participants: ["orders", "P2"],
      startedAt: new Date(5),
      endedAt: null,
      settled: false,
    };
    expect(queries.statusNow("t")).toStrictEqual(plain);
    recent.set("t", { startedMs: 3, key: "k", caller: "shop" });
    expect(queries.statusNow("t")).toStrictEqual({ ...plain, startedAt: new Date(3), key: "k", caller: "shop" });
  });

  test.each([
    ["t", { participants: ["P1", "down"], waitingFor: "a vote" }, /^no link to down$/],
    ["t", { waitingFor: "a vote" }, /^a vote$/],
    ["t", { participants: ["old"] }, /^old never answers/],
    ["convoy", { waitingFor: "a vote" }, /^a vote; a convoy of a, b$/],
  ])("%s with %j says what it waits for: %s", (id, view, detail) => {
    const { queries, memory } = setUp();
    expect(queries.missing(id)).toBe("");
    memory.open(id, "preparing", view);
    expect(queries.statusNow(id)?.detail).toMatch(detail);
  });

  test("is no abort before the journal is confirmed, since an older copy presumes one", () => {
    const { queries, memory } = setUp({ isConfirmed: false });
    for (const state of ["aborting", "committing"] as const) memory.open(state, state);
    for (const outcome of ["aborted", "committed"] as const) memory.end(outcome, row(outcome));
    const states = ["aborting", "aborted", "committing", "committed"].map((id) => queries.statusNow(id)?.state);
    expect(states).toEqual([undefined, undefined, "committing", "committed"]);
    expect(queries.openNow()).toMatchObject([{ transaction: "committing" }]);
  });

  test.each([
    ["heuristic", "in the convoy convoy: P1 rolled back"],
    ["committed", "in the convoy convoy"],
  ] as const)("in a %s convoy is the same, with the detail %j", (state, detail) => {
    const { queries, memory } = setUp();
    memory.end("a", memberOutcome("convoy", []));
    memory.end("convoy", row(state, { detail: "P1 rolled back" }));
    expect(queries.statusNow("a")).toMatchObject({ transaction: "a", state, detail });
  });
});

test("a list has what clients have begun: no reads, spares, ended convoys, or tries with a used key", () => {
  const { queries, memory, begin } = setUp();
  begin("t4");
  for (const id of ["t3", "hidden"]) memory.open(id, "aborting");
  queries.hide("hidden");
  memory.end("t1", row("aborted"));
  memory.end("t2", memberOutcome("convoy", []));
  memory.end("read", row("aborted", READ));
  memory.end("spare", row("aborted", UNUSED_SPARE));
  memory.end("try", row("aborted", { reason: "KEY_USED" }));
  memory.end("convoy", withRemark(row("committed"), endedConvoyRemark(2, false)));
  expect(queries.list("", 10, "").transactions.map(({ transaction }) => transaction)).toEqual(["t4", "t3", "t2", "t1"]);
  expect(queries.listed("unknown")).toBeNull();
});

describe("a watcher", () => {
  test("hears of each changed transaction once, when that is durable, until it stops", () => {
    const [{ queries, memory, sync }, listener] = [setUp(), vi.fn<() => void>()];
    const stop = queries.watch(listener);
    memory.open("t", "committing");
    queries.changed(["t", "unknown", "t"]);
    expect(listener).not.toHaveBeenCalled();
    sync();
    stop();
    queries.changed(["t"]);
    sync();
    expect(listener.mock.calls).toMatchObject([[{ transaction: "t", state: "committing" }]]);
  });

  test.each([
    ["an unused spare", row("aborted", UNUSED_SPARE), []],
    ["anything else", row("heuristic"), [[{ state: "heuristic" }]]],
  ])("hears nothing of a hidden transaction while it is open, and of its end as %s", (_, closed, heard) => {
    const [{ queries, memory, sync }, listener] = [setUp(), vi.fn<() => void>()];
    queries.watch(listener);
    queries.hide("t");
    memory.open("t", "aborting");
    queries.changed(["t"]);
    memory.end("t", closed);
    queries.changed(["t"]);
    sync();
    expect(listener.mock.calls).toMatchObject(heard);
  });
});
