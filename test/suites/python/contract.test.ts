/** The contract in SQLAlchemy and Django on PostgreSQL. */

import { describe } from "vitest";
import { firstCases } from "../../contract/cases.ts";
import { describeFailedEndings, overFaultyWire } from "../../contract/failed-endings.ts";
import { behindPgbouncer } from "../../contract/pooled.ts";
import { testRaces } from "../../contract/races.ts";
import { describeContract, sharedStages, shareOf, type StartPuppet } from "../../contract/suite.ts";
import { isMissing } from "../../support/database-servers.ts";
import { isPgbouncerMissing } from "../../support/pgbouncer.ts";
import { ORMS, pythonPuppet } from "./puppets/start.ts";

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const stages = sharedStages("postgres");

  describe.for(ORMS)("%s", (name) => {
    const start: StartPuppet = (url, { participant }, coordinator) => pythonPuppet(name, url, participant, coordinator);
    const stage = stages(name, overFaultyWire(start));
    describeContract(stage, name, shareOf("postgres"));
    describeFailedEndings(stage);
    testRaces(stage, name);

    describe("in a shared session", () => {
      describeContract(stage, "shared", firstCases());
      testRaces(stage, "shared");
    });

    describe.skipIf(isPgbouncerMissing)("behind PgBouncer", () => {
      const pooled = stages(`pooled${name}`, behindPgbouncer(start));
      describeContract(pooled, name, firstCases());
      testRaces(pooled, name);
    });
  });
});
