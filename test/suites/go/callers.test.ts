/** The module for Go as the caller who begins transactions. */

import { describe } from "vitest";
import { testCallers } from "../../contract/callers.ts";
import { byTier } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { buildGo } from "../../support/stacks/go/build.ts";

for (const kind of (["postgres", "mysql"] as const).slice(0, byTier({ quick: 1, ci: 1, soak: 2 })))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    testCallers(buildGo, kind, { overlaps: true });
  });
