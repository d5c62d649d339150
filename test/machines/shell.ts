/** Shell commands in a private machine. They run beside the test's own requests. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { setTimeout } from "node:timers/promises";

export function attempt(commands: string): Promise<{ readonly works: boolean; readonly printed: string }> {
  return new Promise((resolve) => {
    execFile("bash", ["-ec", commands], { maxBuffer: 2 ** 26 }, (error, stdout, stderr) =>
      resolve({ works: error === null, printed: (stdout + stderr).trim() }),
    );
  });
}

export async function run(commands: string): Promise<string> {
  const { works, printed } = await attempt(commands);
  assert(works, `${commands}\n${printed}`);
  return printed;
}

export async function until(commands: string): Promise<void> {
  for (let left = 300; left > 0; left -= 1) {
    if ((await attempt(commands)).works) return;
    await setTimeout(1_000);
  }
  await run(commands);
}
