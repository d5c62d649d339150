/** What a replica does about a log that it can't read. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { silentLog } from "../../../../runtime/base/telemetry/logs/index.ts";
import { Replica, type ReplicaStore } from "../../../../runtime/journal/shared/index.ts";

const unexpected = (): never => {
  throw new Error("a damaged log is neither written nor opened");
};

/** A replica whose store has one name, which is free, and whose only row fails its checksum. No timer fires. */
function replicaOf(role: "coordinator" | "participant", name: string) {
  const row = { sequence: 1, holder: "gone", base: 1 };
  const head = {
    ...row,
    name,
    node: name,
    role,
    address: "",
    zone: "",
    state: "released",
    isConnected: false,
  } as const;
  const store: ReplicaStore = {
    session: 1,
    setUp: () => Promise.resolve(),
    warnings: () => Promise.resolve([]),
    heads: () => Promise.resolve([head]),
    read: () => Promise.resolve([{ ...row, body: Buffer.from("damaged") }]),
    followAddress: unexpected,
    notify: unexpected,
    takeNotices: () => [],
    extent: unexpected,
    append: unexpected,
    trim: unexpected,
    forHolder: unexpected,
    close: () => undefined,
  };
  const directory = mkdtempSync(join(tmpdir(), "nemcon-damaged-"));
  const errors: unknown[] = [];
  const replica = new Replica({
    url: "",
    ports: { store, clock: { nowMs: () => 0 }, newHolderId: unexpected },
    cluster: "test",
    role,
    node: name,
    directory,
    zone: "",
    leaseMs: 3_000,
    scheduler: { soon: unexpected, after: () => ({ cancel: () => undefined }) },
    log: Object.assign(silentLog(), { error: (fields: unknown) => void errors.push(fields) }),
    onFatal: unexpected,
    address: () => "",
    open: unexpected,
    whyNotNew: unexpected,
    reach: { needs: unexpected, lacks: unexpected, patienceMs: 0 },
    onLook: () => undefined,
  });
  onTestFinished(() => replica.close().finally(() => rmSync(directory, { recursive: true })));
  return { replica, errors };
}

test("a participant's replica does not start on a damaged log", async () => {
  await expect(replicaOf("participant", "shop").replica.start()).rejects.toMatchObject({ reason: "JOURNAL_DAMAGED" });
});

test("a coordinator's replica logs an alarm for a damaged log, and goes on", async () => {
  const { replica, errors } = replicaOf("coordinator", "coordinator-1");
  await replica.start();
  expect([errors, replica.trouble]).toEqual([[{ name: "coordinator-1", alarm: "unreadable-journal" }], null]);
});
