/** A server's trace that a file turns on and off while the server runs. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { openTracing, TRACED_AGAIN as AGAIN } from "../../../runtime/server/tracing.ts";
import type { TraceEvent } from "../../../protocols/trace/index.ts";

test("events are written only while the file exists, and the trace says where it goes on", async () => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-tracing-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [file, whileFile] = [join(directory, "b.trace"), join(directory, "traces-on")];
  const node = { node: "b", role: "participant", host: "b", incarnation: 1, sequence: 0 };
  const tracing = openTracing(file, node, silentLog(), whileFile);
  onTestFinished(() => tracing?.close());
  const receive = (transaction: string): void =>
    tracing?.tracer.received("a", [{ transaction, protocol: "2pc", body: { kind: "pending" } }]);
  const written = (): string[] =>
    readFileSync(file, "utf8")
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line) as TraceEvent)
      .map((event) => (event.kind === "note" ? event.text : event.kind === "receive" ? event.transaction : event.kind));

  receive("before");
  writeFileSync(whileFile, "");
  await expect.poll(written).toEqual(["start", AGAIN]);
  receive("meanwhile");
  writeFileSync(whileFile, "chosen\n");
  await expect.poll(written).toEqual(["start", AGAIN, "meanwhile", AGAIN]);
  receive("other");
  receive("chosen");
  rmSync(whileFile);
  const isStillWritten = (): boolean => {
    const { length } = written();
    receive("chosen");
    return written().length > length;
  };
  await expect.poll(isStillWritten).toBe(false);
  receive("after");
  expect(new Set(written())).toEqual(new Set(["start", AGAIN, "meanwhile", "chosen"]));
});

test("with {node} in the path each node has a file, in which its next holder goes on counting", () => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-tracing-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [node, incarnation] of [["a", 1] as const, ["b", 1] as const, ["a", 2] as const]) {
    const traced = { node, role: "coordinator", host: node, incarnation, sequence: 0 };
    openTracing(join(directory, "{node}.trace"), traced, silentLog())?.close();
  }
  const events = (node: string): unknown[] =>
    readFileSync(join(directory, `${node}.trace`), "utf8")
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line) as unknown);
  expect(events("a")).toMatchObject([1, 2].map((count) => ({ node: "a", incarnation: count, lamport: count })));
  expect(events("b")).toMatchObject([{ node: "b", lamport: 1 }]);
});

test("the next holder goes on from the latest timestamp, also if a fenced replica has written the last line", () => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-tracing-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "a.trace");
  const hold = (incarnation: number) =>
    openTracing(file, { node: "a", role: "coordinator", host: "a", incarnation, sequence: 0 }, silentLog())!;
  const [paused, adopter] = [hold(1), hold(2)];
  for (const tracing of [adopter, paused]) {
    tracing.tracer.received("b", [{ transaction: "t", protocol: "2pc", body: { kind: "pending" } }]);
    tracing.close();
  }
  hold(3).close();
  expect(readFileSync(file, "utf8").match(/(?<="lamport":)\d+/g)).toEqual(["1", "2", "3", "2", "4"]);
});
