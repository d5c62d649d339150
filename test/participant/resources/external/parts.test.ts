/** How a branch with tickets votes and ends its parts (protocols §A.18). The test says what the database holds. */

import { afterEach, describe, expect, test, vi } from "vitest";
import type { ExternalOperation } from "../../../../participant/resources/external/branch.ts";
import { overtakenBy, type BranchFailure } from "../../../../participant/resources/external/resource.ts";
import type { PartState } from "../../../../participant/resources/external/part-states.ts";
import { WithTickets, type WatchedPart } from "../../../../participant/resources/external/tickets.ts";
import { Refusal } from "../../../../participant/sql/refusal.ts";
import type { Decision, ResourceRequest } from "../../../../protocols/index.ts";
import { systemScheduler } from "../../../../runtime/server/system.ts";

afterEach(() => void vi.useRealTimers());

const NOTHING = new Uint8Array(0);
const WRITE: ExternalOperation = { kind: "sql", statement: "write", parameters: [], expectRows: null };
const WORK = { act: "work", item: 0, work: NOTHING } as const;
const PREPARE = { act: "prepare", work: null } as const;
const OLDER = overtakenBy("older");
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);

/** The branch `t`. Unless the test says otherwise, each service has prepared its part, and each request succeeds. */
function branch() {
  vi.useFakeTimers();
  const server = {
    claim: {},
    states: {} as Record<string, PartState>,
    withdrawals: {} as Record<string, "withdrawn" | "held" | "gone" | Error>,
    endings: {} as Record<string, Decision | Error>,
    joined: [] as string[],
    listed: [] as string[],
    refusal: null as BranchFailure | null,
    meanwhile: () => undefined as void,
  };
  const asked: string[] = [];
  let watched = (): Iterable<WatchedPart> => [];
  const answer = <T>(what: string, value: T | Error): Promise<T> => {
    asked.push(what);
    server.meanwhile();
    return value instanceof Error ? Promise.reject(value) : Promise.resolve(value);
  };
  const tickets = new WithTickets({
    database: {
      execute: ({ request }) =>
        answer(
          request.act,
          request.act === "work"
            ? { kind: "worked", item: 0, ok: true, result: NOTHING }
            : { kind: "prepared", vote: "yes", redo: NOTHING, result: NOTHING },
        ),
      cancel: (id) => void asked.push(`cancel ${id}`),
      end: async (id, decision) => ({ did: await answer(`${decision} ${id}`, server.endings[id] ?? decision) }),
      prepared: () => Promise.resolve(server.listed),
      forget: (needed) => answer(`forget all but ${[...needed()].join()}`, undefined),
    },
    store: {
      claim: () => Promise.resolve(server.claim),
      give: () => (server.meanwhile(), Promise.resolve(server.refusal)),
      release: (id) => answer(`release ${id}`, !server.joined.includes(id)),
      look: (ids) =>
        answer(
          `look ${ids.join()}`,
          ids.map((id): PartState => server.states[id] ?? { kind: "prepared" }),
        ),
      withdraw: (id) => answer(`withdraw ${id}`, server.withdrawals[id] ?? "withdrawn"),
      sweep: (needed) => answer(`sweep all but ${[...needed()].join()}`, undefined),
      watch: (parts) => void (watched = parts),
    },
    scheduler: systemScheduler,
  });
  const execute = (request: ResourceRequest, ...operations: ExternalOperation[]) =>
    tickets.execute({ transaction: "t", request, operations, began: 7, mayWait: true });
  const about = (act: "give" | "release" | "fail", hash: string) =>
    ({ kind: "ticket", act, hash, failure: "500." }) as const;
  return {
    tickets,
    server,
    execute,
    about,
    parts: () => [...watched()],
    ticket: (...what: Parameters<typeof about>) => execute(WORK, about(...what)),
    /** What the database was asked since the last call. */
    asked: () => asked.splice(0),
  };
}

/** With two parts, and by default a statement of its own. */
async function joined(hasOwn = true) {
  const all = branch();
  if (hasOwn) await all.execute(WORK, WRITE);
  for (const hash of ["h1", "h2"]) await all.ticket("give", hash);
  all.asked();
  return all;
}

