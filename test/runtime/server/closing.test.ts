/** What a node has left waiting does not run after its journal is closed. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate, setTimeout } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { prepareAcceptor } from "../../../acceptor/index.ts";
import type { Scheduler } from "../../../runtime/engine/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { ownMachine } from "../../../runtime/net/index.ts";

test("a closed node's timers and turns do not run", async () => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-closing-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const prepared = prepareAcceptor({ node: "a1", directory, wal: { extendBytes: 0 } }, { log: silentLog() });
  const node = await prepared.open({ security: ownMachine, address: () => "" });
  const { scheduler } = (node.components.core.engine as unknown as { options: { scheduler: Scheduler } }).options;
  const ran: string[] = [];
  const plan = (when: string) => {
    scheduler.soon(() => ran.push(`turn ${when}`));
    scheduler.after(1, () => ran.push(`timer ${when}`));
    return Promise.all([setImmediate(), setTimeout(1)]);
  };
  await plan("before");
  const later = plan("after");
  node.close();
  await later;
  expect(ran.toSorted()).toEqual(["timer before", "turn before"]);
});
