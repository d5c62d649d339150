/** The thread that watches statements ends its process only for one that still runs. */

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";

const module = new URL("../../../../participant/resources/sqlite/statement-watch.ts", import.meta.url).href;

test("a process that is idle after its statements is left alone, and is ended in the one that does not return", async () => {
  const program = `import("${module}").then(({ StatementWatch }) => {
    const watch = new StatementWatch({ warnMs: 1, limitMs: 1 });
    for (const statement of ["first", "second"]) watch.watch(statement, () => undefined);
    setTimeout(() => watch.watch("endless", () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)), 2500);
  })`;
  await expect(promisify(execFile)(process.execPath, ["-e", program])).rejects.toMatchObject({
    signal: "SIGKILL",
    stderr: expect.stringMatching(/^\{"level":"fatal".*"statement":"endless"/) as string,
  });
});
