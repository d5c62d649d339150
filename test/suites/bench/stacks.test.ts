/**
 * Each stack's application of `nemcon bench`, in code and behind the proxy. The peers are left out: Seata's server listens
 * on every address of the machine, and the project does not build dtm.
 */

import { expect, test } from "vitest";
import { inCi, inSoak } from "../../support/counts.ts";
import { smoke } from "./smoke.ts";

// Each stack has a suite of its own, so one of them stands for the harness outside the soak.
const STACKS = inSoak ? ["node", "django", "rails", "laravel", "spring", "go"] : ["node"];

test.runIf(inCi).each(STACKS)("%s commits, and its data is right", async (stack) => {
  const { measurements } = await smoke("--only", `${stack}-code-keyed-x10,${stack}-proxy-keyed`);
  expect(measurements.map(({ way }) => way)).toEqual(["plain", "code-keyed", "plain", "proxy-keyed"]);
});

test.runIf(inSoak).each(["go", "spring"])(
  "%s commits with manual two-phase commit, also at a fixed rate",
  async (stack) => {
    const { measurements } = await smoke("--only", `${stack}-manual-hot,${stack}-manual-paced`);
    expect(measurements.map(({ way }) => way)).toEqual(["manual", "code", "manual", "code"]);
  },
);
