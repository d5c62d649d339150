/** The program of the child process that serves an application's SQLite files (sqlite-process.ts). */

import { Worker } from "node:worker_threads";
import { serveParticipant } from "../../participant/index.ts";
import { resetFile, resetTestFile } from "../../participant/reset.ts";
import { openLog } from "../../runtime/base/telemetry/logs/index.ts";
import type { RunningPort } from "../../runtime/server/index.ts";
import { claimProcess } from "../../runtime/host/process/index.ts";
import { recordSpansWith } from "../../runtime/base/telemetry/spans/index.ts";
import { sentError, type Command, type ChildReport } from "./messages.ts";
import { sendSpans } from "./relayed-spans.ts";

const [, , parent = ""] = process.argv;
const running: RunningPort[] = [];
/** The files that are reset at the end. */
const temporary: string[] = [];
const spans = sendSpans((event) => report({ kind: "span", node: "", event }));
/** Resolves when all reports so far have left. */
let sent: Promise<unknown> = Promise.resolve();

claimProcess({ isEmbedded: true });
// Each participant's log listens for the exit.
process.setMaxListeners(0);
// Terminals and supervisors signal all processes of a service, and the application may commit during its shutdown.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR2"]) process.on(signal, () => undefined);
process.on("disconnect", () => process.exit());
// A long statement or a full disk blocks the main thread, which then misses the disconnect.
const watch = `setInterval(() => process.ppid === ${Number(parent)} || process.kill(process.pid, "SIGKILL"), 200);`;
new Worker(watch, { eval: true, stdout: true, stderr: true }).unref();

process.on("message", (command: Command) => void (command.kind === "serve" ? serve(command) : close()));

function report(message: ChildReport): void {
  sent = new Promise((resolve) => void process.send?.(message, resolve));
}

async function serve(command: Command & { readonly kind: "serve" }): Promise<void> {
  const { node, input, level, hasSpans, restoreCommand, temporaryClusters } = command;
  if (hasSpans) recordSpansWith(spans);
  try {
    if (temporaryClusters !== undefined) {
      resetTestFile(input.database, temporaryClusters);
      temporary.push(input.database);
    }
    const server = await serveParticipant(input, {
      ...(restoreCommand !== undefined && { restoreCommand }),
      log: openLog({ level, bindings: {}, stream: { write: (line) => report({ kind: "log", node, line }) } }).log,
      onNotReady: (why, address) => report({ kind: "not-ready", node, why, address }),
      onFatal: (error) => {
        report({ kind: "fatal", node, error: sentError(error) });
        process.exit(error.exitCode);
      },
    });
    running.push(server);
    report({ kind: "serving", node });
    await server.ready;
    report({ kind: "ready", node });
  } catch (thrown) {
    report({ kind: "refused", node, error: sentError(thrown) });
  }
}

async function close(): Promise<void> {
  await Promise.all(running.map((server) => server.close()));
  for (const file of temporary) resetFile(file);
  await sent;
  process.exit();
}
