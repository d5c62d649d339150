/** Each protocol that keeps its promises has a test that kills each process at its forced writes. */

import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { safeProtocols } from "../support/processes/settings.ts";

test("every safe protocol has its file in test/suites/protocols/kill-at-write", () => {
  const files = readdirSync(new URL("../suites/protocols/kill-at-write", import.meta.url)).filter(
    (name) => name !== "points.ts",
  );
  expect(files.toSorted()).toEqual(
    safeProtocols(null)
      .map((protocol) => `${protocol}.test.ts`)
      .toSorted(),
  );
});
