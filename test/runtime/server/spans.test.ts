/** What a node shows of a sampled transaction, where a link, a coordinator or a message is lost. */

import { expect, test } from "vitest";
import type { Message, PublicState } from "../../../protocols/index.ts";
import type { Envelope, Observer } from "../../../runtime/engine/index.ts";
import { NodeSpans } from "../../../runtime/server/spans.ts";
import type { Spans } from "../../../runtime/base/telemetry/spans/index.ts";
import type { TraceContext } from "../../../runtime/base/telemetry/trace-context/index.ts";

const transaction = "c.0001.00000001";
const traceContext = { traceparent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01" };
const prepare = { kind: "prepare", participants: ["a", "b"], token: null, workCount: 0, work: null } as const;
const yes = { kind: "vote", vote: "yes", result: new Uint8Array(0) } as const;

function participant() {
  const open: string[] = [];
  const ended: string[] = [];
  const sent: Envelope[] = [];
  let state: PublicState | undefined;
  const spans: Spans = {
    start: (name, { parent }) => {
      open.push(name);
      return {
        traceContext: { traceparent: `${name} below ${parent?.traceparent}` },
        isRecorded: true,
        note: () => undefined,
        failed: () => undefined,
        aborted: () => undefined,
        run: (work) => work(),
        end: () => ended.push(...open.splice(open.indexOf(name), 1)),
      };
    },
    active: () => undefined,
  };
  const node = new NodeSpans(spans, {
    node: "a",
    role: "participant",
    lastWrite: { beganMs: 0, endedMs: 0 },
    stateOf: () => state,
  });
  const observer: Observer = node.observer({ alarm: () => undefined });
  const network = node.network({ send: (_to, envelopes) => sent.push(...envelopes) });
  const envelope = (body: Message) => ({ transaction, protocol: "2pc" as const, body });
  return {
    open,
    ended,
    sent,
    hear: (body: Message, context: { traceContext?: TraceContext; transaction?: string } = {}) =>
      node.received("c", [{ ...envelope(body), ...context }]),
    say: (body: Message, next: PublicState | undefined) => {
      network.send("c", [envelope(body)]);
      state = next;
      observer.changed?.([transaction]);
    },
  };
}

test("a branch in doubt is one span until the decision, whoever brings it and however often it is asked", () => {
  const { open, ended, hear, say } = participant();
  hear(prepare, { traceContext });
  hear(prepare, { traceContext });
  expect(open).toEqual(["prepare a"]);
  say(yes, "in-doubt");
  for (const _ of [1, 2, 3]) say({ kind: "inquire" }, "in-doubt");
  expect(open).toEqual(["in doubt a"]);
  // The coordinator was started again, and knows no trace context any more.
  hear({ kind: "decision", decision: "commit" });
  expect({ open, ended }).toEqual({ open: ["commit a"], ended: ["prepare a", "in doubt a"] });
  say({ kind: "ack", decision: "commit", heuristic: null }, undefined);
  expect(open).toEqual([]);
});

test("doubt ends with the state, also when acceptors tell the decision and no coordinator", () => {
  const { ended, hear, say } = participant();
  hear(prepare, { traceContext });
  say(yes, "in-doubt");
  say({ kind: "inquire" }, "committing");
  expect(ended).toEqual(["prepare a", "in doubt a"]);
});

test("what gets no answer ends with the transaction", () => {
  const { open, ended, hear, say } = participant();
  hear(prepare, { traceContext });
  say({ ...yes, vote: "read-only" }, undefined);
  expect({ open, ended }).toEqual({ open: [], ended: ["prepare a"] });
  hear(prepare, { traceContext });
  say({ kind: "inquire" }, undefined);
  expect({ open, ended }).toEqual({ open: [], ended: ["prepare a", "prepare a"] });
});

test("a transaction without a trace context is not shown, and its messages are sent as they are", () => {
  const { open, ended, sent, hear, say } = participant();
  hear(prepare);
  say(yes, "in-doubt");
  hear({ kind: "decision", decision: "commit" });
  expect({ open, ended }).toEqual({ open: [], ended: [] });
  expect(sent).toEqual([{ transaction, protocol: "2pc", body: yes }]);
});

test("transactions that never end here don't fill the memory", () => {
  const { open, ended, hear } = participant();
  for (let count = 0; count < 10_005; count += 1) hear(prepare, { traceContext, transaction: `c.0001.${count}` });
  expect([open.length, ended.length]).toEqual([10_000, 5]);
});
