/** Public API: carries a topic's messages to other systems. */

import { NemconError } from "../../runtime/base/errors/index.ts";
import { JetStream } from "./nats.ts";
import type { Target, TargetOptions } from "./target.ts";
import { Webhook } from "./webhook.ts";

/** Connects to nothing yet. @throws NemconError USAGE, without the URL: it may have a secret in any place */
export function openTarget(url: string, options: TargetOptions): Target {
  if (options.source.topic === "*")
    throw new NemconError("USAGE", "The topic * is refused, since topics have no wildcards. Name each topic.");
  const parsed = URL.parse(url);
  switch (parsed?.protocol) {
    case "http:":
    case "https:":
      return new Webhook(parsed, options);
    case "nats:":
    case "tls:":
      return new JetStream(parsed, options);
    default:
      throw new NemconError(
        "USAGE",
        "--to takes https://… or http://… (a webhook), and nats://… or tls://… (NATS). In a password, write / as %2F, ? as %3F and # as %23.",
      );
  }
}

export { carry } from "./carry.ts";
export { RemoteConsumer, type RelayClient } from "./remote-consumer.ts";
export { defaultConsumer } from "./default-consumer.ts";
export { withoutTokens, type Access, type Answer, type Source, type Target } from "./target.ts";
