/** The contract on Node's two routes over PostgreSQL. */

import { describe } from "vitest";
import { pgPuppet } from "../../../contract/puppets/node.ts";
import { testRaces } from "../../../contract/races.ts";
import { describeContract, sharedStages } from "../../../contract/suite.ts";
import { inSoak } from "../../../support/counts.ts";
import { isMissing } from "../../../support/database-servers.ts";

for (const kind of inSoak ? (["postgres", "newest-postgres"] as const) : (["postgres"] as const))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const stages = sharedStages(kind);

    describe.for(["own", "branch"] as const)("the route %s", (route) => {
      const stage = stages(route, (url, caller) => pgPuppet(url, { route, ...caller }));
      describeContract(stage, route);
      testRaces(stage, route);
    });

    describe("the branch route by shared tickets", () => {
      const stage = stages("shared", (url, caller) => pgPuppet(url, caller));
      const sharing: typeof stage = () => ({ ...stage(), run: (given, joined) => stage().run(given, joined, true) });
      describeContract(sharing, "branch");
      testRaces(sharing, "branch");
    });
  });