describe("a ticket", () => {
  test("is refused beside a statement, and with the request to prepare", async () => {
    const { execute, about, parts } = branch();
    const refused = { reason: "STATEMENT_REFUSED" };
    expect(await execute(WORK, about("give", "h"), WRITE)).toMatchObject({ ok: false, ...refused });
    expect(await execute(PREPARE, about("give", "h"))).toMatchObject({ vote: "no", ...refused });
    expect(parts()).toEqual([]);
  });

  test("is refused if no service could join with it", async () => {
    const { server, ticket } = branch();
    server.refusal = { reason: "CANNOT_PREPARE", detail: "" };
    expect(await ticket("give", "h")).toMatchObject({ ok: false, reason: "CANNOT_PREPARE" });
  });

  test("that is returned no longer counts for the vote, unless a service has tried to join with it", async () => {
    const { server, ticket, execute, asked } = await joined(false);
    server.joined = ["t/2"];
    for (const hash of ["h1", "h2"]) expect(await ticket("release", hash)).toMatchObject({ ok: true });
    await execute(PREPARE);
    expect(asked()).toEqual(["release t/1", "release t/2", "look t/2"]);
  });

  test("can't be returned after the server has changed, since that may have lost the join", async () => {
    const { server, ticket } = await joined();
    server.claim = {};
    await ticket("give", "h3");
    expect(await ticket("release", "h1")).toMatchObject({ ok: false, reason: "BRANCH_LOST" });
  });
});

describe("a failed call", () => {
  test("aborts with what the database knows of its part, and without advice", async () => {
    const { server, ticket } = await joined();
    server.states["t/2"] = { kind: "rolled-back" };
    const detail = "The call with its ticket failed: 500. The service that joined with ticket 2 rolled back.";
    expect(await ticket("fail", "")).toMatchObject({ ok: false, usable: false, reason: "NOT_JOINED", detail });
  });

  test("does not blame the database's part if the holder has joined at the coordinator", async () => {
    const { server, ticket } = await joined();
    server.states["t/1"] = { kind: "unused", role: "shop" };
    expect(await ticket("fail", "h1")).toMatchObject({ detail: "The call with its ticket failed: 500." });
  });

  test("may be retried if the server has changed since the first ticket", async () => {
    const { server, ticket } = await joined();
    server.claim = {};
    expect(await ticket("fail", "")).toMatchObject({ reason: "BRANCH_LOST" });
    expect(await branch().ticket("fail", "")).toMatchObject({ reason: "NOT_JOINED" });
  });
});

describe("the vote", () => {
  test.each([
    [{ kind: "unused", role: "shop" }, /^Nobody joined with ticket 2 .* role shop\. Its service has to/],
    [{ kind: "other-role", role: "shop", used: "web" }, /as the role web, .* role shop\. Give both/],
    [{ kind: "working" }, /had not prepared yet\. It has to/],
    [{ kind: "rolled-back" }, /rolled back\. It failed/],
    [{ kind: "gone" }, /no longer has ticket 2, as after a crash\.$/],
  ] as const)("is no, with the cause, if one part is %o", async (state, detail) => {
    const { server, execute } = await joined();
    server.states["t/2"] = state;
    expect(await execute(PREPARE)).toMatchObject({
      vote: "no",
      reason: "NOT_JOINED",
      detail: expect.stringMatching(detail) as string,
    });
  });

  test("prepares the branch's own statements first, and nothing if it has none", async () => {
    const { execute, asked } = await joined(false);
    await execute(PREPARE);
    expect(asked()).toEqual(["look t/1,t/2"]);
    const other = await joined(false);
    expect(await other.execute(WORK, WRITE)).toMatchObject({ kind: "worked", ok: true });
    await other.execute(PREPARE);
    expect(other.asked()).toEqual(["work", "prepare", "look t/1,t/2"]);
  });

  test.each([true, false])("names all that a later process has to commit; own statements: %s", async (hasOwn) => {
    const { execute, ticket } = await joined(hasOwn);
    await ticket("release", "h1");
    const { redo } = (await execute(PREPARE)) as { redo: Uint8Array };
    const { tickets, asked } = branch();
    tickets.adopt("t", redo);
    expect(await tickets.end("t", "commit")).toEqual({ did: "commit" });
    expect(asked()).toEqual([...(hasOwn ? ["commit t"] : []), "commit t/2"]);
  });
});

