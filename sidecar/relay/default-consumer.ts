/**
 * The consumer of a relay that was given no name: `relay to ADDRESS`. If a webhook's URL has a user or a query, the name
 * also gets a fingerprint of them, such as `#3f9a0c51d2e7`. Names and logs hide possible secrets: the user, the password,
 * the query, values from environment variables, and path segments of 20 or more characters that contain a digit or a
 * capital. An existing consumer whose name contains such a segment keeps its name.
 */

import { scryptSync } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { limits } from "../../runtime/base/values/index.ts";
import { digest } from "./source.ts";
import { withoutTokens, type Target } from "./target.ts";

/** How long, and with which pause, a cluster that is starting is asked, in milliseconds. */
const START_MS = 30_000;
const START_PAUSE_MS = 1_000;
/** Leaves room for the fingerprint in a name. */
const PLAIN_LENGTH = 240;

/**
 * @param consumers gives the names of the topic's consumers
 * @throws NemconError if the topic's participant can't be asked
 */
export async function defaultConsumer(
  { address, hidden }: Pick<Target, "address" | "hidden">,
  consumers: () => Promise<readonly string[]>,
  signal: AbortSignal,
): Promise<string> {
  const whole = `relay to ${address}`;
  const plain = whole.length > limits.nameLength ? `${whole.slice(0, PLAIN_LENGTH)} #${digest(whole, 6)}` : whole;
  if (hidden === null) return plain;
  const name = hidden === "" ? plain : withFingerprint(plain, hidden);
  const shown = withoutTokens(whole);
  if (!shown.includes("…")) return name;
  const untilMs = performance.now() + START_MS;
  while (!signal.aborted)
    try {
      return (await consumers()).includes(name) ? name : withFingerprint(shown, address + hidden);
    } catch (thrown) {
      if (signal.aborted || NemconError.is(thrown, "CALLER_REFUSED")) break;
      if (!NemconError.is(thrown) || !thrown.retryable || performance.now() > untilMs) throw thrown;
      await delay(START_PAUSE_MS);
    }
  return name;
}

/** A slow hash, so that a short secret can't be guessed from it. */
function withFingerprint(name: string, secret: string): string {
  return `${name.slice(0, PLAIN_LENGTH)} #${scryptSync(secret, name, 6).toString("hex")}`;
}
