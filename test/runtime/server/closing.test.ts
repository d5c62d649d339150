/** What a node has left waiting does not run after its journal is closed. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate, setTimeout } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { Acceptor } from "../../../acceptor/acceptor.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { journalFile } from "../../../runtime/journal/index.ts";
import { ownMachine } from "../../../runtime/net/index.ts";
import { prepareNode } from "../../../runtime/server/index.ts";

/** Prepares a node whose role does nothing but show the scheduler that every role is given. */
function prepareIdleNode(directory: string) {
  const input = { node: "a1", directory, wal: { extendBytes: 0 } };
  const fileOf = () => ({ file: journalFile(directory), own: true });
  return prepareNode("acceptor", input, fileOf, { log: silentLog() }, (host, { limits }) => {
    const times = { voteMs: 0, acknowledgementMs: 0, decisionMs: 0, retryCapMs: 0, idleMs: 0, flushMs: 0 };
    const retention = { keepMs: 60_000, maxBytes: 1_000_000, sweepMs: 60_000 };
    const core = host.closing(new Acceptor({ ...host.ports, times, limits, retention, network: host.network({}) }));
    return {
      scheduler: host.ports.scheduler,
      core,
      accepts: [],
      dials: [],
      open: (replayed) => core.open(replayed),
      onControl: () => undefined,
      http: () => assert.fail("The node has no port."),
      operator: {},
      services: () => [],
    };
  });
}

test("a closed node's timers and turns do not run", async () => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-closing-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const node = await prepareIdleNode(directory).open({ security: ownMachine, address: () => "" });
  const { scheduler } = node.components;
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
