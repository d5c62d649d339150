/** No key commits before the database has its hash, and a restored journal refuses the keys of earlier ones. */

import { setImmediate as answered } from "node:timers/promises";
import { expect, test } from "vitest";
import type { KeyHashes } from "../../../../participant/resources/external/own-tables.ts";
import { LATER } from "../../../../participant/resources/external/resource.ts";
import { packWork, unpackResults, withHeading } from "../../../../runtime/base/values/index.ts";
import { keyed, MESSAGE, OK, started, WRITE } from "./own-tables.ts";

const INTERACTIVE = new Uint8Array(0);
const RECALL = withHeading({ kind: "recall", caller: "", key: "k" }, packWork([]));

/** @param isRestored whether the database is asked for the keys of earlier journals */
async function withHashes(isRestored = false) {
  const [writing, asking] = [Promise.withResolvers<null>(), Promise.withResolvers<boolean>()];
  const did: string[] = [];
  const keyHashes: KeyHashes = {
    write: (keys) => {
      did.push(`write ${keys.map(({ key }) => key).join()}`);
      return { written: writing.promise, withdraw: () => void did.push("withdraw") };
    },
    wasAnyHeld: (keys) => (isRestored ? (did.push(`ask ${keys.map(({ key }) => key).join()}`), asking.promise) : null),
  };
  return { ...(await started(undefined, {}, { keyHashes })), writing, asking, did };
}

test.each([[[WRITE]], [[]]])("only the vote waits for the hash, which stays after a commit", async (operations) => {
  const { work, prepare, end, confirm, writing, did, calls, ready } = await withHashes();
  expect(await work("t", keyed(INTERACTIVE, ...operations))).toMatchObject({ ok: true });
  expect(await work("t", keyed(INTERACTIVE, MESSAGE))).toMatchObject({ ok: true });
  expect(await prepare("t", null)).toBe(LATER);
  ready.length = 0;
  writing.resolve(null);
  await answered();
  expect(ready).toEqual(["t"]);
  expect(await prepare("t", null)).toMatchObject({ vote: "yes" });
  expect(calls).toHaveLength(2 * operations.length);
  if ((await end("commit", "t"))[0] === LATER) {
    await confirm("t");
    expect(await end("commit", "t")).toEqual([OK]);
  }
  expect(did).toEqual(["write k"]);
});

test("a hash that can't be written makes the vote no, and rolls the branch back", async () => {
  const { prepare, writing, did, asked, resource } = await withHashes();
  await prepare("t", keyed(Uint8Array.of(1), WRITE));
  writing.reject(new Error("the table is locked"));
  await answered();
  const detail = expect.stringContaining("the table is locked");
  expect(await prepare("t", null)).toMatchObject({ vote: "no", reason: "RESOURCE_FAILED", detail });
  resource.send();
  expect([did, asked]).toEqual([["write k", "withdraw"], ["abort t"]]);
});

test("an abort withdraws the hash, and a late answer wakes nobody", async () => {
  const { prepare, end, writing, did, ready } = await withHashes();
  await prepare("t", keyed(INTERACTIVE));
  await end("abort", "t");
  writing.resolve(null);
  await answered();
  expect([did, ready]).toEqual([["write k", "withdraw"], []]);
});

test("work without a key neither asks nor writes", async () => {
  const { prepare, did } = await withHashes(true);
  expect([await prepare("t", [WRITE]), did]).toMatchObject([{ vote: "yes" }, []]);
});

test("a convoy asks for the key of each member, and writes each", async () => {
  const { prepare, asking, did } = await withHashes(true);
  const keys = ["a", "b"].map((key) => ({
    caller: "",
    key,
    payload: Uint8Array.of(1),
    transaction: key,
    resultCount: 1,
  }));
  asking.resolve(false);
  await prepare("t", withHeading({ kind: "convoy", counts: [1, 1], keys }, packWork([WRITE, WRITE])));
  expect(did).toEqual(["ask a,b", "write a,b"]);
});

test.each([
  [true, { ok: false, reason: "KEY_EXPIRED" }, ["ask k"]],
  [false, { ok: true }, ["ask k", "write k"]],
  [new Error("no answer"), { ok: false, reason: "RESOURCE_FAILED" }, ["ask k"]],
])("after a restore no work begins before the database has answered: %s", async (wasHeld, result, done) => {
  const { work, asking, did, calls } = await withHashes(true);
  expect([await work("t", keyed(INTERACTIVE, WRITE)), calls]).toEqual([LATER, []]);
  if (wasHeld instanceof Error) asking.reject(wasHeld);
  else asking.resolve(wasHeld);
  await answered();
  expect([await work("t", keyed(INTERACTIVE, WRITE)), did]).toMatchObject([result, done]);
});

test("nobody is told that a lost key was not used", async () => {
  const { work, asking, did } = await withHashes(true);
  asking.resolve(true);
  const { result } = (await work("t", RECALL)) as { result: Uint8Array };
  expect([unpackResults(result), did]).toMatchObject([[{ columns: ["expired"] }], ["ask k"]]);
});
