/** The trace of a name that changes its holder is judged by what may have left each holder. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { splitAtTakeovers } from "../../../lab/compare/takeovers.ts";
import { TraceFiles } from "../../../runtime/server/index.ts";
import { traceLine, type EventDetails } from "../../../protocols/trace/index.ts";

const start: EventDetails = { kind: "start", role: "coordinator", sequence: 0 };
const durable: EventDetails = { kind: "durable", sequence: 1 };
const send = (transaction: string): EventDetails => ({
  kind: "send",
  transaction,
  protocol: "2pc",
  to: "bank-a",
  message: { kind: "decision", decision: "commit" },
});
const step = (transaction: string): EventDetails => ({
  kind: "step",
  transaction,
  protocol: "2pc",
  records: [{ kind: "commit", forced: true }],
  outcome: null,
  sends: ["decision"],
  resource: [],
  answers: [],
});

/** @returns what the judge gets */
async function judged(...events: [incarnation: number, lamport: number, EventDetails][]): Promise<string[]> {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-takeovers-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "c.trace");
  const lines = events.map(([incarnation, lamport, details]) =>
    traceLine({ lamport, node: "c", host: "c", incarnation, atMs: 0, ...details }),
  );
  writeFileSync(file, lines.join(""));
  return Array.from(new TraceFiles(await splitAtTakeovers(file)), (event) =>
    "transaction" in event ? `${event.kind} ${event.transaction}` : event.kind,
  );
}

test("of a holder's last steps only those count that a message has followed", async () => {
  const first = [start, step("old"), durable, step("told"), step("beside"), durable, send("told"), step("last")];
  const all = [...first, start, step("next")];
  expect(
    await judged(...all.map((event, at): [number, number, EventDetails] => [at < first.length ? 1 : 2, at + 1, event])),
  ).toEqual(["start", "step old", "durable", "step told", "durable", "send told", "start", "step next"]);
});

test("of a fenced holder only the messages count, in the order of their clocks", async () => {
  expect(
    await judged([1, 1, start], [2, 2, start], [2, 9, step("next")], [1, 2, step("late")], [1, 3, send("late")]),
  ).toEqual(["start", "start", "send late", "step next"]);
});

test("a holder counts as fenced from the timestamp at which its successor has begun", async () => {
  expect(
    await judged([1, 1, start], [1, 2, step("told")], [1, 3, durable], [1, 4, send("told")], [2, 3, start]),
  ).toEqual(["start", "step told", "start", "send told"]);
});
