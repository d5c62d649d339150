/** Trace files are read event by event, and give what `mergeTraces` makes of them in memory. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { randomFor } from "../../../lab/index.ts";
import { TraceFault, TraceFiles } from "../../../runtime/server/index.ts";
import { mergeTraces, traceLine, type TraceEvent } from "../../../protocols/trace/index.ts";
import { Processes } from "../../protocols/trace/processes.ts";

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "nemcon-traces-"));
});
afterEach(() => rmSync(directory, { recursive: true }));

function written(name: string, text: string): string {
  const file = join(directory, name);
  writeFileSync(file, text);
  return file;
}

function textOf(events: readonly TraceEvent[]): string {
  return events.map(traceLine).join("");
}

/** Messages between three processes, in a random order. */
function chatter(seed: number): TraceEvent[][] {
  const random = randomFor(seed);
  const processes = new Processes();
  const nodes = ["C", "P", "Q"];
  const underway: { from: string; to: string; sent: number }[] = [];
  for (let step = 0; step < 300; step += 1) {
    const [from = "", to = ""] = nodes.toSorted(() => random.next() - 0.5);
    const message = random.next() < 0.5 ? underway.splice(random.between(0, underway.length), 1)[0] : undefined;
    if (message === undefined) underway.push({ from, to, sent: processes.send(from, to, "vöte") });
    else processes.receive(message.to, message.from, "vöte", message.sent);
  }
  return [...processes.traces.values()];
}

test("files that end at different times give the same as in memory, each time", () => {
  for (let seed = 1; seed <= 50; seed += 1) {
    const random = randomFor(seed);
    const traces = chatter(seed).map((events) => events.slice(0, random.between(0, events.length)));
    const files = new TraceFiles(traces.map((events, at) => written(`${at}.trace`, textOf(events))));
    const expected = mergeTraces(traces);
    expect([...files], `seed ${seed}`).toEqual(expected);
    expect([...files]).toHaveLength(expected.length);
    expect(files.leftOut).toBe(traces.flat().length - expected.length);
  }
});

test("a line that a crash has cut off is left out, and what is written later is not read", () => {
  const [events = []] = chatter(1);
  const file = written("C.trace", `${textOf(events)}{"lamport":`);
  const files = new TraceFiles([file]);
  written("C.trace", textOf([...events, ...events.map((event) => ({ ...event, lamport: event.lamport + 10_000 }))]));
  expect([...files]).toEqual(events);
});

test("a file may be larger than what is read at once", () => {
  const [first] = chatter(1)[0] ?? [];
  if (first === undefined) throw new Error("there is no event");
  const events = Array.from({ length: 20_000 }, (_, at) => ({ ...first, lamport: at + 1 }));
  const files = new TraceFiles([written("C.trace", textOf(events))]);
  expect(Array.from(files, ({ lamport }) => lamport)).toEqual(events.map(({ lamport }) => lamport));
});

test.each([
  [
    "traces that were joined",
    (events: TraceEvent[]) => textOf([...events, ...events]),
    /line \d+ is older than the line before/,
  ],
  [
    "a line that is no event",
    (events: TraceEvent[]) => `${textOf(events)}{"lamport":1}\n${textOf(events)}`,
    /line \d+ is no event/,
  ],
  ["another file", () => "a diary\n", /not valid JSON/],
])("%s are refused, with the place", (_what, textFor, message) => {
  const [events = []] = chatter(1);
  const read = () => [...new TraceFiles([written("C.trace", textFor(events))])];
  expect(read).toThrow(TraceFault);
  expect(read).toThrow(message);
});
