/**
 * Frees the buffers of streamed bodies early. They lie outside the heap, and a stream fills the heap so slowly that V8 would
 * let about 70 MiB of them pile up.
 */

const COLLECT_AFTER_BYTES = 8 * 2 ** 20;

let bytes = 0;
let collect: NodeJS.GCFunction | undefined;

export function noteStreamed({ length }: Buffer): void {
  bytes += length;
  if (bytes < COLLECT_AFTER_BYTES) return;
  bytes = 0;
  collect ??= exposeCollector();
  collect({ type: "minor" });
}

function exposeCollector(): NodeJS.GCFunction {
  process.getBuiltinModule("node:v8").setFlagsFromString("--expose-gc");
  return process.getBuiltinModule("node:vm").runInNewContext("gc") as NodeJS.GCFunction;
}
