/** Public API of this folder. */

export { beganBefore, type BeginRecord } from "./locks/start-order.ts";
export { CLOSING_WAIT_MS, lockRetryMs } from "./turn/postponed-write.ts";
export { Durability } from "./turn/durability.ts";
export { Drain } from "./drain.ts";
export { reportBranches, type BranchesReport, type BranchesRequest } from "./cluster/earlier-branches.ts";
export { Engine, type AnyMachine, type WriteHooks, type EngineOptions } from "./engine.ts";
export { EngineHost, type EngineHostOptions } from "./engine-host.ts";
export { otherIdKnowledge, type IdKnowledge } from "./outcomes/id-knowledge.ts";
export type * from "./entry.ts";
export type { KnownPeer } from "./instance.ts";
export type { JournalPosition } from "./cluster/peers.ts";
export { decideLockConflict, type LockHolder } from "./locks/order.ts";
export { BRIEF_MS } from "./locks/waits.ts";
export {
  admitPeer,
  lacksSeen,
  namesOf,
  provesOldCopy,
  seenOf,
  type Admittance,
  type JournalHistory,
  type NodeHello,
  type IncarnationStart,
} from "./cluster/membership.ts";
export { missingFor } from "./cluster/missing.ts";
export { ballotValueNumbers, decisionNumbers, protocolNumbers, reasonNumbers, roleNumbers } from "./numbers.ts";
export { Outcomes, type Watermark } from "./outcomes/outcomes.ts";
export { followRetirement, retireService } from "./cluster/retirement.ts";
export { admitNode, copyName, isCopyName, lostWith } from "./cluster/services.ts";
export type * from "./ports.ts";
export { inMiB, shortageText, type Shortage } from "./shortage.ts";
export { Tracer, type TracerOptions } from "./tracer.ts";
export { IdRanges, rangeOf, rangeText, type IdRange } from "./outcomes/ranges.ts";
export type { RetentionTimes } from "./outcomes/retention.ts";
export { needsOperator } from "./outcomes/unattended.ts";
export { LiveEntries } from "./live-entries.ts";
