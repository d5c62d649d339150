/** The W3C's trace context: read from the headers `traceparent` and `tracestate`, written to them, and packed. */

import { UnreadableBytes } from "../../packing/index.ts";

export interface TraceContext {
  readonly traceparent: string;
  /** What tracing systems have noted for themselves; absent: nothing. */
  readonly tracestate?: string | undefined;
}

const PARENT = /^(?!ff)[\da-f]{2}-((?!0{32})[\da-f]{32})-((?!0{16})[\da-f]{16})-([\da-f]{2})(?:$|-)/;
/** A key, and a value of printable ASCII without "," and "=". Spaces at the value's beginning belong to it. */
const ENTRY = /^[ \t]*(([a-z\d][a-z\d_*/@-]{0,255})=[ -+\--<>-~]{0,255}[!-+\--<>-~])[ \t]*$/;
/** The W3C's figures: so much of `tracestate` is passed on, and longer entries are the first to be dropped. */
const STATE = { entries: 32, characters: 512, longEntryCharacters: 128 } as const;

/**
 * @param header returns a header's value, with its fields joined by commas
 * @returns undefined: no `traceparent` can be read, and then the W3C wants both headers ignored
 */
export function traceContextIn(header: (name: keyof TraceContext) => string | undefined): TraceContext | undefined {
  const parts = PARENT.exec(header("traceparent") ?? "");
  if (parts === null) return undefined;
  const traceparent = `00-${parts[1]}-${parts[2]}-${parts[3]}`;
  const tracestate = tracestateIn(header("tracestate") ?? "");
  return tracestate === "" ? { traceparent } : { traceparent, tracestate };
}

/** The entries that are well formed, in their order, and of each key the first. */
function tracestateIn(header: string): string {
  if (header === "") return "";
  const byKey = new Map<string, string>();
  for (const member of header.split(",")) {
    const [, entry = "", key] = ENTRY.exec(member) ?? [];
    if (key !== undefined && !byKey.has(key)) byKey.set(key, entry);
    if (byKey.size === STATE.entries) break;
  }
  const entries = [...byKey.values()];
  while (entries.join(",").length > STATE.characters) {
    const long = entries.findLastIndex(({ length }) => length > STATE.longEntryCharacters);
    entries.splice(long === -1 ? entries.length - 1 : long, 1);
  }
  return entries.join(",");
}

/** @param headers of HTTP, or the metadata of a gRPC call */
export function setTraceContext(
  headers: { set(name: string, value: string): void },
  context: TraceContext | undefined,
): void {
  if (context === undefined) return;
  headers.set("traceparent", context.traceparent);
  if (context.tracestate !== undefined) headers.set("tracestate", context.tracestate);
}

/** A trace id, the id of a span, and a byte of flags. The text of `tracestate` may follow. */
const PARENT_BYTES = 25;

/** @param takesState false: the reader is of a release that refuses more than the bytes of `traceparent` */
export function packTraceContext({ traceparent, tracestate }: TraceContext): Uint8Array {
  const parent = Buffer.from(traceparent.slice(3).replaceAll("-", ""), "hex");
  return tracestate === undefined ? parent : Buffer.concat([parent, Buffer.from(tracestate, "latin1")]);
}

/** @throws UnreadableBytes */
export function unpackTraceContext(bytes: Uint8Array): TraceContext {
  if (bytes.length > PARENT_BYTES + STATE.characters) throw new UnreadableBytes("a trace context that is too long");
  const packed = Buffer.from(bytes);
  const hex = packed.toString("hex", 0, PARENT_BYTES);
  const headers = {
    traceparent: `00-${hex.slice(0, 32)}-${hex.slice(32, 48)}-${hex.slice(48)}`,
    tracestate: packed.toString("latin1", PARENT_BYTES),
  };
  const context = traceContextIn((name) => headers[name]);
  if (context === undefined) throw new UnreadableBytes("no trace context");
  return context;
}
