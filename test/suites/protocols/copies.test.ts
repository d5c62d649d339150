/** Nothing depends on a protocol's name or number: a copy of its entry under another name behaves as it does. */

import { execFile } from "node:child_process";
import { cpSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { protocolNames } from "../../../lab/index.ts";
import { removeFolder } from "../../../tools/clean-up.ts";
import { byTier } from "../../support/counts.ts";
import { copySources, editRegistry } from "../../support/source-copy.ts";

const PROGRAM = "test/suites/protocols/behaviour.ts";
const SCHEDULES = byTier({ quick: 2, ci: 2, soak: 20 });

test("a copy of each protocol has the same events in the simulator, and the same times and counts in compare", async ({
  signal,
}) => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-copies-"));
  onTestFinished(() => removeFolder(directory));
  copySources(directory);
  cpSync(new URL("./behaviour.ts", import.meta.url), join(directory, PROGRAM));
  const copies = protocolNames.map((_, at) => `copy-${at}`);
  const entries = protocolNames.map(
    (name, at) => `entries["${copies[at]}"] = { ...entries["${name}"], number: ${255 - at} };`,
  );
  editRegistry(directory, (text) => text + entries.join("\n"));

  const program = [PROGRAM, "1", String(SCHEDULES), ...protocolNames, ...copies];
  const { stdout } = await promisify(execFile)(process.execPath, program, { cwd: directory, signal });
  const observed = JSON.parse(stdout) as unknown[];
  expect(new Set(observed.slice(0, copies.length).map((each) => JSON.stringify(each))).size).toBe(copies.length);
  for (const [at, name] of protocolNames.entries()) expect(observed[copies.length + at], name).toEqual(observed[at]);
});