describe("for an older transaction", () => {
  test("all parts of a working branch are withdrawn, and the branch takes no more work", async () => {
    const { parts, execute, asked } = await joined();
    expect(
      parts().map(({ id, transaction, began, phase, stopped }) => [id, transaction, began, phase, stopped]),
    ).toEqual([
      ["t/1", "t", 7, "working", null],
      ["t/2", "t", 7, "working", null],
    ]);
    parts()[0]?.stop(OLDER);
    parts()[1]?.stop(overtakenBy("another"));
    await pass(1_000);
    expect(parts()[1]?.stopped).toBe(OLDER);
    expect(await execute(WORK, WRITE)).toMatchObject({ ok: false, ...OLDER });
    expect(asked()).toEqual(["withdraw t/1", "withdraw t/2"]);
  });

  test("a branch that gives way during a request answers that with the conflict", async () => {
    for (const request of ["ticket", "vote"]) {
      const { server, parts, execute, ticket } = await joined();
      server.meanwhile = () => parts()[0]?.stop(OLDER);
      expect(await (request === "vote" ? execute(PREPARE) : ticket("give", "h3"))).toMatchObject(OLDER);
    }
  });

  test.each([
    [null, "voted"],
    [NOTHING, "voted-at-once"],
  ])("no part is withdrawn once the branch has voted", async (work, phase) => {
    const { parts, execute, asked } = await joined();
    await execute({ act: "prepare", work });
    asked();
    parts()[0]?.stop(OLDER);
    await pass(1_000);
    expect([parts()[0]?.phase, parts()[0]?.stopped, asked()]).toEqual([phase, null, []]);
  });

  test("no part is withdrawn while the others commit", async () => {
    const { tickets, server, parts, asked } = await joined(false);
    server.meanwhile = () => parts()[1]?.stop(OLDER);
    await tickets.end("t", "commit");
    await pass(1_000);
    expect(asked()).toEqual(["commit t/1", "commit t/2"]);
  });
});

describe("the end", () => {
  test.each([
    [{ "t/2": "abort" }, { did: "abort", isPartial: true }],
    [{ t: "abort", "t/1": "abort", "t/2": "abort" }, { did: "abort" }],
  ] as const)("of a commit tells whether some or all parts were rolled back: %o", async (endings, expected) => {
    const { tickets, server } = await joined();
    server.endings = endings;
    expect(await tickets.end("t", "commit")).toEqual(expected);
  });

  test("of an abort withdraws the parts, and reports one that somebody has committed", async () => {
    const { tickets, server, asked } = await joined();
    [server.withdrawals["t/2"], server.endings["t/2"]] = ["gone", "commit"];
    expect(await tickets.end("t", "abort")).toEqual({ did: "commit" });
    await pass(1_000);
    expect(asked()).toEqual(["abort t", "withdraw t/1", "withdraw t/2", "abort t/2"]);
  });

  test("goes on with the later parts after a refusal, stops without an answer, and is repeated whole", async () => {
    const { tickets, server, asked } = await joined();
    const refused = (server.endings["t/1"] = new Refusal("CONFLICT", "lock timeout"));
    await expect(tickets.end("t", "commit")).rejects.toBe(refused);
    expect(asked()).toEqual(["commit t", "commit t/1", "commit t/2"]);
    server.endings["t/1"] = new Error("down");
    await expect(tickets.end("t", "commit")).rejects.toThrow("down");
    expect(asked()).toEqual(["commit t", "commit t/1"]);
  });

  test("does not wait for a service that still holds its part, and asks until that is withdrawn", async () => {
    const { tickets, server, asked } = await joined(false);
    server.withdrawals = { "t/1": "held", "t/2": "held" };
    expect(await tickets.end("t", "abort")).toEqual({ did: "abort" });
    asked();
    server.withdrawals = { "t/1": "held" };
    await pass(100);
    expect(asked()).toEqual(["withdraw t/1", "withdraw t/2"]);
    server.withdrawals = { "t/1": new Error("down") };
    await pass(100);
    server.withdrawals = {};
    await pass(1_000);
    expect([asked(), vi.getTimerCount()]).toEqual([["withdraw t/1", "withdraw t/1"], 0]);
  });

  test.each([0, 100])("asks no more after the participant has stopped, %i ms later", async (laterMs) => {
    const { tickets, server, asked } = await joined(false);
    server.withdrawals["t/1"] = "held";
    await tickets.end("t", "abort");
    if (laterMs === 0) tickets.close();
    server.meanwhile = () => tickets.close();
    await pass(laterMs);
    asked();
    await pass(1_000);
    expect(asked()).toEqual([]);
  });

  test.each([
    [
      ["t", "t/2"],
      ["abort t", "withdraw t/2"],
    ],
    [["t/2"], ["withdraw t/2"]],
    [["t"], ["abort t"]],
  ])("of a branch without a record reaches all that the scan has listed: %j", async (listed, expected) => {
    const { tickets, server, asked } = branch();
    server.listed = listed;
    expect(await tickets.prepared()).toEqual(["t"]);
    await tickets.end("t", "abort");
    expect(asked()).toEqual(expected);
    // What was listed has ended, and is not withdrawn again.
    await tickets.end("t", "abort");
    expect(asked().filter((each) => each.startsWith("withdraw"))).toEqual([]);
  });
});

test("a cancellation reaches the database, and old tickets are swept with the marks", async () => {
  const { tickets, asked } = branch();
  tickets.cancel("t");
  await tickets.forget(() => new Set(["open"]));
  expect(await tickets.committed()).toEqual([]);
  tickets.close();
  expect(asked()).toEqual(["cancel t", "forget all but open", "sweep all but open"]);
});
