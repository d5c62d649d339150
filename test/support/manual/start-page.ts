/** A start page, whose blocks run in their order and as they are written, in an empty folder. */

import { cpSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { eventually } from "../processes/processes.ts";
import { pageOf, textOf } from "./page.ts";
import { Terminal } from "./terminal.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const START_MS = 240_000;

export class StartPage {
  readonly terminal = new Terminal();
  private readonly path: string;
  private readonly take: (words: string) => string;
  private readonly ports: ReadonlyMap<string, number>;

  /**
   * Takes the block that installs the command. `repository/start-pages.test.ts` compares it with the README's.
   *
   * @param copied the files and folders of the repository that `$CLONE` gets, so that no build writes into this checkout
   * @param ports the page's ports, for which free ones stand; the coordinator's is not among them
   */
  static async open(path: string, copied: readonly string[], ports: readonly number[]): Promise<StartPage> {
    const free = await freePorts(ports.length);
    const page = new StartPage(path, new Map(ports.map((port, at) => [String(port), free[at]!])));
    page.take("npm pack");
    const clone = join(page.terminal.directory, ".clone");
    for (const each of copied) cpSync(join(root, each), join(clone, each), { recursive: true });
    await page.terminal.run(`export CLONE=${clone} NEMCON_COORDINATORS=127.0.0.1:7410; unset NEMCON_LISTEN
      curl() { command curl --no-progress-meter "$@"; }`);
    return page;
  }

  private constructor(path: string, ports: ReadonlyMap<string, number>) {
    this.path = path;
    this.take = pageOf(path);
    this.ports = ports;
  }

  /** The first block with these words that was not taken yet, with this machine's ports. */
  block(words: string): string {
    return this.local(this.take(words));
  }

  /** Runs a block of commands. @returns what it printed */
  run(words: string): Promise<string> {
    return this.terminal.run(this.block(words));
  }

  /** Saves a block under the name in its first line, which is a comment. */
  save(name: string): Promise<void> {
    return this.terminal.save(this.block(name), name);
  }

  /** Runs the block that starts the processes, and waits until these ports of the page are open. */
  async start(words: string, ports: readonly number[]): Promise<void> {
    // The terminal would wait for a server's line on stdout, which a page may send to a file.
    const commands = this.block(words).replaceAll(
      /^nemcon (coordinator|serve) /gm,
      "NEMCON_LISTEN=127.0.0.1:7410 nemcon >/dev/null $1 ",
    );
    await this.terminal.run(`${commands}sleep 0`);
    const [, coordinator] = (await this.terminal.local("127.0.0.1:7410")).split(":");
    for (const port of [Number(coordinator), ...ports.map((each) => this.ports.get(String(each))!)])
      await eventually(`a process listens on ${port}`, () => isOpen(port), START_MS).catch(async (error: unknown) => {
        throw new Error(await this.terminal.run("tail -n 40 *.log"), { cause: error });
      });
  }

  /** Runs a block once. It has to print the block of text that follows it on the page. @returns its commands */
  async expectOutput(words: string): Promise<string> {
    const commands = this.take(words);
    const printed = await this.terminal.run(this.local(commands));
    const logs = printed === this.textAfter(commands) ? "" : await this.terminal.run("tail -n 40 *.log");
    expect(printed, logs).toBe(this.textAfter(commands));
    return this.local(commands);
  }

  /** Runs a block of queries until it prints that text, since a participant may apply a commit after the response. */
  async expectRows(words: string): Promise<void> {
    const commands = this.take(words);
    await expect
      .poll(() => this.terminal.run(this.local(commands)), { timeout: START_MS })
      .toBe(this.textAfter(commands));
  }

  /** Orders too many lamps. The response's header has to lead to the refused call. */
  async expectCause(port: number, query = ""): Promise<void> {
    const { headers } = await fetch(this.local(`http://127.0.0.1:${port}/orders/9${query}`), { method: "POST" });
    const at = await this.terminal.local("127.0.0.1:7410");
    const found = await fetch(`http://${at}/v1/cluster/transactions/${headers.get("Nemcon-Transaction")}`);
    expect(await found.json()).toMatchObject({
      request: "POST /orders/9",
      detail: expect.stringMatching(/POST http:\S+ answered 409/),
    });
  }

  private local(text: string): string {
    return text.replaceAll(/\b\d{4}\b/g, (port) => String(this.ports.get(port) ?? port));
  }

  private textAfter(commands: string): string | undefined {
    return /^```\n\n```text\n([^]*?)^```/m.exec(textOf(this.path).split(commands)[1] ?? "")?.[1];
  }
}

function isOpen(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    socket.on("connect", () => (socket.destroy(), resolve(true))).on("error", () => resolve(false));
  });
}
