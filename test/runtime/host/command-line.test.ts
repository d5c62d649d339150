/** Commands in messages can be pasted into a shell. */

import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { command } from "../../../runtime/base/text/index.ts";

test("ordinary words are not quoted", () => {
  expect(command("operator", "reset", "data/stock", "--at", "c1@127.0.0.1:7410")).toBe(
    "nemcon operator reset data/stock --at c1@127.0.0.1:7410",
  );
});

test.skipIf(process.platform === "win32")("a shell passes each word on unchanged", () => {
  const words = ["my data", "it's", "", "$HOME", "*", "~", "a;b", 'say "no"', "back\\slash", "two\nlines", "größe"];
  const printed = execFileSync("sh", ["-c", `nemcon() { printf '%s|' "$@"; }; ${command(...words)}`]);
  expect(String(printed)).toBe(`${words.join("|")}|`);
});
