/**
 * Queries run beside the participant, in processes of their own that are ended at a query's deadline: within the
 * participant one that computes for long would hold up every vote and every commit.
 */

import { fork, type ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import { helperEnvironment } from "../../../../runtime/host/process/index.ts";
import type { OperationResult } from "../../../../runtime/base/values/index.ts";
import type { QueryAnswer, QueryRequest } from "./query-process.ts";
import { Refusal } from "../../../sql/refusal.ts";

/** More queries at once wait for each other. */
const MOST = 4;
/** A process that had nothing to do for so long ends, in milliseconds. */
const IDLE_MS = 30_000;
/** A query that looks at the clock between two rows ends by itself, and says so. */
const GRACE_MS = 100;

const extension = import.meta.url.endsWith(".ts") ? "ts" : "js";
const script = fileURLToPath(new URL(`query-process.${extension}`, import.meta.url));

interface Waiting {
  readonly request: QueryRequest;
  readonly endMs: number;
  readonly done: (answer: QueryAnswer) => void;
}

export class QueryProcesses {
  private readonly file: string;
  private readonly busyMs: number;
  private readonly idle: { readonly child: ChildProcess; readonly timer: NodeJS.Timeout }[] = [];
  private readonly all = new Set<ChildProcess>();
  private readonly waiting: Waiting[] = [];

  /** @param busyMs how long to wait for a lock of another program */
  constructor(file: string, busyMs: number) {
    this.file = file;
    this.busyMs = busyMs;
  }

  /** @throws Refusal */
  async query(request: QueryRequest): Promise<OperationResult> {
    const answer = await new Promise<QueryAnswer>((done) => {
      this.waiting.push({ request, endMs: performance.now() + request.timeoutMs, done });
      this.next();
    });
    if (answer.ok) return answer.result;
    throw new Refusal(answer.reason, answer.detail);
  }

  close(): void {
    for (const child of this.all) child.kill("SIGKILL");
  }

  private next(): void {
    if (this.waiting.length === 0) return;
    const idle = this.idle.pop();
    if (idle === undefined && this.all.size >= MOST) return;
    const first = this.waiting.shift();
    if (first === undefined) return;
    if (idle !== undefined) clearTimeout(idle.timer);
    this.run(idle?.child ?? this.start(), first);
  }

  private start(): ChildProcess {
    const child = fork(script, [this.file, String(this.busyMs), String(process.pid)], {
      execArgv: [],
      serialization: "advanced",
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      env: helperEnvironment(),
    });
    this.all.add(child);
    child.once("exit", () => {
      this.all.delete(child);
      const at = this.idle.findIndex((each) => each.child === child);
      if (at >= 0) this.idle.splice(at, 1);
      this.next();
    });
    return child;
  }

  private run(child: ChildProcess, { request, endMs, done }: Waiting): void {
    const leftMs = Math.max(1, endMs - performance.now());
    const timer = setTimeout(() => child.kill("SIGKILL"), leftMs + GRACE_MS);
    const ended = (): void => {
      clearTimeout(timer);
      done(
        performance.now() >= endMs
          ? {
              ok: false,
              reason: "TIMEOUT",
              detail: `The query took longer than its ${request.timeoutMs} ms, and was ended.`,
            }
          : { ok: false, reason: "RESOURCE_FAILED", detail: "The process that ran the query ended. Ask again." },
      );
    };
    child.once("exit", ended);
    child.once("message", (answer) => {
      clearTimeout(timer);
      child.off("exit", ended);
      this.rest(child);
      done(answer as QueryAnswer);
      this.next();
    });
    child.send({ ...request, timeoutMs: leftMs });
  }

  private rest(child: ChildProcess): void {
    this.idle.push({ child, timer: setTimeout(() => void child.kill("SIGKILL"), IDLE_MS).unref() });
  }
}
