/** The walk-through that adds a protocol runs as it stands, in a copy of the sources. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { copySources, editRegistry } from "../../support/source-copy.ts";
import { pageOf } from "../../support/manual/page.ts";
import { Terminal } from "../../support/manual/terminal.ts";
import * as manual from "../../support/manual/sections.ts";

test("one folder and one entry bring a variant into explore, simulate, check and compare", async () => {
  const page = pageOf(manual.addingProtocol);
  const terminal = new Terminal();
  const clone = join(terminal.directory, "clone");
  copySources(clone);
  await terminal.run("cd clone");
  const file = "protocols/lazy-abort/index.ts";
  await terminal.save(page(file), `clone/${file}`);
  editRegistry(clone, (text) => page("import") + text.replace("const entries = {", `$&${page("number")}`));

  expect((await terminal.run(page("explore"))).match(/\bVALID\b/g)).toHaveLength(4);
  const counts = await terminal.run(page("--simulated"));
  const aborts = /^abort +(.*)\n +(.*)$/m.exec(counts)?.slice(1);
  expect(aborts?.map((row) => row.split(/ {2,}/))).toEqual([
    ["2pc-presumed-nothing", "8 (3N − 1)", "2 (N − 1)", "3 (N + 1, −1 [1])", "2 (N − 1)"],
    ["2pc-lazy-abort", "8 (3N − 1)", "2 (N − 1)", "2 (N, −1 [1])", "2 (N − 1)"],
  ]);

  // The verdict is unknown, with exit code 2, on a machine that is too busy for the rate.
  await terminal.run(`${page("--faults").trim()} || test $? = 2`);
  const report = readFileSync(join(clone, "nemcon-compare/latest/index.html"), "utf8");
  expect(report).toContain("Two-phase commit (lazy abort)");
  expect(report).toContain("<td>2pc-lazy-abort</td>");
});
