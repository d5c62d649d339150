/** What an error of NATS is about. The numbers are those of server/errors.json in nats-server. */

import { JetStreamApiError } from "@nats-io/jetstream";
import { AuthorizationError, InvalidArgumentError, UserAuthenticationExpiredError } from "@nats-io/transport-node";

export type Trouble =
  /** The message can never pass. */
  | "too large"
  /** The subject's last message is another one than expected. */
  | "overtaken"
  /** The server refuses the relay, or the relay the server. */
  | "no access"
  /** All else. A status of 400 is no sign of a bad message: a sealed stream and a full account have it, too. */
  | "unavailable";

export class TooLarge extends Error {
  override readonly name = "TooLarge";
}

const codes: Readonly<Record<number, Trouble>> = {
  10_054: "too large",
  10_071: "overtaken",
  10_164: "overtaken",
};

export function troubleOf(thrown: unknown): Trouble {
  if (thrown instanceof TooLarge) return "too large";
  if (thrown instanceof JetStreamApiError) return codes[thrown.code] ?? "unavailable";
  if (thrown instanceof AuthorizationError || thrown instanceof UserAuthenticationExpiredError) return "no access";
  // The client has no codes for these.
  if (thrown instanceof InvalidArgumentError && thrown.message.includes("max_payload")) return "too large";
  return thrown instanceof Error && /certificate|support 'tls'/.test(thrown.message) ? "no access" : "unavailable";
}
