/** The programs of examples/transfer/ run as they stand, where their languages are installed. CI needs all. */

import { execFile, execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { dev, type Dev, type Ready } from "../../support/processes/dev.ts";
import { inCi } from "../../support/counts.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-languages-"));
const programs = new URL("../../../examples/transfer/", import.meta.url);

let cluster: Dev;
let url = "";
beforeAll(async () => {
  cluster = dev(["--port", "0", "--acceptors", "0", "--coordinators", "1", "--directory", join(directory, "data")]);
  url = (await cluster.line<Ready>()).gateway;
});
afterAll(async () => {
  cluster.child.kill("SIGTERM");
  await cluster.ended;
  rmSync(directory, { recursive: true, force: true });
});

function isInstalled(program: string, version: string): boolean {
  try {
    execFileSync(program, [version], { stdio: "ignore" });
    return true;
  } catch {
    return false;
  }
}

const languages = [
  { name: "python", file: "transfer.py", run: ["python3", "transfer.py"], version: "--version" },
  { name: "go", file: "transfer.go", run: ["go", "run", "transfer.go"], version: "version" },
  { name: "java", file: "Transfer.java", run: ["java", "Transfer.java"], version: "--version" },
] as const;

test.each(languages.filter(({ run: [program], version }) => inCi || isInstalled(program, version)))(
  "$name",
  async ({ file, run: [program, ...args] }) => {
    const source = readFileSync(new URL(file, programs), "utf8");
    writeFileSync(join(directory, file), source);
    const options = { cwd: directory, env: { ...process.env, NEMCON_URL: url } };
    // A refusal says why.
    const other = source.replaceAll("bank-a", "bank-of-nobody");
    writeFileSync(join(directory, file), other);
    expect((await promisify(execFile)(program, args, options)).stdout).toContain("UNKNOWN_PARTICIPANT");
    writeFileSync(join(directory, file), source);
    // Twice: the second time the key gives the first answer.
    for (const _time of ["first", "again"])
      expect((await promisify(execFile)(program, args, options)).stdout).toContain("committed");
  },
);
