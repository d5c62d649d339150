/** The contract in the packages for Rails and Laravel. */

import { describe } from "vitest";
import { describeFailedEndings, overFaultyWire } from "../../contract/failed-endings.ts";
import { describeParts, sharedPartsSite } from "../../contract/parts.ts";
import { testRaces } from "../../contract/races.ts";
import { describeContract, sharedStages, shareOf } from "../../contract/suite.ts";
import { describeXa } from "../../contract/xa.ts";
import { FRAMEWORKS, isFrameworkMissing, startApplication } from "../../support/frameworks/launch.ts";
import { shared } from "../../support/shared.ts";
import { coveredWith, inSoak } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { isNewestMissing, NEWEST } from "../../support/newest.ts";

/** PHP has no pool but its persistent connections. */
const POOLED = { PERSISTENT: "1" };
const frameworks = FRAMEWORKS.filter((name) => !isFrameworkMissing(name));
const VERSIONS = { stable: {}, ...(isNewestMissing ? {} : { newest: NEWEST }) };

/** Outside the soak, PostgreSQL meets the stable versions, and MySQL the newest. */
function applications(usual: "stable" | "newest") {
  const versions = Object.entries(VERSIONS).filter(([version]) => inSoak || isNewestMissing || version === usual);
  return frameworks.flatMap((name) => versions.map(([version, env]) => ({ name, version, env })));
}

describe.skipIf(frameworks.length === 0)("on SQLite", () => {
  const site = sharedPartsSite();

  describe.for(frameworks)("%s", (implementation) => {
    const puppet = shared(`parts-${implementation}`, () => startApplication(implementation, site().file, site().url));
    const choose = (choices: number[][]) => coveredWith(implementation, frameworks, choices);
    describeParts(site, puppet, { implementation, hasEffects: true, choose });
  });
});

describe.skipIf(frameworks.length === 0 || isMissing("postgres"))("on PostgreSQL", () => {
  const stages = sharedStages("postgres");

  describe.for(applications("stable"))("$name, $version", ({ name, version, env }) => {
    const start = overFaultyWire((url, _, sidecar) =>
      startApplication(name, url, sidecar, { env: { ...POOLED, ...env } }),
    );
    const stage = stages(name + version, start, { outbox: "outbox" });
    describeContract(stage, name, shareOf("postgres"));
    describeFailedEndings(stage);
    testRaces(stage, name);
  });
});

for (const { name, version, env } of applications("newest"))
  describeXa(
    name + version,
    name,
    "repeatable read",
    (url, level, _, sidecar) => startApplication(name, url, sidecar, { env: { ...POOLED, ...env, ISOLATION: level } }),
    { outbox: "outbox" },
  );
