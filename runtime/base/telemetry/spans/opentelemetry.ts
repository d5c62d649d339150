/** Spans over OpenTelemetry's API: whatever SDK the process has records them. */

import type * as library from "@opentelemetry/api";
import type { Context, Span as ApiSpan } from "@opentelemetry/api";
import { isError } from "../../errors/index.ts";
import type { Attributes, Span, Spans } from "./span.ts";
import { traceContextIn, type TraceContext } from "../trace-context/index.ts";

type Api = typeof library;

export function spansOver(api: Api): Spans {
  const { SpanKind, trace } = api;
  const kinds = { client: SpanKind.CLIENT, server: SpanKind.SERVER, internal: SpanKind.INTERNAL } as const;
  return {
    start: (name, { kind, attributes = {}, parent, sinceMs }) => {
      const options = {
        kind: kinds[kind],
        attributes,
        ...(sinceMs === undefined ? {} : { startTime: atCalendar(sinceMs) }),
      };
      return new ApiBackedSpan(api, trace.getTracer("nemcon").startSpan(name, options, contextOf(api, parent)));
    },
    active: () => {
      const span = trace.getActiveSpan();
      return span && traceContextOf(span);
    },
  };
}

class ApiBackedSpan implements Span {
  private readonly api: Api;
  private readonly span: ApiSpan;

  constructor(api: Api, span: ApiSpan) {
    this.api = api;
    this.span = span;
  }

  get traceContext(): TraceContext | undefined {
    return traceContextOf(this.span);
  }

  get isRecorded(): boolean {
    return this.span.isRecording();
  }

  note(attributes: Attributes): void {
    this.span.setAttributes(attributes);
  }

  failed(thrown: unknown): void {
    const error = isError(thrown) ? thrown : new Error(String(thrown));
    this.span.recordException(error);
    this.span.setStatus({ code: this.api.SpanStatusCode.ERROR, message: error.message });
  }

  aborted(reason: string, detail = ""): void {
    this.span.setAttributes({ "nemcon.reason": reason });
    this.span.setStatus({ code: this.api.SpanStatusCode.ERROR, message: `${reason} ${detail}`.trimEnd() });
  }

  run<T>(work: () => T): T {
    const { context, trace } = this.api;
    return context.with(trace.setSpan(context.active(), this.span), work);
  }

  end(atMs?: number): void {
    this.span.end(atMs === undefined ? undefined : atCalendar(atMs));
  }
}

/** undefined: the process has OpenTelemetry's API in use, and nothing that records spans */
function traceContextOf(span: ApiSpan): TraceContext | undefined {
  const { traceId, spanId, traceFlags, traceState } = span.spanContext();
  const traceparent = `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, "0")}`;
  return traceContextIn((name) => (name === "traceparent" ? traceparent : traceState?.serialize()));
}

function atCalendar(ms: number): number {
  return performance.timeOrigin + ms;
}

function contextOf(api: Api, parent: TraceContext | null | undefined): Context {
  const { context, createTraceState, ROOT_CONTEXT, trace } = api;
  if (parent === undefined) return context.active();
  const [, traceId, spanId, flags] = parent?.traceparent.split("-") ?? [];
  if (traceId === undefined || spanId === undefined) return ROOT_CONTEXT;
  const state = parent?.tracestate === undefined ? {} : { traceState: createTraceState(parent.tracestate) };
  return trace.setSpanContext(ROOT_CONTEXT, {
    traceId,
    spanId,
    traceFlags: Number(`0x${flags}`),
    isRemote: true,
    ...state,
  });
}
