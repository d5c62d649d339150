/** An outage is not called an overload, whose remedy is to send less. */

import { expect, onTestFinished, test } from "vitest";
import { simulatedCluster } from "../../../lab/testing/index.ts";
import { aborts, reasonForAbort, reasons } from "../../../runtime/base/errors/index.ts";
import { Result } from "../../../runtime/base/values/index.ts";

test("a keyed transact says that its keyAt is down, and commits if that is back in time", async () => {
  const cluster = await simulatedCluster({ participants: { a: "CREATE TABLE t (id INTEGER PRIMARY KEY)" } });
  onTestFinished(() => cluster.close());
  const insert = (timeoutMs: number) =>
    cluster.client.transact((tx) => tx.on("a").sql("INSERT INTO t VALUES (1)"), { key: "k", keyAt: "a", timeoutMs });
  cluster.kill("a");
  await cluster.run(5_000);
  await expect(cluster.until(insert(3_000))).rejects.toMatchObject({ reason: "PARTICIPANT_UNREACHABLE" });
  const waiting = insert(30_000);
  await cluster.run(2_000);
  cluster.start("a");
  const first = await cluster.until(waiting);
  expect(first).toMatchObject({ kind: "committed", value: { rowsAffected: 1 } });
  expect(await cluster.until(insert(3_000))).toHaveProperty("value", expect.any(Result));
});

test("the error for an abort is retryable exactly if the abort is", () => {
  for (const [reason, { retryable }] of Object.entries(aborts))
    expect([reason, reasons[reasonForAbort(reason, "NOT_ACTIVE")].retryable]).toEqual([reason, retryable]);
});
