/** A cache of statements is bounded by their number and by their length. */

import { expect, test } from "vitest";
import { TextCache } from "../../../participant/sql/text-cache.ts";

test.for([
  { length: 10, added: 600, kept: 512 },
  { length: 2 ** 18, added: 9, kept: 4 },
  { length: 2 ** 21, added: 3, kept: 1 },
])("of $added texts of $length characters it keeps the last $kept", ({ length, added, kept }) => {
  const cache = new TextCache<number>();
  const texts = Array.from({ length: added }, (_, at) => String(at).padEnd(length));
  for (const [at, text] of texts.entries()) cache.add(text, at);
  expect(texts.flatMap((text) => cache.get(text) ?? [])).toEqual([...texts.keys()].slice(-kept));
});
