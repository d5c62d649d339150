/** The contract for SQLAlchemy and Django on SQLite. */

import { describe } from "vitest";
import { describeParts, sharedPartsSite } from "../../contract/parts.ts";
import { startPuppet } from "../../contract/puppet.ts";
import { foreignPuppets } from "../../contract/puppets/foreign.ts";
import { shared } from "../../node/enlist/shared.ts";
import { coveredWith } from "../../support/counts.ts";

const ORMS = ["sqlalchemy", "django"] as const;
const site = sharedPartsSite();

describe.for(ORMS)("%s", (implementation) => {
  const puppet = shared(`parts-${implementation}`, async () => {
    const { directory, file, url, participant } = site();
    const { command, env } = await foreignPuppets[implementation]!(directory);
    const sidecar = { NEMCON_URL: url, NEMCON_PARTICIPANT: participant };
    return startPuppet([...command, `sqlite:///${file}`, "{}"], directory, { ...env, ...sidecar });
  });
  const choose = (choices: number[][]) => coveredWith(implementation, ORMS, choices);
  describeParts(site, puppet, { implementation, hasEffects: true, choose });
});
