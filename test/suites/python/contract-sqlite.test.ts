/** The contract for SQLAlchemy and Django on SQLite. */

import { describe } from "vitest";
import { describeParts, sharedPartsSite } from "../../contract/parts.ts";
import { shared } from "../../support/shared.ts";
import { coveredWith } from "../../support/counts.ts";
import { ORMS, pythonPuppet } from "./puppets/start.ts";

const site = sharedPartsSite();

describe.for(ORMS)("%s", (implementation) => {
  const puppet = shared(`parts-${implementation}`, () => {
    const { file, url, participant } = site();
    return pythonPuppet(implementation, `sqlite:///${file}`, participant, url);
  });
  const choose = (choices: number[][]) => coveredWith(implementation, ORMS, choices);
  describeParts(site, puppet, { implementation, hasEffects: true, choose });
});
