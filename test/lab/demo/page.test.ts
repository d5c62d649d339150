/** What `nemcon dev` prepares for its page before any server starts. */

import { existsSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { layOut } from "../../../lab/cluster/layout.ts";
import { DevPage } from "../../../lab/demo/page.ts";
import { freshDirectory } from "../../cli/nemcon.ts";

test("traces that a killed run left on are turned off, or they would grow for ever", async () => {
  const directory = freshDirectory();
  const layout = await layOut({ directory, coordinators: 1, participants: 1, own: [], acceptors: 0, port: 0 });
  const option = "--fault-trace-while=";
  const prepare = async (): Promise<string> => {
    const page = await DevPage.prepare(layout, 0);
    onTestFinished(() => page.close());
    const found = page.argumentsFor("bank-a").find((argument) => argument.startsWith(option));
    return found?.slice(option.length) ?? "";
  };
  const traceSwitch = await prepare();
  expect(traceSwitch).toContain(directory);
  writeFileSync(traceSwitch, "");
  await prepare();
  expect(existsSync(traceSwitch)).toBe(false);
});
