/**
 * Spans of OpenTelemetry. Only this folder knows OpenTelemetry's API. That is the copy of the application,
 * since an API takes no SDK that was made for an earlier one; it is loaded only where there is an SDK.
 */

import { spansOver } from "./opentelemetry.ts";
import type { Spans } from "./span.ts";

export type { Attributes, Span, SpanOptions, Spans } from "./span.ts";

/** Where version 1 of OpenTelemetry's API keeps what was registered with it, for all its copies in a process. */
const REGISTERED = Symbol.for("opentelemetry.js.api.1");

/** Whether this process uses OpenTelemetry. */
export function hasTelemetry(): boolean {
  return REGISTERED in globalThis;
}

let loaded: Promise<Spans | null> | null = null;
let substitute: Spans | null = null;

/** Makes nodes that open later use `spans`, in a process whose spans another one records. */
export function recordSpansWith(spans: Spans): void {
  substitute = spans;
}

/** null: this process does not use OpenTelemetry */
export async function openSpans(): Promise<Spans | null> {
  return substitute ?? (hasTelemetry() ? (loaded ??= load()) : null);
}

async function load(): Promise<Spans | null> {
  try {
    // Bundlers accept a missing package only if its import stands directly in a try block.
    return spansOver(await import("@opentelemetry/api"));
  } catch {
    // The API is the application's own copy, which may be bundled into it.
    return null;
  }
}
