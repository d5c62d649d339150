/**
 * Each stack's application of `nemcon bench`, in code and behind the proxy. The peers are left out: Seata's server listens
 * on every address of the machine, and the project does not build dtm.
 */

import { expect, test } from "vitest";
import { casesNamed } from "../../../lab/bench/cases.ts";
import { inCi, inSoak } from "../../support/counts.ts";
import { smoke } from "./smoke.ts";

// Each stack has a suite of its own, so one of them stands for the harness outside the soak.
const STACKS = inSoak ? ["node", "django", "rails", "laravel", "spring", "go"] : ["node"];

test.runIf(inCi).each(STACKS)("%s commits, and its data is right", async (stack) => {
  const manual = casesNamed(`${stack}-manual-paced`).map(({ name }) => name);
  const { measurements } = await smoke("--only", [`${stack}-code-keyed-x10`, `${stack}-proxy-keyed`, ...manual].join());
  const ways = ["plain", "code-keyed", "plain", "proxy-keyed", ...manual.flatMap(() => ["manual", "code"])];
  expect(measurements.map(({ way }) => way)).toEqual(ways);
});
