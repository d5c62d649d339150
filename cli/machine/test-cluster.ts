/** `nemcon serve --test`: the servers of `testCluster`, for the tests of other languages (docs/use/testing.md). */

import { createInterface } from "node:readline";
import { openTestCluster, type ProcessOptions, type TestClusterOptions } from "../../lab/testing/fixture/cluster.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import type { Shell } from "../shell.ts";

/** Prints a line whenever the cluster is fresh. It ends with its standard input, and so never outlives its test run. */
export async function serveTests(shell: Shell, options: TestClusterOptions, own: ProcessOptions): Promise<void> {
  const { output, signal } = shell;
  const cluster = await openTestCluster(options, own);
  const announce = (): void => {
    if (output.json) output.document({ ready: true, address: cluster.address, pid: process.pid });
    else output.answer(`A test cluster serves on ${cluster.address}. The line "reset" clears it, and Ctrl-C stops it.`);
  };
  try {
    announce();
    for await (const line of createInterface({ input: process.stdin, signal })) {
      if (line.trim() !== "reset") throw usage('A test cluster takes only the line "reset" on its standard input.');
      await cluster.reset();
      announce();
    }
  } finally {
    await cluster.close();
  }
}
