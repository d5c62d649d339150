/**
 * Each stack's application of `nemcon bench`, in code and behind the proxy. The peers are left out: Seata's server listens
 * on every address of the machine, and the project does not build dtm.
 */

import { expect, test } from "vitest";
import { inCi } from "../../support/counts.ts";
import { smoke } from "./smoke.ts";

test.runIf(inCi).each(["node", "django", "rails", "laravel", "spring", "go"])(
  "%s commits, and its data is right",
  async (stack) => {
    const { measurements } = await smoke("--only", `${stack}-code-keyed-x10,${stack}-proxy-keyed`);
    expect(measurements.map(({ way }) => way)).toEqual(["plain", "code-keyed", "plain", "proxy-keyed"]);
  },
);
