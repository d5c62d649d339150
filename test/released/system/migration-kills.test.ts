/** A sample of the kills of test/soak/migration-kills.test.ts. */

import { expect, test } from "vitest";
import { killAtEachWrite, strace } from "../data/kills.ts";

test.skipIf(strace === null)(
  "a migration that is killed leaves the earlier journal or the new one, whole",
  async () => {
    const { earlier, today } = await killAtEachWrite("sqlite", 17);
    expect(Math.min(earlier, today)).toBeGreaterThan(0);
  },
);
