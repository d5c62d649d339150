/** Two nodes on one port of this process. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { connect } from "../../node/client/index.ts";
import { prepareCoordinator } from "../../coordinator/index.ts";
import { prepareParticipant } from "../../participant/index.ts";
import { serveNodes, type NodeComponents } from "../../runtime/server/index.ts";
import { silentLog } from "../../runtime/base/telemetry/logs/index.ts";
import { eventually } from "../support/processes/processes.ts";

test.each([
  ["are ready when they have linked, if nobody else is in the cluster", [], true],
  ["wait for others, since their files may be restored together", ["coordinator-1", "orders"], false],
])("they %s", async (_what, keptWith, isReadyAtOnce) => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-port-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const database = join(directory, "orders.db");
  new Database(database).exec("CREATE TABLE item (id INTEGER PRIMARY KEY)").close();
  const listen = `127.0.0.1:${(await freePorts(1))[0]}`;
  const shared = { listen, wal: { extendBytes: 1_048_576 } };
  const options = { log: silentLog(), keptWith };
  const { running, nodes } = await serveNodes<NodeComponents>([
    prepareCoordinator({ ...shared, node: "coordinator-1", directory }, options),
    prepareParticipant({ ...shared, node: "orders", database, coordinators: [listen] }, options),
  ]);
  onTestFinished(() => running.close());
  await eventually("both have linked", () =>
    Promise.resolve(nodes.every(({ links }) => links.peers().some((peer) => peer.up))),
  );
  const isReady = running.ready.then(() => true);
  expect(await Promise.race([isReady, new Promise((resolve) => setImmediate(() => resolve(false)))])).toBe(
    isReadyAtOnce,
  );
  const client = connect(listen);
  onTestFinished(() => client.close());
  const branches = [{ participant: "orders", operations: [{ sql: "INSERT INTO item VALUES (1)" }] }];
  expect(await client.submit({ branches })).toMatchObject({ kind: "committed" });
});
