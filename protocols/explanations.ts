/** The sentences by which the report of `nemcon compare` explains what a protocol did under a fault. */

/**
 * A reason that holds however long rows stay locked, or the reasons why they do and don't for the whole outage. Where only
 * one side of a fault was blocked, the reason for that side replaces `blocked`.
 */
export type FaultReason =
  | string
  | Readonly<Partial<Record<"blocked" | "blockedAtStruck" | "blockedAtOthers" | "unblocked", string>>>;

/** `coordinator-loss` also explains other faults that silence the coordinator. */
type ExplainedFault =
  | "none"
  | "coordinator-loss"
  | "coordinator-crash"
  | "partition"
  | "machine-loss"
  | "acceptor-loss"
  | "acceptor-majority-loss"
  | "slow-link"
  | "slow-disk";

/** For a fault that is left out, the report gives a general reason or none. */
export type FaultReasons = Readonly<Partial<Record<ExplainedFault, FaultReason>>>;

/** @param recovery how the protocol goes on during the outage, as a sentence without its full stop */
export function recovers(recovery: string): FaultReason {
  return {
    unblocked: `${recovery}.`,
    blocked: `${recovery}, but that takes time, and did not unlock all rows clearly sooner.`,
  };
}
