import { expect, test } from "vitest";
import { UnreadableBytes } from "../../../../runtime/base/packing/index.ts";
import {
  packTraceContext,
  traceContextIn,
  unpackTraceContext,
} from "../../../../runtime/base/telemetry/trace-context/index.ts";

const traceId = "0af7651916cd43dd8448eb211c80319c";
const spanId = "b7ad6b7169203331";
const traceparent = `00-${traceId}-${spanId}-01`;

test.each([
  ["the W3C's example", traceparent, traceparent],
  ["a later version, with more at its end", `01-${traceId}-${spanId}-01-more`, traceparent],
  ["nothing", undefined, undefined],
  ["an empty header", "", undefined],
  ["upper case", traceparent.toUpperCase(), undefined],
  ["a trace id of zeros", `00-${"0".repeat(32)}-${spanId}-01`, undefined],
  ["a span id of zeros", `00-${traceId}-${"0".repeat(16)}-01`, undefined],
  ["the version ff", `ff-${traceId}-${spanId}-01`, undefined],
  ["a longer flag", `00-${traceId}-${spanId}-011`, undefined],
])("traceparent: %s", (_, header, read) => {
  const headers = { traceparent: header, tracestate: "rojo=1" };
  expect(traceContextIn((name) => headers[name])).toEqual(read && { traceparent: read, tracestate: "rojo=1" });
});

const entry = (key: string, characters: number): string => `${key}=`.padEnd(characters, "x");
const many = (count: number, characters = 5): string[] =>
  Array.from({ length: count }, (_, at) => entry(`k${at}`, characters));

test.each([
  ["the W3C's example", "rojo=00f067aa0ba902b7,congo=t61rcWkgMzE", ["rojo=00f067aa0ba902b7", "congo=t61rcWkgMzE"]],
  ["spaces around entries and empty entries are dropped", " a=1 ,,\t b@c= 2\t, ", ["a=1", "b@c= 2"]],
  ["an empty header is none", " , ", []],
  ["malformed entries are dropped", `A=1,b,c=,d=1=2,e=\u00e9,f=1\n,${entry("g", 259)},ok=1`, ["ok=1"]],
  ["of a key the first entry counts", "a=1,b=2,a=3", ["a=1", "b=2"]],
  ["32 entries are passed on", many(33).join(), many(32)],
  ["512 characters are passed on", [entry("a", 256), entry("b", 255)].join(), [entry("a", 256), entry("b", 255)]],
  ["past that, long entries go first", [entry("a", 129), ...many(4, 100)].join(), many(4, 100)],
  ["and then those at the end", many(5, 128).join(), many(3, 128)],
])("tracestate: %s", (_, tracestate, entries) => {
  const headers = { traceparent, tracestate };
  expect(traceContextIn((name) => headers[name])).toEqual({ traceparent, tracestate: entries.join() || undefined });
});

test("a packed trace context has 25 bytes and its tracestate, and other bytes are refused", () => {
  const context = { traceparent, tracestate: "rojo=1" };
  expect(unpackTraceContext(packTraceContext(context))).toEqual(context);
  const bytes = packTraceContext({ traceparent });
  expect(bytes).toHaveLength(25);
  expect(unpackTraceContext(bytes)).toEqual({ traceparent });
  for (const wrong of [bytes.subarray(1), Buffer.concat([bytes, new Uint8Array(513)]), new Uint8Array(25)])
    expect(() => unpackTraceContext(wrong)).toThrow(UnreadableBytes);
});
