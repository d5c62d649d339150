/** The contract on the branch route over MariaDB and MySQL. */

import { describe } from "vitest";
import { firstCases, rules } from "../../../contract/cases.ts";
import { mysqlPuppet } from "../../../contract/puppets/node.ts";
import { testRaces } from "../../../contract/races.ts";
import { describeContract, sharedStages } from "../../../contract/suite.ts";
import { inSoak } from "../../../support/counts.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { sharedOrms } from "../../../support/enlist/servers.ts";

for (const kind of inSoak ? (["mariadb", "mysql", "newest-mysql"] as const) : (["mariadb", "newest-mysql"] as const))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const [stages, need] = [sharedStages(kind), sharedOrms("mysql2/promise")];
    // The participant's own level is weaker than the pool's, and must not count.
    const stage = stages("shop", (url, caller) => mysqlPuppet(need("mysql2/promise"), url, caller), {
      isolation: "read-committed",
    });
    const isWhole = inSoak || kind === "mariadb";
    describeContract(stage, "mysql", isWhole ? rules : firstCases(2));
    if (isWhole) testRaces(stage, "mysql");
  });
