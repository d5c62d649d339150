/** Runs the command `nemcon` as scripts do, calls its servers over HTTP, and notes the shape of every answer. */

import { spawn, type ChildProcessByStdio } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { shapeOfMetrics, shapeOfValues } from "./observed.ts";
import { withDefault, type Shape, type Surface } from "./shape.ts";

export type Document = Readonly<Record<string, unknown>>;

export interface Finished {
  readonly code: number | null;
  readonly documents: readonly Document[];
  readonly stderr: string;
}

export interface Started {
  readonly child: ChildProcessByStdio<Writable, Readable, Readable>;
  /** The first document that it prints; rejects if it ends without one. */
  first(): Promise<Document>;
  readonly finished: Promise<Finished>;
}

export class Recorder {
  /** The working directory of every command, which `close` removes. */
  readonly directory = mkdtempSync(join(tmpdir(), "nemcon-surface-"));
  private readonly main: string;
  private readonly commands: Surface;
  private readonly started: Started[] = [];
  private readonly answers = new Map<string, Shape>();

  /** @param main the file that starts the command @param commands those that it has */
  constructor(main: string, commands: Surface) {
    this.main = main;
    this.commands = commands;
  }

  /** Whether this version has a command, such as `operator locks`, and that command a flag. */
  has(command: string, flag = "--json"): boolean {
    return JSON.stringify(this.commands.members[`nemcon ${command}`] ?? {}).includes(`"${flag}?"`);
  }

  start(command: string, args: readonly string[]): Started {
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("NEMCON_")));
    const child = spawn(process.execPath, [this.main, ...command.split(" "), "--json", ...args], {
      cwd: this.directory,
      env,
    });
    const lines: string[] = [];
    let stderr = "";
    child.stderr.on("data", (chunk: Buffer) => void (stderr += chunk.toString()));
    const reader = createInterface({ input: child.stdout }).on("line", (line) => lines.push(line));
    const documents = (): Document[] => lines.map((line) => JSON.parse(line) as Document);
    const finished = once(child, "close").then(() => ({ code: child.exitCode, documents: documents(), stderr }));
    const first = async (): Promise<Document> => {
      if (lines.length === 0) await Promise.race([once(reader, "line"), finished]);
      const [document] = documents();
      if (document === undefined) throw new Error(`nemcon ${command} ended without a word: ${stderr}`);
      return document;
    };
    const started = { child, first, finished };
    this.started.push(started);
    return started;
  }

  /**
   * Runs a command to its end, and notes its exit code and what it prints.
   *
   * @param title the command, and after a comma what is special about this call: `tx submit, aborted`
   * @returns its last document; an empty one if this version lacks the command
   */
  async run(title: string, ...args: readonly string[]): Promise<Document> {
    const [command = ""] = title.split(",");
    if (!this.has(command)) return {};
    return this.note(title, await this.start(command, args).finished);
  }

  /** Runs a command whose figures and verdict depend on the machine, and notes only the names of its fields. */
  async measure(command: string, ...args: readonly string[]): Promise<void> {
    if (!this.has(command)) return;
    const { documents } = await this.start(command, args).finished;
    const withoutValues = JSON.stringify(documents, (name, value: unknown) => {
      // A name with a capital letter is no field, but a key of a tally, such as an abort reason.
      if (/^[A-Z]/.test(name)) return undefined;
      return typeof value === "object" ? value : null;
    });
    this.answers.set(`nemcon ${command}`, { "--json": shapeOfValues(JSON.parse(withoutValues) as unknown[]) });
  }

  /** Starts a command that runs until it is stopped, and notes its first document. */
  async serve(title: string, ...args: readonly string[]): Promise<Started & { readonly address: string }> {
    const [command = ""] = title.split(",");
    const started = this.start(command, args);
    const ready = await started.first();
    if ("error" in ready) throw new Error(`nemcon ${command} has not started: ${JSON.stringify(ready)}`);
    this.answers.set(`nemcon ${title}`, { "--json": shapeOfValues([ready]) });
    return { ...started, address: String(ready["address"]) };
  }

  note(title: string, { code, documents }: Finished): Document {
    this.answers.set(`nemcon ${title}`, {
      "exit code": withDefault("number", code),
      "--json": shapeOfValues(documents),
    });
    return documents.at(-1) ?? {};
  }

  /** @param title the method and the route, and after a comma what is special about this call */
  async http(
    title: string,
    url: string,
    body?: object,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<Document> {
    const method = title.startsWith("POST") ? "POST" : "GET";
    const sent = body && { body: JSON.stringify(body), headers: { "Content-Type": "application/json", ...headers } };
    const response = await fetch(url, { method, ...sent });
    const document = (await response.json()) as Document;
    this.answers.set(title, { status: withDefault("number", response.status), body: shapeOfValues([document]) });
    return document;
  }

  async metrics(role: string, address: string): Promise<void> {
    const response = await fetch(`http://${address}/metrics`);
    this.answers.set(`metrics of ${role}`, shapeOfMetrics(await response.text()));
  }

  surface(): Surface {
    return { members: Object.fromEntries([...this.answers].toSorted(([a], [b]) => (a < b ? -1 : 1))) };
  }

  /** Stops what still runs, in a way that lets a command stop the servers that it has started. */
  async close(): Promise<void> {
    for (const { child } of this.started) for (const signal of ["SIGCONT", "SIGTERM"] as const) child.kill(signal);
    await Promise.allSettled(this.started.map(({ finished }) => finished));
    rmSync(this.directory, { recursive: true, force: true });
  }
}
