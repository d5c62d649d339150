/** The results and fingerprints that releases have stored with their keys. These texts are never edited. */

import { expect, test } from "vitest";
import { differ, storedAtHome, withFingerprint } from "../../coordinator/transactions/keys/fingerprints.ts";
import { resultIn } from "../../node/client/stored-result.ts";

test.each([
  ['{"id":7,"due":"1970-01-01T00:00:00.000Z"}', { id: 7, due: "1970-01-01T00:00:00.000Z" }],
  [
    '{"$nemcon":1,"v8":"/w9vIgJpZFoQBwAAAAAAAAAiA2R1ZUQAAAAAAAAAACIEdGFnczsiAWFJAjoCewM="}',
    { id: 7n, due: new Date(0), tags: new Map([["a", 1]]) },
  ],
])("Node reads %s", (stored, result) => {
  expect(resultIn(stored)).toStrictEqual(result);
});

test("a key of 0.26.0 is told apart from one with another fingerprint", () => {
  const stored = storedAtHome(Buffer.from("01b2b77413ffa3cf1916a4499b742ef894", "hex"))?.fingerprint;
  const differsFrom = (text: string) => differ(stored, withFingerprint({} as never, text)?.fingerprint);
  expect(["one lamp", "two lamps"].map(differsFrom)).toEqual([false, true]);
});
