/** The contract on Node's two routes over PostgreSQL. */

import { Pool } from "pg";
import { describe } from "vitest";
import { enlist } from "../../node/enlist/index.ts";
import { firstCases } from "./cases.ts";
import { describeFailedEndings, overFaultyWire } from "./failed-endings.ts";
import { pgPuppet } from "./puppets/node.ts";
import { testRaces } from "./races.ts";
import { describeContract, sharedStages } from "./suite.ts";
import { patchingHttp } from "../node/enlist/globals.ts";
import { inSoak } from "../support/counts.ts";
import { isMissing } from "../support/database-servers.ts";

for (const kind of inSoak ? (["postgres", "newest-postgres"] as const) : (["postgres"] as const))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const stages = sharedStages(kind);

    describe.for(["own", "branch"] as const)("the route %s", (route) => {
      const stage = stages(
        route,
        overFaultyWire((url, caller) => pgPuppet(url, { route, ...caller })),
      );
      describeContract(stage, route);
      if (route === "own") describeFailedEndings(stage);
      testRaces(stage, route);
    });

    describe("the route own with overlapped PREPAREs", () => {
      const stage = stages("early", (url, caller) => pgPuppet(url, { route: "own", ...caller }));
      const overlapping: typeof stage = () => {
        const { client, participant, puppet, run } = stage();
        const services = { [puppet.origin]: participant };
        const enlisted = () => patchingHttp(() => enlist(new Pool(), { client, participant, services }));
        return { ...stage(), run: (given, joined) => run(given, joined, false, enlisted()) };
      };
      describeContract(overlapping, "own", firstCases());
      testRaces(overlapping, "own");
    });

    describe("the branch route by shared tickets", () => {
      const stage = stages("shared", (url, caller) => pgPuppet(url, caller));
      const sharing: typeof stage = () => ({ ...stage(), run: (given, joined) => stage().run(given, joined, true) });
      describeContract(sharing, "branch", firstCases());
      testRaces(sharing, "branch");
    });
  });
