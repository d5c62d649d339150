/** The contract on the route `own` behind PgBouncer in transaction mode. */

import { describe } from "vitest";
import { firstCases } from "../../../contract/cases.ts";
import { behindPgbouncer } from "../../../contract/pooled.ts";
import { pgPuppet } from "../../../contract/puppets/node.ts";
import { testRaces } from "../../../contract/races.ts";
import { describeContract, sharedStages } from "../../../contract/suite.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { isPgbouncerMissing } from "../../../support/pgbouncer.ts";

describe.skipIf(isMissing("postgres") || isPgbouncerMissing)("behind PgBouncer", () => {
  const start = behindPgbouncer((url, caller) => pgPuppet(url, { route: "own", ...caller }));
  const stage = sharedStages("postgres")("pooled", start);
  describeContract(stage, "own", firstCases());
  testRaces(stage, "own");
});
