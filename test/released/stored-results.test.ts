/** The results that released packages have stored with their keys. These texts are never edited. */

import { expect, test } from "vitest";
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
