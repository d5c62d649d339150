/** Carries the spans of participants in a child process to the application's OpenTelemetry SDK. */

import type { Attributes, Span, SpanOptions, Spans } from "../../runtime/base/telemetry/spans/index.ts";
import type { TraceContext } from "../../runtime/base/telemetry/trace-context/index.ts";

/** `atMs` counts from 1970, since each process has its own `performance.now()`. */
export type SpanEvent = { readonly id: number } & (
  | {
      readonly kind: "start";
      readonly name: string;
      readonly options: SpanOptions;
      /** The relayed span above this one; 0: `options` names the parent. */
      readonly parentId: number;
      readonly atMs: number;
    }
  | { readonly kind: "note"; readonly attributes: Attributes }
  | { readonly kind: "failed"; readonly message: string }
  | { readonly kind: "aborted"; readonly reason: string; readonly detail: string }
  | { readonly kind: "end"; readonly atMs: number }
);

const calendarMs = (atMs = performance.now()): number => performance.timeOrigin + atMs;

/** The child's side. Only the SDK knows a span's id, so other nodes get the trace context of its parent. */
export function sendSpans(send: (event: SpanEvent) => void): Spans {
  const ids = new WeakMap<TraceContext, number>();
  let count = 0;
  return {
    active: () => undefined,
    start: (name, options): Span => {
      const id = (count += 1);
      const { parent, sinceMs } = options;
      const traceContext = parent ? { ...parent } : undefined;
      if (traceContext !== undefined) ids.set(traceContext, id);
      send({ kind: "start", id, name, options, parentId: (parent && ids.get(parent)) ?? 0, atMs: calendarMs(sinceMs) });
      return {
        traceContext,
        isRecorded: true,
        note: (attributes) => send({ kind: "note", id, attributes }),
        failed: (thrown) => send({ kind: "failed", id, message: String(thrown) }),
        aborted: (reason, detail = "") => send({ kind: "aborted", id, reason, detail }),
        run: (work) => work(),
        end: (atMs) => send({ kind: "end", id, atMs: calendarMs(atMs) }),
      };
    },
  };
}

/** The application's side. */
export function recordSpans(spans: Spans): (event: SpanEvent) => void {
  const open = new Map<number, Span>();
  return (event) => {
    const span = open.get(event.id);
    if (event.kind === "start") {
      const { id, name, options, parentId, atMs } = event;
      const parent = open.get(parentId)?.traceContext ?? options.parent ?? null;
      open.set(id, spans.start(name, { ...options, parent, sinceMs: atMs - performance.timeOrigin }));
    } else if (event.kind === "note") span?.note(event.attributes);
    else if (event.kind === "failed") span?.failed(event.message);
    else if (event.kind === "aborted") span?.aborted(event.reason, event.detail);
    else {
      span?.end(event.atMs - performance.timeOrigin);
      open.delete(event.id);
    }
  };
}
