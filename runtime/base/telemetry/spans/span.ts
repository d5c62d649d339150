/** Spans of a trace, independent of the library that records them. */

import type { TraceContext } from "../trace-context/index.ts";

/** Text, numbers and booleans by name. */
export type Attributes = Readonly<Record<string, string | number | boolean>>;

export interface Span {
  /** The trace context for spans below this one; undefined: no SDK makes spans. */
  readonly traceContext: TraceContext | undefined;
  /** false: the trace is not sampled. */
  readonly isRecorded: boolean;
  note(attributes: Attributes): void;
  /** The work failed with this error. */
  failed(thrown: unknown): void;
  /** Its transaction has aborted. @param detail has no values of rows, since traces go elsewhere */
  aborted(reason: string, detail?: string): void;
  /** Runs `work` with this span as the active one: spans that it starts are below this one. */
  run<T>(work: () => T): T;
  /** @param atMs when it ended, on the clock of `performance.now()`; absent: now */
  end(atMs?: number): void;
}

export interface SpanOptions {
  readonly kind: "client" | "server" | "internal";
  readonly attributes?: Attributes;
  /** The trace context of the span above it; null: it begins a trace; absent: the active span is above it. */
  readonly parent?: TraceContext | null;
  /** When it began, on the clock of `performance.now()`; absent: now. */
  readonly sinceMs?: number;
}

export interface Spans {
  start(name: string, options: SpanOptions): Span;
  /** The trace context of the active span; undefined: none is active. */
  active(): TraceContext | undefined;
}
