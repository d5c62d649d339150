/** Commands say that a node does not respond, before they give up. */

import { expect, onTestFinished, test } from "vitest";
import { freshDirectory, serving, start } from "../../../cli/nemcon.ts";
import { firstOutput } from "../../../support/first-output.ts";

test("a command's first word names the paused node, also without a terminal", async () => {
  const { child, address } = await serving(["coordinator", "--node", "c", "--directory", freshDirectory()]);
  child.kill("SIGSTOP");
  const commands = [
    "operator in-doubt --at c@",
    "tx list --coordinator ",
    "operator forget c.0001.00000001 --reason checked --yes --at ",
    "operator reconfigure --at ",
    "members --coordinator ",
    "tx watch --coordinator ",
  ];
  const firstWords = commands.map(async (line) => {
    const command = start(`${line}${address}`.split(" ")).child;
    onTestFinished(() => void command.kill("SIGKILL"));
    return firstOutput(command.stderr);
  });
  for (const words of await Promise.all(firstWords)) expect(words).toContain(`${address} has not responded yet`);
});
