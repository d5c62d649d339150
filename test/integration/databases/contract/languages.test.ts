/** The contract in SQLAlchemy, Django and the manual's recipe for Spring. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe } from "vitest";
import { startPuppet } from "../../../contract/puppet.ts";
import { foreignPuppets } from "../../../contract/puppets/foreign.ts";
import { testRaces } from "../../../contract/races.ts";
import { describeContract, sharedStages } from "../../../contract/suite.ts";
import { inSoak } from "../../../support/counts.ts";
import { isMissing } from "../../../support/database-servers.ts";

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const stages = sharedStages("postgres");

  describe.for(["sqlalchemy", "django", ...(inSoak ? (["spring"] as const) : [])] as const)("%s", (name) => {
    const stage = stages(name, async (url, _, NEMCON_URL) => {
      const folder = mkdtempSync(join(tmpdir(), "nemcon-puppet-"));
      const { command, env } = await foreignPuppets[name]!(folder);
      const puppet = await startPuppet([...command, url, "{}"], folder, { ...env, NEMCON_URL });
      return { ...puppet, close: () => puppet.close().finally(() => rmSync(folder, { recursive: true })) };
    });
    describeContract(stage, name);
    testRaces(stage, name);
  });
});
