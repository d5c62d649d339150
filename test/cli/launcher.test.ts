/** `bin/nemcon.cjs` under a Node that is too old: the command runs in another process, which ends with the first one. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { freshDirectory } from "./nemcon.ts";

const launcher = fileURLToPath(new URL("../../bin/nemcon.cjs", import.meta.url));

test.skipIf(process.platform === "win32")(
  "a server ends when the process that the shell started is killed",
  async () => {
    const directory = freshDirectory();
    const old = join(directory, "old.cjs");
    writeFileSync(old, 'Object.defineProperty(process, "version", { value: "v20.0.0" });');
    const server = ["coordinator", "--node", "c", "--directory", directory, "--listen", "127.0.0.1:0", "--json"];
    // A command that npm started looks for its parent itself.
    const { npm_command: _started, ...env } = process.env;
    const child = spawn(process.execPath, ["--require", old, launcher, ...server], {
      env,
      stdio: ["ignore", "pipe", "ignore"],
    });
    const lines = createInterface({ input: child.stdout });
    const [line] = (await once(lines, "line")) as [string];
    const { pid, address } = JSON.parse(line) as { readonly pid: number; readonly address: string };
    expect(pid).not.toBe(child.pid);
    onTestFinished(() => {
      try {
        process.kill(pid, "SIGKILL");
      } catch {
        // It has ended, as it should.
      }
    });
    const answers = (): Promise<boolean> =>
      fetch(`http://${address}/livez`).then(
        ({ ok }) => ok,
        () => false,
      );
    expect(await answers()).toBe(true);
    child.kill("SIGKILL");
    await expect.poll(answers).toBe(false);
  },
  30_000,
);
