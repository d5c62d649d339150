/** Commands that run beside nemcon end with it. */

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { isAlive } from "../../system/dev.ts";
import { eventually } from "../../system/processes.ts";

const source = fileURLToPath(new URL("../../../runtime/process/child.ts", import.meta.url));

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
