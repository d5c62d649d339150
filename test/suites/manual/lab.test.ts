/** The commands of the pages on the lab and on comparing protocols run as they stand. */

import { expect, test } from "vitest";
import { examplesOf, pageOf } from "../../support/manual/page.ts";
import { Terminal } from "../../support/manual/terminal.ts";
import { inSoak } from "../../support/counts.ts";
import * as manual from "../../support/manual/sections.ts";

test("simulating, drawing, exploring and comparing", async () => {
  const terminal = new Terminal();
  const page = pageOf(manual.lab);
  expect(await terminal.run(page("nemcon simulate"))).toContain("VALID");
  expect(await terminal.run(page("--workload tickets"))).toContain("VALID");
  expect(await terminal.run(page("--workload convoys"))).toContain("VALID");
  expect(await terminal.run(page("--workload takeovers"))).toContain("VALID");
  expect(await terminal.run(page("nemcon check"))).toContain("forced write");
  expect(await terminal.run(page("nemcon explore"))).toContain("288");

  const comparing = pageOf(manual.comparing);
  expect(await terminal.run(comparing("--simulated"))).toContain("paxos-commit");
  const compare = comparing("--quick");
  expect(examplesOf("README.md")).toContain(compare.replace("nemcon", "bin/nemcon.cjs"));
  // lab/compare.test.ts runs all its protocols and faults.
  const fewer = inSoak ? "" : "--protocols paxos-commit --faults none";
  // Its verdict is unknown, with exit code 2, on a machine that is too busy for its rate.
  expect(await terminal.run(`${compare.trim()} ${fewer} || test $? = 2`)).toContain("paxos-commit");
});
