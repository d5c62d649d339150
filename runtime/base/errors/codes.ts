/** Status codes and exit codes as plain numbers, since this folder imports neither gRPC nor anything else. */

/** The status codes of gRPC (google.rpc.Code), as numbers that are sent to clients. */
export const code = {
  ok: 0,
  cancelled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;
export type Code = (typeof code)[keyof typeof code];

/** The exit codes of the command, from sysexits.h where possible, so that scripts and supervisors know the cause. */
export const exit = {
  /** Succeeded, or the input is valid. */
  done: 0,
  /** Failed, the input is invalid, or the transaction aborted. */
  failed: 1,
  /** The outcome is unknown: the transaction is pending or unknown here, or its outcome is no longer kept. */
  unknown: 2,
  usage: 64,
  journalDamaged: 70,
  /** An I/O error on a forced write. After the next start the journal tells what is durable. */
  writeFailed: 74,
  tryAgain: 75,
  configuration: 78,
} as const;
export type ExitCode = (typeof exit)[keyof typeof exit];
