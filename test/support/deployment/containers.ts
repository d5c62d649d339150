/** Runs the commands of containers as processes on loopback, where no container engine is at hand. They end with the test. */

import assert from "node:assert";
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { pipeline } from "node:stream";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { main, shortLog } from "../command.ts";
import { eventually } from "../processes/processes.ts";

export const deploy = fileURLToPath(new URL("../../../deploy", import.meta.url));
/** Where the image has the folder deploy. */
const DEPLOY_IN_IMAGE = "/opt/nemcon/node_modules/nemcon/deploy";
/** Other systems have only 127.0.0.1, which every certificate of nemcon names. Then a missing host would go unnoticed. */
export const hasManyLoopbacks = process.platform === "linux";

export type Variables = Readonly<Record<string, string>>;

export interface ComposeService {
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  readonly environment?: Variables;
  readonly healthcheck?: { readonly test: readonly string[] };
}

/** Returns the command line that runs a command in an image, where it sees one folder of this machine. */
export type Image = (command: readonly string[], variables: Variables, folder: string) => string[];

export interface Running {
  readonly name: string;
  readonly child: ChildProcess;
  /** What it wrote, on both streams. */
  output: string;
  /** Runs a command in the container. @returns whether it succeeded */
  exec(command: readonly string[]): Promise<boolean>;
}

export interface ContainerOptions {
  readonly command: readonly string[];
  readonly variables: Variables;
  /** What stands here for each of its paths and addresses. */
  readonly standIns: Variables;
}

/** Replaces in one pass, so that no stand-in is replaced again. A number is not replaced within a longer one. */
export function withStandIns(text: string, standIns: Variables): string {
  const all = Object.keys(standIns).toSorted((one, other) => other.length - one.length);
  const patterns = all.map((each) => each.replaceAll(".", String.raw`\.`));
  return text.replace(new RegExp(String.raw`(?<!\d)(${patterns.join("|")})`, "g"), (found) => standIns[found] ?? found);
}

export class Containers {
  readonly directory = mkdtempSync(join(tmpdir(), "nemcon-containers-"));
  readonly all: Running[] = [];
  /** What the image gives each process: `node` and `nemcon`, and the library for `import`. */
  readonly variables: Variables;
  private readonly image: Image | null;

  /** @param image null: the commands run from the sources */
  constructor(image: Image | null = null) {
    this.image = image;
    const programs = this.folder("bin");
    symlinkSync(process.execPath, join(programs, "node"));
    writeFileSync(join(programs, "nemcon"), `#!/bin/sh\nexec node "${main}" "$@"\n`, { mode: 0o755 });
    this.variables = {
      ...shortLog,
      PATH: `${programs}${delimiter}${process.env["PATH"]}`,
      NODE_OPTIONS: "--conditions=nemcon-source",
      NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] ?? this.folder("compiled"),
    };
    onTestFinished(async () => {
      await Promise.all(this.all.map((each) => this.kill(each)));
      rmSync(this.directory, { recursive: true, force: true });
    });
  }

  folder(...names: string[]): string {
    const folder = join(this.directory, ...names);
    mkdirSync(folder, { recursive: true });
    return folder;
  }

  start(name: string, { command, variables, standIns }: ContainerOptions): Running {
    const all = this.image === null ? { ...standIns, [DEPLOY_IN_IMAGE]: deploy } : standIns;
    const here = (text: string): string => withStandIns(text, all);
    const own = Object.fromEntries(Object.entries(variables).map(([key, value]) => [key, here(value)]));
    const options = { cwd: this.folder(name), env: { ...this.variables, ...own } };
    const args = command.slice(1).map(here);
    // A mistake in a manifest must not make a test listen beyond loopback, ask DNS, or write outside its folder.
    const foreign = /0\.0\.0\.0|[a-z]:\d{4}|(^|=)\/(data|tls)\b/;
    assert.deepEqual(
      [...args, ...Object.values(own)].filter((word) => foreign.test(word)),
      [],
    );
    const lineOf = (words: readonly string[]): [program: string, args: string[]] => {
      const [program = "", ...rest] = this.image?.(words.map(here), own, this.directory) ?? words.map(here);
      return [program, rest];
    };
    // In a group of its own, since a container's end is that of all its processes.
    const child = spawn(...lineOf(command), { ...options, detached: true });
    const exec: Running["exec"] = (words) =>
      promisify(execFile)(...lineOf(words), options).then(
        () => true,
        () => false,
      );
    const running = { name, child, output: "", exec };
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => (running.output += text));
    this.all.push(running);
    return running;
  }

  async kill({ child }: Running): Promise<void> {
    if (child.exitCode !== null || child.signalCode !== null) return;
    process.kill(-child.pid!, "SIGKILL");
    await once(child, "exit");
  }

  until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const said = (): string[] => this.all.map(({ name, output }) => `--- ${name}\n${output.slice(-1_500)}`);
    return eventually(
      () => [what, ...said()].join("\n"),
      async () => holds(),
    );
  }

  /** Probes only when the server says that it serves: each probe is a process, and would slow the start. */
  async untilReady(server: Running, probe: () => Promise<boolean>): Promise<void> {
    await this.until(`${server.name} says that it is ready`, () => / serves (on|its application) /.test(server.output));
    await this.until(`${server.name} passes its probe`, probe);
  }

  /** Passes each connection on to the next of some ports of 127.0.0.1. */
  async forward(host: string, port: number, targets: () => readonly number[]): Promise<void> {
    let turn = 0;
    const server = createServer({ noDelay: true }, (socket) => {
      const target = targets()[turn++ % targets().length];
      if (target === undefined) socket.destroy();
      else pipeline(socket, connect({ host: "127.0.0.1", port: target, noDelay: true }), socket, () => undefined);
    });
    await once(server.listen(port, host), "listening");
    onTestFinished(() => void server.close());
  }
}
