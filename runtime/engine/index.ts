/** Public API of this folder. */

export { beganBefore, type BeginRecord } from "./begin-order.ts";
export { Drain } from "./drain.ts";
export { reportBranches, type BranchesReport, type BranchesRequest } from "./earlier-branches.ts";
export { Engine, type AnyMachine, type WriteHooks, type EngineOptions } from "./engine.ts";
export { EngineHost, type EngineHostOptions } from "./engine-host.ts";
export { otherIdKnowledge, type IdKnowledge } from "./id-knowledge.ts";
export type * from "./entry.ts";
export type { KnownPeer } from "./instance.ts";
export type { JournalPosition } from "./peers.ts";
export { decideLockConflict, type LockHolder } from "./lock-order.ts";
export { BRIEF_MS } from "./lock-waits.ts";
export {
  admitPeer,
  namesOf,
  provesOldCopy,
  seenOf,
  type Admittance,
  type NodeHello,
  type IncarnationStart,
} from "./membership.ts";
export { missingFor } from "./missing.ts";
export { ballotValueNumbers, decisionNumbers, protocolNumbers, reasonNumbers, roleNumbers } from "./numbers.ts";
export { Outcomes, type Watermark } from "./outcomes.ts";
export { followRetirement, retireService } from "./retirement.ts";
export { admitNode, copyName } from "./services.ts";
export type * from "./ports.ts";
export { inMiB, shortageText, type Shortage } from "./shortage.ts";
export { Tracer, type TracerOptions } from "./tracer.ts";
export { IdRanges, rangeOf, rangeText, type IdRange } from "./ranges.ts";
export type { RetentionTimes } from "./retention.ts";
export { needsOperator } from "./unattended.ts";
