/** The events that a tracer writes, their Lamport timestamps, and what it passes on unchanged. */
import { describe, expect, test } from "vitest";
import type { LogRecord } from "../../../protocols/index.ts";
import { Tracer, type Envelope } from "../../../runtime/engine/index.ts";
import type { TraceEvent } from "../../../protocols/trace/index.ts";
import { A, B, committed, NotingJournal, notingObserver, record, SlowStore } from "./scripted.ts";

const pending: Envelope = { transaction: A, protocol: "2pc", body: { kind: "pending" } };
const header = { node: "P1", host: "here", incarnation: 2 };
const write = { entries: [{ kind: "dropped", transaction: A }], force: true } as const;

function tracing() {
  const events: TraceEvent[] = [];
  const clock = { calendarMs: () => 99 };
  const tracer = new Tracer({
    ...header,
    role: "participant",
    sequence: 4,
    after: 10,
    clock,
    write: (event) => void events.push(event),
  });
  const start = events.shift();
  const sent: Envelope[] = [];
  const network = tracer.network({
    send: (_to: string, envelopes: readonly Envelope[]) => void sent.push(...envelopes),
    isLinked: () => false,
  });
  return { tracer, events, start, network, sent };
}

test("a trace begins with the start, and continues the clock of earlier incarnations", () => {
  expect(tracing().start).toEqual({
    ...header,
    lamport: 11,
    atMs: 99,
    kind: "start",
    role: "participant",
    sequence: 4,
  });
});

describe("a message", () => {
  test("leaves with the timestamp of its event", () => {
    const { events, network, sent } = tracing();
    network.send("C", [pending]);
    expect(events).toMatchObject([
      { lamport: 12, kind: "send", transaction: A, protocol: "2pc", to: "C", message: pending.body },
    ]);
    expect([sent, network.isLinked()]).toEqual([[{ ...pending, stamp: 12 }], false]);
  });

  test("is received later than it was sent, and later than all earlier events", () => {
    const { tracer, events } = tracing();
    tracer.received("C", [{ ...pending, stamp: 50 }, { ...pending, stamp: 3 }, pending]);
    expect(events).toMatchObject([
      { kind: "receive", from: "C", lamport: 51, sent: 50 },
      { lamport: 52, sent: 3 },
      { lamport: 53, sent: null },
    ]);
  });

  test("is traced without users' data, however deep they are", () => {
    const { tracer, events } = tracing();
    const ballot = { counter: 0, node: "", incarnation: 0 };
    const body = { kind: "phase-2b", ballot, membership: null, accepted: [] } as const;
    const word = { participant: "P1", reason: null, detail: "" };
    tracer.received("C", [{ ...pending, body: { ...body, words: [{ ...word, result: new Uint8Array(3) }] } }]);
    expect(events[0]).toHaveProperty("message", { ...body, words: [{ ...word, result: { bytes: 3 } }] });
  });
});

describe("a step", () => {
  test("is traced with the kinds of all that it does, and reaches the inner observer", () => {
    const { tracer, events } = tracing();
    const inner = notingObserver();
    const observer = tracer.observer(inner);
    const decided: LogRecord = { kind: "decided", decision: "commit", participants: [], reason: null, detail: "" };
    observer.stepped?.(A, "2pc", {
      state: null,
      records: [
        { record, force: false },
        { record: decided, force: true },
      ],
      closed: { outcome: committed, force: true },
      sends: [{ to: "C", body: pending.body }],
      effects: [
        { kind: "resource", request: { act: "commit" } },
        { kind: "reply", to: 1, answer: { outcome: "unknown" } },
        { kind: "alarm", alarm: "heuristic", detail: "" },
      ],
    });
    expect(events[0]).toHaveProperty("records", [
      { kind: record.kind, forced: false },
      { kind: "decided", forced: true, decision: "commit" },
    ]);
    const outcome = { outcome: "committed", reason: null, forced: true };
    expect(events).toMatchObject([
      { kind: "step", transaction: A, outcome, sends: ["pending"], resource: ["commit"], answers: ["unknown"] },
    ]);
    expect([inner.stepped.mock.calls.length, observer.alarm === inner.alarm]).toEqual([1, true]);
  });

  test("that does nothing has empty lists", () => {
    const { tracer, events } = tracing();
    tracer.observer({ alarm: () => undefined }).stepped?.(A, "2pc", { state: null });
    expect(events).toMatchObject([{ records: [], outcome: null, sends: [], resource: [], answers: [] }]);
  });
});

describe("a row", () => {
  test("of a local journal is durable after a write or a flush", () => {
    const { tracer, events } = tracing();
    const journal = tracer.journal(new NotingJournal());
    expect([journal.transact(() => write), journal.append(write.entries)]).toEqual([1, 2]);
    journal.flush();
    expect(events).toMatchObject([1, 2].map((sequence) => ({ kind: "durable", sequence })));
  });

  test("of a journal that answers later is durable when that says so", () => {
    const { tracer, events } = tracing();
    const later = new SlowStore();
    const journal = tracer.journal(Object.assign(new NotingJournal(), { later }));
    journal.transact(() => write);
    journal.flush();
    expect(events).toEqual([]);
    later.durableSequence = 1;
    later.reach();
    expect(events).toMatchObject([{ kind: "durable", sequence: 1 }]);
  });
});

test("a traced journal tells its present size and shortage", () => {
  const inner = new NotingJournal();
  const journal = tracing().tracer.journal(inner);
  for (let count = 0; count < 3; count += 1) inner.transact(() => write);
  inner.shortage = { freeBytes: 1, wantedBytes: 2 };
  expect([journal.size, journal.shortage, journal.sequenceForBytes(150)]).toEqual([inner.size, inner.shortage, 2]);
});

describe("a selection", () => {
  test("of transactions has its remark and their events, and no rows", () => {
    const { tracer, events, network } = tracing();
    tracer.select(new Set([B]), "only B");
    network.send("C", [pending, { ...pending, transaction: B }]);
    tracer.journal(new NotingJournal()).flush();
    expect(events).toMatchObject([
      { kind: "note", text: "only B" },
      { kind: "send", transaction: B },
    ]);
  });

  test("of nothing writes nothing, stamps nothing and leaves the clock, until all is selected again", () => {
    const { tracer, events, network, sent } = tracing();
    tracer.select(new Set(), "off");
    network.send("C", [pending]);
    tracer.received("C", [{ ...pending, stamp: 50 }]);
    tracer.select(null, "on");
    expect(sent).toEqual([pending]);
    expect(events).toMatchObject([{ kind: "note", text: "on", lamport: 12 }]);
  });
});
