/** The migration of each role's journal, killed at each of its writes. */

import { expect, test } from "vitest";
import { killAtEachWrite, strace } from "../released/data/kills.ts";

test.skipIf(strace === null).each([
  ["sqlite", 1],
  ["a1", 1],
  // Its megabyte of rows takes over a thousand writes of the same kind.
  ["c", 25],
])(
  "the journal of %s is whole after each kill",
  async (node, every) => {
    const { earlier, today } = await killAtEachWrite(node, every);
    process.stdout.write(`${node}: ${earlier} kills left the earlier format, ${today} today's\n`);
    expect(Math.min(earlier, today)).toBeGreaterThan(0);
  },
  900_000,
);
