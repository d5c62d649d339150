/** What a comparison's figures are of, as names and values. Table and report show this before any figure. */

import { settings } from "./cluster.ts";
import type { CompareOptions } from "./plan.ts";

export type Circumstances = readonly (readonly [name: string, value: string])[];

export function situationOf({ perSecond, workload, outageMs, repeat }: CompareOptions): Circumstances {
  const each = workload === null ? "each changes a row in two databases" : `of the workload ${workload}`;
  return [
    ["Databases", "3 of SQLite, each inside its participant"],
    [
      "Timeouts",
      `shorter than shipped: ${settings.voteMs} ms for votes, ${settings.decisionMs} ms until a participant asks for the decision, ${2 * settings.pingMs} ms for a silent connection`,
    ],
    ["Load", `${perSecond} transactions a second under each protocol; ${each}`],
    [
      "Faults",
      `each strikes ${repeat === 1 ? "once" : `${repeat} times`}, and lasts ${outageMs / 1_000} s and until killed servers have started again`,
    ],
  ];
}
