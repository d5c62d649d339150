/** Runs the contract against a service that joins on MySQL by XA. */

import { describe, expect, test } from "vitest";
import { inSoak } from "../support/counts.ts";
import { isMissing } from "../support/database-servers.ts";
import { firstCases, rules, type ContractCase, type Implementation } from "./cases.ts";
import { describeFailedXaEndings } from "./failed-endings.ts";
import { callPuppet, type Puppet } from "./puppet.ts";
import { testRaces } from "./races.ts";
import { describeContract, sharedStages, shareOf, type StartPuppet } from "./suite.ts";

export const LEVELS = ["read committed", "repeatable read"] as const;
export type Level = (typeof LEVELS)[number];

type Arguments = Parameters<StartPuppet>;
type StartXaPuppet = (url: string, level: Level, caller: Arguments[1], coordinatorUrl: string) => Promise<Puppet>;

function atLevel(given: ContractCase, level: Level): ContractCase[] {
  if (level === "read committed") return given.needsGapLocks ? [] : [given];
  return [{ ...given, holds: given.holdsOnOneSnapshot ?? given.holds }];
}

const rulesAt = (level: Level) =>
  rules.map((rule) => ({ ...rule, cases: rule.cases.flatMap((each) => atLevel(each, level)) }));

/**
 * @param name of its databases, in letters
 * @param stack whose aborts apply beside those of `xa`
 * @param usualLevel the only one outside the soak
 * @param flags of the participant, such as `outbox`
 */
export function describeXa(
  name: string,
  stack: Implementation,
  usualLevel: Level,
  start: StartXaPuppet,
  flags = {},
): void {
  describe.skipIf(isMissing("mysql"))(`${name} on MySQL`, () => {
    const stages = sharedStages("mysql");
    describe.for(inSoak ? LEVELS : [usualLevel])("at %s", (level) => {
      const stage = stages(
        name + level.replace(" ", ""),
        (url, caller, coordinatorUrl) => start(url, level, caller, coordinatorUrl),
        { parts: "allowed", ...flags },
      );
      describeContract(stage, ["xa", stack], stack === "xa" ? rulesAt(level) : shareOf("mysql", rulesAt(level)));
      describeFailedXaEndings(stage);
      test("a GET without its ticket calls the server's functions, and no stored one", async () => {
        const get = (url: string) => fetch(url, { headers: { "Nemcon-Context": "0".repeat(32) } });
        const failureOf = async (sql: string) => {
          const response = await callPuppet(stage().puppet, get, (run) => run(`a ${sql}`).then(() => 200));
          return `${response.status} ${response.headers.get("Nemcon-Failure")}`;
        };
        expect(await failureOf("SELECT date_format(now(), 'Y')")).toBe("200 null");
        expect(await failureOf("SELECT Bookings()")).toMatch(/^500 INVALID_REQUEST .*no ticket/);
      });
      testRaces(stage, ["xa", stack], level === "repeatable read");
    });
  });

  // The participant writes the statements that begin and end a part, so outside the soak one stack stands for all.
  const further = inSoak || stack === "xa" ? (["newest-mysql"] as const) : [];
  for (const kind of further)
    describe.skipIf(isMissing(kind))(`${name} on the newest MySQL`, () => {
      const stage = sharedStages(kind)(
        name,
        (url, caller, coordinatorUrl) => start(url, usualLevel, caller, coordinatorUrl),
        { parts: "allowed", ...flags },
      );
      describeContract(stage, ["xa", stack], firstCases(2, rulesAt(usualLevel)));
    });
}
