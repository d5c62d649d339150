/** Lines have a priority only where stderr is the stream that systemd names. `bash .ci/run systemd` tries a real journal. */

import { spawnSync } from "node:child_process";
import { closeSync, fstatSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const MODULE = new URL("../../../../../runtime/base/text/journald.ts", import.meta.url).href;
const PROGRAM = `import { priorityPrefix } from "${MODULE}"; process.stdout.write(["error", "warn", "info"].map(priorityPrefix).join())`;

test("a process marks its lines only if its own stderr is the journal", () => {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-journald-"));
  const stream = openSync(join(folder, "stream"), "w");
  onTestFinished(() => {
    closeSync(stream);
    rmSync(folder, { recursive: true });
  });
  const { dev, ino } = fstatSync(stream, { bigint: true });
  const prefixesWith = (stderr: number | "pipe") =>
    spawnSync(process.execPath, ["--input-type=module", "--eval", PROGRAM], {
      env: { JOURNAL_STREAM: `${dev}:${ino}` },
      stdio: ["ignore", "pipe", stderr],
    }).stdout.toString();
  expect(prefixesWith(stream)).toBe("<3>,<4>,<6>");
  expect(prefixesWith("pipe")).toBe(",,");
});
