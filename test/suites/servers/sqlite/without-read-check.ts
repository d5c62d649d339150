/** The command, with a planted bug: a branch votes yes although another program has changed what it has read. */

import { ReadSet } from "../../../../participant/resources/sqlite/rows/read-set.ts";

ReadSet.prototype.findChange = () => null;
await import("../../../../cli/main.ts");
