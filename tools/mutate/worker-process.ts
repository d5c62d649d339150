/** A Vitest process that runs worker.ts, as plugin.ts sees it. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { chmodSync, globSync, mkdtempSync, readlinkSync } from "node:fs";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { endGroup, removeFolder } from "../clean-up.ts";
import type { Job, JobResult } from "./jobs.ts";

export class WorkerProcess {
  /** The test files whose modules it has loaded. */
  readonly loaded = new Set<string>();
  private readonly child: ChildProcess;
  private readonly socket: Socket;
  private readonly lines: AsyncIterator<string>;
  /** A test that a mutant has broken may leave its files behind. */
  private readonly folder: string;

  private constructor(child: ChildProcess, socket: Socket, folder: string) {
    this.child = child;
    this.socket = socket.setNoDelay().on("error", () => undefined);
    this.lines = createInterface(socket)[Symbol.asyncIterator]();
    this.folder = folder;
  }

  static async start(): Promise<WorkerProcess> {
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const folder = mkdtempSync(join(tmpdir(), "worker-"));
    chmodSync(folder, 0o755);
    const env = { ...process.env, MUTATION_PORT: String((server.address() as AddressInfo).port), TMPDIR: folder };
    const command = ["node_modules/vitest/vitest.mjs", "run", "--config", "tools/mutate/vitest.config.ts"];
    const child = spawn(process.execPath, command, { env, detached: true, stdio: ["ignore", "ignore", "inherit"] });
    const [socket] = await Promise.race([once(server, "connection"), once(child, "exit").then(() => [])]);
    server.close();
    if (socket === undefined) throw new Error(`The tests' worker did not start: node ${command.join(" ")}`);
    return new WorkerProcess(child, socket as Socket, folder);
  }

  /** @returns null: the job has hung or has ended the process, which is then of no more use */
  async run(job: Job, limitMs: number): Promise<JobResult | null> {
    this.socket.write(`${JSON.stringify(job)}\n`);
    this.loaded.add(job.file);
    const timer = setTimeout(() => this.socket.destroy(new Error("The job has hung.")), limitMs);
    const line = await this.lines.next().catch(() => null);
    clearTimeout(timer);
    return line === null || line.done === true ? null : (JSON.parse(line.value) as JobResult);
  }

  async end(): Promise<void> {
    const { child } = this;
    if (child.kill("SIGKILL")) await once(child, "exit");
    await endGroup(child.pid);
    this.socket.destroy();
    // A server that the worker has kept may have its data elsewhere (test/support/shared.ts).
    for (const link of globSync(join(this.folder, "kept-*"))) removeFolder(readlinkSync(link));
    removeFolder(this.folder);
  }
}
