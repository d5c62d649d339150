/** The contract in SQLAlchemy, Django and the manual's recipe for Spring. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe } from "vitest";
import { rules } from "../../../contract/cases.ts";
import { startPuppet } from "../../../contract/puppet.ts";
import { foreignPuppets } from "../../../contract/puppets/foreign.ts";
import { testRaces } from "../../../contract/races.ts";
import { describeContract, sharedStages } from "../../../contract/suite.ts";
import { inSoak } from "../../../support/counts.ts";
import { isMissing } from "../../../support/database-servers.ts";

const FIRST_CASES = rules.map((rule) => ({ ...rule, cases: rule.cases.slice(0, 1) }));

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const stages = sharedStages("postgres");

  describe.for(["sqlalchemy", "django", "spring"] as const)("%s", (name) => {
    const stage = stages(name, async (url, { participant }, NEMCON_URL) => {
      const folder = mkdtempSync(join(tmpdir(), "nemcon-puppet-"));
      const { command, env } = await foreignPuppets[name]!(folder);
      const puppet = await startPuppet([...command, url, "{}"], folder, {
        ...env,
        NEMCON_URL,
        NEMCON_PARTICIPANT: participant,
      });
      return { ...puppet, close: () => puppet.close().finally(() => rmSync(folder, { recursive: true })) };
    });
    describeContract(stage, name);
    testRaces(stage, name);
    if (name === "spring") return;
    describe("in a shared session", () => {
      describeContract(stage, "shared", inSoak ? rules : FIRST_CASES);
      testRaces(stage, "shared");
    });
  });
});
