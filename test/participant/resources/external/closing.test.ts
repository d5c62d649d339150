/** How a participant waits for parts whose PREPARE is under way (protocols §A.23). */

import { expect, test } from "vitest";
import { awaitClosing, withClosingRead } from "../../../../participant/resources/external/closing.ts";
import type { PartState } from "../../../../participant/resources/external/part-states.ts";
import { packWork, unpackWork, withHeading } from "../../../../runtime/values/index.ts";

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

test("a part that stays at work is given up after two seconds, and only eight looks are hasty", async () => {
  const { kinds, hastes, pausesMs } = await waited(() => ["working"]);
  const sumMs = pausesMs.reduce((sum, ms) => sum + ms);
  expect([kinds, hastes.lastIndexOf(true), sumMs >= 2_000, sumMs - pausesMs.at(-1)! < 2_000]).toEqual([
    ["working"],
    7,
    true,
    true,
  ]);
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
