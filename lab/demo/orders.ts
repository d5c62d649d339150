/**
 * Reads orders from stdin, one a line: `hold NAME` kills a server and keeps it down, `release NAME` starts it again.
 */

import { createInterface, type Interface } from "node:readline";
import type { Supervisor } from "../cluster/index.ts";

export class Orders {
  /** Why orders are refused at the moment; null: they are carried out. */
  refusal: string | null;
  private readonly supervisor: Pick<Supervisor, "hold" | "release">;
  private readonly lines: Interface;

  /** Reads `input` until `close`. @param say prints the result of each order */
  constructor(
    input: NodeJS.ReadableStream,
    supervisor: Pick<Supervisor, "hold" | "release">,
    say: (text: string) => void,
    refusal: string | null = null,
  ) {
    this.supervisor = supervisor;
    this.refusal = refusal;
    this.lines = createInterface({ input }).on("line", (line) => {
      const [order = "", name = ""] = line.trim().split(/\s+/);
      if (order === "") return;
      this.obey(order, name).then(say, (error: unknown) => say(error instanceof Error ? error.message : String(error)));
    });
  }

  close(): void {
    this.lines.close();
  }

  private async obey(order: string, name: string): Promise<string> {
    if (order !== "hold" && order !== "release")
      return `Unknown order ${order}. hold NAME kills a server and keeps it down; release NAME starts it again.`;
    if (this.refusal !== null) return `${order} ${name}: not now. ${this.refusal}`;
    if (order === "release") return `${name} serves (pid ${await this.supervisor.release(name)}).`;
    await this.supervisor.hold(name);
    return `${name} was killed and stays down: release ${name} starts it again.`;
  }
}
