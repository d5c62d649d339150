/** What `--help` shows runs unchanged against `nemcon dev`. */

import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { dev, type Dev, type Ready } from "../../support/processes/dev.ts";
import { main } from "../../support/command.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-examples-"));
const run = promisify(execFile);

let cluster: Dev;
let environment: NodeJS.ProcessEnv = {};
beforeAll(async () => {
  cluster = dev(["--port", "0", "--acceptors", "0", "--coordinators", "1", "--directory", join(directory, "data")]);
  const [coordinator = ""] = (await cluster.line<Ready>()).coordinators;
  mkdirSync(join(directory, "bin"));
  writeFileSync(join(directory, "bin/nemcon"), `#!/bin/sh\nexec ${process.execPath} ${main} "$@"\n`);
  chmodSync(join(directory, "bin/nemcon"), 0o755);
  environment = {
    ...process.env,
    PATH: `${join(directory, "bin")}:${process.env["PATH"]}`,
    NEMCON_COORDINATOR: coordinator,
  };
  const operations = [{ sql: "UPDATE checking SET balance = balance + 1 WHERE customer = 3" }];
  writeFileSync(
    join(directory, "transfer.json"),
    JSON.stringify({ branches: [{ participant: "bank-a", operations }] }),
  );
});
afterAll(async () => {
  cluster.child.kill("SIGTERM");
  await cluster.ended;
  rmSync(directory, { recursive: true, force: true });
});

const shell = (command: string) => run("sh", ["-c", command], { cwd: directory, env: environment });

async function examplesOf(...command: string[]): Promise<string[]> {
  const { stdout } = await shell(`nemcon ${command.join(" ")} --help`);
  return [...stdout.matchAll(/^ {2}\$ (.*)$/gm)].map(([, example = ""]) => example);
}

test("the examples of nemcon tx submit", async () => {
  const examples = await examplesOf("tx", "submit");
  expect(examples.length).toBeGreaterThan(3);
  for (const example of examples) expect((await shell(example)).stdout).toContain("committed");
});

test("the examples of nemcon tx exec, each in a transaction of its own", async () => {
  const examples = await examplesOf("tx", "exec");
  expect(examples.length).toBeGreaterThan(2);
  for (const example of examples) {
    const begin = example.includes("--last") ? "nemcon tx begin --initiator bank-a" : "nemcon tx begin";
    await shell(`ID=$(${begin}); ${example} && nemcon tx abort $ID || test $? -eq 1`);
  }
});

test("the examples of nemcon lock", async () => {
  const examples = await examplesOf("lock");
  expect(examples.length).toBeGreaterThan(3);
  for (const example of examples) expect((await shell(example)).stderr, example).toBe("");
});
