/** A real NATS server with JetStream. */

import { spawn, type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { debianProgram } from "./debian.ts";

/** @returns null: there is none, and a plain `npm test` goes on without it */
export function natsProgram(): string | null {
  return debianProgram("nats-server", "usr/sbin/nats-server");
}

export class NatsServer {
  readonly address: string;
  private readonly program: string;
  private readonly port: number;
  private readonly directory = mkdtempSync(join(tmpdir(), "nemcon-nats-"));
  private server: ChildProcess | null = null;

  constructor(program: string, port: number) {
    this.program = program;
    this.port = port;
    this.address = `127.0.0.1:${port}`;
  }

  /** @param configuration the text of the server's configuration file */
  async start(configuration = ""): Promise<void> {
    const file = join(this.directory, "nats.conf");
    writeFileSync(file, `${configuration}\n`);
    const args = ["-c", file, "-js", "-a", "127.0.0.1", "-p", String(this.port), "-sd", this.directory];
    const server = spawn(this.program, args, { stdio: ["ignore", "ignore", "pipe"] });
    this.server = server;
    await new Promise<void>((resolve, reject) => {
      let said = "";
      server.stderr.setEncoding("utf8").on("data", (text: string) => {
        said += text;
        if (said.includes("Server is ready")) resolve();
      });
      server.on("exit", () => reject(new Error(`nats-server ended: ${said}`)));
    });
  }

  async kill(): Promise<void> {
    const { server } = this;
    if (server === null || server.exitCode !== null) return;
    const ended = new Promise((resolve) => server.once("exit", resolve));
    server.kill("SIGKILL");
    await ended;
    this.server = null;
  }

  async close(): Promise<void> {
    await this.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
