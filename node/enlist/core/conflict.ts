/** The failure of a part after which its caller runs the transaction again. */

/** Callers retry this SQLSTATE. */
export function conflict(message: string): Error {
  return Object.assign(new Error(message), { code: "40001" });
}
