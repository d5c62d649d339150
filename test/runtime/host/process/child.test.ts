/** Commands that run beside nemcon end with it. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { describe, expect, onTestFinished, test } from "vitest";
import { isAlive } from "../../../support/processes/dev.ts";
import { eventually } from "../../../support/processes/processes.ts";

const source = fileURLToPath(new URL("../../../../runtime/host/process/child.ts", import.meta.url));

/** Stops nemcon for good between the start of its command and whatever nemcon does next. */
const STAND_STILL = `
  const processes = process.getBuiltinModule("node:child_process");
  const { spawn } = processes;
  processes.spawn = (program, args, options) => {
    const child = spawn(program, args, options);
    if (options.stdio !== "inherit") return child;
    console.log("ready");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  };
  process.getBuiltinModule("node:module").syncBuiltinESMExports();`;

describe.each([
  { how: "with a process group", isOnTerminal: false },
  { how: "on a terminal, without a process group", isOnTerminal: true },
])("what a command has started ends, $how,", ({ isOnTerminal }) => {
  async function expectEndAfterKill(prelude: string): Promise<void> {
    const program = `
      import { Child } from ${JSON.stringify(source)};
      ${prelude}
      process.stdin.isTTY = ${isOnTerminal};
      new Child("sh", ["-c", "(sleep 999 & echo $!; wait); true"], {});
      console.log("ready");`;
    const nemcon = spawn(process.execPath, ["--input-type=module", "--eval", program], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const lines: string[] = [];
    for await (const line of createInterface({ input: nemcon.stdout })) if (lines.push(line) === 2) break;
    const pid = Number(lines.find((line) => line !== "ready"));
    expect(isAlive(pid)).toBe(true);
    nemcon.kill("SIGKILL");
    await eventually("the command's command ends", () => Promise.resolve(!isAlive(pid)));
  }

  test("when nemcon is killed", () => expectEndAfterKill(""));

  test.runIf(process.platform === "linux")("when nemcon is killed at the very start of the command", () =>
    expectEndAfterKill(STAND_STILL),
  );
});

/** Says which signals it gets. At SIGTERM it lets its worker finish, and says how the worker ended. */
const SERVER = `
  const worker = require("node:child_process").spawn("cat");
  worker.on("spawn", () => console.log("ready")).on("exit", (code, signal) => console.log("worker " + (signal ?? "finished")));
  process.on("SIGHUP", () => console.log("reloaded"));
  process.on("SIGTERM", () => { console.log("stopping"); worker.stdin.end(); });`;

/** Like npm, this launcher is no shell, and its end leaves its command running. */
const LAUNCHER = `require("node:child_process").spawn(process.execPath, ["--eval", process.argv[1]], { stdio: "inherit" });`;

describe.each([false, true])(
  "on a terminal: %s, a server gets each signal once, and its worker none,",
  (isOnTerminal) => {
    const server = [process.execPath, "--eval", SERVER];
    const stopped = ["ready", "stopping", "worker finished", "ended"];

    /** Sends the next signal after each line of output. */
    async function linesOf([program, ...args]: readonly string[], signals: NodeJS.Signals[]): Promise<string[]> {
      const script = `
      import { Child } from ${JSON.stringify(source)};
      process.stdin.isTTY = ${isOnTerminal};
      for (const signal of ["SIGHUP", "SIGTERM"]) process.on(signal, () => child.passToApplication(signal));
      const child = new Child(${JSON.stringify(program)}, ${JSON.stringify(args)}, {});
      await child.ended;
      await child.stopOrphans(Infinity);
      console.log("ended");`;
      const nemcon = spawn(process.execPath, ["--input-type=module", "--eval", script], {
        stdio: ["ignore", "pipe", "ignore"],
      });
      onTestFinished(() => void nemcon.kill("SIGKILL"));
      const closed = once(nemcon, "close");
      const lines: string[] = [];
      for await (const line of createInterface({ input: nemcon.stdout })) {
        const signal = signals[lines.length];
        lines.push(line);
        if (signal !== undefined) nemcon.kill(signal);
      }
      await closed;
      return lines;
    }

    test("when it reloads and stops", async () => {
      expect(await linesOf(server, ["SIGHUP", "SIGTERM"])).toEqual(stopped.toSpliced(1, 0, "reloaded"));
    });

    test.each([
      { by: "a shell", command: ["sh", "-c", '"$@"; true', "sh", ...server] },
      { by: "a shell with a trap", command: ["sh", "-c", 'trap : TERM; "$@"; true', "sh", ...server] },
      { by: "a launcher that ends first", command: [process.execPath, "--eval", LAUNCHER, SERVER] },
    ])("when $by has started it", async ({ command }) => {
      expect(await linesOf(command, ["SIGTERM"])).toEqual(stopped);
    });
  },
);
