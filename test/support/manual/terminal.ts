/** A shell in an empty folder where nemcon is installed. The manual's addresses become free ones of this machine. */

import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { onTestFinished } from "vitest";
import { removeFolder } from "../../../tools/clean-up.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { main, shortLog } from "../command.ts";
import { eventually, RECOVERY_MS } from "../processes/processes.ts";

const ADDRESS = /\b(127\.0\.0\.1|10\.0\.0\.\d):74\d\d\b/g;
const SERVER = /\bnemcon (coordinator|participant|acceptor|serve|dev) (?!--restore)/g;
/** A command that runs until it is stopped, for which a reader opens another terminal. */
const ENDLESS = /\bnemcon (coordinator|participant|acceptor|serve|dev|relay) (?!--restore)(.*\\\n)*.*[^&\\\n]$/gm;
const READY = /^\{"ready":true.*$/gm;

export class Terminal {
  readonly directory = mkdtempSync(join(tmpdir(), "nemcon-manual-"));
  /** Texts of the manual, and what stands in their place here. */
  readonly replaced = new Map<string, string>();
  private readonly shell: ChildProcessWithoutNullStreams;
  private output = "";
  private servers = 0;
  private runs = 0;

  constructor() {
    const library = new URL("../../../node/client/index.ts", import.meta.url).href;
    this.write(
      "node_modules/nemcon/package.json",
      '{ "type": "module", "exports": { ".": "./index.js", "./orm": "./orm.js" } }',
    );
    this.write("node_modules/nemcon/orm.js", `export * from "${new URL("../enlist/index.ts", library).href}";`);
    this.write("node_modules/nemcon/index.js", `export * from "${library}";`);
    // With --json a server says in a known form that it is ready.
    const more = `case $1 in coordinator|participant|acceptor|serve) set -- "$@" --json;; dev) set -- "$@" --json --port 0;; esac`;
    this.write("bin/nemcon", `#!/bin/sh\n${more}\nexec "${process.execPath}" "${main}" "$@"\n`);
    const PATH = [join(this.directory, "bin"), dirname(process.execPath), process.env["PATH"]].join(":");
    const env = { ...process.env, ...shortLog, PATH, NEMCON_LISTEN: "127.0.0.1:0", XDG_STATE_HOME: this.directory };
    this.shell = spawn("bash", [], { cwd: this.directory, env, detached: true });
    this.shell.stdout.setEncoding("utf8").on("data", (text: string) => (this.output += text));
    this.shell.stdin.write(`exec 2>&1; set -o pipefail; trap 'echo "FAILED with $?: $BASH_COMMAND"' ERR\n`);
    this.shell.stdin.write(`curl() { command curl --fail-with-body --no-progress-meter "$@"; }\n`);
    onTestFinished(async () => {
      const ended = once(this.shell, "close");
      process.kill(-(this.shell.pid ?? Number.NaN), "SIGKILL");
      await ended;
      removeFolder(this.directory);
    });
  }

  /** The text with this machine's addresses. */
  async local(text: string): Promise<string> {
    for (const [address, host = ""] of text.matchAll(ADDRESS)) {
      if (this.replaced.has(address)) continue;
      const own = host.replace("10.", "127.");
      this.replaced.set(address, `${own}:${(await freePorts(1, own)).join("")}`);
    }
    let result = text;
    for (const [from, to] of this.replaced) result = result.replaceAll(from, to);
    return result.replaceAll(/\b10(?=\.0\.0\.\d)/g, "127");
  }

  /** @param name default: the one in the comment of the first line */
  async save(text: string, name = /^(?:#|\/\/) (\S+)/.exec(text)?.[1] ?? ""): Promise<void> {
    this.write(name, await this.local(text));
  }

  /** Runs commands, and waits until the servers that they start are ready. @returns what they printed @throws if one fails */
  async run(commands: string): Promise<string> {
    const [from, end] = [this.output.length, `END OF ${(this.runs += 1)}\n`];
    this.servers += [...commands.matchAll(SERVER)].length;
    this.shell.stdin.write(`{\n${(await this.local(commands)).replaceAll(ENDLESS, "$& &")}\n} </dev/null; echo ${end}`);
    const printed = (): string => this.output.slice(from);
    const hasEnded = (): boolean => printed().includes(end) && this.ready().length >= this.servers;
    const hasFailed = (): boolean => /FAILED with|^\{"error":/m.test(printed());
    await eventually(printed, () => Promise.resolve(hasEnded() || hasFailed()), 6 * RECOVERY_MS);
    if (hasFailed()) throw new Error(`${commands}\n${printed()}`);
    return printed().replace(end, "");
  }

  /** Runs a command again and again, until it prints these words. */
  until(command: string, words: string): Promise<void> {
    let printed = "";
    return eventually(
      () => `${command} prints ${words}, not ${printed}`,
      async () => (printed = await this.run(`${command} || true`)).includes(words),
    );
  }

  /** Runs `nemcon dev`, whose first coordinator is then the one at port 7410. */
  async dev(commands: string): Promise<void> {
    await this.run(commands);
    const { coordinators } = JSON.parse(this.ready().at(-1) ?? "") as { coordinators: [string] };
    this.replaced.set("127.0.0.1:7410", coordinators[0]);
    await this.run("export NEMCON_COORDINATOR=127.0.0.1:7410 NEMCON_AT=127.0.0.1:7410");
  }

  private ready(): string[] {
    return this.output.match(READY) ?? [];
  }

  private write(name: string, text: string): void {
    const file = join(this.directory, name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text, { mode: 0o755 });
  }
}
