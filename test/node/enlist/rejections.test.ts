import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";

const rejectIn = (failure: string) => `within({ kind: "scope", failure: ${failure} }, () => void Promise.reject(own))`;

test.for([
  [
    "a rejection in its request is a warning",
    `process.on("unhandledRejection", () => process.exit(2)); ${rejectIn("failure")}`,
    0,
  ],
  ["a rejection in another request ends the process", rejectIn("null"), 1],
  ["a callback that throws the cause is a warning", "setImmediate(() => { throw new Error(failure.message) })", 0],
  ["the cause ends a program that awaits it", "await Promise.reject(failure)", 1],
  ["any other throw ends the process", "expectUnhandled(own); setImmediate(() => { throw own })", 1],
] as const)("after an abort, %s", ([, act, code]) => {
  const program = `
    import { within } from "./context.ts";
    import { invalid } from "../options.ts";
    import { expectUnhandled } from "./rejections.ts";
    const [failure, own] = [invalid("unhandled abort"), new Error("unhandled")];
    expectUnhandled(failure);
    ${act}`;
  const cwd = new URL("../../../node/enlist/core/", import.meta.url);
  const { status, stderr } = spawnSync(process.execPath, ["--input-type=module", "--eval", program], { cwd });
  expect([status, String(stderr)]).toEqual([code, expect.stringContaining("Error: unhandled")]);
});
