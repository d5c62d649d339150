/**
 * A process that runs queries for a participant (query-processes.ts), one after the other. SQLite can't be interrupted
 * within a statement, and a process can always be ended.
 */

import { Worker } from "node:worker_threads";
import type { AbortReason } from "../../../../protocols/index.ts";
import type { OperationResult, SqlOperation } from "../../../../runtime/base/values/index.ts";
import { openReader, type QueryLimits } from "./query.ts";
import { Refusal } from "../../../sql/refusal.ts";

export interface QueryRequest {
  readonly operation: SqlOperation;
  readonly limits: Pick<QueryLimits, "rows" | "bytes">;
  readonly timeoutMs: number;
}

export type QueryAnswer =
  | { readonly ok: true; readonly result: OperationResult }
  | { readonly ok: false; readonly reason: AbortReason; readonly detail: string };

const [, , file = "", busyMs = "", parent = ""] = process.argv;

// A participant that was killed ends no query: a thread does, which sees that the parent is another one.
const watch = `setInterval(() => process.ppid === ${Number(parent)} || process.kill(process.pid, "SIGKILL"), 1000);`;
new Worker(watch, { eval: true, stdout: true, stderr: true }).unref();

const reader = openReader(file, Number(busyMs));

function answerTo({ operation, limits, timeoutMs }: QueryRequest): QueryAnswer {
  const endMs = performance.now() + timeoutMs;
  try {
    const result = reader.query(operation, { ...limits, isOver: () => performance.now() > endMs });
    return { ok: true, result };
  } catch (thrown) {
    if (!(thrown instanceof Refusal)) throw thrown;
    return { ok: false, reason: thrown.reason, detail: thrown.message };
  }
}

process.on("message", (request: QueryRequest) => process.send?.(answerTo(request)));
process.on("disconnect", () => process.exit());
