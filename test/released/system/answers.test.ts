/** Commands and servers answer with every field, exit code and metric that a release had. */

import { expect, test } from "vitest";
import { thisCheckout } from "../../../tools/surface/checkout.ts";
import { observedParts } from "../../../tools/surface/parts.ts";
import { lostOf } from "../../../tools/surface/snapshots.ts";
import { main } from "../../system/processes.ts";

test.concurrent.for(Object.entries(observedParts))(
  "%s: nothing of a release is lost",
  { timeout: 600_000 },
  async ([part, read]) => {
    expect(lostOf(part, await read(thisCheckout, main)).join("\n")).toBe("");
  },
);
