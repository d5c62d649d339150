/** When the journal's oldest rows are dropped, and what is written again for them. */
import { expect, test } from "vitest";
import { ServiceDirectory } from "../../../../runtime/engine/cluster/services.ts";
import { Outcomes, type Entry } from "../../../../runtime/engine/index.ts";
import type { Instance } from "../../../../runtime/engine/instance.ts";
import { Retention, type EngineState } from "../../../../runtime/engine/outcomes/retention.ts";
import { A, B, committed, D, NotingJournal, peerOf, record } from "../scripted.ts";

/** Rows have 100 bytes each, so 31 of them are the wanted size less a 32nd. */
const times = { keepMs: 1_000, maxBytes: 3_200, sweepMs: 1 };

function grow(journal: NotingJournal, rows: number): NotingJournal {
  for (let count = 0; count < rows; count += 1) journal.disk.add([{ kind: "dropped", transaction: A }], null);
  return journal;
}

function stateIn(row: number): EngineState {
  const outcomes = new Outcomes();
  const services = new ServiceDirectory();
  const instance: Instance = {
    id: A,
    protocol: "2pc",
    state: {},
    ended: false,
    records: [record],
    sequence: row,
    timers: [],
    sinceMs: 0,
    began: 0,
  };
  outcomes.add(B, { protocol: "2pc", closed: { ...committed, until: "closed" }, atMs: 3, sequence: row });
  outcomes.note("C", D, [`${A}..${B}`], row);
  outcomes.noteConvoy({ kind: "convoy", transaction: A, members: [B] }, row);
  services.keep({ kind: "service", service: "P", node: "P2", retired: ["P"], sinceMs: 1, reason: "" }, row);
  const group: Entry = { kind: "group", version: 1, from: A, acceptors: [], isOver: false, reason: "", atMs: 0 };
  return {
    instances: [instance, { ...instance, id: D, records: [], sequence: 0 }],
    outcomes,
    peers: new Map([["C", { ...peerOf("coordinator"), row }]]),
    groups: new Map([[1, { entry: group, row }]]),
    services,
  };
}

test("rows are dropped only above the limit, and then down to a 32nd below it", () => {
  const journal = grow(new NotingJournal(), 32);
  const retention = new Retention(times, journal, { nowMs: () => 0 });
  expect([retention.isDue, retention.isExpired, retention.carryForward(stateIn(1), [])]).toEqual([
    false,
    false,
    undefined,
  ]);
  grow(journal, 8);
  expect([retention.isDue, retention.carryForward(stateIn(1), [])?.dropBelow]).toEqual([true, 9]);
});

test("all that a dropped row holds is written again, once, and nothing of the rows that stay", () => {
  const retention = new Retention(times, grow(new NotingJournal(), 40), { nowMs: () => 0 });
  const [old, entries, again]: [EngineState, Entry[], Entry[]] = [stateIn(8), [], []];
  retention.carryForward(old, entries);
  expect(entries).toMatchObject([
    { kind: "closed", transaction: B, protocol: "2pc", outcome: { until: "closed" }, atMs: 3 },
    { kind: "dropped", transaction: A },
    { kind: "record", transaction: A, protocol: "2pc", record },
    { kind: "watermark", coordinator: "C", below: D, except: [`${A}..${B}`] },
    { kind: "peer", node: "C", ...peerOf("coordinator") },
    { kind: "group" },
    { kind: "service" },
    { kind: "convoy" },
  ]);
  for (const state of [old, stateIn(9)]) retention.carryForward(state, again);
  expect(again).toEqual([]);
});

test.each([
  [40, 49],
  [20, 32],
])("with %i rows after a drop, the next one comes above %i: what was carried raises the limit", (rows, limit) => {
  const journal = grow(new NotingJournal(), rows);
  const retention = new Retention(times, journal, { nowMs: () => 0 });
  retention.moved();
  grow(journal, limit - rows);
  expect(retention.isDue).toBe(false);
  grow(journal, 1);
  expect(retention.isDue).toBe(true);
});

test("archived outcomes expire by the time that the node has run, and are written down as forgotten", () => {
  const journal = new NotingJournal();
  journal.disk.archive({
    add: [[A, { protocol: "2pc", closed: committed, atMs: 0, sequence: 0 }]],
    ageMs: 500,
    drop: [],
  });
  let nowMs = 70_000;
  const retention = new Retention(times, journal, { nowMs: () => nowMs });
  nowMs += 999;
  expect(retention.isExpired).toBe(false);
  nowMs += 1;
  const entries: Entry[] = [];
  expect(retention.isExpired).toBe(true);
  expect(retention.carryForward(stateIn(1), entries)?.archive).toEqual({
    add: [],
    ageMs: 1_500,
    drop: [{ number: 1, last: A }],
  });
  expect(entries).toEqual([{ kind: "forgotten", through: A, byAcceptors: false }]);
});
