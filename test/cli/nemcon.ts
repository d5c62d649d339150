/** The command, in this process or as a child process. */

import { EventEmitter } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished, vi } from "vitest";
import { report, wantsJson } from "../../cli/exit.ts";
import { Output } from "../../cli/output.ts";
import { run } from "../../cli/program.ts";
import { Shell } from "../../cli/shell.ts";
import { launch, type Finished, type Running } from "../support/launch.ts";

export type { Finished, Running };

/** What the tests' own environment says must not reach the child. */
function cleanEnvironment(extra: Readonly<Record<string, string>>): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(
    ([name]) => !/^(NEMCON_|NO_COLOR|FORCE_COLOR|NODE_OPTIONS|NODE_.*COMPILE_CACHE)/.test(name),
  );
  return { ...Object.fromEntries(kept), ...extra };
}

export function start(args: readonly string[], environment: Readonly<Record<string, string>> = {}): Running {
  return launch(args, { env: cleanEnvironment(environment) });
}

/**
 * Runs a command to its end in this process: a child takes half a second of CPU time to start. One at a time where an
 * environment is given.
 */
export async function nemcon(
  args: readonly string[],
  { environment = {} }: { readonly environment?: Readonly<Record<string, string>> } = {},
): Promise<Finished> {
  const [stdout, stderr] = [new Captured(), new Captured()];
  const output = new Output({ json: wantsJson(args), stdout, stderr, environment });
  const shell = new Shell(output, new EventEmitter());
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  try {
    await run(args, shell);
  } catch (thrown) {
    shell.exitCode = report(thrown, output);
  } finally {
    if (Object.keys(environment).length > 0) vi.unstubAllEnvs();
  }
  return { code: shell.exitCode, signal: null, stdout: stdout.text, stderr: stderr.text };
}

class Captured {
  text = "";
  write(text: string): void {
    this.text += text;
  }
}

/** Runs a command to its end as users do, in a process of its own. */
export async function nemconAlone(
  args: readonly string[],
  options: { readonly input?: string; readonly environment?: Readonly<Record<string, string>> } = {},
): Promise<Finished> {
  const { child, finished } = start(args, options.environment);
  child.stdin.end(options.input ?? "");
  return finished;
}

/** What is done when the test is over; a file's hooks bring their own. */
type CleanUp = (done: () => void | Promise<void>) => void;

/** A fresh directory, gone when the test is over. */
export function freshDirectory(cleanUp: CleanUp = (done) => onTestFinished(done)): string {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-cli-"));
  cleanUp(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

export interface Served extends Running {
  readonly address: string;
  readonly ready: Readonly<Record<string, unknown>>;
}

/** A server that is ready, on any free port; killed when the test is over. */
export async function serving(
  args: readonly string[],
  cleanUp: CleanUp = (done) => onTestFinished(done),
): Promise<Served> {
  const running = start([...args, "--listen", "127.0.0.1:0", "--json"]);
  cleanUp(async () => {
    running.child.kill("SIGKILL");
    await running.finished;
  });
  const ready = JSON.parse(await running.line()) as Record<string, unknown>;
  return { ...running, ready, address: String(ready["address"]) };
}

/** Resolves when the server's log has said `text` this often since the call. */
export function logged({ child }: Running, text: string, times: number): Promise<void> {
  return new Promise((resolve) => {
    let log = "";
    child.stderr.on("data", (chunk: Buffer) => {
      log += chunk.toString();
      if (log.split(text).length > times) resolve();
    });
  });
}
