/** Public API: what `nemcon compare` runs and reports. */

export { BranchWatch, type BranchTimes } from "./branch-times.ts";
export { compare } from "./compare.ts";
export { FixedRateLoad, type TimedAnswer } from "./fixed-rate-load.ts";
export { shareOf } from "./message-shares.ts";
export { compareDistances, readRegions, type DistanceRun } from "./regions.ts";
export { writeReport } from "./report.ts";
export { compared, type ComparedRun, type RunVerdict } from "./run.ts";
export { abortsText, durationText, isSplit, type Contender } from "./summary.ts";
