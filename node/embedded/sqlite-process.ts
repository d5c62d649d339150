/**
 * Serves an application's SQLite files from one child process. SQLite's locks belong to a process, so in the
 * application's own they would not hold against its driver, and any read of a file would drop them.
 */

import { fork, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { prepareParticipant } from "../../participant/index.ts";
import type { ConfigInputs } from "../../runtime/host/config/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { ServeOptions } from "../../runtime/server/index.ts";
import { helperEnvironment } from "../../runtime/host/process/index.ts";
import { openSpans } from "../../runtime/base/telemetry/spans/index.ts";
import { LEVELS, receivedError, type Command, type Level, type ChildReport } from "./messages.ts";
import { recordSpans, type SpanEvent } from "./relayed-spans.ts";

export type NodeCallbacks = Required<Pick<ServeOptions, "log" | "onFatal" | "onNotReady">> &
  Pick<ServeOptions, "restoreCommand">;

interface ServedNode extends NodeCallbacks {
  readonly serving: PromiseWithResolvers<void>;
  readonly ready: PromiseWithResolvers<void>;
}

type LogLine = Readonly<Record<string, unknown>> & { readonly level: Level; readonly msg: string };

/** The child ends with the application, so a missing answer to a ping means only that the application is computing. */
const PING_TIMEOUT_MS = 24 * 3_600_000;
/** How long `close` waits beyond `times.stopMs`. The child may be blocked by a long statement or a full disk. */
const CLOSE_MS = 10_000;

export class SqliteProcess {
  /** Whether the owner knows why the process has ended, so that `onFatal` is not called. */
  isEndExpected = (): boolean => false;
  private readonly child: ChildProcess;
  private readonly onSpan: ((event: SpanEvent) => void) | null;
  private readonly nodes = new Map<string, ServedNode>();
  private readonly ended = Promise.withResolvers<void>();
  /** The participants that are not ready yet. */
  private readonly starting = new Set<string>();
  /** What a participant has reported before it ended the process. */
  private fatal: { readonly node: ServedNode; readonly error: NemconError } | null = null;
  /** Why the process has ended; null: it runs. */
  private failure: NemconError | null = null;
  private isClosing = false;
  private stopMs = 0;

  /** @throws Error if no process can be started, as under Node's permission model or from an application's bundle */
  static async start(): Promise<SqliteProcess> {
    const extension = import.meta.url.endsWith(".ts") ? "ts" : "js";
    const script = fileURLToPath(new URL(`sqlite-child.${extension}`, import.meta.url));
    if (!existsSync(script)) throw new Error(`${script} is missing`);
    const spans = await openSpans();
    const child = fork(script, [String(process.pid)], {
      execArgv: [],
      serialization: "advanced",
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      env: helperEnvironment(),
    });
    await once(child, "spawn");
    return new SqliteProcess(child, spans && recordSpans(spans));
  }

  private constructor(child: ChildProcess, onSpan: ((event: SpanEvent) => void) | null) {
    this.child = child;
    this.onSpan = onSpan;
    const kill = (): void => void child.kill("SIGKILL");
    process.once("exit", kill);
    // A command can't be sent to a process that has ended, and `close` reports that end.
    child.on("error", () => undefined);
    child.on("message", (report) => this.onReport(report as ChildReport));
    child.once("close", (code, signal) => {
      process.off("exit", kill);
      this.onEnd(signal ?? `exit code ${code}`);
    });
  }

  /**
   * @param temporaryClusters if given, the file is reset before and after, unless it has the journal of a cluster whose
   *   name begins otherwise
   * @throws NemconError as `serveParticipant` does
   */
  async serve(
    input: ConfigInputs["participant"],
    callbacks: NodeCallbacks,
    temporaryClusters?: string,
  ): Promise<{ readonly ready: Promise<void> }> {
    // A wrong configuration is refused here, since it may hold values that can't be sent.
    const { node, times } = prepareParticipant(input, callbacks).config;
    if (this.failure !== null) throw this.failure;
    const [serving, ready] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    ready.promise.catch(() => undefined);
    this.nodes.set(node, { ...callbacks, serving, ready });
    this.starting.add(node);
    this.stopMs = Math.max(this.stopMs, times.stopMs);
    const level = LEVELS.find((each) => callbacks.log.isLevelEnabled(each)) ?? "silent";
    const links = { ...input.links, pingTimeoutMs: input.links?.pingTimeoutMs ?? PING_TIMEOUT_MS };
    const hasSpans = this.onSpan !== null;
    const how = { level, hasSpans, restoreCommand: callbacks.restoreCommand, temporaryClusters } as const;
    this.child.send({ kind: "serve", node, input: { ...input, links }, ...how } satisfies Command);
    await serving.promise;
    return { ready: ready.promise };
  }

  /** Closes the participants, and resolves when the process has ended. */
  close(): Promise<void> {
    this.isClosing = true;
    if (this.nodes.size === 0) this.child.kill("SIGKILL");
    else this.child.send({ kind: "close" } satisfies Command);
    const timer = setTimeout(() => {
      const [first] = this.nodes.values();
      first?.log.error(
        "The process that serves the SQLite files is blocked, as by a long statement or a full disk, and is killed. The next start finishes its prepared branches.",
      );
      this.child.kill("SIGKILL");
    }, this.stopMs + CLOSE_MS);
    return this.ended.promise.finally(() => clearTimeout(timer));
  }

  private onReport(report: ChildReport): void {
    if (report.kind === "span") return this.onSpan?.(report.event);
    const node = this.nodes.get(report.node);
    // Node's watch mode sends messages of its own.
    if (node === undefined) return;
    switch (report.kind) {
      case "serving":
        return node.serving.resolve();
      case "ready":
        this.starting.delete(report.node);
        return node.ready.resolve();
      case "refused":
        return node.serving.reject(receivedError(report.error));
      case "not-ready":
        return node.onNotReady(report.why, report.address);
      case "fatal":
        this.fatal = { node, error: receivedError(report.error) };
        return;
      case "log": {
        const { level, msg, time: _, pid: __, ...fields } = JSON.parse(report.line) as LogLine;
        return node.log[level](fields, msg);
      }
      default:
        return report satisfies never;
    }
  }

  private onEnd(cause: string): void {
    const message = `The process that serves the SQLite files has ended with ${cause}, as after a statement that outlasts times.statementMs, or for lack of memory. Start the application again: all that was committed or prepared is kept.`;
    const error = (this.failure = this.fatal?.error ?? new NemconError("DATABASE_UNUSABLE", message));
    this.ended.resolve();
    for (const { serving, ready } of this.nodes.values()) for (const { reject } of [serving, ready]) reject(error);
    if (this.fatal === null && (this.isClosing || this.starting.size > 0)) return;
    if (this.isEndExpected()) return;
    try {
      (this.fatal?.node ?? this.nodes.values().next().value)?.onFatal(error);
    } catch (thrown) {
      // A start that is under way fails with the error, where the application can catch it.
      if (this.starting.size === 0) throw thrown;
    }
  }
}
