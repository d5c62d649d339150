/** Calls of the library as spans of the application's OpenTelemetry, below the span in which they are made. */

import { openSpans } from "../../runtime/base/telemetry/spans/index.ts";
import type { TraceContext } from "../../runtime/base/telemetry/trace-context/index.ts";
import type { Outcome } from "./outcome.ts";

/** @param call is given the trace context to send along; undefined: the application does not use OpenTelemetry */
export async function inSpan<O extends Outcome>(
  name: string,
  call: (traceContext: TraceContext | undefined) => Promise<O>,
): Promise<O> {
  const span = (await openSpans())?.start(name, { kind: "client" });
  if (span === undefined) return call(undefined);
  try {
    const outcome = await span.run(() => call(span.traceContext));
    const { kind, transaction } = outcome;
    span.note({ "nemcon.outcome": kind, ...(transaction === null ? {} : { "nemcon.transaction": transaction }) });
    if (outcome.kind === "aborted") span.aborted(outcome.reason);
    return outcome;
  } catch (thrown) {
    span.failed(thrown);
    throw thrown;
  } finally {
    span.end();
  }
}

export async function activeTraceContext(): Promise<TraceContext | undefined> {
  return (await openSpans())?.active();
}
