/** How a participant waits for parts whose PREPARE is under way (protocols §A.23). */

import { describe, expect, test } from "vitest";
import { awaitClosing, withClosingRead } from "../../../../participant/resources/external/closing.ts";
import type { PartState } from "../../../../participant/resources/external/part-states.ts";
import { WithTickets } from "../../../../participant/resources/external/tickets.ts";
import { packWork, unpackWork, withHeading } from "../../../../runtime/base/values/index.ts";

/** @param kindsAt what the look with this number finds */
async function waited(kindsAt: (look: number) => string[], isOver = () => false) {
  const [hastes, pausesMs] = [[] as boolean[], [] as number[]];
  const look = async (isHasty: boolean) => kindsAt(hastes.push(isHasty)).map((kind) => ({ kind }) as PartState);
  const after = (ms: number, run: () => void) => (pausesMs.push(ms), run(), { cancel: () => undefined });
  const states = await awaitClosing(look, { after }, isOver);
  return { kinds: states.map(({ kind }) => kind), hastes, pausesMs };
}

test("the first three looks follow each other without a pause, and the last one counts", async () => {
  const closing = (looks: number) => waited((look) => ["prepared", look < looks ? "working" : "prepared"]);
  expect(await closing(3)).toEqual({ kinds: ["prepared", "prepared"], hastes: [true, true, true], pausesMs: [] });
  expect((await closing(4)).pausesMs).toEqual([1]);
});

test("a slow part is waited for, with pauses of at most 100 ms, and only eight looks are hasty", async () => {
  const { kinds, hastes, pausesMs } = await waited((look) => [look < 1_000 ? "working" : "prepared"]);
  expect([kinds, hastes.lastIndexOf(true), Math.max(...pausesMs)]).toEqual([["prepared"], 7, 100]);
});

test("nothing is waited for beside a part that will never be prepared, and a thorough look says why", async () => {
  const found = await waited((look) => ["gone", look === 1 ? "working" : "rolled-back"]);
  expect(found).toEqual({ kinds: ["gone", "rolled-back"], hastes: [true, false], pausesMs: [] });
  expect((await waited((look) => [look < 9 ? "working" : "rolled-back"])).hastes).toHaveLength(9);
});

test("the wait ends with its branch", async () => {
  expect(
    (
      await waited(
        () => ["working"],
        () => true,
      )
    ).hastes,
  ).toEqual([true]);
});

test("the heading closing is no work, and only a prepare has it", () => {
  const callWith = (request: object) => ({ transaction: "t", began: 0, mayWait: true, request }) as never;
  const closing = withHeading({ kind: "closing" });
  expect(withClosingRead(callWith({ act: "prepare", work: closing, mayBeLast: true }))).toMatchObject({
    request: { act: "prepare", work: null, mayBeLast: true },
    isClosing: true,
  });
  for (const request of [
    { act: "prepare", work: null },
    { act: "prepare", work: packWork([]) },
    { act: "work", work: closing },
  ])
    expect(withClosingRead(callWith(request))).toEqual(callWith(request));
});

test("the bytes of packing 8 stay as they are", () => {
  const awaiting = { kind: "ticket", act: "await", hash: "h", failure: "" } as const;
  expect([withHeading({ kind: "closing" }), packWork([awaiting])].map((bytes) => bytes.toString("hex"))).toEqual([
    "0700",
    "00010904016800",
  ]);
  expect(unpackWork(Buffer.from("0700", "hex"))).toMatchObject({ heading: { kind: "closing" }, operations: [] });
  expect(unpackWork(Buffer.from("00010904016800", "hex")).operations).toEqual([awaiting]);
});

describe("a branch with closing parts", () => {
  /** @param kindsAt what the look with this number finds of each part that it asks for */
  async function withParts(hashes: string[], kindsAt: (look: number, id: string) => string) {
    const server = { claim: {}, looks: [] as string[], onPause: (): unknown => undefined };
    const database = new WithTickets({
      database: { end: async (_: string, did: string) => ({ did }) } as never,
      store: {
        claim: async () => server.claim,
        give: async () => null,
        look: async (ids: string[]) => {
          const number = server.looks.push(ids.join());
          return ids.map((id) => ({ kind: kindsAt(number, id) }));
        },
        withdraw: async () => "withdrawn",
        watch: () => undefined,
      } as never,
      scheduler: { after: (_, run) => (void Promise.resolve(server.onPause()).then(run), { cancel: () => undefined }) },
    });
    const call = { transaction: "t", began: 0, mayWait: true };
    const tell = (act: "give" | "await", hash: string) =>
      database.execute({
        ...call,
        request: { act: "work", item: 0, work: Uint8Array.of() },
        operations: [{ kind: "ticket", act, hash, failure: "" }],
      });
    const vote = (more: object, request: object = {}) =>
      database.execute({ ...call, ...more, request: { act: "prepare", work: null, ...request }, operations: [] });
    for (const hash of hashes) await tell("give", hash);
    return { database, server, tell, vote };
  }
  const CLOSING = { isClosing: true };
  const preparedAt = (number: number) => (look: number) => (look < number ? "working" : "prepared");

  test("leaves its look for later only under two-phase commit", async () => {
    const { database, server, vote } = await withParts(["a"], preparedAt(3));
    expect([await vote(CLOSING, { mayBeLast: true }), server.looks]).toMatchObject([{ awaitsLook: true }, []]);
    expect([await database.look("t"), server.looks.length]).toEqual([null, 3]);
    const other = await (await withParts(["a"], preparedAt(3))).vote(CLOSING);
    expect([other, "awaitsLook" in other]).toMatchObject([{ vote: "yes" }, false]);
  });

  test.for<[object, string, boolean, string]>([
    [{}, "working", false, "NOT_JOINED"],
    [{}, "gone", true, "NOT_JOINED"],
    [CLOSING, "rolled-back", false, "NOT_JOINED"],
    [CLOSING, "gone", true, "BRANCH_LOST"],
  ])("with %j, a part that is %s, and a restart %s votes %s", async ([more, kind, restarts, reason]) => {
    const { server, vote } = await withParts(["a", "b"], (_, id) => (id === "t/1" ? "prepared" : kind));
    if (restarts) server.claim = {};
    expect(await vote(more)).toMatchObject({ reason });
  });

  test.for(["its abort", "the participant's end"])("stops waiting at %s", async (what) => {
    const { database, server, vote } = await withParts(["a"], () => "working");
    server.onPause = () => (what === "its abort" ? database.end("t", "abort") : database.close());
    await vote(CLOSING);
    expect(server.looks).toHaveLength(4);
  });

  test("gives no further ticket if the wait for a part ends with the participant", async () => {
    const { database, server, tell } = await withParts(["a"], () => "working");
    server.onPause = () => database.close();
    expect(await tell("await", "a")).toMatchObject({ ok: false });
  });

  test.for<[(look: number) => string, boolean]>([
    [preparedAt(5), true],
    [preparedAt(500), true],
    [() => "unused", true],
  ])("waits for one ticket's part, and leaves all other states to the vote: %#", async ([kindsAt, ok]) => {
    const { server, tell } = await withParts(["a", "b"], kindsAt);
    expect([await tell("await", "b"), new Set(server.looks)]).toMatchObject([{ ok }, new Set(["t/2"])]);
  });
});
