/** Lists that the state machines keep. */

import { expect, test } from "vitest";
import { withOne } from "../../protocols/lists.ts";

test("a list with one more item is a new list", () => {
  expect(withOne(Object.freeze(["P", "Q"]), "R")).toEqual(["P", "Q", "R"]);
});
