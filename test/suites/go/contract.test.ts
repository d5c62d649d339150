/** The contract in the module for Go, on both of its drivers. */

import { describe, expect, test } from "vitest";
import { caseNamed, firstCases } from "../../contract/cases.ts";
import { describeFailedEndings, overFaultyWire } from "../../contract/failed-endings.ts";
import { behindPgbouncer } from "../../contract/pooled.ts";
import { testRaces } from "../../contract/races.ts";
import { describeContract, sharedStages, shareOf } from "../../contract/suite.ts";
import { isMissing } from "../../support/database-servers.ts";
import { isPgbouncerMissing } from "../../support/pgbouncer.ts";
import { DRIVERS, sharedService } from "./service.ts";

describe.skipIf(isMissing("postgres"))("Go", () => {
  const [stages, start] = [sharedStages("postgres"), sharedService()];

  describe.for(DRIVERS)("on the driver %s", (driver) => {
    const stage = stages(
      `go${driver}`,
      overFaultyWire((url) => start(driver, url)),
      { outbox: "outbox" },
    );
    describeContract(stage, "go", driver === "pgx" ? shareOf("postgres") : firstCases(3));
    describeFailedEndings(stage);
    testRaces(stage, "go");
  });

  describe("over a pgxpool.Pool", () => {
    const stage = stages(
      "gopgxpool",
      overFaultyWire((url) => start("pgxpool", `${url}?pool_max_conns=10`)),
    );
    describeFailedEndings(stage);
    testRaces(stage, "go");
  });

  describe.skipIf(isPgbouncerMissing)("behind PgBouncer in transaction mode", () => {
    const stage = stages(
      "gopooled",
      behindPgbouncer((url) => start("pgx", `${url}?default_query_exec_mode=exec`)),
    );
    testRaces(stage, "go");
  });

  describe("without the guard", () => {
    const stage = stages("gounguarded", async (url) => {
      const puppet = await start("pgx", url);
      return { ...puppet, origin: `${puppet.origin}/unguarded` };
    });

    test("an overwrite waits its turn, and is no conflict", async () => {
      const given = caseNamed("a value is read and written back after another request has answered");
      const { played, tables } = await stage().run(given, [1, 2]);
      expect([played.map(({ runs }) => runs), tables["stock"]![0]]).toEqual([[1, 1], "1,9,0"]);
    });
  });
});
