/** Runs with each file whose worker goes on to other files. */

import { afterAll, beforeEach } from "vitest";
import { limitMsOf, tierOf } from "../../tools/tiers.ts";

const before = fetch;

// A patch that stayed would fail a later file, in some orders.
afterAll(() => {
  if (fetch !== before)
    throw new Error("This file has left fetch patched. Call enlist with the option services inside patchingHttp.");
});

const limitMs = limitMsOf(tierOf(process.env));

beforeEach(({ task }) => {
  if (task.timeout > limitMs) throw new Error(`No test may wait for more than ${limitMs} ms. Remove its own timeout.`);
});
