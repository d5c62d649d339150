/** A service that is started again when it ends by itself, as under systemd. It ends with the test. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { onTestFinished } from "vitest";
import type { CommandLine } from "../support/orms.ts";

export class Supervised {
  /** The end of its output. */
  said = "";
  /** How often it has ended by itself. */
  exits = 0;
  private readonly command: CommandLine;
  private readonly environment: NodeJS.ProcessEnv;
  private child: ChildProcess | null = null;

  constructor(command: CommandLine, environment: NodeJS.ProcessEnv) {
    this.command = command;
    this.environment = { ...process.env, NODE_ENV: "production", ...environment };
    onTestFinished(() => this.kill());
    this.start();
  }

  start(): void {
    const [program, ...args] = this.command;
    const child = spawn(program, args, { env: this.environment });
    this.child = child;
    for (const output of [child.stdout, child.stderr])
      output.setEncoding("utf8").on("data", (text: string) => (this.said = this.said.slice(-3_000) + text));
    child.once("exit", () => {
      if (this.child !== child) return;
      this.exits += 1;
      this.start();
    });
  }

  async kill(): Promise<void> {
    const { child } = this;
    this.child = null;
    if (child?.kill("SIGKILL") === true) await once(child, "exit");
  }
}
