/** Today's servers on the newest fixture. test/suites/released/ has the earlier ones. */

import { describeReleases, NEWEST } from "./releases.ts";

describeReleases([NEWEST]);
