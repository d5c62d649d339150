/** A page ends by items or by bytes, and says whether more follow. */

import { expect, test } from "vitest";
import { afterTransaction, firstPage } from "../../../runtime/base/values/index.ts";

test.each([
  ["all", 1_500, 1, 0, 1_500, false],
  ["exactly as many as there are", 3, 1, 3, 3, false],
  ["fewer", 3, 1, 2, 2, true],
  ["more than a page may have", 1_500, 1, 5_000, 1_000, true],
  ["more bytes than a page may have", 5, 1_000_000, 5, 2, true],
  ["one that is larger than a page", 2, 4_000_000, 5, 1, true],
])("asked for %s", (_what, count, length, pageSize, got, hasMore) => {
  const page = firstPage(Array(count).fill("x".repeat(length)), pageSize);
  expect([page.items.length, page.hasMore]).toEqual([got, hasMore]);
});

test("a further page begins after the last transaction of the one before", () => {
  const list = ["d", "a", "c", "b"].map((transaction) => ({ transaction }));
  expect(afterTransaction(list, "b")).toEqual([{ transaction: "c" }, { transaction: "d" }]);
});
