/** Today's servers on the data of each release but the newest, which the core has. */

import { fixtureNames } from "../../released/data/fixture.ts";
import { describeReleases, NEWEST } from "../../released/system/releases.ts";

describeReleases(fixtureNames().filter((name) => name !== NEWEST));
