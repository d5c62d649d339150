/** The workload of all compared measurements: each transaction updates one row at each participant. */

import { KeyValue, type Bank } from "../../index.ts";
import type { WorkloadOptions } from "../report/report.ts";
import type { Keys } from "./measurement.ts";

export function keyValue(banks: readonly Bank[], keys: Keys, options: WorkloadOptions): KeyValue {
  return new KeyValue({
    ...options,
    participants: banks.map(({ name }) => name),
    keys: keys === "ascending" ? "ascending" : "uniform",
    // Each write changes one column, the least that a branch can write. Ascending keys are overwritten so rarely that
    // the judge can check every write without a tally.
    tally: false,
  });
}
